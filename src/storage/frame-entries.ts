/** Decodes the entries of a frame, for recovery, replay and checks. `FrameWriter` in frame-codec.ts encodes them. */
import { invariant } from "../base/assert.ts";
import {
  ACCEPTED_FIXED_BYTES,
  corruptFrame,
  ENTRY_ACCEPTED,
  ENTRY_CHECKPOINT,
  ENTRY_CONTROL,
  ENTRY_CRASH_MARKER,
  ENTRY_DEAD_LETTER,
  ENTRY_HEADER_BYTES,
  ENTRY_MOVED,
  ENTRY_SYSTEM_SEND,
  ENTRY_TURN,
  ENTRY_TURN_FAILED,
  ENTRY_UPGRADE,
  ENTRY_WAKE,
  FAILURE_FIXED_BYTES,
  FAILURE_HAS_INPUTS,
  FAILURE_INPUTS_BYTES,
  headerBytesOf,
  MOVED_FIXED_BYTES,
  SHA256_BYTES,
  TURN_FIXED_BYTES,
  TURN_OPEN,
  WAKE_HAS_MAIL,
  WAKE_HEAD_ONLY,
  WAKE_MAIL_BYTES,
  type WakeFields,
  UPGRADE_REPLACEMENT,
} from "./frame-codec.ts";
import type {
  CheckpointFields,
  FailureFields,
  FrameHeader,
  TurnFields,
  UpgradeFields,
} from "./frame-codec.ts";
import { FRAME_2_TURN_FIXED_BYTES, FRAME_2_TURN_OVERHEAD_BYTES, isFrame2 } from "./older-frames.ts";

/** Number of bytes at the start of an entry that a replay reads. Turns and upgrades of all versions have these. */
export const REPLAYED_ENTRY_BYTES = FRAME_2_TURN_OVERHEAD_BYTES;

const utf8Decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Receives the decoded entries of a frame: one method for each kind of entry. Offsets count from the start of the
 * frame.
 */
export interface EntryVisitor {
  accepted(
    flags: number,
    source: number,
    sourceIncarnation: number,
    n: number,
    frame: Buffer,
    offset: number,
    length: number,
  ): void;
  turn(turn: TurnFields, frame: Buffer, effectsFrom: number, effectsTo: number): void;
  turnFailed(failure: FailureFields): void;
  /** `entry` is the offset of the entry in the frame. */
  deadLetter(failure: FailureFields, entry: number): void;
  crashMarker(seq: number, attempt: number): void;
  /** `entry` is the offset of the entry in the frame. */
  control(json: string, entry: number): void;
  systemSend(sendNo: number, frame: Buffer, offset: number, length: number): void;
  moved(seq: number, frame: Buffer, offset: number, length: number): void;
  checkpoint(checkpoint: CheckpointFields): void;
  wake(fields: WakeFields): void;
  /**
   * `entry` is the offset of the entry. `from` and `to` are the offsets of the start and the end of the exported state.
   */
  upgrade(
    fields: UpgradeFields,
    address: string,
    frame: Buffer,
    entry: number,
    from: number,
    to: number,
  ): void;
}

const ignore = (): undefined => undefined;

/**
 * Ignores all entries. Visitors that need only some kinds of entries copy this object and replace the methods for these
 * kinds.
 */
export const IGNORED_ENTRIES: EntryVisitor = {
  accepted: ignore,
  turn: ignore,
  turnFailed: ignore,
  deadLetter: ignore,
  crashMarker: ignore,
  control: ignore,
  systemSend: ignore,
  moved: ignore,
  checkpoint: ignore,
  upgrade: ignore,
  wake: ignore,
};

/** Calls the visitor for each entry, in order. The caller has checked the frame with `readFrameHeader`. */
export function visitEntries(frame: Buffer, header: FrameHeader, visitor: EntryVisitor): void {
  const entries = new EntryCursor(frame, header);
  while (entries.next(visitor));
}

/** Visits the entries of a frame one at a time. The caller has checked the frame with `readFrameHeader`. */
export class EntryCursor {
  /** Offset of the next entry. */
  offset: number;
  readonly frame: Buffer;
  readonly #view: DataView;
  #left: number;

  constructor(frame: Buffer, { entryCount }: FrameHeader) {
    this.offset = headerBytesOf(frame);
    this.frame = frame;
    this.#view = new DataView(frame.buffer, frame.byteOffset, frame.length);
    this.#left = entryCount;
  }

  /** Calls the visitor for the next entry. Returns false if there is none. */
  next(visitor: EntryVisitor): boolean {
    const at = this.offset;
    const { frame } = this;
    const view = this.#view;
    if (this.#left === 0) {
      if (at !== frame.length) throw corruptFrame("bytes are left after its last entry");
      return false;
    }
    if (at + ENTRY_HEADER_BYTES > frame.length) throw corruptFrame("an entry is cut off");
    const body = at + ENTRY_HEADER_BYTES;
    const end = body + view.getUint32(at + 4, true);
    if (end > frame.length) throw corruptFrame("an entry is cut off");
    this.#left--;
    this.offset = end;
    visitEntry(frame, view, view.getUint32(at, true), body, end, visitor);
    return true;
  }
}

/** Calls the visitor for the entry at this offset, which an `EntryCursor` has had. */
export function visitEntryAt(frame: Buffer, offset: number, visitor: EntryVisitor): void {
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
  const body = offset + ENTRY_HEADER_BYTES;
  const end = body + view.getUint32(offset + 4, true);
  visitEntry(frame, view, view.getUint32(offset, true), body, end, visitor);
}

function visitEntry(
  frame: Buffer,
  view: DataView,
  head: number,
  body: number,
  end: number,
  visitor: EntryVisitor,
): void {
  const flags = (head >>> 8) & 0xff;
  const aux = head >>> 16;
  const text = (from: number, to: number): string => utf8Decoder.decode(frame.subarray(from, to));
  switch (head & 0xff) {
    case ENTRY_ACCEPTED:
      visitor.accepted(
        flags,
        view.getUint32(body, true),
        view.getUint32(body + 4, true),
        view.getFloat64(body + 8, true),
        frame,
        body + ACCEPTED_FIXED_BYTES,
        end - body - ACCEPTED_FIXED_BYTES,
      );
      return;
    case ENTRY_TURN:
      visitor.turn(
        readTurn(view, body, flags, !isFrame2(frame)),
        frame,
        body + fixedBytesOf(frame),
        end,
      );
      return;
    case ENTRY_TURN_FAILED:
      visitor.turnFailed(readFailure(view, body, head, end));
      return;
    case ENTRY_DEAD_LETTER:
      visitor.deadLetter(readFailure(view, body, head, end), body - ENTRY_HEADER_BYTES);
      return;
    case ENTRY_CRASH_MARKER:
      visitor.crashMarker(view.getFloat64(body, true), view.getUint32(body + 8, true));
      return;
    case ENTRY_CONTROL:
      visitor.control(text(body, end), body - ENTRY_HEADER_BYTES);
      return;
    case ENTRY_SYSTEM_SEND:
      visitor.systemSend(view.getFloat64(body, true), frame, body + 8, end - body - 8);
      return;
    case ENTRY_MOVED:
      visitor.moved(
        view.getFloat64(body, true),
        frame,
        body + MOVED_FIXED_BYTES,
        end - body - MOVED_FIXED_BYTES,
      );
      return;
    case ENTRY_CHECKPOINT:
      visitor.checkpoint(readCheckpoint(frame, body));
      return;
    case ENTRY_WAKE:
      visitor.wake(readWake(frame, body - ENTRY_HEADER_BYTES));
      return;
    case ENTRY_UPGRADE: {
      const addressAt = body + fixedBytesOf(frame);
      const address = frame.toString("latin1", addressAt, addressAt + aux);
      const entry = body - ENTRY_HEADER_BYTES;
      visitor.upgrade(readUpgrade(view, body), address, frame, entry, addressAt + aux, end);
      return;
    }
    default:
      throw corruptFrame(`it holds an entry of unknown kind ${String(head & 0xff)}`);
  }
}

function fixedBytesOf(frame: Buffer): number {
  return isFrame2(frame) ? FRAME_2_TURN_FIXED_BYTES : TURN_FIXED_BYTES;
}

/** Without `hasElapsed`, the time that the agent read stands for the elapsed time. */
function readTurn(view: DataView, body: number, flags: number, hasElapsed: boolean): TurnFields {
  return {
    consumedSeq: view.getFloat64(body, true),
    sendNoBase: view.getFloat64(body + 8, true),
    nowMs: view.getFloat64(body + 16, true),
    seed: view.getUint32(body + 24, true),
    revision: view.getUint32(body + 28, true),
    digest: view.getUint32(body + 32, true),
    rootSeq: view.getFloat64(body + 36, true),
    messagePosition: view.getFloat64(body + 44, true),
    elapsedMs: view.getFloat64(body + (hasElapsed ? 52 : 16), true),
    open: (flags & TURN_OPEN) !== 0,
  };
}

function readFailure(view: DataView, body: number, head: number, end: number): FailureFields {
  const hasInputs = ((head >>> 8) & FAILURE_HAS_INPUTS) !== 0;
  const codeBytes = head >>> 16;
  const codeAt = body + FAILURE_FIXED_BYTES + (hasInputs ? FAILURE_INPUTS_BYTES : 0);
  const text = (from: number, to: number): string =>
    utf8Decoder.decode(new Uint8Array(view.buffer, view.byteOffset + from, to - from));
  return {
    seq: view.getFloat64(body, true),
    atMs: view.getFloat64(body + 8, true),
    attempts: view.getUint32(body + 16, true),
    messagePosition: view.getFloat64(body + 20, true),
    code: text(codeAt, codeAt + codeBytes),
    reason: text(codeAt + codeBytes, end),
    ...(hasInputs && {
      inputs: {
        nowMs: view.getFloat64(body + 28, true),
        sendNo: view.getFloat64(body + 36, true),
        seed: view.getUint32(body + 44, true),
      },
    }),
  };
}

function readCheckpoint(frame: Buffer, body: number): CheckpointFields {
  const sha256 = frame.toString("hex", body + 8, body + 8 + SHA256_BYTES);
  return { stateFrameNo: frame.readDoubleLE(body), sha256 };
}

/**
 * Returns the checkpoint that a frame references, the newest if there are several. The caller has checked the frame
 * with `readFrameHeader`.
 */
export function checkpointOf(frame: Buffer): CheckpointFields | undefined {
  let found: CheckpointFields | undefined;
  for (let at = headerBytesOf(frame); at < frame.length;) {
    const body = at + ENTRY_HEADER_BYTES;
    if (frame[at] === ENTRY_CHECKPOINT) found = readCheckpoint(frame, body);
    at = body + frame.readUInt32LE(at + 4);
  }
  return found;
}

/**
 * Returns whether a frame has entries that can reference revisions of agents. The caller has checked the frame with
 * `readFrameHeader`.
 */
export function namesRevision(frame: Buffer): boolean {
  for (let at = headerBytesOf(frame); at < frame.length;) {
    if (frame[at] === ENTRY_CONTROL || frame[at] === ENTRY_UPGRADE) return true;
    at += ENTRY_HEADER_BYTES + frame.readUInt32LE(at + 4);
  }
  return false;
}

function readWake(frame: Buffer, at: number): WakeFields {
  const [flags, body] = [frame[at + 1]!, at + ENTRY_HEADER_BYTES];
  const hasMail = (flags & WAKE_HAS_MAIL) !== 0;
  const [from, to] = [hasMail ? body + WAKE_MAIL_BYTES : body, body + frame.readUInt32LE(at + 4)];
  return {
    address: frame.toString("latin1", from, to),
    mailUpToSeq: hasMail ? frame.readDoubleLE(body) : 0,
    isHeadOnly: (flags & WAKE_HEAD_ONLY) !== 0,
  };
}

/** Returns a frame's `wake` entries. The caller has checked the frame with `readFrameHeader`. */
export function wakesIn(frame: Buffer): WakeFields[] {
  const wakes: WakeFields[] = [];
  for (let at = headerBytesOf(frame); at < frame.length;) {
    if (frame[at] === ENTRY_WAKE) wakes.push(readWake(frame, at));
    at += ENTRY_HEADER_BYTES + frame.readUInt32LE(at + 4);
  }
  return wakes;
}

/** Returns the turns of a frame whose effects, the bytes [from, to), pass the test. Decodes no other entry, and does not check the frame. */
export function findTurns(
  frame: Buffer,
  test: (from: number, to: number) => boolean,
): Omit<TurnFields, "elapsedMs">[] {
  const found: Omit<TurnFields, "elapsedMs">[] = [];
  const effectsAt = ENTRY_HEADER_BYTES + fixedBytesOf(frame);
  for (let at = headerBytesOf(frame); at < frame.length;) {
    const end = at + ENTRY_HEADER_BYTES + frame.readUInt32LE(at + 4);
    if (frame[at] === ENTRY_TURN && end <= frame.length && test(at + effectsAt, end))
      found.push(readTurnEntry(frame.subarray(at)));
    at = end;
  }
  return found;
}

function readUpgrade(view: DataView, body: number): UpgradeFields {
  const flags = view.getUint8(body - ENTRY_HEADER_BYTES + 1);
  return {
    nowMs: view.getFloat64(body, true),
    seed: view.getUint32(body + 8, true),
    revision: view.getUint32(body + 12, true),
    offset: view.getUint32(body + 16, true),
    bytesLeft: view.getUint32(body + 20, true),
    ...((flags & UPGRADE_REPLACEMENT) !== 0 && { isReplacement: true }),
  };
}

/** Decodes a turn from the first REPLAYED_ENTRY_BYTES of its entry. */
export function readTurnEntry(entry: Buffer): Omit<TurnFields, "elapsedMs"> {
  invariant(entry.readUInt8(0) === ENTRY_TURN, "the entry is a turn");
  const view = new DataView(entry.buffer, entry.byteOffset, entry.length);
  return readTurn(view, ENTRY_HEADER_BYTES, entry.readUInt8(1), false);
}

/** Whether these are the first bytes of a dead letter's entry. */
export function isDeadLetter(entry: Buffer): boolean {
  return entry.readUInt8(0) === ENTRY_DEAD_LETTER;
}

/**
 * Decodes an upgrade from the first bytes of its entry: the entry's header and the fixed part. Returns undefined if the
 * entry is a turn.
 */
export function readUpgradeEntry(entry: Buffer): UpgradeFields | undefined {
  if (entry.readUInt8(0) !== ENTRY_UPGRADE) return undefined;
  return readUpgrade(
    new DataView(entry.buffer, entry.byteOffset, entry.length),
    ENTRY_HEADER_BYTES,
  );
}
