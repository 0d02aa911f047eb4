/**
 * Manages the frames of a partition. One frame is open and takes new entries, while earlier frames are appended to the
 * log.
 *
 * Owns the frame buffers, and the entries that wait for space in a frame. All parts of the partition write their
 * entries through this class. The worker's loop (shard.ts) seals the frames and reports them as committed.
 * 1. Normally one frame is in flight. A second one may be sealed if it has answers that clients wait for. The main thread appends the second frame
 *    when the first one is durable.
 * 2. Entries that find no space wait in order. Messages from other partitions wait in a separate queue and get only a
 *    share of each frame, so that many such messages delay neither clients nor turns.
 *    An entry that waits for a sleeping actor holds up its queue in the same way.
 * 3. Actions passed to `afterCommit` run when all earlier changes are durable.
 */
import type { PendingAsk } from "../state/actor.ts";
import type { ClientResult } from "../state/client-result.ts";
import { invariant } from "../../../base/assert.ts";
import { FRAME_BYTES_MAX } from "../../../base/config/limit-bounds.ts";
import { Queue } from "../../../base/collections/queue.ts";
import {
  CHECKPOINT_ENTRY_BYTES,
  FRAME_FLAG_EPOCH,
  FRAME_HEADER_BYTES,
} from "../../../storage/frame-codec.ts";
import type { CheckpointFields, FrameWriter } from "../../../storage/frame-codec.ts";
import { OpenFrame, SMALL_ENTRY_BYTES, type Written } from "./open-frame.ts";
import type { PartitionClock } from "../state/partition-clock.ts";
import type { PartitionIdentity } from "../state/partition-state.ts";
import { logPosition } from "../state/turn-index.ts";

export interface SealedFrame {
  readonly partition: number;
  readonly frameNo: number;
  /**
   * Sequence that the log's newest frame must have. Otherwise storage refuses to append this frame. `null` for an epoch
   * frame, which is appended without this check.
   */
  readonly expectedSequence: number | null;
  readonly frame: Buffer;
  /** Whether turns in the frame emitted events. */
  readonly hasEvents: boolean;
  /** Answers to clients, which are sent when the frame is durable. */
  readonly results: readonly ClientResult[];
  /** Outgoing HTTP requests that are started or ended when the frame is durable. */
  readonly requests: readonly PendingAsk[];
}

/** End of a partition's log: the number, checksum and epoch of the newest frame. */
export interface PartitionLogEnd {
  readonly lastFrameNo: number;
  readonly lastCrc: number;
  readonly epoch: number;
}

/**
 * Number of durable frames whose buffers are not reused yet. This delay lets most of their messages be handled first, so that these messages
 * need not be copied out of the buffer.
 */
const KEPT_FRAMES = 2;

/** Share of a frame that messages from other partitions may fill. A single message may exceed this share. */
const RELAYED_SHARE = 0.5;

interface WaitingEntry {
  readonly bytes: number;
  readonly write: () => void;
  readonly isReady: IsReady | undefined;
}

/** Returns false while an entry waits until sleeping actors are read, and begins to read them. Asked again right before the entry is written. */
type IsReady = () => boolean;

export class FramePipeline {
  /** Epoch in which this node owns the partition. */
  readonly epoch: number;
  /** Number of the open frame. */
  frameNo: number;
  committedFrameNo: number;
  /** Total size of the frames that were sealed since this node took over the partition. */
  sealedBytes = 0;
  openFrame: OpenFrame;
  private readonly identity: PartitionIdentity;
  private readonly clock: PartitionClock;
  /** Durable frames whose buffers can be reused, the oldest first. */
  private readonly spares: OpenFrame[] = [];
  /** Sealed frames that are not durable yet, the oldest first. */
  private readonly inFlight: OpenFrame[] = [];
  private readonly waiting = new Queue<WaitingEntry>();
  private readonly waitingRelayed = new Queue<WaitingEntry>();
  private readonly frameBytesMax: number;
  private lastCrc: number;
  private epochSealed = false;
  private sealedChangeNo = 0;
  /** Number of the newest frame that references a checkpoint. This can be the open frame. */
  private checkpointFrameNo: number;
  /**
   * Whether a checkpoint waits until the sealed frames contain all changes of the state. Meanwhile, no turn starts, and
   * messages from other partitions wait.
   */
  isQuiescing = false;

  constructor(
    identity: PartitionIdentity,
    log: PartitionLogEnd,
    checkpointFrameNo: number,
    frameBytesMax: number,
    clock: PartitionClock,
  ) {
    this.identity = identity;
    this.clock = clock;
    this.openFrame = new OpenFrame(frameBytesMax);
    this.frameBytesMax = frameBytesMax;
    this.lastCrc = log.lastCrc;
    this.checkpointFrameNo = checkpointFrameNo;
    this.epoch = log.epoch + 1;
    this.frameNo = log.lastFrameNo + 1;
    this.committedFrameNo = log.lastFrameNo;
    this.openFrame.reuse();
  }

  get writer(): FrameWriter {
    return this.openFrame.writer;
  }

  /** Number of the frame that makes the present state durable. */
  get stateFrameNo(): number {
    return this.writer.isEmpty ? this.frameNo - 1 : this.frameNo;
  }

  /** Number of the newest frame with an entry that changes the state, or 0 if this owner has written none. */
  get changedFrameNo(): number {
    return this.openFrame.hasChanges ? this.frameNo : this.sealedChangeNo;
  }

  /** Calls `write`, whose entries change no state, and so make no checkpoint necessary. */
  writeNeutral(write: () => void): void {
    const { freeBytes } = this.writer;
    write();
    this.openFrame.neutralBytes += freeBytes - this.writer.freeBytes;
  }

  /** Whether the open frame references a checkpoint. */
  get referencesCheckpoint(): boolean {
    return this.checkpointFrameNo === this.frameNo;
  }

  /** For each frame that is not durable yet, the numbers of bytes that agents have written to it. */
  get unsaved(): readonly (readonly Written[])[] {
    return [this.openFrame, ...this.inFlight].map(({ written }) => written);
  }

  /** Whether entries wait for space in a frame. Messages from other partitions do not count. */
  get hasWaiting(): boolean {
    return this.waiting.length > 0;
  }

  /** Whether an entry of this size can be written now, without overtaking entries that wait for space. */
  hasSpace(bytes: number): boolean {
    return !this.hasWaiting && this.openFrame.reserve(bytes);
  }

  /**
   * Calls `write` when the open frame has space for `bytes` more bytes, which can be at once. `write` then writes an
   * entry of at most this size.
   */
  whenSpace(bytes: number, write: () => void, isReady?: IsReady): void {
    invariant(bytes <= FRAME_BYTES_MAX - FRAME_HEADER_BYTES, "an entry fits the largest frame");
    if (isReady?.() !== false && this.hasSpace(bytes)) write();
    else this.waiting.push({ bytes, write, isReady });
  }

  /** Whether a message of this size from another partition can be written now. */
  hasRelayedSpace(bytes: number): boolean {
    return this.waitingRelayed.length === 0 && this.fitsRelayed(bytes);
  }

  /** Calls `write` when the open frame has space for a message of this size from another partition. */
  whenRelayedSpace(bytes: number, write: () => void, isReady: IsReady): void {
    if (isReady() && this.hasRelayedSpace(bytes)) write();
    else this.waitingRelayed.push({ bytes, write, isReady });
  }

  private fitsRelayed(bytes: number): boolean {
    if (this.isQuiescing || !this.openFrame.reserve(bytes)) return false;
    const { relayedBytes } = this.openFrame;
    return relayedBytes === 0 || relayedBytes + bytes <= this.frameBytesMax * RELAYED_SHARE;
  }

  /** End of the log if the sealed frames contain all changes of the state. Undefined if there are newer changes. */
  get boundary(): PartitionLogEnd | undefined {
    if (!this.writer.isEmpty || this.hasWaiting) return undefined;
    return { lastFrameNo: this.frameNo - 1, lastCrc: this.lastCrc, epoch: this.epoch };
  }

  /** Stops new turns and messages from other partitions, so that soon all changes of the state are in sealed frames. */
  quiesce(): void {
    this.isQuiescing = true;
  }

  resume(): void {
    this.isQuiescing = false;
    this.writeWaitingRelayed();
  }

  /**
   * Writes an entry that references a checkpoint, and calls `durable` when the entry is durable. The checkpoint's blob
   * must already be durable. `before` may write one small entry, which goes into the same frame, because a full log still accepts that frame.
   */
  checkpoint(checkpoint: CheckpointFields, before: () => void, durable: () => void): void {
    this.whenSpace(SMALL_ENTRY_BYTES + CHECKPOINT_ENTRY_BYTES, () => {
      this.writeNeutral(() => {
        before();
        this.writer.checkpoint(checkpoint);
      });
      this.checkpointFrameNo = this.frameNo;
      this.openFrame.afterCommit.push(durable);
    });
  }

  /** Returns the log position that corresponds to an offset in the open frame. */
  position(offset: number): number {
    return logPosition(this.frameNo, offset);
  }

  /** Sets the function that is called when the epoch frame, which starts this node's epoch, is durable. */
  startEpoch(opened: () => void): void {
    this.openFrame.afterCommit.push(opened);
  }

  /**
   * Seals the epoch frame at the first call, and returns undefined at later calls. No other frame may be sealed before
   * the epoch frame is durable.
   */
  sealEpochOnce(): SealedFrame | undefined {
    if (this.epochSealed) return undefined;
    this.epochSealed = true;
    return this.sealOpenFrame(FRAME_FLAG_EPOCH, null);
  }

  /**
   * Seals the open frame if it has entries and not too many frames are in flight. The caller appends the sealed frame to
   * the log. `mayFollow` allows a second frame in flight.
   */
  seal(mayFollow = false): SealedFrame | undefined {
    const framesMax = mayFollow && this.openFrame.results.length > 0 ? 2 : 1;
    if (this.inFlight.length >= framesMax || this.writer.isEmpty) return undefined;
    return this.sealOpenFrame(0, this.frameNo - 1);
  }

  private sealOpenFrame(flags: number, expectedSequence: number | null): SealedFrame {
    const { id: partition, incarnation } = this.identity;
    const { epoch, frameNo, lastCrc: previousCrc } = this;
    this.sealedChangeNo = this.changedFrameNo;
    const { frame, payloadCrc } = this.writer.seal({
      flags,
      partition,
      epoch,
      incarnation,
      frameNo,
      previousCrc,
      timeMs: this.clock.nowMs(),
      ...this.clock.seal(flags === FRAME_FLAG_EPOCH),
      checkpointFrameNo: this.checkpointFrameNo,
    });
    this.lastCrc = payloadCrc;
    this.sealedBytes += frame.length;
    const { hasEvents, results, requests } = this.openFrame;
    this.inFlight.push(this.openFrame);
    this.openFrame = this.nextOpenFrame();
    this.openFrame.reuse();
    this.frameNo++;
    this.writeWaiting();
    return { partition, frameNo, expectedSequence, frame, hasEvents, results, requests };
  }

  private nextOpenFrame(): OpenFrame {
    const spare = this.spares.length > KEPT_FRAMES ? this.spares.shift() : undefined;
    return spare ?? new OpenFrame(this.frameBytesMax);
  }

  /**
   * Runs the actions that wait until the oldest frame in flight is durable. Called when this frame is durable. A later
   * call of `seal` reuses the frame's buffer.
   */
  committed(frameNo: number): OpenFrame {
    const frame = this.inFlight.shift();
    invariant(frame !== undefined && frameNo === this.committedFrameNo + 1, "the frame was next");
    this.spares.push(frame);
    this.committedFrameNo = frameNo;
    for (const action of frame.afterCommit) action();
    return frame;
  }

  afterCommit(action: () => void): void {
    if (!this.writer.isEmpty) this.openFrame.afterCommit.push(action);
    else if (this.inFlight.length > 0) this.inFlight.at(-1)!.afterCommit.push(action);
    else action();
  }

  /**
   * Attaches an answer for a client to the open frame. The main thread sends the answer when the frame is durable,
   * without asking this worker again. Returns false if all changes are already in sealed frames. The caller must then
   * use `afterCommit`.
   */
  sendResult(result: ClientResult): boolean {
    if (this.writer.isEmpty) return false;
    this.openFrame.results.push(result);
    return true;
  }

  /**
   * Writes waiting entries. Called when a frame was opened, and when sleeping actors were read. The two queues take turns in going first, so that the
   * large entries of both queues find space.
   */
  writeWaiting(): void {
    if (this.frameNo % 2 === 0) this.writeWaitingRelayed();
    for (let next = this.waiting.peek(); next !== undefined; next = this.waiting.peek()) {
      if (next.isReady?.() === false || !this.openFrame.reserve(next.bytes)) break;
      this.waiting.shift()!.write();
    }
    if (this.frameNo % 2 !== 0) this.writeWaitingRelayed();
  }

  private writeWaitingRelayed(): void {
    const { waitingRelayed } = this;
    for (let next = waitingRelayed.peek(); next !== undefined; next = waitingRelayed.peek()) {
      if (!next.isReady!() || !this.fitsRelayed(next.bytes)) break;
      waitingRelayed.shift()!.write();
    }
  }
}
