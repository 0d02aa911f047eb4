import type { VNode } from "preact";
import type {
  AgentVersion,
  ListVersionsResponse,
  RollBackAgentResponse,
} from "../../../src/gen/caxton/v1/release.ts";
import { call } from "../../api/client.ts";
import type { Json } from "../../api/json.ts";
import { useLoad } from "../../api/load.ts";
import { sum } from "../../api/rates.ts";
import { Action } from "../../ui/action.tsx";
import { commandText, many, shortVersion, wholeNumber } from "../../ui/format.ts";
import { Badge, Card, Time } from "../../ui/parts.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";

/** The server reads all actors for these counts. */
const VERSIONS_MS = 30_000;

/** A change of `state` loads the versions again. */
export function Versions({ agent, state }: Readonly<Record<"agent" | "state", string>>): VNode {
  const found = useLoad(
    [state],
    (signal) => call<ListVersionsResponse>(`agents/${agent}/versions`, { signal }),
    VERSIONS_MS,
  );
  const columns: readonly Column<Json<AgentVersion>>[] = [
    ["Version", ({ version }) => <code>{shortVersion(version)}</code>],
    [
      "Role",
      ({ role, reason }) => (
        <>
          <Badge text={role ?? ""} /> <span class="quiet lines">{reason}</span>
        </>
      ),
    ],
    ["Deployed", ({ deployedAtMs }) => <Time ms={deployedAtMs} />],
    ["Actors with memory", ({ actors }) => wholeNumber(actors), "number"],
    ["Pinned", ({ pinnedActors }) => wholeNumber(pinnedActors), "number"],
    [
      "Actions",
      ({ role, version }) =>
        (role === "earlier" || role === "rolled-back") && (
          <RollBack agent={agent} to={shortVersion(version)} isAgain={role === "rolled-back"} />
        ),
      "buttons",
    ],
  ];
  return (
    <Card title="Versions">
      <Loaded load={found}>
        {({ versions }) => (
          <Table
            label="Versions"
            rows={versions}
            keyOf={({ version }) => version}
            columns={columns}
          />
        )}
      </Loaded>
    </Card>
  );
}

interface RollBackProps {
  readonly agent: string;
  readonly to: string;
  /** True if this version was rolled back itself. */
  readonly isAgain: boolean;
}

function RollBack({ agent, to, isAgain }: RollBackProps): VNode {
  const run = async (): Promise<string> => {
    const { staying } = await call<RollBackAgentResponse>(`agents/${agent}:rollback`, {
      body: { to },
    });
    const count = sum(staying, ({ actors }) => actors);
    return `Rolled back to ${to}.${count > 0 ? ` ${many(count, "actor")} can't follow yet.` : ""}`;
  };
  return (
    <Action
      label={isAgain ? "Run again" : "Roll back"}
      title={`Roll ${agent} back to ${to}`}
      permission="agents.deploy"
      resource={agent}
      command={commandText("agent rollback", [agent], { to })}
      run={run}
    >
      <p>Each actor carries its variables back with its next message. This ends a rollout.</p>
    </Action>
  );
}
