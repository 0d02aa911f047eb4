/**
 * Runs the partitions of this node on worker threads. Routes messages to the workers, and from the workers to the parts of the main thread.
 *
 *   partition-life.ts           opens, follows and closes one partition
 *   workers/worker-threads.ts   starts and replaces the threads
 *   workers/worker-storage.ts   appends frames, reads the log and stores blobs for the threads
 */
import { InFlight } from "../../base/collections/in-flight.ts";
import { FIRST_CLUSTER_VERSION } from "../../base/cluster-version.ts";
import { maxOf, minOf } from "../../base/collections/long-lists.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { LogRetention } from "../log/log-retention.ts";
import type { LogSpace } from "../log/log-space.ts";
import type { Control } from "../partition/control.ts";
import type { Query } from "../partition/query-protocol.ts";
import type { LogEnd } from "../partition/state/outbox.ts";
import type { FromWorker, PartitionRecovered } from "../worker/from-worker.ts";
import type { ToWorker } from "../worker/to-worker.ts";
import type {
  BetweenPartitions,
  Cluster,
  HostedPartitions,
  LogEndOf,
  PartitionSummary,
  Role,
} from "./cluster-port.ts";
import { PartitionLife, type PartitionLifePorts } from "./partition-life.ts";
import { StandbyReads } from "./standby-reads.ts";
import { closedHere, lostWith, unavailable } from "./unavailable.ts";
import type { Worker, WorkerSlot } from "./workers/worker-slot.ts";
import { WorkerStorage, type WorkerStorageOptions } from "./workers/worker-storage.ts";
import { WorkerThreads, type WorkerThreadsOptions } from "./workers/worker-threads.ts";

export interface WorkerPoolOptions
  extends
    WorkerThreadsOptions,
    WorkerStorageOptions,
    Pick<PartitionLifePorts, "refreshAgents" | "modulesWithSourceMaps" | "closing"> {
  /** Returns the answer to a worker's `load-module`. Never rejects. */
  loadModule(revision: number): Promise<ToWorker>;
  cluster(): Cluster;
  opened(partition: number): void;
  /** Called when partitions were closed or their worker has crashed, so that all messages in flight to them are lost. */
  lost(partitions: readonly number[], error: CaxtonError): void;
}

/** The part of the worker pool that other classes use to send messages to workers. */
export type Workers = Pick<WorkerPool, "workerOf" | "post">;

type PartitionsListener = (open: ReadonlySet<number>) => void;

export class WorkerPool implements HostedPartitions {
  readonly threads: WorkerThreads;
  readonly space: LogSpace;
  readonly #options: WorkerPoolOptions;
  /** All partitions of the cluster, by number. */
  readonly #lives: readonly PartitionLife[];
  readonly #storage: WorkerStorage;
  readonly #standbys: StandbyReads;
  readonly #requests = new InFlight<{ partition: number } & PromiseWithResolvers<unknown>>();
  readonly #listeners = new Set<PartitionsListener>();
  #opened = 0;
  clusterVersion = FIRST_CLUSTER_VERSION;

  constructor(options: WorkerPoolOptions) {
    this.#options = options;
    const ports = this.#portsOfLives();
    const { partitions: length } = options.start;
    this.#lives = Array.from({ length }, (_, id) => new PartitionLife(id, ports));
    this.#standbys = new StandbyReads(this.#lives);
    this.#storage = new WorkerStorage(options, this.#lives);
    this.space = this.#storage.space;
    this.threads = new WorkerThreads(options, {
      received: (worker, message) => this.#received(worker, message),
      crashed: (worker) => this.#crashed(worker),
    });
  }

  #portsOfLives(): PartitionLifePorts {
    const options = this.#options;
    return {
      ...options,
      freeSlot: () => this.#freeSlot(),
      isLogFull: () => this.isLogFull,
      missedRelays: (recovered) => this.#missedRelays(recovered),
      acknowledgeRelays: ({ partition: destination, cursors }) => {
        for (const [source, n] of cursors) {
          this.#forward({ kind: "acknowledged", source, destination, n });
        }
      },
      opened: (recovered) => {
        this.#opened++;
        this.#storage.keepHistory(recovered);
        options.opened(recovered.partition);
        this.#notify();
      },
      closing: (partition) => {
        // Makes the NATS gateway stop reading for this partition. If it read on, those messages would be skipped when the partition opens here again.
        this.#notify();
        options.blobs.retention.close(partition);
        return options.closing(partition);
      },
      left: (partition) => this.#lose([partition], closedHere(partition)),
    };
  }

  /** Ends the node's start. From now on, a full log or a worker that keeps crashing is not fatal: partitions wait for space, and workers are replaced. */
  started(): void {
    this.threads.hasStarted = true;
    this.#options.appender.started();
  }

  async stop(): Promise<void> {
    for (const life of this.#lives) life.stop();
    this.#storage.stop();
    await this.threads.stop();
    const error = new CaxtonError("NOT_READY", "The node is stopping.");
    for (const { reject } of this.#requests.takeAll()) reject(error);
  }

  // --- For the cluster ----------------------------------------------------------------------------------

  async assign(roles: readonly Role[]): Promise<void> {
    for (const life of this.#lives) life.assign(roles[life.id] ?? "none");
    await Promise.all(this.#lives.map((life) => life.settled()));
  }

  partition(id: number): PartitionLife {
    return this.#lives[id]!;
  }

  follow(share: number, likelyToMove: readonly number[], logEndOf: LogEndOf): void {
    for (const id of likelyToMove) this.#lives[id]?.expectTakeover();
    this.#standbys.read(share, logEndOf);
  }

  summary(): PartitionSummary {
    const { appender, clock } = this.#options;
    const standbys = this.#lives.filter(({ isStandby }) => isStandby);
    const nowMs = clock.monotonicMs();
    return {
      open: this.#lives
        .filter(({ isWriting }) => isWriting)
        .map(({ id }) => [id, appender.newestFrame(id) ?? 0]),
      caughtUp: standbys.filter(({ isCaughtUp }) => isCaughtUp).map(({ id }) => id),
      opened: this.#opened,
      standbyLagMs: maxOf(
        standbys.map(({ lagsSinceMs }) => nowMs - lagsSinceMs),
        0,
      ),
    };
  }

  async logEnds(): Promise<LogEnd[]> {
    const ends = this.#lives.map(async (life): Promise<LogEnd | undefined> => {
      const recovered = await life.newestRecovery();
      if (recovered === undefined) return undefined;
      const { partition, cursors, sent, unfinished } = recovered;
      const now = this.query<LogEnd>({ kind: "log-end", partition });
      return now.catch(() => ({ partition, cursors, sent, unfinished }));
    });
    return (await Promise.all(ends)).filter((end) => end !== undefined);
  }

  raiseClusterVersion(version: number): void {
    const isNew = version !== this.clusterVersion;
    this.clusterVersion = version;
    this.threads.set({ kind: "cluster-version", version });
    // Applies the retention policy again: what the history keeps depends on the version, and a new cluster raises the version after partitions are open.
    if (isNew) this.retention.applyInBackground();
  }

  probe(seeksTakeovers: boolean): void {
    this.threads.broadcast({ kind: "probe-outboxes" });
    if (seeksTakeovers) void this.#storage.findTakeovers();
  }

  // --- For the other parts of the kernel ----------------------------------------------------------------

  /** Returns the index of the worker that runs the partition. If this node does not own the partition, the index is valid but arbitrary. */
  workerOf(partition: number): number {
    return this.#lives[partition]!.slot?.index ?? 0;
  }

  /** Whether this node owns the partition and the partition accepts messages. */
  isReady(partition: number): boolean {
    return this.#lives[partition]?.isOpen === true;
  }

  /** All partitions that this node owns, open or not. */
  get owned(): number[] {
    return this.#lives.filter(({ isOwned }) => isOwned).map(({ id }) => id);
  }

  get retention(): LogRetention {
    return this.#options.blobs.retention;
  }

  get open(): number[] {
    return this.#lives.filter(({ isOpen }) => isOpen).map(({ id }) => id);
  }

  /** True while the log is full and partitions are freeing space. */
  get isLogFull(): boolean {
    return this.space.isShort;
  }

  /** Calls the listener with the open partitions now, and after each change until the returned function is called. */
  watch(listener: PartitionsListener): () => void {
    this.#listeners.add(listener);
    listener(new Set(this.open));
    return () => this.#listeners.delete(listener);
  }

  post(worker: number, message: ToWorker, transfer: readonly ArrayBuffer[] = []): void {
    this.threads.slots[worker]!.worker?.post(message, transfer);
  }

  /** Sends a query to the worker that hosts its partition, and resolves with the answer. */
  query<T>(query: Query): Promise<T> {
    return this.#request(query.partition, (requestId) => ({ kind: "query", requestId, query }));
  }

  /** Sends a control entry to the worker that hosts the partition, and resolves with the result of applying it. */
  control(partition: number, control: Control): Promise<unknown> {
    return this.#request(partition, (requestId) => ({
      kind: "control",
      requestId,
      partition,
      control,
    }));
  }

  /** Sends a request to the partition's worker and resolves with the answer. The answer has the same `requestId`. */
  #request<T>(partition: number, build: (requestId: number) => ToWorker): Promise<T> {
    if (!this.isReady(partition)) return Promise.reject(unavailable(partition));
    const request = { partition, ...Promise.withResolvers() };
    this.post(this.workerOf(partition), build(this.#requests.add(request)));
    return request.promise as Promise<T>;
  }

  /** Passes on messages between partitions. Messages to partitions of other nodes are ignored. */
  deliver(message: BetweenPartitions): void {
    if (message.kind !== "relay") {
      this.#workerOfOwn(message.source)?.post(message);
      return;
    }
    const groups = Map.groupBy(message.relays, (relay) => this.#workerOfOwn(relay.destination));
    for (const [worker, relays] of groups) worker?.post({ ...message, relays });
  }

  #workerOfOwn(partition: number): Worker | undefined {
    const { isOwned, worker } = this.#lives[partition]!;
    return isOwned ? worker : undefined;
  }

  #forward(message: BetweenPartitions): void {
    this.deliver(message);
    const isElsewhere = (partition: number): boolean => !this.#lives[partition]!.isOwned;
    if (message.kind !== "relay") {
      if (isElsewhere(message.source)) this.#options.cluster().calls.deliver(message);
      return;
    }
    const relays = message.relays.filter(({ destination }) => isElsewhere(destination));
    if (relays.length > 0) this.#options.cluster().calls.deliver({ ...message, relays });
  }

  /** Returns a function that asks partitions to resend what `destination` missed. Skips local ones that are still recovering: they resend when they open. */
  #missedRelays({ partition: destination, cursors }: PartitionRecovered): () => void {
    const sources = this.#lives.filter(
      ({ isOwned, isOpen, phase }) => !isOwned || isOpen || phase === "opening",
    );
    return () => {
      const accepted = new Map(cursors);
      for (const { id: source } of sources) {
        this.#forward({ kind: "refetch", source, destination, n: (accepted.get(source) ?? 0) + 1 });
      }
    };
  }

  #received(worker: Worker, message: FromWorker): void {
    switch (message.kind) {
      case "recovered":
        this.partition(message.partition).recovered(message);
        return;
      case "recovery-failed":
        this.partition(message.partition).recoveryFailed(message);
        return;
      case "outgrown":
        this.partition(message.partition).outgrown();
        return;
      case "opened":
        this.partition(message.partition).opened();
        return;
      case "closed":
        this.partition(message.partition).discarded();
        return;
      case "group":
        this.#storage.append(worker, message);
        return;
      case "relay":
      case "acknowledged":
      case "refetch":
        this.#forward(message);
        return;
      case "read":
        return void this.#storage.read(worker, message);
      case "store":
      case "fetch":
      case "trim":
        this.#storage.serveBlobs(worker, message);
        return;
      case "load-module":
        return void this.#options
          .loadModule(message.revision)
          .then((answer) => worker.post(answer));
      case "answer": {
        const [request, { value, failure }] = [this.#requests.take(message.requestId), message];
        if (failure === undefined) return request?.resolve(value);
        return request?.reject(new CaxtonError(failure.code, failure.reason));
      }
      case "failed":
        this.#options.failed(new CaxtonError(message.code, message.reason));
        return;
      default:
        this.#options.received(message);
        return;
    }
  }

  #crashed(worker: Worker): void {
    const lives = this.#lives.filter((life) => life.worker === worker);
    for (const life of lives) {
      life.crashed();
      this.threads.releaseSuspects(life.id);
    }
    const owned = lives.filter(({ isOwned }) => isOwned).map(({ id }) => id);
    this.#lose(owned, lostWith(worker.slot.index));
  }

  /** Fails everything that waits for an answer of these partitions. */
  #lose(partitions: readonly number[], error: CaxtonError): void {
    const lost = this.#requests.takeAll(({ partition }) => partitions.includes(partition));
    for (const { reject } of lost) reject(error);
    this.#options.lost(partitions, error);
  }

  #freeSlot(): WorkerSlot {
    const { slots } = this.threads;
    const counts = slots.map((slot) => this.#lives.filter((life) => life.slot === slot).length);
    return slots[counts.indexOf(minOf(counts))]!;
  }

  #notify(): void {
    const open = new Set(this.open);
    for (const listener of this.#listeners) listener(open);
  }
}
