/**
 * Writes checkpoints of a partition, so that the partition's log can be trimmed and a restart is short. Writing a
 * checkpoint takes three steps. First, images of changed actors are taken, a few at a time, and idle actors are put to sleep. Then, all other state is
 * captured between two frames, copied a part at a time, and stored as a blob. Finally, a log entry that references this
 * blob is written.
 *
 * Owns the checkpoint in progress, and the references of the newest finished checkpoint.
 * 1. Only one checkpoint is in progress at a time. All blobs that its log entry references are durable before the entry
 *    is written.
 * 2. When the log entry is durable, the checkpoint is reported. Older frames and blobs are then only history, except the
 *    turns that no image includes, and the messages that the receiving partitions have not committed.
 */
import { supports } from "../../../base/cluster-version.ts";
import type { SnapshotConfig } from "../../../base/config/config-schema.ts";
import { FLAG_ASSEMBLED } from "../../message/content-parts.ts";
import type { Job } from "../sleep/job.ts";
import type { SleepUpkeep } from "../sleep/sleep-upkeep.ts";
import type { Actor } from "../state/actor.ts";
import { sleeperPacksOf } from "../state/sleepers.ts";
import type { ActorImages } from "./actor-images.ts";
import type { BlobPorts } from "../state/blob-ports.ts";
import { writeCheckpoint } from "./checkpoint-writer.ts";
import { type CheckpointReport, durableCheckpoint } from "./durable-checkpoint.ts";
import { boundsOf, digestOf } from "./state-digest.ts";
import { encodeControl } from "../control.ts";
import type { Query } from "../query-protocol.ts";
import { Renewal } from "./renewal.ts";
import type { GradualContent } from "./gradual-writer.ts";
import type { FramePipeline } from "../frames/frame-pipeline.ts";
import type { Pack } from "../state/image-packs.ts";
import type { PartitionClock } from "../state/partition-clock.ts";
import type { PartitionState } from "../state/partition-state.ts";
import type { PartitionProcessor, RecoveredPartition } from "../processor.ts";

/**
 * Number of images taken in one step. A small image costs about 0.1 ms, during which no turn runs. With many actors the
 * steps are larger, so that the checkpoint ends before the log has grown much.
 */
const IMAGES_PER_STEP_MIN = 4;
const IMAGES_PER_STEP_MAX = 64;
const STEPS = 32;
/** A step takes no more images once it has taken this many bytes. Writing that much takes about one millisecond. */
const IMAGE_BYTES_PER_STEP = 1024 * 1024;
/** Number of bytes of the captured state that one step copies. This takes about half a millisecond. */
const STATE_BYTES_PER_STEP = 1024 * 1024;
/** Maximum size of the images that one checkpoint copies out of packs that are mostly unused. */
const COPIED_BYTES_MAX = 16 * 1024 * 1024;

/** An actor with a long replay causes an early checkpoint, but only after this time, and once the log has grown by this share of the last one's size. */
const EARLY_SPACING_MS = 1000;
const EARLY_LOG_SHARE = 0.25;

/**
 * Longest wait for the end of handlers that began with a large content. Until then, the actor's memory has the content, and its image
 * would take long. The checkpoint would have the content too.
 */
const LARGE_HANDLERS_MS = 2000;

type Phase =
  | { readonly kind: "idle" }
  | {
      readonly kind: "imaging";
      readonly actors: Actor[];
      next: number;
      copying: number;
      /** Actors that return to `actors` when their large handlers have ended, or at `untilMs`. */
      readonly postponed: Actor[];
      readonly untilMs: number;
    }
  /** Waits until all packs up to the number `newestPack` are durable. */
  | { readonly kind: "storing-images"; readonly newestPack: number }
  /** Stores pages of long mailboxes, or the records of the actors that fall asleep. */
  | { readonly kind: "storing-records"; readonly job: Job; readonly next: () => void }
  /** Waits until the sealed frames contain all changes of the state. */
  | { readonly kind: "quiescing" }
  | {
      readonly kind: "copying-state";
      readonly content: GradualContent;
      readonly copied: (content: Buffer) => void;
    }
  | { readonly kind: "storing-state" };

const IDLE: Phase = { kind: "idle" };

export interface CheckpointPorts extends BlobPorts {
  nowMs(): number;
  /** Called when a checkpoint is durable. The log frames below its floor and the given blobs may then be deleted. */
  trim(checkpoint: CheckpointReport, blobs: readonly string[]): void;
  /** Restores the memory of an idle or quarantined actor, so that a later checkpoint can take an image of the actor. */
  warm(actor: Actor): void;
  /** Called when a checkpoint begins. */
  dropExpiredRestorePoints(): void;
  isLogFull(): boolean;
}

/** Blobs that the newest finished checkpoint references. */
interface References {
  readonly sha256: string | undefined;
  /** Number of bytes in use in each pack. */
  readonly packs: ReadonlyMap<Pack, number>;
}

export class Checkpointer {
  private readonly state: PartitionState;
  private readonly frames: FramePipeline;
  private readonly clock: PartitionClock;
  private readonly images: ActorImages;
  private readonly config: SnapshotConfig;
  private readonly ports: CheckpointPorts;
  private readonly upkeep: SleepUpkeep;
  private readonly renewal: Renewal;
  private phase: Phase = IDLE;
  private references: References;
  private turnsBefore: number;
  private bytesBefore = 0;
  /** Total size of the frames that had been sealed by the time the last checkpoint was captured. */
  private bytesCaptured = 0;
  /** Size of the last checkpoint and of its new packs. */
  private storedBytes = 0;
  private sinceMs: number;
  /** Value of `changedFrameNo` when the last checkpoint began. -1 while the changes that the recovery has applied are in no checkpoint. */
  private frameBefore: number;
  private isRequested = false;
  checkpoints = 0;

  constructor(
    processor: PartitionProcessor,
    { images, upkeep }: { readonly images: ActorImages; readonly upkeep: SleepUpkeep },
    config: SnapshotConfig,
    recovered: RecoveredPartition,
    ports: CheckpointPorts,
  ) {
    const { state, frames, clock } = processor;
    this.upkeep = upkeep;
    this.renewal = new Renewal(processor, upkeep, images);
    this.state = state;
    this.frames = frames;
    this.clock = clock;
    this.images = images;
    this.config = config;
    this.ports = ports;
    this.references = { sha256: recovered.checkpointSha256, packs: new Map() };
    this.turnsBefore = recovered.turnsBefore;
    // Spreads the first checkpoints of the node's partitions over the checkpoint interval.
    this.sinceMs = ports.nowMs() - (config.intervalMs * state.id) / state.partitions;
    this.frameBefore = recovered.hasChanges ? -1 : 0;
    this.limitSize(recovered.checkpointBytes);
    // Requests a new checkpoint if the last one was too large: later entries may have deleted data, and refused messages would never trigger one.
    this.isRequested = state.local.checkpointRefusal !== undefined;
  }

  /** Makes the partition refuse more data while its newest checkpoint is at the size limit, because backups can't hold a checkpoint of 4 GiB. */
  private limitSize(bytes: number): void {
    const { state, config } = this;
    const reason = `The checkpoint of partition ${state.id} has ${bytes} bytes, and snapshots.checkpointBytesMax is ${config.checkpointBytesMax}.`;
    const isFull = bytes >= config.checkpointBytesMax;
    state.local.checkpointRefusal = isFull ? { code: "STORAGE_QUOTA_EXCEEDED", reason } : undefined;
  }

  /** Hashes of the blobs that must be kept: the newest checkpoint and all durable blobs of actor images. */
  get blobs(): string[] {
    const packs = this.state.images.durable.map(({ sha256 }) => sha256!);
    return this.references.sha256 === undefined ? packs : [this.references.sha256, ...packs];
  }

  /** Requests a checkpoint even if little or nothing has changed. */
  request(): void {
    this.isRequested = true;
  }

  /** Returns the result of `Renewal.ask`. Until the renewal is complete, requests another checkpoint if none is in progress. */
  renew(query: Query<"renew">): number | undefined {
    const renewedAt = this.renewal.ask(query);
    if (this.renewal.needsCheckpoint && this.phase.kind === "idle") this.request();
    return renewedAt;
  }

  get isInProgress(): boolean {
    return this.phase.kind !== "idle";
  }

  get renewalObstacles(): string[] {
    return this.renewal.obstacles;
  }

  /**
   * Time at which the next checkpoint is due, or the one in progress stops waiting for handlers. Otherwise Infinity.
   */
  get nextStepMs(): number {
    const { phase } = this;
    if (phase.kind === "imaging" && phase.postponed.length > 0) return phase.untilMs;
    if (phase.kind !== "idle") return Infinity;
    if (this.isPressing) return 0;
    const { intervalMs } = this.config;
    const afterMs = this.hasLongReplay ? Math.min(intervalMs, EARLY_SPACING_MS) : intervalMs;
    return this.hasChanged || this.upkeep.mayFindSleepers ? this.sinceMs + afterMs : Infinity;
  }

  /** Whether the next call of `step` can continue without waiting for anything. */
  get hasWork(): boolean {
    const { phase } = this;
    if (phase.kind === "copying-state" || this.renewal.hasWork) return true;
    if (phase.kind === "storing-records") return phase.job.hasWork;
    return phase.kind === "imaging" && phase.next < phase.actors.length && this.ports.canStore();
  }

  private get hasChanged(): boolean {
    return this.frames.changedFrameNo > this.frameBefore || this.upkeep.rewriter.hasChanged;
  }

  private get hasLongReplay(): boolean {
    if (this.state.counters.longestReplay < this.config.actorTurnsMax) return false;
    return this.frames.sealedBytes - this.bytesBefore >= this.storedBytes * EARLY_LOG_SHARE;
  }

  private get isPressing(): boolean {
    const { turnsMax, logBytesMax } = this.config;
    return (
      this.isRequested ||
      this.upkeep.isPressing ||
      this.state.counters.turns - this.turnsBefore >= turnsMax ||
      this.frames.sealedBytes - this.bytesBefore >= logBytesMax
    );
  }

  /**
   * Continues the checkpoint in progress, or begins one if it is due. Does a bounded amount of work. The worker's loop
   * calls this method in each round, just after it has sealed frames.
   */
  step(): void {
    const { phase } = this;
    if (this.renewal.step()) this.request();
    switch (phase.kind) {
      case "idle":
        if (this.nextStepMs > this.ports.nowMs()) return;
        if (this.isPressing || this.hasChanged || this.upkeep.findsSleepers()) this.begin();
        else this.sinceMs = this.ports.nowMs();
        return;
      case "imaging":
        this.takeImages(phase);
        return;
      case "storing-images":
        if (this.state.images.isDurable(phase.newestPack)) this.storeRecords();
        return;
      case "storing-records":
        phase.job.step();
        if (phase.job.isDone) phase.next();
        return;
      case "quiescing":
        this.capture();
        return;
      case "copying-state":
        this.copyState(phase);
        return;
      case "storing-state":
        return;
    }
  }

  /** Stores pages first, because a sleeper's record lists them. */
  private storeRecords(): void {
    const { upkeep, ports } = this;
    const pages = upkeep.storePages(ports.isLogFull(), this.garbage);
    this.after(pages, () => this.after(upkeep.begin(ports.isLogFull()), () => this.quiesce()));
  }

  private after(job: Job | undefined, next: () => void): void {
    if (job === undefined) next();
    else this.phase = { kind: "storing-records", job, next };
  }

  private quiesce(): void {
    this.phase = { kind: "quiescing" };
    this.frames.quiesce();
    this.capture();
  }

  private begin(): void {
    const untilMs = this.ports.nowMs() + (this.isRequested ? 0 : LARGE_HANDLERS_MS);
    this.isRequested = false;
    this.ports.dropExpiredRestorePoints();
    this.turnsBefore = this.state.counters.turns;
    this.bytesBefore = this.frames.sealedBytes;
    this.sinceMs = this.ports.nowMs();
    this.frameBefore = this.frames.changedFrameNo;
    this.renewal.begin();
    const { garbage } = this;
    let copiedBytes = 0;
    const dirty: Actor[] = [];
    const phase = {
      kind: "imaging" as const,
      actors: dirty,
      next: 0,
      copying: 0,
      postponed: [],
      untilMs,
    };
    this.phase = phase;
    for (const actor of this.state.actors.withSaved()) {
      if (actor.agent.isEphemeral) continue;
      if (actor.isDirty) {
        if (actor.live !== undefined) dirty.push(actor);
        else this.ports.warm(actor);
      } else if (actor.image !== undefined && garbage.has(actor.image.ref.pack.number)) {
        if (copiedBytes >= COPIED_BYTES_MAX) continue;
        copiedBytes += actor.image.ref.length;
        phase.copying++;
        this.images.copy(actor, actor.image, () => {
          phase.copying--;
        });
      }
    }
    this.takeImages(phase);
  }

  /** Numbers of the packs from which the data of awake actors is copied. */
  private get garbage(): Set<number> {
    return this.mostlyGarbage().union(this.upkeep.condemned);
  }

  /**
   * Returns the numbers of packs of which at most half is in use, and nothing by sleepers. The caller copies the images in these packs, so
   * that the packs can be deleted.
   */
  private mostlyGarbage(): Set<number> {
    const chosen = new Set<number>();
    const ofSleepers = sleeperPacksOf(this.state);
    let bytes = 0;
    for (const [pack, usedBytes] of this.references.packs) {
      if (usedBytes * 2 > pack.length || bytes + usedBytes > COPIED_BYTES_MAX) continue;
      if (ofSleepers.has(pack.number)) continue;
      bytes += usedBytes;
      chosen.add(pack.number);
    }
    return chosen;
  }

  private takeImages(phase: Extract<Phase, { kind: "imaging" }>): void {
    const mayWait =
      this.ports.nowMs() < phase.untilMs &&
      !this.isRequested &&
      !this.ports.isLogFull() &&
      this.frames.sealedBytes - this.bytesBefore < this.config.logBytesMax;
    const waits = (actor: Actor): boolean => mayWait && hasLargeHandler(actor);
    for (const actor of phase.postponed.splice(0)) {
      (waits(actor) ? phase.postponed : phase.actors).push(actor);
    }
    const share = Math.min(Math.ceil(phase.actors.length / STEPS), IMAGES_PER_STEP_MAX);
    const until = Math.min(phase.actors.length, phase.next + Math.max(share, IMAGES_PER_STEP_MIN));
    let bytes = 0;
    while (phase.next < until && bytes < IMAGE_BYTES_PER_STEP && this.ports.canStore()) {
      const actor = phase.actors[phase.next++]!;
      if (waits(actor)) phase.postponed.push(actor);
      else bytes += this.images.take(actor);
    }
    if (phase.next < phase.actors.length || phase.postponed.length > 0 || phase.copying > 0) return;
    this.images.flush();
    this.phase = { kind: "storing-images", newestPack: this.state.images.newest };
    this.step();
  }

  /**
   * Writes the checkpoint if the sealed frames contain all changes of the state. Otherwise, the next call of `step`
   * tries again.
   */
  private capture(): void {
    const { state, frames } = this;
    const log = frames.boundary;
    if (log === undefined) return;
    this.upkeep.commit();
    const forErasure = this.renewal.needsCheckpoint ? "erasure" : undefined;
    state.local.trimsFor = this.ports.isLogFull() ? "full-log" : forErasure;
    const { content, logFloor, packs, oldestTurn, revisions } = writeCheckpoint(state, log);
    state.revisions.captured(revisions);
    state.logFloor = Math.max(state.logFloor, logFloor);
    state.actors.forgetTurns(oldestTurn);
    const unused = state.images.unused(packs);
    const captured = { stateFrameNo: log.lastFrameNo, timeMs: this.clock.nowMs(), logFloor };
    const logBytesBefore = frames.sealedBytes - this.bytesCaptured;
    this.bytesCaptured = frames.sealedBytes;
    frames.resume();
    const copied = (bytes: Buffer): void => {
      const { length } = bytes;
      this.limitSize(length);
      this.ports.store(bytes, (sha256) => {
        const stored = durableCheckpoint({ ...captured, sha256, length }, packs.keys(), revisions);
        const logDigest = (): void => this.logDigest(length);
        frames.checkpoint({ stateFrameNo: log.lastFrameNo, sha256 }, logDigest, () => {
          const revisionsBefore = state.revisions.ids;
          this.done(packs, { ...stored, logBytesBefore, revisionsBefore }, unused);
        });
      });
    };
    this.copyState({ kind: "copying-state", content, copied });
  }

  private logDigest(checkpointBytes: number): void {
    if (!supports(this.state.clusterVersion, "stateDigests")) return;
    const bounds = boundsOf(this.state);
    const digest = digestOf(this.state, bounds);
    this.frames.writer.control(
      encodeControl({ kind: "digest", digest, ...bounds, checkpointBytes }),
    );
  }

  private copyState(phase: Extract<Phase, { kind: "copying-state" }>): void {
    const bytes = phase.content.copy(STATE_BYTES_PER_STEP);
    this.phase = bytes === undefined ? phase : { kind: "storing-state" };
    if (bytes !== undefined) phase.copied(bytes);
  }

  private done(
    packs: References["packs"],
    report: CheckpointReport,
    unused: readonly Pack[],
  ): void {
    const blobs = unused.map(({ sha256 }) => sha256!);
    if (this.references.sha256 !== undefined) blobs.push(this.references.sha256);
    for (const pack of unused) this.state.images.drop(pack);
    this.state.revisions.checkpointed();
    const added = [...packs.keys()].filter((pack) => !this.references.packs.has(pack));
    this.storedBytes = added.reduce((sum, { length }) => sum + length, report.blobs[0]![1]);
    this.state.counters.longestReplay = 0;
    this.references = { sha256: report.sha256, packs };
    this.renewal.done({ ...report, packs: packs.keys() });
    this.upkeep.reviewPacks(packs);
    this.checkpoints++;
    this.phase = IDLE;
    this.ports.trim(report, blobs);
  }
}

function hasLargeHandler({ handlers }: Actor): boolean {
  return handlers.values().some(({ flags }) => (flags & FLAG_ASSEMBLED) !== 0);
}
