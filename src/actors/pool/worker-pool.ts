/**
 * Starts the worker threads, opens partitions on them, replaces crashed threads, and serves the workers' requests.
 *
 * 1. A partition runs on one worker. When a worker crashes, a new one recovers its partitions from the log. The recovery
 *    begins when all appends of the crashed worker have succeeded or failed.
 * 2. A node alone on its storage opens all partitions when it starts. If another node interferes then, the start fails,
 *    and the kernel repeats it.
 */
import type { LoadedModule } from "../wasm/loaded-module.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";
import { mailboxLevelsBytes } from "../partition/state/mailbox-levels.ts";
import type { Clock } from "../../base/clock.ts";
import { FIRST_CLUSTER_VERSION } from "../../base/cluster-version.ts";
import { CaxtonError, ensureError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { pause, type Scheduler } from "../../base/scheduler.ts";
import type { Storage } from "../../storage/index.ts";
import { HangWatchdog } from "./hang-watchdog.ts";
import { checkLogEnds } from "../log/lost-log-ends.ts";
import type { BetweenPartitions } from "./cluster-port.ts";
import { emptyRanges, readRanges } from "./log-ranges.ts";
import type { KernelWatcher } from "../contract/kernel-watcher.ts";
import type { LogAppender, LostPartition } from "../log/log-appender.ts";
import { LogSpace } from "../log/log-space.ts";
import { PartitionContended, WorkerCrashed } from "../log/restart-recovery.ts";
import { type Cursors, PartitionTakeover } from "./partition-takeover.ts";
import { StandbyPartitions } from "./standby-partitions.ts";
import { closedHere, lostWith, unavailable } from "./unavailable.ts";
import { WorkerRequests } from "./worker-requests.ts";
import type { BlobRequest, WorkerBlobs } from "./worker-blobs.ts";
import { noteCrash, type WorkerSlot, createSlot, unbroken } from "./worker-slot.ts";
import { workerStart } from "./worker-start.ts";
import type { StartThread, WorkerThread } from "./worker-thread.ts";
import type {
  FromWorker,
  PostedFrame,
  ToWorker,
  AppendGroup,
  PartitionRecovered,
  LogRanges,
  ReadLog,
  WorkerStart,
} from "../worker/worker-protocol.ts";

/** The deployed agents. Each new worker gets all of them. */
interface DeployedAgents {
  allRevisions(): AgentRevision[];
  allModules(): ReadonlyMap<string, LoadedModule>;
  /** Returns the names of the agents whose turns are not logged. */
  ephemeral(): string[];
  /** Returns the SHA-256 hashes of all blobs that revisions reference. */
  blobs(): string[];
}

/** Includes the data that all workers get at their start. */
export interface WorkerPoolOptions extends Omit<
  WorkerStart,
  "worker" | "liveInstances" | "replayBytesMax" | "shared" | "suspects" | "mailboxLevels"
> {
  readonly workers: number;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly startThread: StartThread;
  /** Storage that repeats failed operations, so that workers simply wait while the storage servers are unreachable. */
  readonly storage: Storage;
  readonly registry: DeployedAgents;
  /** Reads the agents that other nodes have deployed, and sends them to the workers. */
  refreshAgents(): Promise<void>;
  /** Returns how far the wall clock of each known node is ahead of the clock of this node. */
  clocksAheadMs(): readonly number[];
  readonly appender: LogAppender;
  /** Called with durable frames, before their worker is notified. */
  committed(frames: readonly PostedFrame[]): void;
  readonly blobs: WorkerBlobs;
  readonly watcher: KernelWatcher;
  readonly log: Logger;
  /** Called with each message from a worker that the pool does not handle itself. */
  received(message: FromWorker): void;
  /** Called when partitions have lost all messages in flight to them. */
  lost(partitions: readonly number[], error: CaxtonError): void;
  /** Called when a partition can't continue, because another node has taken it over. */
  takenOver(partition: number, error: CaxtonError): void;
  /** Passes on messages to partitions that this node does not own. */
  elsewhere(message: BetweenPartitions): void;
  failed(error: CaxtonError): void;
}

/** The part of the worker pool that other classes use to send messages to workers. */
export interface Workers {
  /** Returns the index of the worker that runs the partition. The partition must be one of this node. */
  workerOf(partition: number): number;
  post(worker: number, message: ToWorker, transfer?: readonly ArrayBuffer[]): void;
}

export class WorkerPool implements Workers {
  private readonly options: WorkerPoolOptions;
  private readonly slots: readonly WorkerSlot[];
  /** Slots of all partitions that this node owns, open or not. */
  private readonly placed = new Map<number, WorkerSlot>();
  private readonly suspects = new SharedArrayBuffer(4);
  private readonly mailboxLevels: SharedArrayBuffer;
  private readonly space: LogSpace;
  private stopping = false;
  private hasStarted = false;
  private observation = 0;
  private clusterVersion = FIRST_CLUSTER_VERSION;
  private isProbing = false;
  private readonly watchdog: HangWatchdog;
  private readonly takeover: PartitionTakeover;
  private readonly standbys: StandbyPartitions;
  private readonly answers = new WorkerRequests();

  constructor(options: WorkerPoolOptions) {
    this.options = options;
    this.mailboxLevels = new SharedArrayBuffer(mailboxLevelsBytes(options.partitions));
    this.space = new LogSpace({
      log: options.storage.log,
      scheduler: options.scheduler,
      logger: options.log,
      isWaitedFor: () => options.appender.isFull,
      reclaim: () => {
        options.blobs.reclaim();
        this.requestCheckpoints(this.openPartitions());
      },
      changed: () => {
        for (const slot of this.slots) {
          this.reportSpace(slot, slot.partitions.difference(slot.notReady));
        }
      },
    });
    options.appender.onFull = () => {
      this.space.refused();
    };
    options.appender.onSpace = () => {
      this.space.check();
    };
    this.slots = Array.from({ length: options.workers }, (_, index) => createSlot(index));
    this.watchdog = new HangWatchdog(this.slots, options.log);
    this.takeover = this.createTakeover();
    this.standbys = new StandbyPartitions({
      ...options,
      post: (worker, message, transfer) => {
        this.post(worker, message, transfer);
      },
      close: (slot, partition) => this.takeover.close(slot, partition),
    });
  }

  private createTakeover(): PartitionTakeover {
    const { log, partitions, appender } = this.options;
    return new PartitionTakeover({
      log,
      partitions,
      isLogFull: () => this.isLogFull,
      open: () => this.openPartitions(),
      post: (worker, message) => {
        this.post(worker, message);
      },
      read: (slot, partition) => this.standbys.take(slot, partition),
      forward: (message) => {
        this.forward(message);
      },
      cursorsOf: (partition) =>
        this.request<Cursors>(partition, (requestId) => ({
          kind: "query",
          requestId,
          query: { kind: "cursors", partition },
        })),
      closed: (partition) => {
        appender.closed(partition);
      },
    });
  }

  workerOf(partition: number): number {
    return this.slotOf(partition).index;
  }

  /** Returns the slot of a partition's worker. Returns any slot if the partition is not one of this node. */
  private slotOf(partition: number): WorkerSlot {
    return this.placed.get(partition) ?? this.slots[0]!;
  }

  /** Whether this node owns the partition and the partition accepts messages. */
  isReady(partition: number): boolean {
    return this.placed.get(partition)?.notReady.has(partition) === false;
  }

  /** All partitions that this node owns, open or not. */
  get owned(): number[] {
    return [...this.placed.keys()].sort((a, b) => a - b);
  }

  private openPartitions(): number[] {
    return [...this.placed.keys()].filter((partition) => this.isReady(partition));
  }

  /** True while the log is full and partitions are freeing space. */
  get isLogFull(): boolean {
    return this.space.isShort;
  }

  restartsOf(worker: number): number {
    return this.slots[worker]!.restarts;
  }

  /**
   * Starts the worker threads, and opens the partitions. Called once. A node of a cluster starts without partitions, and
   * gets them later with `open`.
   */
  async start(partitions: readonly number[], wasClean: boolean): Promise<void> {
    for (const partition of partitions) this.own(partition);
    for (const slot of this.slots) this.spawn(slot);
    const orphans = partitions.length > 0 ? await this.openFirst(wasClean) : [];
    this.hasStarted = true;
    this.options.appender.started();
    await this.options.blobs.remove(orphans);
    await this.space.make();
    if (!this.stopping) this.watchdog.start();
  }

  /** Returns the worker that follows the partition, or else the worker with the fewest partitions. */
  private slotFor(partition: number): WorkerSlot {
    const counts = this.slots.map((slot) => slot.partitions.size + this.standbys.countOn(slot));
    return this.standbys.slotOf(partition) ?? this.slots[counts.indexOf(Math.min(...counts))]!;
  }

  private own(partition: number): WorkerSlot {
    const slot = this.slotFor(partition);
    this.placed.set(partition, slot);
    slot.partitions.add(partition);
    slot.notReady.add(partition);
    return slot;
  }

  /**
   * Opens all partitions together, and checks them against each other. Returns the SHA-256 hashes of the blobs that no
   * partition references.
   */
  private async openFirst(wasClean: boolean): Promise<string[]> {
    const { registry, blobs, storage } = this.options;
    const recoverAll = async (slot: WorkerSlot): Promise<PartitionRecovered[]> => {
      const recovered: PartitionRecovered[] = [];
      for (const partition of slot.partitions) {
        recovered.push(await this.takeover.recover(slot, partition));
      }
      return recovered;
    };
    const recovered = (await this.unlessBroken(Promise.all(this.slots.map(recoverAll)))).flat();
    await checkLogEnds(storage.log, recovered);
    this.takeover.acknowledgeSources(recovered);
    const orphans = await blobs.orphans([
      ...registry.blobs(),
      ...recovered.flatMap(({ blobs: named }) => named),
    ]);
    // Trims the logs first, because each partition begins its epoch with a frame, which needs space in the log.
    await blobs.recovered(recovered);
    this.space.begin();
    const opening = recovered.map(({ partition }) =>
      this.takeover.open(this.slotOf(partition), partition, wasClean),
    );
    await this.unlessBroken(Promise.all(opening));
    return orphans;
  }

  /**
   * Takes over a partition. Resolves when the partition accepts messages. If its worker crashes meanwhile, resolves too,
   * and the next worker opens the partition. Rejects if the partition can't be recovered.
   */
  async open(partition: number, wasClean: boolean): Promise<void> {
    await this.options.blobs.takeOver(partition);
    // The partition may have been lost to another node a moment ago.
    await this.takeover.closingOf(partition);
    await this.takeover.run(this.own(partition), [partition], wasClean);
  }

  /**
   * Reads what another node has written to a partition, so that this node can open it quickly. Called regularly. Resolves
   * to false if the partition has to be read from scratch, which the next call does.
   */
  async follow(partition: number): Promise<boolean> {
    await this.takeover.closingOf(partition);
    if (this.placed.has(partition)) return false;
    return this.standbys.follow(this.slotFor(partition), partition);
  }

  /** Closes a partition. Resolves when another node can open it without disturbance. */
  async close(partition: number): Promise<void> {
    const slot = this.placed.get(partition);
    if (slot === undefined) {
      await this.standbys.drop(partition);
      return;
    }
    this.placed.delete(partition);
    slot.partitions.delete(partition);
    slot.notReady.delete(partition);
    this.lose([partition], closedHere(partition));
    await this.takeover.giveUp(slot, partition);
  }

  /** Fails everything that waits for an answer of these partitions. */
  private lose(partitions: readonly number[], error: CaxtonError): void {
    this.answers.reject(error, new Set(partitions));
    this.options.lost(partitions, error);
  }

  /**
   * Returns the result of `work`, but rejects as soon as a worker crashes. A worker that crashes during the start is
   * not replaced. Instead, the start fails, and the kernel repeats the whole start.
   */
  private unlessBroken<T>(work: Promise<T>): Promise<T> {
    return Promise.race([work, ...this.slots.map(({ broken }) => broken.promise)]);
  }

  async stop(): Promise<void> {
    this.stopping = true;
    this.watchdog.stop();
    this.options.appender.stop();
    this.options.blobs.stop();
    this.space.stop();
    for (const slot of this.slots) await Promise.allSettled([...slot.groups, ...slot.blobRequests]);
    await Promise.all(this.slots.map(async (slot) => slot.thread?.terminate()));
    const error = new CaxtonError("NOT_READY", "The node is stopping.");
    this.answers.reject(error);
  }

  post(worker: number, message: ToWorker, transfer: readonly ArrayBuffer[] = []): void {
    this.slots[worker]!.thread?.postMessage(message, transfer);
  }

  broadcast(message: ToWorker): void {
    for (const slot of this.slots) this.post(slot.index, message);
  }

  /** Sends a request to the partition's worker and resolves with the answer. The answer has the same `requestId`. */
  request<T>(partition: number, build: (requestId: number) => ToWorker): Promise<T> {
    if (!this.isReady(partition)) return Promise.reject(unavailable(partition));
    const { requestId, answer } = this.answers.await<T>(partition);
    this.post(this.workerOf(partition), build(requestId));
    return answer;
  }

  private spawn(slot: WorkerSlot): void {
    const { options, suspects, mailboxLevels } = this;
    const { registry } = options;
    const start = workerStart(options, slot, this.slots.length, { suspects, mailboxLevels });
    let failure: Error | undefined;
    const thread = this.options.startThread(start, {
      received: (message) => {
        this.received(slot, message);
      },
      failed: (error) => {
        failure = ensureError(error);
        this.options.log.error({ err: error, worker: slot.index }, "worker failed");
      },
      ended: () => {
        if (slot.thread !== thread || this.stopping) return;
        slot.thread = undefined;
        slot.broken.reject(new WorkerCrashed(slot.index, failure));
        if (this.hasStarted) void this.replace(slot);
      },
    });
    slot.thread = thread;
    slot.bornMs = this.options.clock.monotonicMs();
    slot.broken = unbroken();
    for (const [sha256, module] of registry.allModules()) {
      this.post(slot.index, { kind: "module", sha256, module });
    }
    for (const revision of registry.allRevisions()) {
      this.post(slot.index, { kind: "revision", revision });
    }
    this.post(slot.index, { kind: "ephemeral", agents: registry.ephemeral() });
    const { observation, clusterVersion: version } = this;
    this.post(slot.index, { kind: "cluster-version", version });
    if (observation > 0) this.post(slot.index, { kind: "observe", observation });
  }

  /**
   * Tells the workers to post the messages of committed frames, marked with the number `observation`. 0 tells the
   * workers to stop posting.
   */
  observe(observation: number): void {
    this.observation = observation;
    this.broadcast({ kind: "observe", observation });
  }

  /** Lets the partitions write the formats of this cluster version. */
  raiseClusterVersion(version: number): void {
    this.clusterVersion = version;
    this.broadcast({ kind: "cluster-version", version });
  }

  /** Pauses partitions of a worker while the log is full, and resumes them when it has space. */
  private reportSpace(slot: WorkerSlot, partitions: Iterable<number>): void {
    const kind = this.isLogFull ? "pause" : "resume";
    for (const partition of partitions) this.post(slot.index, { kind, partition });
  }

  private received(slot: WorkerSlot, message: FromWorker): void {
    switch (message.kind) {
      case "recovered":
        this.takeover.recovered(message);
        return;
      case "recovery-failed":
        this.takeover.recoveryFailed(message);
        this.standbys.failed(message);
        return;
      case "opened":
        if (!this.takeover.opened(message.partition)) return;
        slot.notReady.delete(message.partition);
        // The log may have become full, or got space again, since the partition was told to open.
        this.reportSpace(slot, [message.partition]);
        return;
      case "closed":
        this.takeover.closed(message.partition);
        return;
      case "group":
        this.append(slot, message);
        return;
      case "relay":
      case "acknowledged":
      case "refetch":
        this.forward(message);
        return;
      case "read":
        void this.read(slot, message);
        return;
      case "store":
      case "fetch":
      case "trim":
        this.serveBlobs(slot, message);
        return;
      case "answer":
        this.answers.resolve(message.requestId, message.value);
        return;
      case "failed":
        this.options.failed(new CaxtonError(message.code, message.reason));
        return;
      default:
        this.options.received(message);
    }
  }

  private append(slot: WorkerSlot, message: AppendGroup): void {
    const { group, frames, results, requests, messages } = message;
    const { thread } = slot;
    const { clock, scheduler } = this.options;
    const startMs = clock.monotonicMs();
    const frameBytes = frames.map(({ frame }) => frame.length);
    const appended = this.options.appender.appendGroup(frames).then(
      (lost) => {
        for (const each of lost) this.lostPartition(slot, thread, each);
        // A node that is starting or stopping does not close lost partitions. So their workers must not continue, and
        // their clients must not get answers.
        if (lost.length > 0 && (this.stopping || !this.hasStarted)) return;
        const taken = new Set(lost.map(({ partition }) => partition));
        this.options.watcher.committed(clock.monotonicMs() - startMs, frameBytes);
        this.options.committed(frames.filter(({ partition }) => !taken.has(partition)));
        // The next owner of a partition that was taken over or closed makes its requests.
        const own = slot.partitions.difference(taken);
        for (const each of requests) if (own.has(each.partition)) this.options.received(each);
        for (const each of messages) if (!taken.has(each.partition)) this.options.received(each);
        const report = (): void => {
          if (slot.thread === thread) this.post(slot.index, { kind: "committed", group });
        };
        if (results !== undefined) this.options.received(results);
        // Notifies the worker only after the results were sent to the clients, and the requests to the servers. A worker
        // on the same processor core would delay them.
        if (results === undefined && requests.length === 0) report();
        else scheduler.soon(report);
      },
      (error: unknown) => {
        if (!this.stopping) this.options.failed(error as CaxtonError);
      },
    );
    slot.groups.add(appended);
    void appended.finally(() => slot.groups.delete(appended));
  }

  /**
   * Called when a partition's frame is not in the log, because another node has written to the partition. The worker
   * must not get `committed` for this frame, so the partition is closed at once.
   */
  private lostPartition(
    slot: WorkerSlot,
    thread: WorkerThread | undefined,
    { partition, error }: LostPartition,
  ): void {
    if (this.stopping || slot.thread !== thread) return;
    if (!this.hasStarted) slot.broken.reject(error);
    else if (error instanceof PartitionContended) this.takeover.abort(slot, partition);
    else if (slot.partitions.has(partition)) {
      this.options.takenOver(partition, error);
      void this.close(partition);
    }
  }

  /**
   * Finds what goes unnoticed otherwise: lost messages between nodes, and idle partitions that another node has taken
   * over. Called regularly in a cluster.
   */
  async probe(): Promise<void> {
    this.broadcast({ kind: "probe-outboxes" });
    if (this.isProbing) return;
    this.isProbing = true;
    try {
      for (const partition of this.openPartitions()) await this.findTakeover(partition);
    } catch (error) {
      this.takeoverFailed(error as CaxtonError);
    }
    this.isProbing = false;
  }

  /** Closes a partition if another node has taken it over, and returns true then. */
  private async findTakeover(partition: number): Promise<boolean> {
    const { appender, storage } = this.options;
    const slot = this.slotOf(partition);
    const { thread } = slot;
    const error = await appender.findTakeover(storage.log, partition);
    if (error !== undefined) this.lostPartition(slot, thread, { partition, error });
    return error !== undefined;
  }

  /** Passes on messages between partitions. Messages to partitions of other nodes are ignored. */
  deliver(message: BetweenPartitions): void {
    if (message.kind !== "relay") {
      const slot = this.placed.get(message.source);
      if (slot !== undefined) this.post(slot.index, message);
      return;
    }
    for (const { index, partitions } of this.slots) {
      const relays = message.relays.filter(({ destination }) => partitions.has(destination));
      if (relays.length > 0) this.post(index, { ...message, relays });
    }
  }

  private forward(message: BetweenPartitions): void {
    this.deliver(message);
    if (message.kind !== "relay") {
      if (!this.placed.has(message.source)) this.options.elsewhere(message);
      return;
    }
    const relays = message.relays.filter(({ destination }) => !this.placed.has(destination));
    if (relays.length > 0) this.options.elsewhere({ ...message, relays });
  }

  private async read(slot: WorkerSlot, message: ReadLog): Promise<void> {
    const { thread } = slot;
    let answer: LogRanges;
    try {
      answer = await readRanges(this.options.storage.log, message);
    } catch (error) {
      if (this.stopping) return;
      // Another node may have taken over the partition and trimmed its log. The partition is closed then.
      const isTakenOver = await this.findTakeover(message.partition).catch(() => false);
      if (!isTakenOver) {
        this.options.failed(error as CaxtonError);
        return;
      }
      answer = emptyRanges(message);
    }
    if (slot.thread === thread) this.post(slot.index, answer, [answer.bytes.buffer]);
  }

  private serveBlobs(slot: WorkerSlot, message: BlobRequest): void {
    const { thread } = slot;
    const served = this.options.blobs.serve(message).then(
      (answer) => {
        if (message.kind === "trim") this.trimmed();
        if (answer === undefined || slot.thread !== thread) return;
        const transfer = answer.kind === "fetched" && answer.bytes !== undefined;
        this.post(slot.index, answer, transfer ? [answer.bytes.buffer as ArrayBuffer] : []);
      },
      (error: unknown) => {
        if (!this.stopping) this.options.failed(error as CaxtonError);
      },
    );
    slot.blobRequests.add(served);
    void served.finally(() => slot.blobRequests.delete(served));
  }

  private trimmed(): void {
    this.space.check();
    // Requests checkpoints from the partitions that keep the log from being trimmed. If partitions share a log, an idle
    // partition keeps all frames that were written after its newest checkpoint.
    const { heldBackBy } = this.options.storage.log.usage();
    this.requestCheckpoints(heldBackBy.map(({ partition }) => partition));
  }

  private requestCheckpoints(partitions: readonly number[]): void {
    for (const partition of partitions) {
      this.post(this.workerOf(partition), { kind: "request-checkpoint", partition });
    }
  }

  private async replace(slot: WorkerSlot): Promise<void> {
    const { clock, scheduler } = this.options;
    const respawnMs = noteCrash(slot, clock.monotonicMs());
    for (const partition of slot.partitions) slot.notReady.add(partition);
    this.lose([...slot.partitions], lostWith(slot.index));
    await Promise.allSettled([...slot.groups, ...slot.blobRequests]);
    await pause(scheduler, respawnMs);
    if (this.stopping) return;
    new Int32Array(slot.shared).fill(0);
    for (const partition of slot.partitions) {
      Atomics.compareExchange(new Int32Array(this.suspects), 0, partition + 1, 0);
    }
    this.spawn(slot);
    try {
      await this.takeover.run(slot, [...slot.partitions], false);
    } catch (error) {
      this.takeoverFailed(error as CaxtonError);
      return;
    }
    this.options.watcher.workerReplaced();
    this.options.log.warn({ worker: slot.index }, "replaced worker and recovered its partitions");
  }

  private takeoverFailed(error: CaxtonError): void {
    if (!this.stopping) this.options.failed(error);
  }
}
