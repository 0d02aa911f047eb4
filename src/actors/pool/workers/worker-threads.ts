/**
 * Starts the worker threads, and replaces those that crash or hang.
 *
 * Owns the slots. A new thread starts when all appends and blob requests of the crashed one have succeeded or failed. It
 * gets the same current modules, revisions and settings as the other threads.
 */
import type { Clock } from "../../../base/clock.ts";
import { InFlight } from "../../../base/collections/in-flight.ts";
import { indexCacheBytesMax, replayBytesMax } from "../../../base/config/memory-shares.ts";
import { asCaxtonError, type CaxtonError, ensureError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import { pause, type Scheduler } from "../../../base/scheduler.ts";
import { Tasks } from "../../../base/tasks.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import type { KernelWatcher } from "../../contract/kernel-watcher.ts";
import { WorkerCrashed } from "../../log/restart-recovery.ts";
import { mailboxLevelsBytes } from "../../partition/state/mailbox-levels.ts";
import type { LoadedModule } from "../../wasm/loaded-module.ts";
import { actorCountsBytes } from "../../worker/quotas/actor-counts.ts";
import type { WorkerStart } from "../../worker/worker-protocol.ts";
import type { FromWorker } from "../../worker/from-worker.ts";
import type { ToWorker } from "../../worker/to-worker.ts";
import { HangWatchdog } from "./hang-watchdog.ts";
import { createSlot, noteCrash, type Worker, type WorkerSlot } from "./worker-slot.ts";
import type { StartThread } from "./worker-thread.ts";

/** Number of consecutive crashes of a worker after which the start of the node fails. */
const CRASHES_AT_START_MAX = 5;

/** The deployed agents. Each new thread gets all of them. */
interface DeployedAgents {
  allRevisions(): AgentRevision[];
  /** Returns the modules of the stable and canary revisions, by their keys. A thread requests any other module when it needs it. */
  currentModules(): ReadonlyMap<string, LoadedModule>;
  /** Returns the names of the agents whose turns are not logged. */
  ephemeral(): string[];
}

export interface WorkerThreadsOptions {
  readonly workers: number;
  /** The data that is the same for all workers. */
  readonly start: Omit<
    WorkerStart,
    | "worker"
    | "liveInstances"
    | "replayBytesMax"
    | "indexCacheBytesMax"
    | "shared"
    | "suspects"
    | "mailboxLevels"
    | "actorCounts"
  >;
  readonly startThread: StartThread;
  readonly registry: DeployedAgents;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly watcher: KernelWatcher;
  readonly log: Logger;
  failed(error: CaxtonError): void;
}

interface ThreadEvents {
  received(worker: Worker, message: FromWorker): void;
  crashed(worker: Worker): void;
}

/** Messages that set a value in a worker. The newest one of each kind is kept for threads that start later. */
type Setting = Extract<
  ToWorker,
  { kind: "observe" | "cluster-version" | "after-restore" | "growth-refusals" | "delivered" }
>;

export class WorkerThreads {
  readonly slots: readonly WorkerSlot[];
  /** Set by the pool when the node has started. Until then, a worker that keeps crashing makes the start of the node fail. */
  hasStarted = false;
  readonly #options: WorkerThreadsOptions;
  readonly #events: ThreadEvents;
  readonly #settings = new Map<Setting["kind"], Setting>();
  readonly #suspects = new SharedArrayBuffer(4);
  readonly #mailboxLevels: SharedArrayBuffer;
  readonly #actorCounts: SharedArrayBuffer;
  readonly #tasks: Tasks;
  readonly #watchdog: HangWatchdog;
  #isStopping = false;

  constructor(options: WorkerThreadsOptions, events: ThreadEvents) {
    this.#options = options;
    this.#events = events;
    this.#mailboxLevels = new SharedArrayBuffer(mailboxLevelsBytes(options.start.partitions));
    this.#actorCounts = new SharedArrayBuffer(actorCountsBytes(options.start.partitions));
    this.slots = Array.from({ length: options.workers }, (_, index) => createSlot(index));
    this.#tasks = new Tasks(options.log);
    const { fuelPerMessageMax, interpretedFuelMax } = options.start.limits;
    const fuelMax = Math.max(fuelPerMessageMax, interpretedFuelMax);
    this.#watchdog = new HangWatchdog(this.slots, fuelMax, options.log);
  }

  start(): void {
    for (const slot of this.slots) this.#spawn(slot);
    this.#watchdog.start(this.#tasks);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    void this.#tasks.stop();
    for (const { worker } of this.slots) if (worker !== undefined) await untilIdle(worker);
    await Promise.all(this.slots.map(async ({ thread }) => thread?.terminate()));
  }

  broadcast(message: ToWorker): void {
    for (const { worker } of this.slots) worker?.post(message);
  }

  /** Sends a setting to all threads, also to those that start later. */
  set(setting: Setting): void {
    this.#settings.set(setting.kind, setting);
    this.broadcast(setting);
  }

  /** Releases the lock for suspected poison messages if this partition held it when its thread crashed. */
  releaseSuspects(partition: number): void {
    Atomics.compareExchange(new Int32Array(this.#suspects), 0, partition + 1, 0);
  }

  #spawn(slot: WorkerSlot): void {
    const { registry, startThread, clock, log } = this.#options;
    let failure: Error | undefined;
    const worker: Worker = {
      slot,
      post: (message, transfer = []) => {
        if (slot.thread === thread) thread.postMessage(message, transfer);
      },
      appends: new InFlight(),
      blobRequests: new InFlight(),
      nextRecovery: Promise.resolve(),
    };
    const thread = startThread(this.#startOf(slot), {
      received: (message) => this.#events.received(worker, message),
      failed: (error) => {
        failure = ensureError(error);
        log.error({ err: error, worker: slot.index }, "worker failed");
      },
      ended: () => {
        if (slot.thread !== thread || this.#isStopping) return;
        this.#replace(worker, failure).catch((error: unknown) => {
          this.#options.failed(asCaxtonError(error));
        });
      },
    });
    slot.thread = thread;
    slot.bornMs = clock.monotonicMs();
    slot.worker = worker;
    const modules = registry.currentModules();
    for (const [sha256, module] of modules) worker.post({ kind: "module", sha256, module });
    worker.post({ kind: "current-modules", keys: [...modules.keys()] });
    for (const revision of registry.allRevisions()) worker.post({ kind: "revision", revision });
    worker.post({ kind: "ephemeral", agents: registry.ephemeral() });
    for (const setting of this.#settings.values()) worker.post(setting);
    slot.running.resolve(worker);
  }

  /** Returns the data with which a thread starts. Each worker gets its share of the node's memory. */
  #startOf({ index, shared }: WorkerSlot): WorkerStart {
    const { start, workers } = this.#options;
    const { liveActorsMax, liveActorBytesMax, memoryBytesMax } = start.limits;
    return {
      ...start,
      worker: index,
      liveInstances: {
        actorsMax: Math.max(1, Math.floor(liveActorsMax / workers)),
        bytesMax: Math.floor(liveActorBytesMax / workers),
      },
      replayBytesMax: replayBytesMax(memoryBytesMax, workers),
      indexCacheBytesMax: indexCacheBytesMax(memoryBytesMax, workers),
      shared,
      suspects: this.#suspects,
      mailboxLevels: this.#mailboxLevels,
      actorCounts: this.#actorCounts,
    };
  }

  async #replace(worker: Worker, failure: Error | undefined): Promise<void> {
    const { clock, scheduler, watcher, log } = this.#options;
    const { slot } = worker;
    slot.thread = undefined;
    slot.worker = undefined;
    slot.running = Promise.withResolvers();
    const respawnMs = noteCrash(slot, clock.monotonicMs());
    this.#events.crashed(worker);
    if (!this.hasStarted && slot.crashesInRow >= CRASHES_AT_START_MAX) {
      throw new WorkerCrashed(slot.index, failure);
    }
    await untilIdle(worker);
    await pause(scheduler, respawnMs);
    if (this.#isStopping) return;
    new Int32Array(slot.shared).fill(0);
    this.#spawn(slot);
    watcher.workerReplaced();
    log.warn({ worker: slot.index }, "replaced a worker");
  }
}

function untilIdle({ appends, blobRequests }: Worker): Promise<unknown> {
  return Promise.allSettled([...appends, ...blobRequests]);
}
