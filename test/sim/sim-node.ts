/**
 * A simulated process: the real worker pool with simulated threads and storage. In a cluster, the real `Hosting` opens
 * and closes its partitions. The rest of the process works like src/actors/node-kernel.ts.
 */
import { PartitionContended } from "../../src/actors/log/restart-recovery.ts";
import { LogAppender } from "../../src/actors/log/log-appender.ts";
import { LogRetention } from "../../src/actors/log/log-retention.ts";
import type { BetweenPartitions } from "../../src/actors/pool/cluster-port.ts";
import { HttpRequests } from "../../src/actors/pool/http-requests.ts";
import { WorkerBlobs } from "../../src/actors/pool/worker-blobs.ts";
import { WorkerPool } from "../../src/actors/pool/worker-pool.ts";
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import { NO_WATCHER } from "../../src/actors/contract/kernel-watcher.ts";
import type { Control } from "../../src/actors/partition/control.ts";
import type { PartitionProcessor } from "../../src/actors/partition/processor.ts";
import type { Query } from "../../src/actors/partition/queries.ts";
import type { FromWorker, ToWorker } from "../../src/actors/worker/worker-protocol.ts";
import { Hosting } from "../../src/cluster/hosting.ts";
import type { PlacementTable } from "../../src/cluster/placement/plan.ts";
import type { Clock } from "../../src/base/clock.ts";
import { CaxtonError, ensureError } from "../../src/base/errors.ts";
import type { Logger } from "../../src/base/log/log.ts";
import type { Scheduler } from "../../src/base/scheduler.ts";
import type { Outside } from "./outside.ts";
import type { Writer } from "./sim-log.ts";
import { SimRequests, type SimRequestsPorts } from "./sim-requests.ts";
import { SimStorage, type SimStoragePorts } from "./sim-storage.ts";
import { SimWorker, type SimWorkerPorts } from "./sim-worker.ts";

const STOP_CHECK_MS = 5;
const STOP_MS_MAX = 500;
/** Errors of requests to a partition that is not open, or not any more. */
const LOST: ReadonlySet<string> = new Set(["PARTITION_UNAVAILABLE", "NOT_READY"]);
/** Errors of a partition that can't be recovered. */
const BROKEN: ReadonlySet<string> = new Set(["INTERNAL", "STORAGE_CORRUPT"]);

export interface SimNodePorts
  extends SimWorkerPorts, SimStoragePorts, Pick<SimRequestsPorts, "leaving"> {
  readonly incarnation: number;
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
  /** Asks the other nodes to close a partition. Resolves to false if one of them may not have closed it. */
  release(node: SimNode, partition: number): Promise<boolean>;
  /** Passes a message to partitions that this node does not own. */
  elsewhere(node: SimNode, message: BetweenPartitions): void;
  readonly outside: Outside;
}

export class SimNode implements Writer {
  readonly id: string;
  readonly bornAtMs: number;
  alive = true;
  readonly requests: SimRequests;
  private readonly ports: SimNodePorts;
  private readonly clock: Clock;
  private readonly scheduler: Scheduler;
  private readonly log: Logger;
  private readonly threads: SimWorker[] = [];
  private readonly storage: SimStorage;
  private readonly pool: WorkerPool;
  private readonly hosting: Hosting;
  private readonly httpRequests: HttpRequests;
  private readonly revisions = new Map<number, AgentRevision>();
  private table: PlacementTable | undefined;

  constructor(id: string, ports: SimNodePorts) {
    this.id = id;
    this.ports = ports;
    const { timeline, random, coverage } = ports;
    this.bornAtMs = timeline.nowMs;
    this.clock = { wallMs: () => timeline.wallMs, monotonicMs: () => timeline.nowMs };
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
    this.pool = this.createPool();
    this.hosting = this.createHosting();
    this.httpRequests = this.createHttpRequests();
  }

  /** Counts what the node reports. */
  private createLogger(): Logger {
    const { coverage } = this.ports;
    const report = ({ err }: { readonly err?: unknown }, text: string): void => {
      if (err instanceof PartitionContended) coverage.hit("recovery of a partition repeated");
      coverage.hitNamed(`log: ${text}`);
    };
    return { info: report, warn: report, error: report } as unknown as Logger;
  }

  private createPool(): WorkerPool {
    const { ports, clock, scheduler, log, requests } = this;
    const { swarm, incarnation } = ports;
    const { partitions, workers, limits, snapshots } = swarm;
    const { storage } = this.storage;
    const retention = new LogRetention({
      log: storage.log,
      config: () => ({ logMs: 0, logBytesMax: 0 }),
      keptFrom: () => Promise.resolve(Infinity),
      clock,
      scheduler,
    });
    const options = {
      watcher: NO_WATCHER,
      faultPoint: () => undefined,
      dropped: () => undefined,
    };
    return new WorkerPool({
      ...{ workers, partitions, incarnation, eventKey: "", sendNoMin: 1, limits, snapshots },
      ...{ slowTurnMs: 0, tracing: false, clock, scheduler, storage, log },
      watcher: NO_WATCHER,
      startThread: (start, listener) =>
        (this.threads[start.worker] = new SimWorker(start, listener, this, ports)),
      appender: new LogAppender(storage.log, log, requests, clock, scheduler),
      blobs: new WorkerBlobs(storage, log, retention, options),
      registry: {
        allRevisions: () => [...this.revisions.values()],
        allModules: () => new Map(),
        ephemeral: () => [...ports.ephemeralAgents()],
        blobs: () => [],
      },
      committed: () => undefined,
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
      takenOver: (partition, error) => {
        ports.coverage.hit("partition taken over");
        if (this.isAlone) ports.failed(this, error);
        else this.hosting.takenOver(partition);
      },
      clocksAheadMs: () => [],
      refreshAgents: () => {
        this.refreshAgents();
        return Promise.resolve();
      },
      elsewhere: (message) => {
        ports.elsewhere(this, message);
      },
      failed: (error) => {
        ports.failed(this, error);
      },
    });
  }

  private createHttpRequests(): HttpRequests {
    const { ports, pool } = this;
    const pause = (delayMs: number): Promise<void> =>
      new Promise((resolve) => this.after(delayMs, resolve));
    return new HttpRequests({
      call: (call) => ports.outside.call(call, pause),
      revision: (id) => ports.revisions.get(id)!,
      pool,
    });
  }

  private createHosting(): Hosting {
    const { ports, pool, clock, scheduler, log } = this;
    return new Hosting({
      self: this.id,
      host: {
        open: async (partition, wasClean) => {
          await this.unlessBroken(pool.open(partition, wasClean));
        },
        reconcile: async (partition) => {
          this.refreshAgents();
          await ports.reconcile(this, partition);
        },
        follow: async (partition) => {
          const isCaughtUp = await this.unlessBroken(pool.follow(partition));
          if (isCaughtUp) ports.coverage.hit("partition followed");
          else ports.coverage.hit("partition followed from scratch again");
          return isCaughtUp;
        },
        close: (partition) => pool.close(partition),
      },
      log,
      clock,
      scheduler,
      release: (partition) => ports.release(this, partition),
      changed: () => undefined,
    });
  }

  /** `Hosting` tries again if a partition can't be recovered. Here this is a fault, unless the partition is contended. */
  private async unlessBroken<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (error instanceof CaxtonError && BROKEN.has(error.code)) this.ports.failed(this, error);
      throw error;
    }
  }

  private get isAlone(): boolean {
    return this.ports.swarm.nodes === 1;
  }

  // --- Life ---------------------------------------------------------------------------------------------

  /** Starts the process. If the node runs alone, it opens all partitions. */
  start(wasClean: boolean): void {
    const { swarm } = this.ports;
    const partitions = this.isAlone ? Array.from({ length: swarm.partitions }, (_, p) => p) : [];
    this.refreshAgents();
    this.pool
      .start(partitions, wasClean)
      .then(() => {
        if (this.isAlone) this.ports.opened(this);
      })
      .catch((error: unknown) => {
        this.ports.failed(this, ensureError(error));
      });
  }

  /** Ends the process. */
  stop(withPower: boolean): void {
    if (!this.alive) return;
    this.alive = false;
    // Ends the timers of the pool.
    void this.pool.stop();
    this.ports.log.writerDied(this, withPower);
    this.requests.lose();
  }

  /** Ends the work of the process. In a cluster, waits some time until other nodes have taken over the partitions. */
  async stopCleanly(): Promise<void> {
    const endMs = this.clock.monotonicMs() + STOP_MS_MAX;
    while (this.hosting.open.length > 0 && this.clock.monotonicMs() < endMs) {
      await new Promise<void>((resolve) => this.after(STOP_CHECK_MS, resolve));
    }
    await this.hosting.stop();
    await this.pool.stop();
  }

  /** Runs the action later, unless the process ends first. */
  after(delayMs: number, action: () => void): () => void {
    return this.ports.timeline.after(delayMs, () => {
      if (this.alive) action();
    });
  }

  crashed(): void {
    this.ports.crashed(this);
  }

  killWorker(index: number): void {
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

  /** Takes the newest placement of the partitions. */
  follow(table: PlacementTable): void {
    if (!this.alive || table.version <= (this.table?.version ?? 0)) return;
    this.table = table;
    this.attempt(this.hosting.apply(table));
  }

  /** Reads on in the logs of the partitions for which this node is a standby. */
  followLogs(): void {
    this.hosting.follow(0.5);
  }

  /** Returns the id of the partition's owner, as far as this node knows. */
  ownerOf(partition: number): string | undefined {
    return this.table?.partitions[partition]?.owner;
  }

  hosts(partition: number): boolean {
    return this.hosting.open.includes(partition);
  }

  /** Resolves when the partition is open or closed as the newest table says. */
  settle(partition: number): Promise<void> {
    return this.hosting.settle(partition);
  }

  isReady(partition: number): boolean {
    return this.alive && this.pool.isReady(partition);
  }

  isSuperseded(partition: number): boolean {
    const epoch = this.processor(partition)?.frames.epoch ?? 0;
    return this.ports.log.frames.newestEpoch(partition) > epoch;
  }

  deliver(message: BetweenPartitions): void {
    this.pool.deliver(message);
  }

  probe(): void {
    void this.pool.probe();
  }

  /** Reads the revisions that were deployed meanwhile, and sends them to the workers. */
  private refreshAgents(): void {
    for (const [id, revision] of this.ports.revisions) {
      if (this.revisions.has(id)) continue;
      this.revisions.set(id, revision);
      this.pool.broadcast({ kind: "revision", revision });
    }
    this.pool.broadcast({ kind: "ephemeral", agents: this.ports.ephemeralAgents() });
  }

  // --- Requests -----------------------------------------------------------------------------------------

  async control(partition: number, control: Control): Promise<void> {
    if ("agent" in control) this.refreshAgents();
    await this.pool.request(partition, (requestId) => {
      return { kind: "control", requestId, partition, control };
    });
  }

  query<T>(query: Query): Promise<T> {
    return this.pool.request(query.partition, (requestId) => {
      return { kind: "query", requestId, query };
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
      const isLost = error instanceof CaxtonError && LOST.has(error.code);
      if (!isLost) this.ports.failed(this, ensureError(error));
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
  }

  // --- For the checks -----------------------------------------------------------------------------------

  processor(partition: number): PartitionProcessor | undefined {
    return this.threads[this.pool.workerOf(partition)]?.processor(partition);
  }
}
