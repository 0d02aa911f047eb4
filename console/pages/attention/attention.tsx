/** All that waits for an operator. */
import type { ComponentProps, VNode } from "preact";
import { useKeyScopes } from "../../api/caller.ts";
import { activity } from "../../api/live.ts";
import { fullName } from "../../api/rates.ts";
import { useStore } from "../../api/store.ts";
import { wholeNumber } from "../../ui/format.ts";
import { Card, PageHead } from "../../ui/parts.tsx";
import { agentHref } from "../../ui/route.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { TroubledActors } from "../agent/actor-list.tsx";
import { RolloutCard } from "../agent/rollout.tsx";
import { Suspension } from "../agent/suspension.tsx";
import { QueueTable } from "../queues/queues.tsx";
import { dismissRollout, useConcerns } from "./concerns.ts";
import { DeadLetters } from "./dead-letters.tsx";

export function AttentionPage(): VNode {
  const {
    total,
    deadLetters,
    quarantined,
    failedUpgrades,
    nearMemoryLimit,
    halted,
    suspended,
    unserved,
    backup,
    nodes,
  } = useConcerns();
  // Without counts, only the lists know.
  const isCounted = useKeyScopes().length === 0;
  const titled = (title: string, count: number): string =>
    isCounted ? `${title} (${wholeNumber(count)})` : title;
  return (
    <>
      <PageHead title="Needs attention" />
      <Loaded load={useStore(activity)}>
        {({ partitionsMissing }) => (
          <>
            {partitionsMissing > 0 && (
              <p class="notice">
                {partitionsMissing} partitions do not answer, so this page may lack their actors.
                See the <a href="#/cluster">cluster</a>.
              </p>
            )}
            {isCounted && total + partitionsMissing === 0 && (
              <Empty>
                Nothing needs attention. Dead letters, quarantined actors, failed upgrades, actors
                near their memory limit, halted rollouts, queues that nobody serves and a backup
                that lags would show here.
              </Empty>
            )}
            {nodes.map((text) => (
              <p class="notice bad">
                {text} <a href="#/cluster">Show the nodes</a>
              </p>
            ))}
            {backup && (
              <p class="notice bad">
                {backup} <a href="#/cluster/backups">Show the backups</a>
              </p>
            )}
            {(deadLetters > 0 || !isCounted) && (
              <DeadLetters key="letters" count={isCounted ? deadLetters : undefined} />
            )}
            {(quarantined > 0 || !isCounted) && (
              <Card key="quarantined" title={titled("Quarantined actors", quarantined)}>
                <TroubledActors count={quarantined} query={{ status: "quarantined" }} />
              </Card>
            )}
            {(failedUpgrades > 0 || !isCounted) && (
              <Card key="upgrades" title={titled("Failed upgrades", failedUpgrades)}>
                <p class="quiet">
                  These actors run their old version. Deploy code that accepts their state, and they
                  try again.
                </p>
                <TroubledActors count={failedUpgrades} query={{ upgradeFailed: true }} />
              </Card>
            )}
            {(nearMemoryLimit > 0 || !isCounted) && (
              <Card key="memory" title={titled("Actors near their memory limit", nearMemoryLimit)}>
                <p class="quiet">
                  Their turns fail when the memory is full. Deploy code that keeps less, or raise{" "}
                  <code>spec.limits.memoryPagesMax</code>.
                </p>
                <TroubledActors count={nearMemoryLimit} query={{ nearMemoryLimit: true }} />
              </Card>
            )}
            {unserved.length > 0 && <Unserved key="unserved" rows={unserved} />}
            {halted.map((agent) => (
              <RolloutCard
                key={fullName(agent)}
                agent={fullName(agent)}
                title={`Halted rollout of ${fullName(agent)}`}
                dismiss={() => dismissRollout(agent)}
              />
            ))}
            {suspended.length > 0 && <Suspended key="suspended" agents={suspended.map(fullName)} />}
          </>
        )}
      </Loaded>
    </>
  );
}

function Unserved({ rows }: ComponentProps<typeof QueueTable>): VNode {
  return (
    <Card title={`Queues that nobody serves (${wholeNumber(rows.length)})`}>
      <p class="quiet">
        Their tasks wait until a program serves them, such as <code>caxton task serve</code>. If one
        runs, compare its namespace and queue with these names.
      </p>
      <QueueTable rows={rows} />
    </Card>
  );
}

function Suspended({ agents }: { readonly agents: readonly string[] }): VNode {
  return (
    <Card title="Suspended agents">
      {agents.map((agent) => (
        <div class="head" key={agent}>
          <a href={agentHref(agent)}>{agent}</a>
          <Suspension agent={agent} isSuspended />
        </div>
      ))}
    </Card>
  );
}
