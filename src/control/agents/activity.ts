import { withTimeout } from "../../base/with-timeout.ts";
import type { Activity, AgentActivity, KeptCounts } from "../../actors/contract/index.ts";
import { type AgentRecord, fullName } from "../../actors/agent/index.ts";
import type { AgentRegistry } from "./agent-registry.ts";
import {
  type PartitionActivity,
  TURN_METRICS_LENGTH,
  turnCounts,
} from "../../actors/partition/index.ts";
import type { PartitionAccess } from "../../actors/pool/index.ts";

/** Maximum wait for a partition's counters. Short, because operators need the counters most while a node is down and its partitions don't answer. */
const ANSWER_MS_MAX = 1500;

export async function readActivity(
  registry: AgentRegistry,
  partitions: PartitionAccess,
): Promise<Activity> {
  const answers = await Promise.all(
    partitions.ids.map((partition) => {
      const query = { kind: "activity", partition, allowsStale: true } as const;
      const answer = partitions.query(query).catch(() => undefined);
      return withTimeout(ANSWER_MS_MAX, answer);
    }),
  );
  const parts = answers.filter((answer) => answer !== undefined);
  const shares = Map.groupBy(
    parts.flatMap(({ agents }) => agents),
    ({ name }) => name,
  );
  const agents = registry
    .all()
    .toSorted((a, b) => (fullName(a) < fullName(b) ? -1 : 1))
    .map((record) => activityOf(record, registry, shares.get(fullName(record)) ?? []));
  const deadLetters = summed(parts.flatMap((part) => part.deadLetters));
  return { agents, deadLetters, partitionsMissing: answers.length - parts.length };
}

function activityOf(
  { namespace, name, status, rollout, revision }: AgentRecord,
  registry: AgentRegistry,
  shares: PartitionActivity["agents"],
): AgentActivity {
  const sum = (key: keyof KeptCounts): number =>
    shares.reduce((total, share) => total + (share[key] ?? 0), 0);
  const metrics = new Float64Array(TURN_METRICS_LENGTH);
  for (const { turnMetrics } of shares) turnMetrics?.forEach((n, at) => (metrics[at]! += n));
  return {
    namespace,
    name,
    version: registry.revision(revision).version,
    isSuspended: status === "suspended",
    rollout: rollout?.state ?? "",
    rolloutStartedAtMs: rollout?.to.deployedAtMs ?? 0,
    actors: sum("actors"),
    quarantinedActors: sum("quarantinedActors"),
    failedUpgrades: sum("failedUpgrades"),
    actorsNearMemoryLimit: sum("actorsNearMemoryLimit"),
    memoryBytes: sum("memoryBytes"),
    messagesHandled: sum("messagesHandled"),
    messagesFailed: sum("messagesFailed"),
    latencySeconds: turnCounts(metrics).latencySeconds,
    sent: summed(shares.flatMap(({ sent }) => sent)),
  };
}

function summed(counts: readonly (readonly [string, number])[]): Map<string, number> {
  const sums = new Map<string, number>();
  for (const [name, count] of counts) sums.set(name, count + (sums.get(name) ?? 0));
  return sums;
}
