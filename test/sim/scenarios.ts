/**
 * Parameters under which the rare branches are usual, whatever the seed. A seed alone can't stand for a branch, because any
 * change of the code may change what the seed does.
 */
import type { Branch, Coverage } from "./coverage.ts";
import { simulate } from "./simulate.ts";
import { ALONE, drawSwarm, type Fault, type Swarm } from "./swarm.ts";

interface Scenario {
  readonly name: string;
  readonly swarm: Partial<Swarm>;
  readonly branches: readonly Branch[];
  /** Seeds that reach the branches together. They only shorten the search, which goes on if a change of the code spoils them. */
  readonly firstSeeds?: readonly number[];
}

const PLAIN: Partial<Swarm> = {
  ...ALONE,
  ...{ partitions: 2, workers: 2, keys: 3, requests: 40, streamed: 0, badHandlers: 0 },
  ...{ loadMs: 2000, faultEveryMs: 100, appendMs: 5, releaseEveryMs: undefined },
  ...{ hasNamespaces: false, hasQuotas: false, hasReverts: false, hasDeletions: false },
  ...{ hasEnds: false, hasCancels: false, hasTasks: false },
  faults: new Set(),
};
const CLUSTER: Partial<Swarm> = { ...PLAIN, nodes: 3, standbys: 1, requests: 15, loadMs: 4000 };
const MANY_CHECKPOINTS: Partial<Swarm> = {
  history: { keepMs: 0, bytesMax: Infinity, keepsStates: true },
  snapshots: { ...drawSwarm(1).snapshots, turnsMax: 3, logBytesMax: 4096, intervalMs: 20 },
};

const faults = (...kinds: Fault[]): Partial<Swarm> => ({ faults: new Set(kinds) });

/** Takeovers that read fresh checkpoints and trimmed logs. */
export const TAKEOVERS: Partial<Swarm> = {
  ...{ ...PLAIN, loadMs: 200, requests: 20 },
  ...{ ...faults("takeovers"), faultEveryMs: 10, ...MANY_CHECKPOINTS },
};

export const SCENARIOS: readonly Scenario[] = [
  {
    name: "takeovers between checkpoints",
    swarm: TAKEOVERS,
    branches: [
      "replaced node stopped PARTITION_FENCED",
      "epoch frame misplaced",
      "epoch frame void",
      "log trimmed by a former owner",
    ],
  },
  {
    name: "a slow storage that loses its leader",
    swarm: {
      ...PLAIN,
      ...faults("leaderLosses"),
      appendMs: 30,
      partitions: 8,
      loadMs: 8000,
      faultEveryMs: 500,
    },
    branches: [
      "unacknowledged frames lost with the leader",
      "storage away for long",
      "client refused STORAGE_UNAVAILABLE",
    ],
  },
  {
    name: "a storage that syncs late",
    swarm: { ...PLAIN, ...faults("tailLosses"), ...MANY_CHECKPOINTS, faultEveryMs: 500 },
    branches: [
      "acknowledged tail lost",
      "acknowledged message lost with the tail",
      "acknowledged message kept though a tail was lost",
      "lost tail noticed",
      "checkpoint deleted while it is read",
    ],
  },
  {
    name: "power losses with a stream of sends",
    swarm: { ...PLAIN, ...faults("powerLosses"), requests: 10, streamed: 60, faultEveryMs: 200 },
    branches: [
      "end of the stream of sends lost",
      "place in the stream of sends taken back",
      "unsynced frames lost",
    ],
  },
  {
    name: "kills of busy actors",
    swarm: { ...PLAIN, ...faults("kills"), requests: 150, keys: 1, faultEveryMs: 150 },
    branches: [
      "HTTP request completed by a replay",
      "outcome of an HTTP request unknown",
      "rest of an HTTP response lost",
      "turn failed STATE_TOO_LARGE",
    ],
    firstSeeds: [4, 9],
  },
  {
    name: "a busy operator",
    swarm: { ...PLAIN, ...faults("operator"), faultEveryMs: 20, badHandlers: 0.3, drifters: true },
    branches: [
      "dead letter retried",
      "dead letter dropped",
      "schedule run",
      "schedule run requested again",
      "agent removed",
      "actor reset",
      "replay diverged",
    ],
    firstSeeds: [2, 6],
  },
  {
    name: "quotas",
    swarm: { ...PLAIN, hasQuotas: true, keys: 8 },
    branches: [
      "waited for memory",
      "dead letter ACTOR_QUOTA_EXCEEDED",
      "dead letter STORAGE_QUOTA_EXCEEDED",
      "client refused STORAGE_QUOTA_EXCEEDED",
    ],
  },
  {
    name: "a burst of messages",
    swarm: { ...PLAIN, loadMs: 20, mailboxMessagesMax: 1000, mailboxBytesMax: 6000, requests: 60 },
    branches: ["client refused QUOTA_EXHAUSTED"],
  },
  {
    name: "a cluster whose partitions are moved",
    swarm: { ...CLUSTER, ...faults("moves"), loadAtMs: 2000, loadMs: 2000, faultEveryMs: 400 },
    branches: ["node drained"],
  },
  {
    name: "standbys that read on while their checkpoints are deleted",
    swarm: {
      ...{ ...CLUSTER, ...faults("kills", "moves"), ...MANY_CHECKPOINTS },
      ...{ loadAtMs: 2000, faultEveryMs: 800, keys: 20, requests: 40 },
    },
    branches: [
      "standby outgrown",
      "outdated standby expected a takeover",
      "outdated standby became the owner",
    ],
  },
  {
    name: "standbys whose index of sleepers is deleted",
    swarm: {
      ...{ ...CLUSTER, ...faults("kills"), loadAtMs: 2000, faultEveryMs: 1500 },
      ...{ keys: 8, requests: 40, limits: { ...drawSwarm(1).limits, awakeActorBytesMax: 0 } },
      history: { keepMs: 86_400_000, bytesMax: Infinity, keepsStates: false },
      snapshots: { ...drawSwarm(1).snapshots, intervalMs: 20, idleMs: 10 },
    },
    branches: ["outdated standby missed a blob"],
  },
  {
    name: "deletions of actors",
    swarm: { ...PLAIN, hasDeletions: true },
    branches: ["actor deleted", "client told that the actor was deleted"],
  },
  {
    name: "kills during cancellations",
    swarm: { ...PLAIN, ...faults("kills"), ...MANY_CHECKPOINTS, hasCancels: true },
    branches: [
      "waiting message cancelled",
      "handler cancelled",
      "cancellation followed an ask",
      "cancelled handler ended by the node",
    ],
    firstSeeds: [2, 17],
  },
  {
    name: "kills during tasks",
    swarm: { ...PLAIN, ...faults("kills"), ...MANY_CHECKPOINTS, hasTasks: true },
    branches: [
      "task started",
      "task retried",
      "task released",
      "progress logged",
      "queue at its limit",
      "program killed with tasks",
      "program reconnected with tasks",
      "program told to stop a task",
    ],
    firstSeeds: [2, 16],
  },
  {
    name: "kills during reverts",
    swarm: {
      ...PLAIN,
      ...faults("kills"),
      hasReverts: true,
      requests: 20,
      history: { keepMs: 86_400_000, bytesMax: Infinity, keepsStates: true },
    },
    branches: ["revert or fork cut short"],
    firstSeeds: [5],
  },
  {
    name: "a cluster whose nodes are cut off",
    swarm: { ...CLUSTER, ...faults("takeovers", "acksLost", "powerLosses"), faultEveryMs: 200 },
    branches: [
      "node paused",
      "network cut in both directions",
      "network cut in one direction",
      "record ack lost",
      "opened with unknown clocks",
    ],
  },
];

/** About one seed in four reaches the rarest branch of a scenario, whichever seeds run. */
const SEEDS_MAX = 100;

/** Runs one seed after the other, until `coverage` has all branches of the scenario. Throws if a promise is broken. */
export async function reach(
  { name, swarm, branches, firstSeeds = [] }: Scenario,
  coverage: Coverage,
): Promise<void> {
  const missing = (): Branch[] => branches.filter((branch) => !coverage.counts.has(branch));
  const seeds = new Set([...firstSeeds, ...Array.from({ length: SEEDS_MAX }, (_, i) => i + 1)]);
  for (const seed of seeds) {
    if (missing().length === 0) return;
    const { failure, coverage: reached } = await simulate(seed, "leader", swarm);
    if (failure !== undefined) throw new Error(`Seed ${seed} of "${name}": ${failure.message}`);
    coverage.add(reached);
  }
  if (missing().length > 0) throw new Error(`Never came up in "${name}": ${missing().join(", ")}`);
}
