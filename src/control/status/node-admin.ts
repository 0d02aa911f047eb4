import { nodeCgroup } from "../../base/cgroup/node-cgroup.ts";
import { systemClock } from "../../base/clock.ts";
import { maxOf } from "../../base/collections/long-lists.ts";
import type { Config, NodeLimits } from "../../base/config/config-schema.ts";
import { hasCode } from "../../base/errors.ts";
import type { NodeRates, RatesReport } from "../../base/rate-limits/node-rates.ts";
import { type TaskLog, taskWarnings } from "../../base/tasks.ts";
import { VERSION } from "../../base/version.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import type { Storage } from "../../storage/index.ts";
import type {
  AgentCounts,
  NodeCounts,
  NodeOperations,
  NodeStatus,
  NotReadyReason,
  PartitionStatus,
  ProcessStatus,
  SupervisorNode,
} from "../../actors/contract/index.ts";
import {
  type Cluster,
  type GrowthGuard,
  type NodeHealth,
  type PartitionAnswers,
  type PartitionCalls,
  type PartitionQuery,
  residentBytes,
  sharedTemplateBytes,
  type WorkerPool,
} from "../../actors/pool/index.ts";
import {
  type AgentShareInfo,
  type PartitionCounts,
  TURN_METRICS_LENGTH,
  turnCounts,
} from "../../actors/partition/index.ts";
import type { FinalCounts } from "../../actors/worker/index.ts";
import { CountSums } from "./count-sums.ts";
import { flagReports } from "../agents/flags/flag-report.ts";
import { ProcessWatch } from "./process-watch.ts";
import type { ServerPause } from "../../backup/index.ts";

/** Maximum time that a status request waits for a partition. A partition can't answer while its log is unwritable. */
const PARTITION_TIMEOUT_MS = 2000;

const COUNTED = [
  "turns",
  "turnsFailed",
  "turnsReplayed",
  "frames",
  "deadLettersAdded",
  "deadLettersEvicted",
  "wakes",
] as const satisfies (keyof NodeCounts)[];

interface NodeAdminPorts {
  readonly config: Config;
  readonly storage: Storage;
  /** Returns the current limits, which a reload of the configuration may change. */
  readonly limits?: () => NodeLimits;
  readonly rates?: NodeRates;
  readonly pause: Pick<ServerPause, "pause">;
  readonly log: TaskLog;
  readonly erasure?: { readonly warning: string | undefined };
  readonly pool: WorkerPool;
  readonly partitions: PartitionCalls;
  readonly health: NodeHealth;
  readonly growth: GrowthGuard;
  readonly cluster: Pick<Cluster, "unreachable">;
}

/** Time for which the status warns of damage. Longer than the time after which a failed merge of the index is tried again. */
const DAMAGE_WARNING_MS = 900_000;

export class NodeAdmin implements NodeOperations {
  readonly processWatch = new ProcessWatch();
  /** The latest mismatch that a standby found between its state and that of the partition's owner. Shown as a status warning until the node restarts. */
  divergence: string | undefined;
  private damage: { readonly reason: string; readonly untilMs: number } | undefined;
  private readonly ports: NodeAdminPorts;
  private readonly startedAtMs = systemClock.wallMs();
  private readonly counts = new CountSums(COUNTED.length);
  /** The turn metrics of each agent, summed over this node's partitions, in the format of `TurnMetrics.values`. */
  private readonly turns = new Map<string, CountSums>();

  constructor(ports: NodeAdminPorts) {
    this.ports = ports;
  }

  /** Called when a worker can't read data of sleeping actors. */
  reportDamage(reason: string): void {
    this.damage = { reason, untilMs: systemClock.monotonicMs() + DAMAGE_WARNING_MS };
  }

  async supervisorTree(options: { actorsMax: number }): Promise<SupervisorNode> {
    const { config, pool, health } = this.ports;
    const { actorsMax } = options;
    const partitions = await Promise.all(
      pool.owned.map(async (partition) => ({
        worker: pool.workerOf(partition),
        tree: await this.partitionTree(partition, actorsMax),
      })),
    );
    const count = Math.min(config.workers.count, config.partitions.count);
    const workers = Array.from({ length: count }, (_, worker): SupervisorNode => ({
      kind: "worker",
      name: String(worker),
      status: "running",
      restarts: pool.threads.slots[worker]!.restarts,
      children: partitions.filter((each) => each.worker === worker).map(({ tree }) => tree),
      omitted: 0,
    }));
    return {
      kind: "node",
      name: config.node.id,
      status: health.failure === undefined ? "running" : "failed",
      strategy: "one_for_one",
      restarts: 0,
      children: workers,
      omitted: 0,
    };
  }

  private async partitionTree(partition: number, actorsMax: number): Promise<SupervisorNode> {
    try {
      return await this.ports.partitions.query({ kind: "supervisor", partition, actorsMax });
    } catch (error) {
      // Shows the partition as recovering if it is being recovered or is moving to another node.
      if (!hasCode(error, "PARTITION_UNAVAILABLE") && !hasCode(error, "PARTITION_FENCED"))
        throw error;
      const name = String(partition);
      return {
        kind: "partition",
        name,
        status: "recovering",
        restarts: 0,
        children: [],
        omitted: 0,
      };
    }
  }

  async status(): Promise<NodeStatus> {
    const { config, storage, limits, rates, erasure, log, pool, health, growth } = this.ports;
    const partitions = await Promise.all(pool.owned.map((p) => this.partitionStatus(p)));
    const usage = storage.log.usage();
    const bytesFree = await storage.bytesFree();
    const space = growth.space ?? { bytes: usage.bytes, bytesFree };
    const notReady = this.notReadyReasons(partitions);
    const { pause } = this.ports.pause;
    const paused = pause && `paused until 'caxton backup resume': ${pause.reason}`;
    return {
      nodeId: config.node.id,
      version: VERSION,
      startedAtMs: this.startedAtMs,
      ready: notReady.length === 0,
      notReady,
      warnings: [
        ...growth.warnings,
        rates?.alert,
        paused,
        erasure?.warning,
        this.divergence,
        systemClock.monotonicMs() < (this.damage?.untilMs ?? 0) ? this.damage!.reason : undefined,
        ...taskWarnings(log),
      ].filter((text) => text !== undefined),
      workers: Math.min(config.workers.count, config.partitions.count),
      partitions,
      counts: nodeCounts(this.counts.sums),
      storage: {
        engine: storage.engine,
        directory: config.storage.directory,
        bytes: usage.bytes,
        bytesMax: Math.min(usage.bytesMax, usage.bytes + bytesFree),
        totalBytes: space.bytes,
        totalBytesMax: space.bytesFree === Infinity ? 0 : space.bytes + space.bytesFree,
        fsyncs: usage.fsyncs,
        commits: usage.commits,
        full: health.isStorageFull,
        cleanStart: storage.opening.clean,
        durability: storage.durability.profile,
        durabilityVerified: storage.durability.isVerified,
      },
      limits: { ...(limits?.() ?? config.limits) },
      process: processStatus(),
      peaks: this.processWatch.peaks(),
      history: pool.retention.usage,
      shortages: growth.shortages,
      pause,
    };
  }

  rates(): RatesReport | undefined {
    return this.ports.rates?.report();
  }

  async agentCounts(): Promise<AgentCounts[] | undefined> {
    const byAgent = new Map<string, AgentShareInfo[]>();
    const read = async (partition: number): Promise<boolean> => {
      const shares = await this.ask({ kind: "agents", partition });
      for (const share of shares ?? []) {
        byAgent.getOrInsert(share.name, []).push(share);
        this.countTurns(partition, share);
      }
      return shares !== undefined;
    };
    const answered = await Promise.all(this.ports.pool.owned.map(read));
    if (answered.length > 0 && !answered.includes(true)) return undefined;
    // Drops the counts of deleted agents, unless the node has no partitions and so can't tell which were deleted.
    for (const name of answered.length > 0 ? this.turns.keys() : []) {
      if (!byAgent.has(name)) this.turns.delete(name);
    }
    return [...this.turns]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([agent, { sums }]) => {
        const shares = byAgent.get(agent) ?? [];
        return {
          agent,
          isSuspended: shares.some((share) => share.suspended !== undefined),
          canaryPercent: maxOf(
            shares.map((share) => share.canaryPercent ?? 0),
            0,
          ),
          actors: shares.reduce((sum, share) => sum + share.actors, 0),
          memoryBytes: shares.reduce((sum, share) => sum + share.memoryBytes, 0),
          ...turnCounts(sums),
          flags: flagReports(shares),
        };
      });
  }

  countClosed({ partition, sinceOpened, agents }: FinalCounts): void {
    this.count(partition, sinceOpened);
    for (const share of agents) this.countTurns(partition, share);
    for (const sums of [this.counts, ...this.turns.values()]) sums.closed(partition);
  }

  private count(partition: number, sinceOpened: NodeCounts): void {
    this.counts.add(
      partition,
      Float64Array.from(COUNTED, (name) => sinceOpened[name]),
    );
  }

  private countTurns(
    partition: number,
    { name, turnMetrics }: FinalCounts["agents"][number],
  ): void {
    const sums = this.turns.getOrInsertComputed(name, () => new CountSums(TURN_METRICS_LENGTH));
    if (turnMetrics !== undefined) sums.add(partition, turnMetrics);
  }

  private notReadyReasons(partitions: readonly PartitionStatus[]): NotReadyReason[] {
    const { health, pool, cluster } = this.ports;
    const reasons: NotReadyReason[] = [];
    const add = (component: NotReadyReason["component"], reason: string): void => {
      reasons.push({ component, reason });
    };
    const { failure, outage } = health;
    if (failure !== undefined) {
      const component = failure.code.startsWith("STORAGE_") ? "storage" : "node";
      add(component, `${failure.code}: ${failure.message}`);
    }
    if (health.isStopping) add("node", "the node is stopping");
    if (health.isStorageFull) add("storage", `STORAGE_FULL: ${health.whyStorageFull}`);
    if (health.isCopyIncomplete) {
      add("storage", "storage: the node's copy of the data is not complete yet");
    }
    if (outage !== undefined) add("storage", `storage: ${outage}`);
    if (outage !== undefined) return reasons;
    const silent = partitions
      .filter(({ ready, partition }) => !ready && pool.isReady(partition))
      .map(({ partition }) => partition);
    const unreachable = cluster.unreachable();
    if (unreachable.length > 0)
      add("partitions", `partitions recovering: ${unreachable.join(", ")}`);
    if (silent.length > 0 && reasons.length === 0) {
      add("partitions", `partitions not responding: ${silent.join(", ")}`);
    }
    return reasons;
  }

  private async partitionStatus(partition: number): Promise<PartitionStatus> {
    const worker = this.ports.pool.workerOf(partition);
    const answer = await this.ask({ kind: "status", partition });
    if (answer === undefined) return { ...noCounts(partition), worker, ready: false };
    this.count(partition, answer.sinceOpened);
    return { ...answer, worker, ready: true };
  }

  /** Resolves with undefined if the partition can't answer now. Allows a stale answer, because status and metrics are read often. */
  private async ask<K extends "agents" | "status">(
    query: PartitionQuery<K>,
  ): Promise<PartitionAnswers[K] | undefined> {
    const { health, pool, partitions } = this.ports;
    const isStuck = health.isStorageFull || health.outage !== undefined;
    if (health.failure !== undefined || !pool.isReady(query.partition) || isStuck) {
      return undefined;
    }
    const asked = partitions.query<K>({ ...query, allowsStale: true }).catch(() => undefined);
    const answer = await withTimeout(PARTITION_TIMEOUT_MS, asked);
    // The final counts of a partition that has closed meanwhile include those of the answer.
    return pool.isReady(query.partition) ? answer : undefined;
  }
}

function processStatus(): ProcessStatus {
  const { heapUsed } = process.memoryUsage();
  const { user, system } = process.cpuUsage();
  const cgroups = nodeCgroup()?.usage();
  const memory = {
    rssBytes: residentBytes(),
    heapBytes: heapUsed,
    sharedTemplateBytes: sharedTemplateBytes(),
  };
  return { ...memory, cpuSeconds: (user + system) / 1e6, cgroups };
}

function noCounts(partition: number): PartitionCounts {
  return {
    partition,
    epoch: 0,
    frame: 0,
    actors: 0,
    sleepingActors: 0,
    awakeBytes: 0,
    indexBytes: 0,
    isCheckpointing: false,
    pendingMessages: 0,
    deadLetters: 0,
    turns: 0,
    turnsFailed: 0,
    turnsReplayed: 0,
    recoveredPending: 0,
    sinceOpened: nodeCounts(new Float64Array(COUNTED.length)),
  };
}

function nodeCounts(values: Float64Array): NodeCounts {
  const entries = COUNTED.map((name, i) => [name, values[i]!] as const);
  return Object.fromEntries(entries) as Record<keyof NodeCounts, number>;
}
