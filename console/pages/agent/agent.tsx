/** The page of an agent. */
import type { VNode } from "preact";
import type { GetAgentResponse } from "../../../src/gen/caxton/v1/agent.ts";
import { call } from "../../api/client.ts";
import { activity } from "../../api/live.ts";
import { useLoad } from "../../api/load.ts";
import { fullName } from "../../api/rates.ts";
import { useStore } from "../../api/store.ts";
import { Text } from "../../ui/content.tsx";
import { shortVersion, wholeNumber } from "../../ui/format.ts";
import { Card, Facts, PageHead, Tabs, Time } from "../../ui/parts.tsx";
import { Guarded, Loaded } from "../../ui/states.tsx";
import { QuotaUses } from "../cluster/quotas.tsx";
import { Log } from "../log.tsx";
import { AgentStatus } from "../overview/agents.tsx";
import { Charts } from "../overview/charts.tsx";
import { TalkGraph } from "../overview/talk-graph.tsx";
import { ActorList } from "./actor-list.tsx";
import { Flags } from "./flags.tsx";
import { RolloutCard } from "./rollout.tsx";
import { Schedules } from "./schedules.tsx";
import { Suspension } from "./suspension.tsx";
import { Versions } from "./versions.tsx";

const TABS = {
  "": "Overview",
  actors: "Actors",
  flags: "Flags",
  schedules: "Schedules",
  log: "Log",
};

export function AgentPage({
  namespace,
  name,
  tab,
}: Readonly<Record<"namespace" | "name" | "tab", string>>): VNode {
  const agent = fullName({ namespace, name });
  const { agents = [] } = useStore(activity).data ?? {};
  const live = agents.find((each) => fullName(each) === agent);
  return (
    <>
      <PageHead
        title={agent}
        above={<a href="#/agents">Agents</a>}
        status={live && <AgentStatus agent={live} />}
      >
        {live && <Suspension agent={agent} isSuspended={live.suspended} />}
      </PageHead>
      <Tabs base={["agents", namespace, name]} titles={TABS} />
      {tab === "actors" && <ActorList namespace={namespace} agent={name} />}
      {tab === "flags" && <Flags namespace={namespace} agent={name} />}
      {tab === "schedules" && <Schedules namespace={namespace} agent={name} />}
      {tab === "log" && (
        <Guarded permission="contents.read" resource={agent}>
          <Log agent={agent} />
        </Guarded>
      )}
      {tab === "" && <Summary agent={agent} />}
    </>
  );
}

function Summary({ agent: name }: { readonly agent: string }): VNode {
  const { agents = [] } = useStore(activity).data ?? {};
  const live = agents.find((each) => fullName(each) === name);
  // The server reads all actors for this answer, so it is loaded only when the agent has changed.
  const state = [live?.version, live?.rollout, live?.suspended].join();
  const found = useLoad([state], (signal) => call<GetAgentResponse>(`agents/${name}`, { signal }));
  return (
    <Loaded load={{ ...found, isStale: false }}>
      {({ agent, use }) => {
        const { manifest, version, language, deployedAtMs, reason } = agent!;
        const { actors, messagesHandled, messagesFailed } = live ?? agent!;
        const counts = {
          Actors: wholeNumber(actors),
          Handled: wholeNumber(messagesHandled),
          Failed: wholeNumber(messagesFailed),
        };
        return (
          <>
            {manifest?.description && <p>{manifest.description}</p>}
            <Facts
              facts={{
                Version: <code>{shortVersion(version)}</code>,
                Deployed: <Time ms={deployedAtMs} />,
                Language: language,
                ...counts,
              }}
            />
            {reason && (
              <div class="notice bad">
                It is suspended.
                <Text text={reason} />
              </div>
            )}
            <Charts agent={name} />
            {live?.rollout && <RolloutCard agent={name} title="Rollout" />}
            <Versions agent={name} state={state} />
            <TalkGraph agents={agents} around={name} />
            <Card title="Use and quota">
              <QuotaUses use={use} />
            </Card>
          </>
        );
      }}
    </Loaded>
  );
}
