/**
 * The state of one partition on the main thread. The cluster gives the partition a role, and the phase changes to match that role:
 *
 *   closed ──────────────┬─→ claiming ─→ recovering ─→ recovered ─→ opening ─→ open
 *     ↑  └─→ following ──┘       │            │            │           │        │
 *     └──────── closing ←────────┴────────────┴────────────┴───────────┴────────┘
 *
 * - following: a standby. The worker applies the frames that the owner writes, but runs no actors.
 * - claiming: the previous owner is asked to close the partition. This only saves time: the new epoch fences that owner anyway.
 * - recovering: the worker reads the newest checkpoint and the log, or the rest of the log after `following`.
 * - recovered: to detect lost frames, the end of the log is compared with what other partitions and nodes know of it.
 * - opening: the epoch frame is being written.
 *
 * 1. The result of asynchronous work is ignored if the phase in which the work began has ended.
 * 2. A recovery starts from scratch if another node has written to the partition meanwhile, or if the worker has crashed.
 *    The worker discards the partition first, so data that was read for one recovery is never used in another.
 * 3. A standby reads on past newer checkpoints, but an owner's state is always recovered from the newest one.
 * 4. `closing` ends when the outcome of the partition's last append is known.
 */
import { invariant } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { CaxtonError, ensureError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import type { Scheduler } from "../../base/scheduler.ts";
import type { LogAppender } from "../log/log-appender.ts";
import { checkLogEnd } from "../log/lost-log-ends.ts";
import { PartitionReader, type ReaderPorts } from "../log/partition-reader.ts";
import { PartitionContended, RestartRecovery } from "../log/restart-recovery.ts";
import type { PartitionRecovered, RecoveryFailed } from "../worker/from-worker.ts";
import type { Cluster, Role } from "./cluster-port.ts";
import type { WorkerBlobs } from "./workers/worker-blobs.ts";
import type { Worker, WorkerSlot } from "./workers/worker-slot.ts";

const RETRY_MS = 1000;
/** Number of times in a row that a recovery may be interrupted by another node's writes, before opening the partition counts as failed. */
const RESTARTS_MAX = 10;
/**
 * A worker runs one recovery from scratch at a time, because each holds a checkpoint and many frames in memory. After this time the next
 * recovery starts anyway, so that one that waits for the storage does not block the others.
 */
const RECOVERY_TURN_MS = 2000;

/** The worker that holds the partition's state in memory, and the reader that sends it the checkpoint and the frames. */
interface Copy {
  readonly worker: Worker;
  readonly reader: PartitionReader;
}

type Phase =
  | { readonly kind: "closed"; readonly copy?: undefined }
  | { readonly kind: "following"; readonly copy: Copy; isReading: boolean; isCaughtUp: boolean }
  | { readonly kind: "claiming"; readonly copy: Copy | undefined }
  | { readonly kind: "recovering"; readonly copy: Copy; readonly endTurn: () => void }
  | { readonly kind: "recovered" | "opening"; readonly copy: Copy; readonly refetch: () => void }
  | { readonly kind: "open"; readonly copy: Copy }
  | {
      readonly kind: "closing";
      readonly copy: Copy;
      readonly wasOpen: boolean;
      readonly discarded: () => void;
    };

const NEXT: Readonly<Record<Phase["kind"], readonly Phase["kind"][]>> = {
  closed: ["following", "claiming"],
  following: ["claiming", "closing"],
  claiming: ["recovering", "closing", "closed"],
  recovering: ["recovered", "closing"],
  recovered: ["opening", "closing"],
  opening: ["open", "closing"],
  open: ["closing"],
  closing: ["closed"],
};

/** This node's ownership of the partition. It outlasts crashes of the worker and repeated recoveries. */
interface Tenure {
  readonly slot: WorkerSlot;
  /** Resolves when the recovery may begin. The value is true if the previous owner has stopped cleanly. */
  readonly claimed: Promise<boolean>;
  /** Resolves when the partition was recovered for the first time, or when the tenure has ended. */
  readonly firstRecovery: PromiseWithResolvers<void>;
  readonly firstCrash: PromiseWithResolvers<void>;
  recovered?: PartitionRecovered;
  wasClean: boolean;
  wasOpen: boolean;
  restarts: number;
}

export interface PartitionLifePorts extends Pick<
  ReaderPorts,
  "storage" | "refreshAgents" | "modulesWithSourceMaps"
> {
  readonly appender: Pick<LogAppender, "closed">;
  readonly blobs: Pick<WorkerBlobs, "takeOver">;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly log: Logger;
  cluster(): Pick<Cluster, "release" | "evidence" | "lost" | "changed" | "clocksAheadMs">;
  /** Returns the slot with the fewest partitions. */
  freeSlot(): WorkerSlot;
  isLogFull(): boolean;
  /** Returns a function that asks other partitions to resend the messages that this partition missed before it was recovered. */
  missedRelays(recovered: PartitionRecovered): () => void;
  /** Tells other partitions which of their messages this one has accepted. */
  acknowledgeRelays(recovered: PartitionRecovered): void;
  opened(recovered: PartitionRecovered): void;
  /** Called when the partition stops being open. The handover to the next owner waits until the returned promise has resolved. */
  closing(partition: number): Promise<void>;
  /** Called when this node no longer owns the partition. Requests in flight get no answers. */
  left(partition: number): void;
}

export class PartitionLife {
  readonly id: number;
  readonly #ports: PartitionLifePorts;
  #role: Role = "none";
  #phase: Phase = { kind: "closed" };
  #tenure: Tenure | undefined;
  /** Set while the next attempt to open the partition is delayed. */
  #cancelRetry: (() => void) | undefined;
  #settling: PromiseWithResolvers<void> | undefined;
  #isStopped = false;
  /** When this standby last had all frames of the log. Before that, the time when this node became a standby. */
  lagsSinceMs = 0;

  constructor(id: number, ports: PartitionLifePorts) {
    this.id = id;
    this.#ports = ports;
  }

  get role(): Role {
    return this.#role;
  }

  get phase(): Phase["kind"] {
    return this.#phase.kind;
  }

  /** Whether the partition accepts messages. */
  get isOpen(): boolean {
    return this.#phase.kind === "open";
  }

  /** Whether this node may still append frames to the partition's log. The next owner waits until this is false. */
  get isWriting(): boolean {
    return this.#phase.kind === "closing" ? this.#phase.wasOpen : this.isOpen;
  }

  /** Whether this node owns the partition, which is then open or is being claimed, recovered or opened. */
  get isOwned(): boolean {
    return this.#tenure !== undefined;
  }

  get isStandby(): boolean {
    return this.#role === "standby" || this.#role === "next-owner";
  }

  /** Whether the newest read of this standby has reached the log end. */
  get isCaughtUp(): boolean {
    return this.#phase.kind === "following" && this.#phase.isCaughtUp;
  }

  /** Whether this standby has read past a newer checkpoint than the one that it has loaded. */
  get hasSkippedCheckpoint(): boolean {
    return this.#phase.kind === "following" && this.#phase.copy.reader.hasSkippedCheckpoint;
  }

  get isReading(): boolean {
    return this.#phase.kind === "following" && this.#phase.isReading;
  }

  /** The thread that has data of the partition. */
  get worker(): Worker | undefined {
    return this.#phase.copy?.worker;
  }

  get slot(): WorkerSlot | undefined {
    return this.#tenure?.slot ?? this.worker?.slot;
  }

  assign(role: Role): void {
    if (!this.isStandby) this.lagsSinceMs = this.#ports.clock.monotonicMs();
    this.#role = role;
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
    this.#advance();
  }

  /** Resolves when the phase matches the role, or when the partition can't be opened for now. */
  settled(): Promise<void> {
    if (this.#isSettled) return Promise.resolve();
    return (this.#settling ??= Promise.withResolvers()).promise;
  }

  /**
   * Like `settled`, but returns undefined if the partition has already been open under this ownership. Also resolves if the worker
   * crashes, so that calls don't wait for the worker's replacement, which can take long.
   */
  untilOpen(): Promise<void> | undefined {
    const tenure = this.#tenure;
    if (tenure === undefined) return this.settled();
    return tenure.wasOpen ? undefined : Promise.race([this.settled(), tenure.firstCrash.promise]);
  }

  /** Resolves with the state of the newest recovery, or with undefined if this node does not own the partition. */
  async newestRecovery(): Promise<PartitionRecovered | undefined> {
    await this.#tenure?.firstRecovery.promise;
    return this.#tenure?.recovered;
  }

  /** Posts a message about the partition, if it is open. */
  post(kind: "pause" | "resume" | "request-checkpoint"): void {
    if (this.isOpen) this.worker!.post({ kind, partition: this.id });
  }

  /** Stops reads, retries and changes of the phase, without closing the partition. Called when the node stops. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelRetry?.();
    this.#phase.copy?.reader.stop(new CaxtonError("NOT_READY", "The node is stopping."));
  }

  /** Reads what the owner has written since the last call, unless it has reached `logEnd`. Called regularly for a standby. */
  follow(logEnd = Infinity): void {
    const ports = this.#ports;
    if (this.#phase.kind === "closed") {
      const { worker } = ports.freeSlot();
      if (worker === undefined) return;
      const copy = this.#copyOn(worker, true);
      this.#enter({ kind: "following", copy, isReading: false, isCaughtUp: false });
    }
    const phase = this.#phase;
    if (phase.kind !== "following" || phase.isReading) return;
    const startMs = ports.clock.monotonicMs();
    if (phase.isCaughtUp && phase.copy.reader.hasRead(logEnd)) {
      this.lagsSinceMs = startMs;
      return;
    }
    phase.isReading = true;
    this.#after(phase.copy.reader.readOn(), () => {
      const { isCaughtUp: wasCaughtUp } = phase;
      Object.assign(phase, { isReading: false, isCaughtUp: true });
      this.lagsSinceMs = startMs;
      if (!wasCaughtUp) ports.cluster().changed();
    });
  }

  /** Lets an outdated standby load the newest checkpoint now, so that a takeover need not wait for that. */
  expectTakeover(): void {
    if (!this.hasSkippedCheckpoint) return;
    this.#close();
    void this.settled().then(() => this.isStandby && this.follow());
  }

  // --- Messages of the worker, and failures -------------------------------------------------------------

  recovered(recovered: PartitionRecovered): void {
    if (this.#phase.kind !== "recovering") return;
    const ports = this.#ports;
    const { copy } = this.#phase;
    const tenure = this.#tenure!;
    const refetch = ports.missedRelays(recovered);
    this.#enter({ kind: "recovered", copy, refetch });
    tenure.recovered = recovered;
    tenure.firstRecovery.resolve();
    const checked = ports.cluster().evidence(this.id);
    this.#after(
      checked.then(async (evidence) => {
        const skip = await checkLogEnd(recovered, evidence, ports);
        return { skip, unfinished: skip && evidence.others.flatMap((end) => end.unfinished ?? []) };
      }),
      (loss) => {
        ports.acknowledgeRelays(recovered);
        this.#enter({ kind: "opening", copy, refetch });
        const [partition, { wasClean }, isLogFull] = [this.id, tenure, ports.isLogFull()];
        copy.worker.post({ kind: "open", partition, wasClean, isLogFull, ...loss });
      },
    );
  }

  recoveryFailed({ code, reason }: RecoveryFailed): void {
    if (this.#phase.kind !== "closing") this.#failed(new CaxtonError(code, reason));
  }

  /** Called when a standby should load the newest checkpoint instead of reading on. */
  outgrown(): void {
    if (this.#phase.kind === "following") this.#close();
  }

  /** Called when the worker has asked for a missing blob, before it gets the answer. Restarts a recovery whose checkpoint may have been replaced. */
  async missedBlob(): Promise<void> {
    const phase = this.#phase;
    if (phase.kind !== "following" && phase.kind !== "claiming" && phase.kind !== "recovering")
      return;
    if ((await phase.copy?.reader.isOvertaken()) === true && this.#phase === phase)
      this.#failed(new PartitionContended(this.id));
  }

  opened(): void {
    if (this.#phase.kind !== "opening") return;
    const { copy, refetch } = this.#phase;
    this.#enter({ kind: "open", copy });
    Object.assign(this.#tenure!, { wasOpen: true, restarts: 0 });
    // The log may have become full, or got space again, since the partition was told to open.
    this.post(this.#ports.isLogFull() ? "pause" : "resume");
    refetch();
    this.#ports.opened(this.#tenure!.recovered!);
    this.#advance();
  }

  /** Called when the worker has no data of the partition any more. */
  discarded(): void {
    if (this.#phase.kind === "closing") this.#phase.discarded();
  }

  /** Called when another node has written to the partition. Ignored unless the partition is open or opening on `worker`. */
  fenced(worker: Worker, error: CaxtonError): void {
    const { kind } = this.#phase;
    if (worker === this.worker && (kind === "opening" || kind === "open")) this.#failed(error);
  }

  /** Called when the partition's worker thread has crashed. If this node owns the partition, the replacement thread recovers and opens it again. */
  crashed(): void {
    if (this.#tenure?.wasOpen === true) this.#tenure.wasClean = false;
    this.#tenure?.firstCrash.resolve();
    this.#close({ keepsEpoch: true });
    this.discarded();
  }

  #failed(error: Error): void {
    const { log, scheduler } = this.#ports;
    const facts = { err: error, partition: this.id };
    const isRestart = error instanceof RestartRecovery;
    if (this.#isStopped) return;
    if (this.#tenure === undefined) {
      if (!isRestart) log.warn(facts, "could not follow a partition");
    } else if (isRestart && ++this.#tenure.restarts < RESTARTS_MAX) {
      log.warn(facts, "restarting recovery");
    } else {
      // Calls `lost` before closing, so that a node that can't continue fails its requests in flight with this error, not with PARTITION_UNAVAILABLE.
      if (!this.#ports.cluster().lost(this.id, error)) {
        this.assign("none");
        return;
      }
      this.#cancelRetry = scheduler.after(RETRY_MS, () => this.assign(this.#role));
      this.#giveUp();
      return;
    }
    this.#close();
  }

  // --- Changes of the phase -----------------------------------------------------------------------------

  get #wantsOpen(): boolean {
    return this.#role === "owner" && this.#cancelRetry === undefined;
  }

  get #isSettled(): boolean {
    const { kind } = this.#phase;
    return this.#wantsOpen ? kind === "open" : kind === "closed" || kind === "following";
  }

  /** Starts the next change of phase that the role requires. Resolves `settled` once the phase matches the role. */
  #advance(): void {
    const { kind } = this.#phase;
    if (this.#isStopped) return;
    if (this.#wantsOpen && (kind === "closed" || kind === "following")) this.#claim();
    else if (!this.#wantsOpen && this.isOwned) this.#giveUp();
    else if (kind === "following" && !this.isStandby) this.#close();
    if (!this.#isSettled) return;
    this.#settling?.resolve();
    this.#settling = undefined;
  }

  #claim(): void {
    const { copy } = this.#phase;
    const { blobs } = this.#ports;
    const isNew = this.#tenure === undefined;
    const tenure = (this.#tenure ??= {
      slot: copy?.worker.slot ?? this.#ports.freeSlot(),
      claimed: this.#ports
        .cluster()
        .release(this.id)
        .then((wasClean) => blobs.takeOver(this.id).then(() => wasClean)),
      firstRecovery: Promise.withResolvers(),
      firstCrash: Promise.withResolvers(),
      wasClean: true,
      wasOpen: false,
      restarts: 0,
    });
    invariant(isNew || copy === undefined, "an owner does not follow its partition");
    this.#enter({ kind: "claiming", copy });
    // A standby keeps reading the log while the previous owner closes the partition, so that less is left to read afterwards.
    const ready = Promise.all([tenure.claimed, copy?.reader.readOn()]).then(([wasClean]) => {
      tenure.wasClean &&= wasClean;
      return tenure.slot.running.promise;
    });
    this.#after(ready, (worker) => {
      this.#recover(copy ?? this.#copyOn(worker, false), copy === undefined);
    });
    // Discards an outdated state at once, which only saves time: its reader would refuse to finish.
    if (copy?.reader.hasSkippedCheckpoint === true) this.#close();
  }

  #recover(copy: Copy, isFromScratch: boolean): void {
    const { worker, reader } = copy;
    const turn: PromiseWithResolvers<void> = Promise.withResolvers();
    const mayBegin = isFromScratch ? worker.nextRecovery : Promise.resolve();
    if (isFromScratch) worker.nextRecovery = mayBegin.then(() => turn.promise);
    this.#enter({ kind: "recovering", copy, endTurn: turn.resolve });
    const read = mayBegin.then(async () => {
      void turn.promise.then(this.#ports.scheduler.after(RECOVERY_TURN_MS, turn.resolve));
      await reader.readOn();
      reader.finish();
    });
    this.#after(read, () => undefined);
  }

  #giveUp(): void {
    this.#tenure?.firstRecovery.resolve();
    this.#tenure = undefined;
    this.#close();
    this.#ports.left(this.id);
  }

  /** With `keepsEpoch`, the appender remembers this node's epoch, so that it notices if another node owns the partition between now and the next recovery. */
  #close({ keepsEpoch = false } = {}): void {
    const { kind, copy } = this.#phase;
    if (kind === "closing" || kind === "closed") return;
    const closed = (): void => {
      if (!keepsEpoch || !this.isOwned) this.#ports.appender.closed(this.id);
      this.#enter({ kind: "closed" });
      this.#advance();
    };
    if (copy === undefined) {
      closed();
      return;
    }
    const { promise, resolve: discarded }: PromiseWithResolvers<void> = Promise.withResolvers();
    this.#enter({ kind: "closing", copy, wasOpen: kind === "open", discarded });
    copy.reader.stop(new PartitionContended(this.id));
    copy.worker.post({ kind: "close", partition: this.id });
    const handedOver = kind === "open" ? this.#ports.closing(this.id) : undefined;
    this.#after(
      promise.then(() => Promise.allSettled([handedOver, ...copy.worker.appends])),
      closed,
    );
  }

  #enter(phase: Phase): void {
    const before = this.#phase;
    invariant(NEXT[before.kind].includes(phase.kind), `${phase.kind} follows ${before.kind}`);
    const isReported = this.isWriting || this.isCaughtUp || phase.kind === "open";
    this.#phase = phase;
    if (before.kind === "recovering") before.endTurn();
    if (isReported) this.#ports.cluster().changed();
  }

  /** Calls `next` with the result of `work`, or handles its failure. Does neither if the phase has changed or the node has stopped meanwhile. */
  #after<T>(work: Promise<T>, next: (result: T) => void): void {
    const phase = this.#phase;
    const isCurrent = (): boolean => this.#phase === phase && !this.#isStopped;
    void work.then(
      (result) => isCurrent() && next(result),
      (error: unknown) => isCurrent() && this.#failed(ensureError(error)),
    );
  }

  #copyOn(worker: Worker, isStandby: boolean): Copy {
    const ports = this.#ports;
    const reader = new PartitionReader(this.id, isStandby, {
      storage: ports.storage,
      refreshAgents: () => ports.refreshAgents(),
      modulesWithSourceMaps: (revisions) => ports.modulesWithSourceMaps(revisions),
      clocksAheadMs: () => ports.cluster().clocksAheadMs(),
      give: (message, transfer) => worker.post(message, transfer),
    });
    return { worker, reader };
  }
}
