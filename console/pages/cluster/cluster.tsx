import type { VNode } from "preact";
import { PageHead, Tabs } from "../../ui/parts.tsx";
import { Guarded } from "../../ui/states.tsx";
import { Audit } from "./audit.tsx";
import { Backups } from "./backups.tsx";
import { Nodes } from "./nodes.tsx";
import { Quotas } from "./quotas.tsx";
import { Supervisors } from "./supervisors.tsx";

const TABS = {
  "": "Nodes",
  supervisors: "Supervisors",
  backups: "Backups",
  quotas: "Quotas",
  audit: "Audit log",
};

export function ClusterPage({ tab }: { readonly tab: string }): VNode {
  return (
    <>
      <PageHead title="Cluster" />
      <Tabs base={["cluster"]} titles={TABS} />
      {tab === "" && (
        <Guarded permission="server.view" resource="*">
          <Nodes />
        </Guarded>
      )}
      {tab === "backups" && (
        <Guarded permission="server.view" resource="*">
          <Backups />
        </Guarded>
      )}
      {tab === "supervisors" && <Supervisors />}
      {tab === "quotas" && <Quotas />}
      {tab === "audit" && <Audit />}
    </>
  );
}
