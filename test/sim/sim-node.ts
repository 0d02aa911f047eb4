/**
 * A simulated process: the real worker pool with simulated threads and storage. In a cluster, its `SimMember` opens
 * and closes its partitions. The rest of the process works like src/node/node-runtime.ts.
 */
import { LogGrowth } from "../../src/actors/pool/health/log-growth.ts";
import { QuotaKeeper } from "../../src/control/quotas/quota-keeper.ts";
import { PartitionContended } from "../../src/actors/log/restart-recovery.ts";
import { LogAppender } from "../../src/actors/log/log-appender.ts";
import { LogRetention } from "../../src/actors/log/log-retention.ts";
import { QueueAdmin } from "../../src/control/tasks/queue-admin.ts";
import { HttpRequests } from "../../src/actors/pool/calls/http-requests.ts";
import type { PartitionCalls } from "../../src/actors/pool/cluster-port.ts";
import { SingleNode } from "../../src/actors/pool/single-node.ts";
import { WorkerBlobs } from "../../src/actors/pool/workers/worker-blobs.ts";
import { WorkerPool } from "../../src/actors/pool/worker-pool.ts";
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import { NO_WATCHER } from "../../src/actors/contract/kernel-watcher.ts";
import type { Control } from "../../src/actors/partition/control.ts";
import type { PartitionProcessor } from "../../src/actors/partition/processor.ts";
import type { Query, QueryAnswers, QueryKind } from "../../src/actors/partition/query-protocol.ts";
import type { FromWorker } from "../../src/actors/worker/from-worker.ts";
import type { ToWorker } from "../../src/actors/worker/to-worker.ts";
import type { ClusterOperations } from "../../src/cluster/index.ts";
import type { Clock } from "../../src/base/clock.ts";
import { ensureError, hasCode } from "../../src/base/errors.ts";
import type { Logger } from "../../src/base/log/log.ts";
import type { Scheduler } from "../../src/base/scheduler.ts";
import { Tasks } from "../../src/base/tasks.ts";
import type { Outside } from "./outside.ts";
import type { Writer } from "./sim-log.ts";
import { type Membership, SimMember } from "./sim-member.ts";
import { isLost, SimRequests, type SimRequestsPorts } from "./sim-requests.ts";
import { SimStorage, type SimStoragePorts } from "./sim-storage.ts";
import { SimWorker, type SimWorkerPorts } from "./sim-worker.ts";
import { Standstill } from "./standstill.ts";
import { drawStart } from "./swarm.ts";

export interface SimNodePorts
  extends SimWorkerPorts, SimStoragePorts, Pick<SimRequestsPorts, "leaving"> {
  readonly incarnation: number;
  wallMs(): number;
  /** The revisions of all agents, as the storage has them. */
  readonly revisions: ReadonlyMap<number, AgentRevision>;
  ephemeralAgents(): readonly string[];
  /** Called when the node, which runs alone, has opened all partitions. */
  opened(node: SimNode): void;
  /** Deploys the agents that a partition lacks. */
  reconcile(node: SimNode, partition: number): Promise<void>;
  /** Called when a message has crashed the process. */
  crashed(node: SimNode): void;
  /** Called when the node can't continue. */
  failed(node: SimNode, error: Error): void;
  escalate(agent: string, reason: string): void;
  streamed(node: SimNode, message: Extract<FromWorker, { kind: "streamed" }>): void;
  readonly outside: Outside;
}

export class SimNode implements Writer {
  readonly id: string;
  readonly bornAtMs: number;
  alive = true;
  readonly requests: SimRequests;
  readonly clock: Clock;
  /** Undefined if the node runs alone. */
  member: SimMember | undefined;
  private readonly ports: SimNodePorts;
  private readonly standstill: Standstill;
  private readonly scheduler: Scheduler;
  private readonly log: Logger;
  private readonly threads: SimWorker[] = [];
  private readonly storage: SimStorage;
  private readonly appender: LogAppender;
  private readonly pool: WorkerPool;
  private single!: SingleNode;
  private readonly opening = { clean: false, created: false, tornBytesCut: 0 };
  private readonly httpRequests: HttpRequests;
  private queueAdmin: QueueAdmin | undefined;
  private readonly revisions = new Map<number, AgentRevision>();

  constructor(id: string, ports: SimNodePorts) {
    this.id = id;
    this.ports = ports;
    const { timeline, random, coverage } = ports;
    this.bornAtMs = timeline.nowMs;
    this.clock = { wallMs: () => ports.wallMs(), monotonicMs: () => timeline.nowMs };
    this.standstill = new Standstill(timeline);
    const soon: (() => void)[] = [];
    this.scheduler = {
      soon: (run) => {
        soon.push(run);
        this.after(random.nextFloat() * 0.1, () => {
          soon.shift()!();
        });
      },
      after: (delayMs, run) => this.after(delayMs, run),
    };
    this.log = this.createLogger();
    this.storage = new SimStorage(this, ports);
    this.requests = new SimRequests({
      coverage,
      nowMs: () => timeline.nowMs,
      after: (delayMs, action) => this.after(delayMs, action),
      post: (partition, message) => {
        this.post(partition, message);
      },
      leaving: (result, reply) => {
        ports.leaving(result, reply);
      },
    });
    const { log } = this.storage.storage;
    this.appender = new LogAppender(log, this.log, this.requests, this.clock, this.scheduler);
    this.pool = this.createPool();
    this.httpRequests = this.createHttpRequests();
  }

  /** Counts what the node reports. */
  private createLogger(): Logger {
    const { coverage } = this.ports;
    const report = ({ err }: { readonly err?: unknown }, text: string): void => {
      if (err instanceof PartitionContended) coverage.hit("recovery of a partition repeated");
      const isBroken = hasCode(err, "INTERNAL") || hasCode(err, "STORAGE_CORRUPT");
      if (
        text === "refused a message of another node" ||
        (isBroken && text.startsWith("could not"))
      ) {
        this.ports.failed(this, ensureError(err));
      }
      if (text === "became the leader") coverage.hit("node elected");
      coverage.hitNamed(`log: ${text}`);
    };
    return {
      debug: () => undefined,
      info: report,
      warn: report,
      error: report,
    } as unknown as Logger;
  }

  private createPool(): WorkerPool {
    const { ports, clock, scheduler, log, requests } = this;
    const { swarm, incarnation } = ports;
    const { partitions, snapshots } = swarm;
    const { workers, limits } = drawStart(swarm, `${this.id} ${this.bornAtMs}`);
    const { storage } = this.storage;
    const retention = new LogRetention({
      storage,
      policy: () => swarm.history,
      revisionIds: () => [...ports.revisions.keys()],
      retiredBytes: () => 0,
      faultPoint: () => undefined,
      keptFrom: () => Promise.resolve(Infinity),
      tasks: new Tasks(log, { clock, scheduler }),
      clock,
      scheduler,
    });
    const options = {
      watcher: NO_WATCHER,
      faultPoint: () => undefined,
      dropped: () => undefined,
    };
    const blobs = new WorkerBlobs(storage, log, retention, options);
    const failed = (error: Error): void => ports.failed(this, error);
    const start = { partitions, incarnation, eventKey: "", sendNoMin: 1, limits, snapshots };
    const pool: WorkerPool = new WorkerPool({
      start: { ...start, slowTurnMs: 0, tracing: false },
      ...{ workers, clock, scheduler, storage, log, blobs, failed },
      watcher: NO_WATCHER,
      startThread: (start, listener) =>
        (this.threads[start.worker] = new SimWorker(start, listener, this, ports)),
      appender: this.appender,
      registry: {
        allRevisions: () => [...this.revisions.values()],
        currentModules: () => new Map(),
        ephemeral: () => [...ports.ephemeralAgents()],
      },
      // Scripted agents have no modules.
      loadModule: () => Promise.withResolvers<never>().promise,
      modulesWithSourceMaps: () => Promise.resolve([]),
      committed: () => undefined,
      opened: () => undefined,
      closing: () => Promise.resolve(),
      cluster: () => this.member?.forKernel ?? this.single,
      received: (message) => {
        this.guarded(() => {
          this.received(message);
        });
      },
      lost: (lost) => {
        this.guarded(() => {
          requests.lose(new Set(lost));
          this.httpRequests.lost(lost);
        });
      },
      refreshAgents: () => {
        this.refreshAgents();
        return Promise.resolve();
      },
    });
    this.single = new SingleNode({
      ...{ partitions, pool, blobs, appender: this.appender, agentBlobs: () => [] },
      own: { deliver: () => undefined } as unknown as PartitionCalls,
      storage: { blobs: storage.blobs, opening: this.opening },
      failed: (error) => {
        if (hasCode(error, "PARTITION_FENCED")) ports.coverage.hit("partition taken over");
        failed(error);
      },
    });
    return pool;
  }

  private createHttpRequests(): HttpRequests {
    const { ports, pool } = this;
    const pause = (delayMs: number): Promise<void> =>
      new Promise((resolve) => this.after(delayMs, resolve));
    return new HttpRequests({
      gateway: { call: (call) => ports.outside.call(call, pause) },
      revision: (id) => ports.revisions.get(id)!,
      pool,
    });
  }

  // --- Life ---------------------------------------------------------------------------------------------

  /** Starts a process that runs alone, and opens all partitions. */
  start(wasClean: boolean): void {
    this.opening.clean = wasClean;
    this.startWith(() => this.single.start().then(() => this.ports.opened(this)));
  }

  /** Starts a process of a cluster. */
  join(membership: Membership): void {
    const { ports, pool, clock, scheduler, log } = this;
    const { swarm, random, coverage } = ports;
    const member = new SimMember({
      ...{ ...membership, records: this.storage.records(membership.records), faults: ports.log },
      ...{ node: this, pool, clock, scheduler, log, swarm, random, coverage },
      reconcile: async (partition) => {
        this.refreshAgents();
        await ports.reconcile(this, partition);
      },
      failed: (error) => {
        ports.failed(this, error);
      },
    });
    this.member = member;
    this.startWith(() => member.start());
  }

  private startWith(start: () => Promise<void>): void {
    this.refreshAgents();
    this.pool.threads.start();
    const { hasQuotas, mailboxBytesMax } = this.ports.swarm;
    // Other runs fill no mailbox, and the rounds would only cost time.
    if (hasQuotas || mailboxBytesMax <= 100_000) this.keepQuotas();
    start().catch((error: unknown) => {
      this.ports.failed(this, ensureError(error));
    });
  }

  private keepQuotas(): void {
    const { clock, scheduler, pool } = this;
    new QuotaKeeper({
      ...{ clock, scheduler, isDriver: () => pool.isReady(0) },
      partitions: Array.from({ length: this.ports.swarm.partitions }, (_, id) => id),
      query: this.routedQuery,
      logGrowth: new LogGrowth(() =>
        (this.member?.forKernel ?? this.single).durable(this.ports.swarm.partitions),
      ),
    }).start(new Tasks(this.log, { clock, scheduler }));
  }

  private readonly routedQuery: PartitionCalls["query"] = (query) =>
    this.member?.forKernel.calls.query(query) ?? (this.query(query as Query) as Promise<never>);

  get queues(): QueueAdmin {
    const { clock, scheduler, pool } = this;
    const { partitions: count } = this.ports.swarm;
    const ids = Array.from({ length: count }, (_, id) => id);
    return (this.queueAdmin ??= new QueueAdmin({
      ...{ clock, scheduler, partitions: { count, ids, query: this.routedQuery } },
      clusterVersion: () => pool.clusterVersion,
      ownPartitions: () => pool.open,
    }));
  }

  /** Ends the process. */
  stop(withPower: boolean): void {
    if (!this.alive) return;
    this.alive = false;
    // Ends the timers of the pool.
    void this.pool.stop();
    this.ports.log.writerDied(this, withPower);
    this.requests.lose();
    this.member?.requests.lose();
  }

  /** Ends the work of the process. In a cluster, waits some time until other nodes have taken over the partitions. */
  async stopCleanly(): Promise<void> {
    await this.member?.stop();
    await this.pool.stop();
  }

  /** Runs the action later, unless the process ends first. */
  after(delayMs: number, action: () => void): () => void {
    let isCancelled = false;
    const cancel = this.ports.timeline.after(delayMs, () => {
      this.run(() => {
        if (!isCancelled) action();
      });
    });
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  run(action: () => void): void {
    this.standstill.run(() => {
      if (this.alive) action();
    });
  }

  get isPaused(): boolean {
    return !this.standstill.isOver;
  }

  /** Stops all threads for some time. The clocks go on. */
  pause(forMs: number): void {
    this.standstill.begin(forMs);
  }

  crashed(): void {
    this.ports.crashed(this);
  }

  killWorker(number: number): void {
    const index = number % this.threads.length;
    const { coverage } = this.ports;
    const { pool } = this;
    coverage.hit("worker killed");
    const recovering = new Set(
      pool.owned.filter((p) => !pool.isReady(p)).map((p) => pool.workerOf(p)),
    );
    if (recovering.delete(index)) coverage.hit("worker killed while it recovers");
    if (recovering.size > 0) coverage.hit("worker killed while another one recovers");
    void this.threads[index]!.terminate();
  }

  /** True if nothing is in flight between the threads or to storage. */
  get isQuiet(): boolean {
    return this.storage.unanswered === 0 && this.threads.every(({ isQuiet }) => isQuiet);
  }

  // --- Partitions ---------------------------------------------------------------------------------------

  isReady(partition: number): boolean {
    return this.alive && this.pool.isReady(partition);
  }

  isSuperseded(partition: number): boolean {
    const epoch = this.processor(partition)?.frames.epoch ?? 0;
    return this.ports.log.frames.newestEpoch(partition) > epoch;
  }

  /** Reads the revisions that were deployed meanwhile, and sends them to the workers. */
  private refreshAgents(): void {
    for (const [id, revision] of this.ports.revisions) {
      if (this.revisions.has(id)) continue;
      this.revisions.set(id, revision);
      this.pool.threads.broadcast({ kind: "revision", revision });
    }
    this.pool.threads.broadcast({ kind: "ephemeral", agents: this.ports.ephemeralAgents() });
  }

  // --- Requests -----------------------------------------------------------------------------------------

  async control(partition: number, control: Control): Promise<void> {
    if ("agent" in control) this.refreshAgents();
    await this.pool.control(partition, control);
  }

  query<K extends QueryKind>(query: Query & { kind: K }): Promise<QueryAnswers[K]> {
    if (query.kind === "rehearse") this.refreshAgents();
    return this.pool.query(query);
  }

  /** Runs an operation on the cluster, if this node serves. The other node may be unreachable. */
  operate(operation: (cluster: ClusterOperations) => Promise<void>): void {
    this.run(() => {
      if (this.member?.isServing !== true) return;
      const operated = operation(this.member.cluster.operations).catch((error: unknown) => {
        if (!hasCode(error, "NODE_NOT_FOUND")) throw error;
      });
      this.attempt(operated);
    });
  }

  /** Reports a broken promise, which would get lost in the pool. */
  private guarded(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.ports.failed(this, ensureError(error));
    }
  }

  /** Lets work continue that fails if its partition is lost meanwhile. */
  attempt(work: Promise<unknown>): void {
    work.catch((error: unknown) => {
      if (!isLost(error)) this.ports.failed(this, ensureError(error));
    });
  }

  post(partition: number, message: ToWorker): void {
    this.pool.post(this.pool.workerOf(partition), message);
  }

  private received(message: FromWorker): void {
    if (message.kind === "results") this.requests.results(message);
    else if (message.kind === "streamed") this.ports.streamed(this, message);
    else if (message.kind === "http-request" || message.kind === "http-ended") {
      this.httpRequests.received(message);
    } else if (message.kind === "escalate") this.ports.escalate(message.agent, message.reason);
    else if (message.kind === "diverged") throw new Error(message.reason);
  }

  // --- For the checks -----------------------------------------------------------------------------------

  processor(partition: number): PartitionProcessor | undefined {
    return this.threads[this.pool.workerOf(partition)]?.processor(partition);
  }
}
