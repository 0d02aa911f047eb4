/**
 * Random parameters of a run, drawn from its seed: size, load, limits, and kinds of faults. Some runs have no faults or
 * only one kind, because a mixture can hide bugs.
 */
import type { HistoryPolicy } from "../../src/actors/log/log-retention.ts";
import type { Config, NodeLimits, SnapshotConfig } from "../../src/base/config/config-schema.ts";
import { SeededRandom } from "../../src/base/random.ts";

export const FAULTS = [
  "acksLost",
  "appendsUnknown",
  "appendsRefused",
  "kills",
  "powerLosses",
  "workerKills",
  "takeovers",
  "cleanRestarts",
  "moves",
  "messagesLost",
  "clockJumps",
  "stalls",
  "leaderLosses",
  "tailLosses",
  "poison",
  "operator",
] as const;
export type Fault = (typeof FAULTS)[number];

/** Faults that make the partitions of a cluster move. */
const MOVING: readonly Fault[] = [
  "kills",
  "takeovers",
  "takeovers",
  "takeovers",
  "cleanRestarts",
  "moves",
];
/** Share of the runs that have a cluster. Such a run takes about twice as long as that of a single node. */
const CLUSTER_SHARE = 0.2;
const RELEASES_SHARE = 0.25;
export const ALONE = {
  nodes: 1,
  mode: "distributed",
  standbys: 0,
  absentMax: Infinity,
  loadAtMs: 0,
} as const;

export interface Swarm {
  readonly seed: number;
  /** Number of nodes. A single node runs without a cluster. */
  readonly nodes: number;
  readonly mode: Config["cluster"]["mode"];
  readonly standbys: number;
  /**
   * Number of nodes that may be down, paused or cut off at the same time. With many, a cluster has no leader until the
   * faults end, and no partition moves.
   */
  readonly absentMax: number;
  readonly partitions: number;
  /** Number of streams that the partitions share. Each stream loses its newest frames separately. */
  readonly streams: number;
  readonly workers: number;
  readonly keys: number;
  readonly requests: number;
  /** Number of messages that clients publish to the stream. */
  readonly streamed: number;
  /** Time at which the load and the faults begin. */
  readonly loadAtMs: number;
  readonly loadMs: number;
  /** Kinds of faults that occur in this run. */
  readonly faults: ReadonlySet<Fault>;
  readonly faultEveryMs: number;
  /** Time between two steps of rollouts and rollbacks. Undefined if the run has none. */
  readonly releaseEveryMs: number | undefined;
  /** True if the run has a second namespace, and operators close and open both. */
  readonly hasNamespaces: boolean;
  /** True if agents and declared namespaces have quotas. */
  readonly hasQuotas: boolean;
  /** True if operators delete actors, and have partitions renew their checkpoints. */
  readonly hasDeletions: boolean;
  /** True if actors expire, and destroy themselves. */
  readonly hasEnds: boolean;
  /** Whether agents and clients send contents that are logged in parts. */
  readonly hasLarge: boolean;
  /** Whether operators cancel messages, and asks are shielded or cancel their receivers. */
  readonly hasCancels: boolean;
  /** Whether actors run tasks, which programs serve. */
  readonly hasTasks: boolean;
  /** True if an operator reverts and forks actors. */
  readonly hasReverts: boolean;
  readonly appendMs: number;
  readonly limits: NodeLimits;
  readonly snapshots: SnapshotConfig;
  readonly history: HistoryPolicy;
  readonly mailboxMessagesMax: number;
  readonly mailboxBytesMax: number;
  readonly attemptsMax: number;
  readonly restartsMax: number;
  readonly drainMs: number | undefined;
  /** Chance that a handler misbehaves. */
  readonly badHandlers: number;
  /** True if the run has actors whose replay has other effects. */
  readonly drifters: boolean;
  readonly crashesPerMessageMax: number;
}

/**
 * Returns a separate random generator for each purpose. So additional draws from one generator do not change the
 * others.
 */
export function fork(seed: number, purpose: string): SeededRandom {
  let hash = 0x811c9dc5 ^ seed;
  for (let i = 0; i < purpose.length; i++) {
    hash = Math.imul(hash ^ purpose.charCodeAt(i), 0x01000193);
  }
  return new SeededRandom((hash ^ Math.imul(seed, 0x9e3779b1)) >>> 0);
}

export function pick<T>(random: SeededRandom, items: readonly T[]): T {
  return items[random.below(items.length)]!;
}

export function drawSwarm(seed: number): Swarm {
  const hasLarge = seed % 11 === 6;
  const random = fork(seed, "swarm");
  const partitions = pick(random, [2, 4, 8]);
  const frameBytesMax = pick(random, [12_288, 24_576, 131_072]);
  const crashesPerMessageMax = pick(random, [1, 2, 3]);
  const tight = random.chance(0.4);
  const loadMs = pick(random, [200, 2000, 8000]);
  const isAlone = random.chance(1 - CLUSTER_SHARE);
  // Most runs keep only a few actors of each partition awake.
  const awakeBytes = pick(fork(seed, "sleep"), [Infinity, Infinity, 0, 4096, 16_384]);
  const swarm: Swarm = {
    ...ALONE,
    seed,
    partitions,
    streams: pick(random, [1, 2]),
    workers: pick(
      random,
      [1, 2, 3, 4].filter((n) => n <= partitions),
    ),
    keys: pick(random, [1, 3, 8, 20]),
    requests: pick(random, [10, 25, 60]),
    streamed: pick(random, [0, 10, 40]),
    loadMs,
    faults: drawFaults(random),
    faultEveryMs: loadMs / pick(random, [4, 12, 30]),
    releaseEveryMs: fork(seed, "releases").chance(RELEASES_SHARE) ? loadMs / 40 : undefined,
    hasNamespaces: Math.floor(seed / 10) % 10 === 2,
    hasQuotas: [5, 8].includes(Math.floor(seed / 5) % 20),
    hasEnds: seed % 7 === 3,
    hasLarge,
    hasCancels: seed % 13 === 5,
    hasTasks: seed % 11 === 7,
    hasReverts: (seed + 6) % 100 < 10,
    hasDeletions: Math.floor(seed / 100) % 10 === 9,
    appendMs: pick(random, [0.2, 1, 5, 30]),
    limits: {
      messageBytesMax: 4096,
      effectsBytesMax: hasLarge ? 1500 : 8192,
      sentBytesMax: 0,
      largeDeadLetterBytesMax: 0,
      largeInflightBytesMax: 200_000,
      fuelPerMessageMax: 1,
      interpretedFuelMax: 1,
      frameBytesMax,
      bundleBytesMax: 1,
      actorCopyBytesMax: 33_554_432,
      historyJobsMax: 1,
      rehearsalMsMax: 1,
      scriptFuelMax: 1,
      scriptMemoryBytesMax: 1,
      scriptResultLengthMax: 1,
      buildsMax: 1,
      buildCpuMsMax: 1000,
      buildMemoryBytesMax: 1,
      moduleBytesMax: 1024,
      manifestBytesMax: 65_536,
      receivingBytesMax: 1_048_576,
      subscriptionsMax: 10,
      inflightBytesMax: 1_048_576,
      subscriberBytesMax: 65_536,
      agentLogBytesMax: 65_536,
      agentLogRateBytesMax: 65_536,
      clientIdsMax: tight ? pick(random, [4, 16]) : 100_000,
      clientIdBytesMax: 1_048_576,
      dedupWindowMs: tight ? 1000 : pick(random, [1000, 120_000, 120_000]),
      webhookIdsMax: 100,
      webhookWindowMs: 4 * 86_400_000,
      deadLettersMax: tight ? pick(random, [3, 20]) : 10_000,
      deadLetterBytesMax: 1_048_576,
      outboxBytesMax: tight ? 4096 : 1_048_576,
      askChainMax: pick(random, [2, 32]),
      liveActorsMax: 1000,
      liveActorBytesMax: Infinity,
      awakeActorBytesMax: partitions * awakeBytes,
      memoryBytesMax: Infinity,
      crashesPerMessageMax,
    },
    snapshots: {
      turnsMax: pick(random, [3, 20, 1000]),
      actorTurnsMax: 1000,
      checkpointBytesMax: Infinity,
      logBytesMax: pick(random, [4096, 65_536, 1_000_000]),
      intervalMs: pick(random, [20, 500, 60_000]),
      idleMs: awakeBytes === Infinity ? 1_000_000 : 10,
    },
    history: drawHistory(fork(seed, "history")),
    mailboxMessagesMax: tight ? pick(random, [2, 8]) : 1000,
    mailboxBytesMax: tight ? pick(random, [6000, 100_000]) : 1_000_000,
    attemptsMax: pick(random, [1, 3]),
    restartsMax: pick(random, [0, 4, 1000]),
    drainMs: pick(random, [0, 50, 5000, undefined]),
    badHandlers: pick(random, [0, 0.05, 0.3]),
    drifters: random.chance(0.15),
    crashesPerMessageMax,
  };
  return isAlone ? swarm : asCluster(swarm);
}

/**
 * Returns the limits and the number of workers for one start of a node. Half of the starts have those of the run. The window for
 * duplicates is never shorter than that of the run, on which the clients rely.
 */
export function drawStart(swarm: Swarm, name: string): Pick<Swarm, "limits" | "workers"> {
  const random = fork(swarm.seed, `start ${name}`);
  if (random.chance(0.5)) return swarm;
  const { limits } = swarm;
  // The nodes of a cluster must agree on these. Agents keep the limit of their deployment.
  const sizes = pick(random, [
    {},
    { effectsBytesMax: 512, frameBytesMax: 4608 },
    { frameBytesMax: 65_536 },
  ]);
  return {
    workers: 1 + random.below(Math.min(4, swarm.partitions)),
    limits: {
      ...limits,
      ...(swarm.nodes === 1 && sizes),
      deadLettersMax: pick(random, [1, 3, 10_000]),
      deadLetterBytesMax: pick(random, [2000, 1_048_576]),
      clientIdsMax: pick(random, [limits.clientIdsMax, 2 * limits.clientIdsMax, 100_000]),
      dedupWindowMs: pick(random, [1, 3]) * limits.dedupWindowMs,
      outboxBytesMax: pick(random, [4096, 1_048_576]),
    },
  };
}

function drawHistory(random: SeededRandom): HistoryPolicy {
  const keepMs = pick(random, [0, 0, 300, 86_400_000]);
  return { keepMs, bytesMax: pick(random, [20_000, Infinity]), keepsStates: true };
}

function asCluster(swarm: Swarm): Swarm {
  const random = fork(swarm.seed, "swarm of a cluster");
  // A takeover begins a second or two after its cause, and should meet messages in flight.
  const loadMs = pick(random, [2000, 4000]);
  // A cluster in which no partition moves and no message is lost would show little.
  const faults = new Set([...swarm.faults, pick(random, MOVING)]);
  if (random.chance(0.4)) faults.add("messagesLost");
  return {
    ...swarm,
    nodes: pick(random, [2, 2, 3, 3, 3, 3, 3, 5]),
    mode: random.chance(0.2) ? "active-passive" : "distributed",
    standbys: pick(random, [0, 1, 1, 2]),
    absentMax: pick(random, [1, 1, Infinity]),
    // A cluster forms in less than two seconds, if nothing disturbs it.
    loadAtMs: random.chance(0.1) ? 0 : 2000,
    loadMs,
    requests: pick(random, [25, 60]),
    faults,
    faultEveryMs: loadMs / pick(random, [4, 12, 30]),
  };
}

function drawFaults(random: SeededRandom): ReadonlySet<Fault> {
  const kind = random.nextFloat();
  if (kind < 0.1) return new Set();
  if (kind < 0.45) return new Set([pick(random, FAULTS)]);
  return new Set(FAULTS.filter(() => random.chance(0.4)));
}
