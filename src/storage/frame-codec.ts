/**
 * Encodes frames and decodes their headers. A frame is one group commit of one partition.
 *
 * docs/internals/storage-format.md describes the format, and test/unit/storage has an example file. Integers are little-endian.
 * Those that can exceed 32 bits are stored as float64.
 */
import { crc32 } from "node:zlib";
import { invariant } from "../base/assert.ts";
import { CaxtonError } from "../base/errors.ts";
import { joinCrc32 } from "./crc32-join.ts";
import { FRAME_2_HEADER_BYTES, isFrame2, widenedHeader } from "./older-frames.ts";

const FRAME_MAGIC = 0x31465843; // "CXF1"
/** A frame has the lowest version that can express its entries, so that older nodes can read as much as possible. */
const FRAME_VERSION = 5;
const SHORT_REQUESTS_VERSION = 4;
const FRAME_VERSION_MIN = 3;
export const FRAME_HEADER_BYTES = 80;
const CHECKPOINT_FRAME_AT = 40;
const HEADER_CRC_AT = 76;
export const ENTRY_HEADER_BYTES = 8;

export const FRAME_FLAG_EPOCH = 1;

/** Kinds of the entries in a frame. */
export const ENTRY_ACCEPTED = 1;
export const ENTRY_TURN = 2;
export const ENTRY_TURN_FAILED = 3;
export const ENTRY_DEAD_LETTER = 4;
export const ENTRY_CRASH_MARKER = 5;
export const ENTRY_CONTROL = 6;
export const ENTRY_SYSTEM_SEND = 7;
export const ENTRY_MOVED = 8;
export const ENTRY_CHECKPOINT = 9;
export const ENTRY_UPGRADE = 10;
export const ENTRY_WAKE = 11;

/** Flags of ENTRY_WAKE. */
export const WAKE_HAS_MAIL = 1;
export const WAKE_HEAD_ONLY = 2;
export const WAKE_MAIL_BYTES = 8;
export const WAKE_OVERHEAD_BYTES = ENTRY_HEADER_BYTES + WAKE_MAIL_BYTES;

export interface WakeFields {
  readonly address: string;
  /** Later entries may concern the messages in the actor's mailbox up to this `seq`, which may be in pages. */
  readonly mailUpToSeq?: number;
  /** The next entry removes the actor, so only the head of its record is needed. */
  readonly isHeadOnly?: boolean;
}

/** Sources of an accepted message. The low four bits of the flags of ENTRY_ACCEPTED contain one of these values. */
export const SOURCE_CLIENT = 0;
export const SOURCE_PARTITION = 1;
export const SOURCE_TIMER = 2;
export const SOURCE_SYSTEM = 3;
export const SOURCE_EPHEMERAL = 4;
/**
 * The message came from the stream that NATS clients publish to. `n` is then the message's sequence in that stream, and
 * `sourceIncarnation` identifies the stream. `source` is a time in seconds since 1970: by then the stream had stored
 * all messages that the partition has seen up to this one.
 */
export const SOURCE_STREAM = 5;
/** The message came from a client without an id, through the router `source` of a cluster, which gave it the number `n`. */
export const SOURCE_ROUTER = 6;
export const SOURCE_MASK = 0x0f;
/** Flag of ENTRY_ACCEPTED: the partition remembers the id that the client gave to the message, to recognise repeats. */
export const ACCEPTED_REMEMBERED = 0x40;
/**
 * Flag of ENTRY_ACCEPTED: the message is a reply that no handler awaits any more. The partition counts this reply as
 * received from its source, but puts it into no mailbox.
 */
export const ACCEPTED_DISCARDED = 0x80;
/**
 * Flags of ENTRY_ACCEPTED, and of an effect that sends to the same partition: the message is undeliverable, because a quota
 * did not allow its receiver to be created. They need cluster version 4.
 */
export const ACCEPTED_OVER_ACTORS = 0x10;
export const ACCEPTED_OVER_STORAGE = 0x20;
/** Both flags together: the message is undeliverable, because its receiver sleeps and can't be read. Needs cluster version 9. */
export const ACCEPTED_UNREADABLE = ACCEPTED_OVER_ACTORS | ACCEPTED_OVER_STORAGE;

/** Flag of ENTRY_TURN: the handler stays open after the turn, because it awaits replies or timers. */
export const TURN_OPEN = 1;
/** Flag of ENTRY_UPGRADE: the entry has a part of a revert or a fork, not of an exported state. Needs cluster version 6. */
export const UPGRADE_REPLACEMENT = 1;

export const ACCEPTED_FIXED_BYTES = 16;
export const TURN_FIXED_BYTES = 60;
export const FAILURE_FIXED_BYTES = 28;
/** Flag of a failed turn whose fixed part is followed by its `inputs`. */
export const FAILURE_HAS_INPUTS = 1;
export const FAILURE_INPUTS_BYTES = 20;
export const MOVED_FIXED_BYTES = 8;
export const SHA256_BYTES = 32;

/** Bytes that an entry takes in a frame, in addition to its part of variable length. */
export const ACCEPTED_OVERHEAD_BYTES = ENTRY_HEADER_BYTES + ACCEPTED_FIXED_BYTES;
export const TURN_OVERHEAD_BYTES = ENTRY_HEADER_BYTES + TURN_FIXED_BYTES;
export const CHECKPOINT_ENTRY_BYTES = ENTRY_HEADER_BYTES + 8 + SHA256_BYTES;
export const MOVED_OVERHEAD_BYTES = ENTRY_HEADER_BYTES + MOVED_FIXED_BYTES;

export interface FrameHeader {
  readonly flags: number;
  readonly partition: number;
  readonly epoch: number;
  readonly incarnation: number;
  readonly frameNo: number;
  /** CRC of the previous frame's payload. 0 for the first frame. */
  readonly previousCrc: number;
  /** Time at which the frame was sealed, by the clock that agents read. That clock never goes back. */
  readonly timeMs: number;
  /**
   * Elapsed time of the partition when the frame was sealed. Jumps of the wall clock do not change it. In an epoch
   * frame: the elapsed time when the new owner took over the partition.
   */
  readonly elapsedMs: number;
  /**
   * Time of the wall clock when the frame was sealed. In an epoch frame: when the new owner took over the partition.
   */
  readonly wallMs: number;
  /** Number of the newest frame that references a checkpoint. This can be the frame itself. 0 if there is none. */
  readonly checkpointFrameNo: number;
  readonly payloadBytes: number;
  readonly entryCount: number;
  readonly payloadCrc: number;
}

/**
 * Fields of the entry for an upgrade: the old agent revision exported an actor's state, and the new revision imported
 * it. Replay reads the fixed part of an entry before it knows whether the entry is a turn or an upgrade, so the fixed
 * parts of both have the same length.
 */
export interface UpgradeFields {
  readonly nowMs: number;
  readonly seed: number;
  /** Number of the new agent revision. */
  readonly revision: number;
  /** A large state is split over several entries. These are its bytes in the earlier and in the later entries. */
  readonly offset: number;
  readonly bytesLeft: number;
  readonly isReplacement?: true;
}

/**
 * Fields of the entry that references a checkpoint. The blob `sha256` has the partition's state after frame
 * `stateFrameNo`.
 */
export interface CheckpointFields {
  readonly stateFrameNo: number;
  readonly sha256: string;
}

export interface TurnFields {
  readonly consumedSeq: number;
  /** Number of the message whose open handler this turn continued. 0 if the turn began a new handler. */
  readonly rootSeq: number;
  /** Position of the message in the partition's log: frame number and offset in the frame, in one number. */
  readonly messagePosition: number;
  readonly sendNoBase: number;
  /** Wall-clock time that the agent's code saw during the turn. */
  readonly nowMs: number;
  /** Elapsed time of the partition at the turn. Delays of timers and timeouts of asks start at this time. */
  readonly elapsedMs: number;
  readonly seed: number;
  readonly revision: number;
  readonly digest: number;
  readonly open: boolean;
}

/** Fields of two kinds of entries: a failed turn, whose effects were dropped, and a dead letter. */
export interface FailureFields {
  readonly seq: number;
  /** Position of the message in the partition's log: frame number and offset in the frame, in one number. */
  readonly messagePosition: number;
  /** Number of attempts so far. */
  readonly attempts: number;
  /** For a failed turn: time of the next attempt. For a dead letter: time at which the message became a dead letter. */
  readonly atMs: number;
  readonly code: string;
  readonly reason: string;
  /** The values with which a failed turn can be run again. Written from cluster version 6 on. */
  readonly inputs?: { readonly nowMs: number; readonly sendNo: number; readonly seed: number };
}

const utf8 = new TextEncoder();

/**
 * Writes the entries of one frame into a buffer, and reuses the buffer for later frames. The buffer is shared memory:
 * the main thread writes it to the log while the worker thread still reads messages from it.
 */
export class FrameWriter {
  readonly capacity: number;
  readonly bytes: Buffer;
  private readonly view: DataView;
  private position = FRAME_HEADER_BYTES;
  private entries = 0;
  /** Offset of the newest entry. */
  entryAt = FRAME_HEADER_BYTES;
  /** Set by the caller, after it has written a turn with short requests. */
  hasShortRequests = false;
  /**
   * Set by the caller, after it has written the entry that raises the cluster version. Releases without a cluster version
   * would ignore that entry, but they refuse the version of its frame.
   */
  raisesClusterVersion = false;

  constructor(capacity: number) {
    this.capacity = capacity;
    this.bytes = Buffer.from(new SharedArrayBuffer(capacity));
    this.view = new DataView(this.bytes.buffer);
  }

  get isEmpty(): boolean {
    return this.entries === 0;
  }

  get freeBytes(): number {
    return this.capacity - this.position;
  }

  /** Space for entries in an empty frame, in bytes. */
  get entriesBytesMax(): number {
    return this.capacity - FRAME_HEADER_BYTES;
  }

  start(): void {
    this.position = FRAME_HEADER_BYTES;
    this.entries = 0;
    this.hasShortRequests = false;
    this.raisesClusterVersion = false;
  }

  private get version(): number {
    if (this.raisesClusterVersion) return FRAME_VERSION;
    return this.hasShortRequests ? SHORT_REQUESTS_VERSION : FRAME_VERSION_MIN;
  }

  private entry(kind: number, flags: number, aux: number, payloadBytes: number): number {
    const at = this.position;
    invariant(at + ENTRY_HEADER_BYTES + payloadBytes <= this.capacity, "the entry fits the frame");
    this.view.setUint32(at, kind | (flags << 8) | (aux << 16), true);
    this.view.setUint32(at + 4, payloadBytes, true);
    this.position = at + ENTRY_HEADER_BYTES + payloadBytes;
    this.entries++;
    this.entryAt = at;
    return at + ENTRY_HEADER_BYTES;
  }

  /** Writes an entry for an accepted message. Returns the offset of the message in the frame. */
  accepted(
    flags: number,
    source: number,
    sourceIncarnation: number,
    n: number,
    envelope: Buffer,
    offset: number,
    length: number,
  ): number {
    const at = this.entry(ENTRY_ACCEPTED, flags, 0, ACCEPTED_FIXED_BYTES + length);
    this.view.setUint32(at, source, true);
    this.view.setUint32(at + 4, sourceIncarnation, true);
    this.view.setFloat64(at + 8, n, true);
    envelope.copy(this.bytes, at + ACCEPTED_FIXED_BYTES, offset, offset + length);
    return at + ACCEPTED_FIXED_BYTES;
  }

  /**
   * Writes an entry for a turn. Returns the offset of its effects in the frame. The entry begins TURN_OVERHEAD_BYTES
   * before that offset.
   */
  turn(
    consumedSeq: number,
    rootSeq: number,
    sendNoBase: number,
    nowMs: number,
    elapsedMs: number,
    seed: number,
    revision: number,
    digest: number,
    open: boolean,
    messagePosition: number,
    effects: Buffer,
    from: number,
    to: number,
  ): number {
    const at = this.entry(ENTRY_TURN, open ? TURN_OPEN : 0, 0, TURN_FIXED_BYTES + to - from);
    const view = this.view;
    view.setFloat64(at, consumedSeq, true);
    view.setFloat64(at + 8, sendNoBase, true);
    view.setFloat64(at + 16, nowMs, true);
    view.setUint32(at + 24, seed, true);
    view.setUint32(at + 28, revision, true);
    view.setUint32(at + 32, digest, true);
    view.setFloat64(at + 36, rootSeq, true);
    view.setFloat64(at + 44, messagePosition, true);
    view.setFloat64(at + 52, elapsedMs, true);
    effects.copy(this.bytes, at + TURN_FIXED_BYTES, from, to);
    return at + TURN_FIXED_BYTES;
  }

  turnFailed(failure: FailureFields): void {
    this.failure(ENTRY_TURN_FAILED, failure);
  }

  /** Returns the offset of the entry in the frame. */
  deadLetter(failure: FailureFields): number {
    return this.failure(ENTRY_DEAD_LETTER, failure);
  }

  private failure(
    kind: number,
    { seq, messagePosition, attempts, atMs, code, reason, inputs }: FailureFields,
  ): number {
    const text = utf8.encode(reason);
    const fixed = FAILURE_FIXED_BYTES + (inputs ? FAILURE_INPUTS_BYTES : 0);
    const flags = inputs ? FAILURE_HAS_INPUTS : 0;
    const at = this.entry(kind, flags, code.length, fixed + code.length + text.length);
    this.view.setFloat64(at, seq, true);
    this.view.setFloat64(at + 8, atMs, true);
    this.view.setUint32(at + 16, attempts, true);
    this.view.setFloat64(at + 20, messagePosition, true);
    if (inputs) {
      this.view.setFloat64(at + 28, inputs.nowMs, true);
      this.view.setFloat64(at + 36, inputs.sendNo, true);
      this.view.setUint32(at + 44, inputs.seed, true);
    }
    this.bytes.write(code, at + fixed, "latin1");
    this.bytes.set(text, at + fixed + code.length);
    return at - ENTRY_HEADER_BYTES;
  }

  crashMarker(seq: number, attempt: number): void {
    const at = this.entry(ENTRY_CRASH_MARKER, 0, 0, 12);
    this.view.setFloat64(at, seq, true);
    this.view.setUint32(at + 8, attempt, true);
  }

  /** Announces that later entries concern an actor which may have slept. */
  wake({ address, mailUpToSeq = 0, isHeadOnly = false }: WakeFields): void {
    const flags = (mailUpToSeq > 0 ? WAKE_HAS_MAIL : 0) | (isHeadOnly ? WAKE_HEAD_ONLY : 0);
    const fixedBytes = mailUpToSeq > 0 ? WAKE_MAIL_BYTES : 0;
    const at = this.entry(ENTRY_WAKE, flags, 0, fixedBytes + address.length);
    if (mailUpToSeq > 0) this.view.setFloat64(at, mailUpToSeq, true);
    this.bytes.write(address, at + fixedBytes, "latin1");
  }

  control(json: string): void {
    const text = utf8.encode(json);
    const at = this.entry(ENTRY_CONTROL, 0, 0, text.length);
    this.bytes.set(text, at);
  }

  /**
   * Writes an entry for a message that the partition itself sends, such as an error reply to an ask. Returns the offset
   * of the message in the frame.
   */
  systemSend(sendNo: number, envelope: Buffer, offset: number, length: number): number {
    const at = this.entry(ENTRY_SYSTEM_SEND, 0, 0, 8 + length);
    this.view.setFloat64(at, sendNo, true);
    envelope.copy(this.bytes, at + 8, offset, offset + length);
    return at + 8;
  }

  /**
   * Writes a pending message to the log again, because its old position is about to be trimmed. Returns the offset of
   * the message in the frame.
   */
  moved(seq: number, envelope: Buffer, offset: number, length: number): number {
    const at = this.entry(ENTRY_MOVED, 0, 0, MOVED_FIXED_BYTES + length);
    this.view.setFloat64(at, seq, true);
    envelope.copy(this.bytes, at + MOVED_FIXED_BYTES, offset, offset + length);
    return at + MOVED_FIXED_BYTES;
  }

  /** Writes an entry for an upgrade. Returns the offsets of the entry and of the exported state in the frame. */
  upgrade(fields: UpgradeFields, address: Buffer, state: Buffer): { entry: number; state: number } {
    const bytes = TURN_FIXED_BYTES + address.length + state.length;
    const flags = fields.isReplacement === true ? UPGRADE_REPLACEMENT : 0;
    const at = this.entry(ENTRY_UPGRADE, flags, address.length, bytes);
    this.bytes.fill(0, at, at + TURN_FIXED_BYTES);
    this.view.setFloat64(at, fields.nowMs, true);
    this.view.setUint32(at + 8, fields.seed, true);
    this.view.setUint32(at + 12, fields.revision, true);
    this.view.setUint32(at + 16, fields.offset, true);
    this.view.setUint32(at + 20, fields.bytesLeft, true);
    const stateAt = at + TURN_FIXED_BYTES + address.length;
    address.copy(this.bytes, at + TURN_FIXED_BYTES);
    state.copy(this.bytes, stateAt);
    return { entry: at - ENTRY_HEADER_BYTES, state: stateAt };
  }

  checkpoint({ stateFrameNo, sha256 }: CheckpointFields): void {
    const at = this.entry(ENTRY_CHECKPOINT, 0, 0, CHECKPOINT_ENTRY_BYTES - ENTRY_HEADER_BYTES);
    this.view.setFloat64(at, stateFrameNo, true);
    this.bytes.write(sha256, at + 8, "hex");
  }

  /** Writes the frame's header. Returns the frame as a view of this writer's buffer. */
  seal(header: Omit<FrameHeader, "payloadBytes" | "entryCount" | "payloadCrc">): {
    frame: Buffer;
    payloadCrc: number;
  } {
    const { view, bytes, position } = this;
    const payloadCrc = crc32(bytes.subarray(FRAME_HEADER_BYTES, position));
    view.setUint32(0, FRAME_MAGIC, true);
    view.setUint16(4, this.version, true);
    view.setUint16(6, header.flags, true);
    view.setUint32(8, header.partition, true);
    view.setUint32(12, header.epoch, true);
    view.setUint32(16, header.incarnation, true);
    view.setUint32(20, header.previousCrc, true);
    view.setFloat64(24, header.frameNo, true);
    view.setFloat64(32, header.timeMs, true);
    view.setFloat64(CHECKPOINT_FRAME_AT, header.checkpointFrameNo, true);
    view.setFloat64(48, header.elapsedMs, true);
    view.setFloat64(56, header.wallMs, true);
    view.setUint32(64, position - FRAME_HEADER_BYTES, true);
    view.setUint32(68, this.entries, true);
    view.setUint32(72, payloadCrc, true);
    view.setUint32(HEADER_CRC_AT, crc32(bytes.subarray(0, HEADER_CRC_AT)), true);
    return { frame: bytes.subarray(0, position), payloadCrc };
  }
}

/** Whether a frame is of an owner that had lost the partition: it was stored at another sequence than its number. Readers ignore it. */
export function isSuperseded({ frameNo }: FrameHeader, sequence: number): boolean {
  return frameNo !== sequence;
}

/**
 * Decodes the header of a frame. Checks magic number, version, lengths and both checksums. Throws STORAGE_CORRUPT,
 * STORAGE_FORMAT_NEWER or STORAGE_FORMAT_OLDER.
 */
export function readFrameHeader(frame: Buffer): FrameHeader {
  const headerBytes = headerBytesOf(frame);
  if (!hasHeaderCrcAt(frame, headerBytes - 4)) {
    if (frame.length < headerBytes) throw corruptFrame("it is shorter than its header");
    throw corruptFrame("its header checksum is wrong");
  }
  if (frame.readUInt32LE(0) !== FRAME_MAGIC) throw corruptFrame("it does not begin with CXF1");
  const version = frame.readUInt16LE(4);
  if (version < 2 || version > FRAME_VERSION) {
    throw new CaxtonError(
      version > FRAME_VERSION ? "STORAGE_FORMAT_NEWER" : "STORAGE_FORMAT_OLDER",
      `A frame has format ${version}, this version reads 2 to ${FRAME_VERSION}.`,
    );
  }
  const bytes = isFrame2(frame) ? widenedHeader(frame) : frame;
  const header: FrameHeader = {
    flags: bytes.readUInt16LE(6),
    partition: bytes.readUInt32LE(8),
    epoch: bytes.readUInt32LE(12),
    incarnation: bytes.readUInt32LE(16),
    previousCrc: bytes.readUInt32LE(20),
    frameNo: bytes.readDoubleLE(24),
    timeMs: bytes.readDoubleLE(32),
    checkpointFrameNo: bytes.readDoubleLE(CHECKPOINT_FRAME_AT),
    elapsedMs: bytes.readDoubleLE(48),
    wallMs: bytes.readDoubleLE(56),
    payloadBytes: bytes.readUInt32LE(64),
    entryCount: bytes.readUInt32LE(68),
    payloadCrc: bytes.readUInt32LE(72),
  };
  const payload = frame.subarray(headerBytes);
  if (payload.length !== header.payloadBytes) throw corruptFrame("its length is wrong");
  if (crc32(payload) !== header.payloadCrc) throw corruptFrame("its checksum is wrong");
  return header;
}

/**
 * Returns the CRC-32 of all bytes. If they are a frame, only its header is read, because it has the CRC of the payload. For
 * a damaged payload, the result is then the CRC that the frame had before the damage.
 */
export function crcOfFrame(frame: Buffer): number {
  const payloadBytes = frame.length - FRAME_HEADER_BYTES;
  const isFrame = hasHeaderCrcAt(frame, HEADER_CRC_AT) && frame.readUInt32LE(64) === payloadBytes;
  if (!isFrame) return crc32(frame);
  const headerCrc = crc32(frame.subarray(0, FRAME_HEADER_BYTES));
  return joinCrc32(headerCrc, frame.readUInt32LE(72), payloadBytes);
}

/** Returns the offset of the frame's first entry. */
export function headerBytesOf(frame: Buffer): number {
  return frame[4]! < FRAME_VERSION_MIN ? FRAME_2_HEADER_BYTES : FRAME_HEADER_BYTES;
}

function hasHeaderCrcAt(frame: Buffer, at: number): boolean {
  return frame.length >= at + 4 && frame.readUInt32LE(at) === crc32(frame.subarray(0, at));
}

/** Returns the epoch of a frame without checking the frame. The caller knows that the header is valid. */
export function epochOfFrame(frame: Uint8Array): number {
  return new DataView(frame.buffer, frame.byteOffset).getUint32(12, true);
}

/**
 * Returns the frame with another number for the newest frame that references a checkpoint. The chain of frames covers
 * only their payloads, so it stays intact.
 */
export function withCheckpointFrame(frame: Buffer, checkpointFrameNo: number): Buffer {
  if (frame.readDoubleLE(CHECKPOINT_FRAME_AT) === checkpointFrameNo) return frame;
  const copy = Buffer.from(frame);
  copy.writeDoubleLE(checkpointFrameNo, CHECKPOINT_FRAME_AT);
  copy.writeUInt32LE(crc32(copy.subarray(0, HEADER_CRC_AT)), HEADER_CRC_AT);
  return copy;
}

export function corruptFrame(why: string): CaxtonError {
  return new CaxtonError("STORAGE_CORRUPT", `A frame of the log is damaged: ${why}.`);
}
