import type { VNode } from "preact";
import { activity } from "../../api/live.ts";
import { sum } from "../../api/rates.ts";
import { useStore } from "../../api/store.ts";
import { many } from "../../ui/format.ts";
import { Card, PageHead } from "../../ui/parts.tsx";
import { Loaded } from "../../ui/states.tsx";
import { useConcerns } from "../attention/concerns.ts";
import { AgentTable, OwnKeys } from "./agents.tsx";
import { Charts } from "./charts.tsx";
import { TalkGraph } from "./talk-graph.tsx";

const BUSIEST_MAX = 10;

export function OverviewPage(): VNode {
  const { total } = useConcerns();
  const read = useStore(activity);
  const agents = read.data?.agents;
  const size = agents && (
    <span class="quiet">
      {many(agents.length, "agent")},{" "}
      {many(
        sum(agents, ({ actors }) => actors),
        "actor",
      )}
    </span>
  );
  return (
    <>
      <PageHead title="Overview" status={size}>
        {total > 0 && (
          <a class="button danger" href="#/attention">
            {many(total, "thing")} {total === 1 ? "needs" : "need"} attention
          </a>
        )}
      </PageHead>
      <Loaded load={read}>
        {({ agents: all, partitionsMissing }) => (
          <>
            {partitionsMissing > 0 && (
              <p class="notice">
                {partitionsMissing} partitions do not answer, so the counts are too low. See the{" "}
                <a href="#/cluster">cluster</a>.
              </p>
            )}
            <OwnKeys />
            <Charts />
            <Card title="Busiest agents" tools={<a href="#/agents">All agents</a>}>
              <AgentTable
                agents={all
                  .toSorted((a, b) => b.messagesHandled - a.messagesHandled)
                  .slice(0, BUSIEST_MAX)}
              />
            </Card>
            <TalkGraph agents={all} />
          </>
        )}
      </Loaded>
    </>
  );
}
