/** The node's metrics for Prometheus: those that the API counts, and those of the kernel. */
import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from "prom-client";
import {
  type AgentCounts,
  type KernelWatcher,
  NODE_COMPONENTS,
  type NodeStatus,
  type PartitionStatus,
  type QueueInfo,
  type QuotaUse,
} from "../../actors/contract/index.ts";
import type { EndedHttpCall } from "../../actors/egress/index.ts";
import { droppedLogLines } from "../../base/log/log.ts";
import { AgentMetrics } from "./agent-metrics.ts";
import { registerCgroupMetrics } from "./cgroup-metrics.ts";
import { ArchiveMetrics } from "./archive-metrics.ts";
import { AuditMetrics } from "./audit-metrics.ts";
import { CAPACITY_METRICS } from "./capacity-metrics.ts";
import { ClusterMetrics } from "./cluster-metrics.ts";
import type { CountedHistogram } from "./counted-histogram.ts";
import { EventLoopMetrics } from "./event-loop-metrics.ts";
import { HttpCallMetrics } from "./http-call-metrics.ts";
import { QueueMetrics } from "./queue-metrics.ts";
import { registerQuotaMetrics } from "./quota-metrics.ts";
import { RateMetrics } from "./rate-metrics.ts";
import { type ReadMetric, register } from "./read-metric.ts";
import { RequestDurations } from "./request-durations.ts";
import { SocketMetrics } from "./socket-metrics.ts";

const ACTIVATION_SECONDS = [
  0.000_05, 0.000_1, 0.000_15, 0.000_2, 0.000_3, 0.000_5, 0.001, 0.002, 0.003, 0.005, 0.01, 0.1, 1,
];
const COMMIT_SECONDS = [0.000_25, 0.000_5, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 5];
const FRAME_BYTES = [256, 1024, 4096, 16_384, 65_536, 262_144, 1_048_576];

export class ApiMetrics implements KernelWatcher {
  readonly #registry = new Registry();
  readonly cluster = new ClusterMetrics(this.#registry);
  readonly rates = new RateMetrics(this.#registry);
  readonly sockets = new SocketMetrics(this.#registry);
  readonly queues = new QueueMetrics(this.#registry);
  readonly audit = new AuditMetrics(this.#registry);
  readonly archive = new ArchiveMetrics(this.#registry);
  readonly #requests = new RequestDurations();
  /** Messages that `#accepted` lacks until the next scrape. */
  #newlyAccepted = 0;
  readonly #accepted = new Counter({
    name: "caxton_messages_accepted_total",
    help: "Messages accepted from clients, without duplicates.",
    registers: [this.#registry],
  });
  readonly #activations = new Histogram({
    name: "caxton_activation_seconds",
    help: "Time to restore an actor's memory from its image and the turns after it.",
    buckets: ACTIVATION_SECONDS,
    registers: [this.#registry],
  });
  readonly #upgrades = new Counter({
    name: "caxton_actors_upgraded_total",
    help: "Actors that were upgraded to another version of their agent.",
    registers: [this.#registry],
  });
  readonly #rollouts = new Counter({
    name: "caxton_rollout_events_total",
    help: "Changes of rollouts that this node has made: started, advanced, paused, resumed, promoted, aborted, or rolled-back by spec.upgrade.rollbackIf.",
    labelNames: ["event"],
    registers: [this.#registry],
  });
  readonly #commits = new Histogram({
    name: "caxton_commit_duration_seconds",
    help: "Time until a group of frames was durable.",
    buckets: COMMIT_SECONDS,
    registers: [this.#registry],
  });
  readonly #frameBytes = new Histogram({
    name: "caxton_frame_size_bytes",
    help: "Size of a frame: one group commit of a partition.",
    buckets: FRAME_BYTES,
    registers: [this.#registry],
  });
  readonly #storedBytes = new Counter({
    name: "caxton_snapshot_written_bytes_total",
    help: "Bytes of actor images and partition checkpoints that were written.",
    registers: [this.#registry],
  });
  readonly #checkpoints = new Counter({
    name: "caxton_checkpoints_total",
    help: "Checkpoints of partitions. The log is trimmed after each.",
    registers: [this.#registry],
  });
  readonly #workersReplaced = new Counter({
    name: "caxton_workers_replaced_total",
    help: "Worker threads that crashed and were replaced.",
    registers: [this.#registry],
  });
  readonly #divergences = new Counter({
    name: "caxton_state_divergences_total",
    help: "Checkpoints at which a standby on this node had recovered a state that differs from that of the partition's owner.",
    registers: [this.#registry],
  });
  readonly #natsDeadLetters = new Counter({
    name: "caxton_nats_dead_letters_added_total",
    help: "Sends and topic messages that NATS had stored, and that this node has moved to the stream of refused messages.",
    registers: [this.#registry],
  });
  readonly #clockJumps = new Counter({
    name: "caxton_clock_jumps_total",
    help: "How often the system clock was set by a second or more. This changes the time that agents read, but no timers or deadlines.",
    registers: [this.#registry],
  });
  readonly #logLinesLost = new Counter({
    name: "caxton_agent_log_lines_lost_total",
    help: "Log lines of agents that could not be written to their files.",
    registers: [this.#registry],
  });
  readonly #logLinesDropped = new Counter({
    name: "caxton_log_lines_dropped_total",
    help: "Lines of the server's log that could not be written to standard error, because its disk is full or its reader is stuck.",
    registers: [this.#registry],
  });
  readonly #spans = new Counter({
    name: "caxton_spans_total",
    help: "Trace spans by outcome: exported or dropped.",
    labelNames: ["outcome"],
    registers: [this.#registry],
  });
  readonly #httpCalls = new HttpCallMetrics(this.#registry);
  readonly #agents = new AgentMetrics(this.#registry);
  readonly #kernelMetrics = [...KERNEL_METRICS, ...CAPACITY_METRICS].map((metric) =>
    register(metric, this.#registry),
  );
  readonly #setQuotas = registerQuotaMetrics(this.#registry, () => this.rates.messages);
  readonly #setCgroups = registerCgroupMetrics(this.#registry);
  readonly #health = new Gauge({
    name: "caxton_health",
    help: "1 while a component is healthy. The node is ready while node, storage and partitions are 1; /readyz gives the reason if not. agents is 0 while an agent is suspended, which does not affect other agents.",
    labelNames: ["component"],
    registers: [this.#registry],
  });
  readonly #eventLoop: EventLoopMetrics;

  constructor() {
    // An alert sees the first rollback only if the series exists before it.
    this.#rollouts.inc({ event: "rolled-back" }, 0);
    // prom-client's own sampler of the event loop can't be turned off, only slowed down.
    collectDefaultMetrics({ register: this.#registry, eventLoopMonitoringPrecision: 2 ** 31 - 1 });
    this.#eventLoop = new EventLoopMetrics(this.#registry);
    // Removes default metrics that are gauges but have the names of counters.
    for (const what of ["handles", "requests", "resources"]) {
      this.#registry.removeSingleMetric(`nodejs_active_${what}_total`);
    }
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  requestEnded(method: string, code: string, seconds: number, count = 1): void {
    this.#requests.observe(method, code, seconds, count);
  }

  messageAccepted(count = 1): void {
    this.#newlyAccepted += count;
  }

  natsDeadLetterAdded(): void {
    this.#natsDeadLetters.inc();
  }

  activated(tookMs: number): void {
    this.#activations.observe(tookMs / 1000);
  }

  upgraded(): void {
    this.#upgrades.inc();
  }

  rolloutChanged(event: string): void {
    this.#rollouts.inc({ event });
  }

  committed(tookMs: number, frameBytes: readonly number[]): void {
    this.#commits.observe(tookMs / 1000);
    for (const bytes of frameBytes) this.#frameBytes.observe(bytes);
  }

  stored(bytes: number): void {
    this.#storedBytes.inc(bytes);
  }

  checkpointed(): void {
    this.#checkpoints.inc();
  }

  workerReplaced(): void {
    this.#workersReplaced.inc();
  }

  diverged(): void {
    this.#divergences.inc();
  }

  clockJumped(): void {
    this.#clockJumps.inc();
  }

  logLinesLost(lines: number): void {
    this.#logLinesLost.inc(lines);
  }

  httpCallEnded(call: EndedHttpCall): void {
    this.#httpCalls.ended(call);
  }

  spansCounted(outcome: "exported" | "dropped", spans: number): void {
    this.#spans.inc({ outcome }, spans);
  }

  /**
   * Returns all metrics as text. `status` is undefined while the node starts. The kernel's metrics then keep their last
   * values.
   */
  async render(
    status: NodeStatus | undefined,
    agents: readonly AgentCounts[] | undefined,
    uses?: ReadonlyMap<string, QuotaUse>,
    queues?: readonly QueueInfo[],
  ): Promise<string> {
    if (queues !== undefined) this.queues.set(queues);
    if (uses !== undefined) this.#setQuotas(uses);
    if (status !== undefined) {
      for (const update of this.#kernelMetrics) update(status);
      this.#setCgroups(status.process.cgroups ?? []);
      for (const component of NODE_COMPONENTS) {
        const isHealthy = !status.notReady.some((finding) => finding.component === component);
        this.#health.set({ component }, Number(isHealthy));
      }
    }
    if (agents !== undefined) {
      this.#agents.update(agents);
      const isHealthy = agents.every((agent) => !agent.isSuspended);
      this.#health.set({ component: "agents" }, Number(isHealthy));
    }
    this.#logLinesDropped.reset();
    this.#logLinesDropped.inc(droppedLogLines());
    this.#eventLoop.update();
    this.#accepted.inc(this.#newlyAccepted);
    this.#newlyAccepted = 0;
    const histograms = this.#histograms.map((histogram) => histogram.render());
    return [await this.#registry.metrics(), ...histograms].join("\n");
  }

  get #histograms(): CountedHistogram[] {
    return [this.#requests.histogram, ...this.#agents.histograms];
  }

  /** Returns Caxton's own metrics, for the table in docs/. */
  async describe(): Promise<{ name: string; type: string; help: string }[]> {
    const metrics = await this.#registry.getMetricsAsJSON();
    const own = metrics.filter(({ name }) => name.startsWith("caxton_"));
    return [
      ...own.map(({ name, type, help }) => ({ name, type: String(type), help })),
      ...this.#histograms.map(({ name, help }) => ({ name, type: "histogram", help })),
    ];
  }

  close(): void {
    this.#eventLoop.close();
  }
}

/** Adds up a number of all partitions. While the storage is full, no partition answers, and the last sum counts. */
function sum(field: keyof PartitionStatus): (status: NodeStatus) => number | undefined {
  return ({ partitions }) => {
    if (partitions.length > 0 && partitions.every(({ ready }) => !ready)) return undefined;
    return partitions.reduce((total, partition) => total + Number(partition[field]), 0);
  };
}

const KERNEL_METRICS: readonly ReadMetric<NodeStatus>[] = [
  { name: "caxton_ready", help: "1 when the node is ready.", read: (s) => Number(s.ready) },
  {
    name: "caxton_memory_bytes",
    help: "Resident memory of the node's process, with each shared page once. process_resident_memory_bytes has a template once for each actor.",
    read: (s) => s.process.rssBytes,
  },
  {
    name: "caxton_shared_template_bytes",
    help: "Templates whose pages actors share, summed over the node's workers. 0 if each actor has a copy.",
    read: (s) => s.process.sharedTemplateBytes,
  },
  {
    name: "caxton_turns_total",
    help: "Turns committed since the process started.",
    read: (s) => s.counts.turns,
  },
  {
    name: "caxton_turns_failed_total",
    help: "Turns that failed since the process started.",
    read: (s) => s.counts.turnsFailed,
  },
  {
    name: "caxton_turns_replayed_total",
    help: "Turns executed again to rebuild memory, since the process started.",
    read: (s) => s.counts.turnsReplayed,
  },
  {
    name: "caxton_frames_total",
    help: "Frames written to the logs since the process started.",
    read: (s) => s.counts.frames,
  },
  {
    name: "caxton_checkpoints_in_progress",
    help: "Partitions whose checkpoint has begun and is not durable yet.",
    read: sum("isCheckpointing"),
  },
  { name: "caxton_actors", help: "Number of actors.", read: sum("actors") },
  {
    name: "caxton_sleeping_actors",
    help: "The part of caxton_actors that is asleep, and so takes no memory.",
    read: sum("sleepingActors"),
  },
  {
    name: "caxton_actor_wakes_total",
    help: "Sleeping actors that were read back into memory since the process started.",
    read: (s) => s.counts.wakes,
  },
  {
    name: "caxton_sleeper_index_bytes",
    help: "Stored size of the indexes of sleeping actors.",
    read: sum("indexBytes"),
  },
  {
    name: "caxton_awake_actor_bytes",
    help: "Estimated memory of the awake actors with their key-value state, timers and mail, but without WebAssembly memory. See limits.awakeActorBytesMax.",
    read: sum("awakeBytes"),
  },
  {
    name: "caxton_mailbox_messages",
    help: "Messages that are accepted and not handled.",
    read: sum("pendingMessages"),
  },
  { name: "caxton_dead_letters", help: "Number of dead letters.", read: sum("deadLetters") },
  {
    name: "caxton_dead_letters_added_total",
    help: "Messages that became dead letters since the process started.",
    read: (s) => s.counts.deadLettersAdded,
  },
  {
    name: "caxton_dead_letters_evicted_total",
    help: "Dead letters that were deleted since the process started because there were too many.",
    read: (s) => s.counts.deadLettersEvicted,
  },
  {
    name: "caxton_storage_commits_total",
    help: "Physical commits since the process started.",
    read: (s) => s.storage.commits,
  },
  {
    name: "caxton_storage_fsyncs_total",
    help: "Calls of fsync since the process started.",
    read: (s) => s.storage.fsyncs,
  },
  {
    name: "caxton_history_bytes",
    help: "Size of the history that the node keeps for its partitions.",
    read: (s) => s.history?.bytes,
  },
  {
    name: "caxton_history_bytes_max",
    help: "The setting retention.logBytesMax.",
    read: (s) => s.history?.bytesMax,
  },
  {
    name: "caxton_history_start_timestamp_seconds",
    help: "Time from which the past of all partitions of the node can be inspected.",
    read: ({ history }) => (history?.sinceMs === undefined ? undefined : history.sinceMs / 1000),
  },
  {
    name: "caxton_warnings",
    help: "Warnings that `caxton node status` shows for this node, such as that of a delayed erasure.",
    read: (s) => s.warnings?.length ?? 0,
  },
  {
    name: "caxton_paused",
    help: "1 while a restored server waits for `caxton backup resume`.",
    read: (s) => Number(s.pause !== undefined),
  },
];
