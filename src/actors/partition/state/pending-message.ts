import { ownCopyOf } from "../../../base/bytes.ts";
import {
  contentBytesOf,
  FLAG_ASSEMBLED,
  type LoggedPart,
  sparedBytes,
} from "../../message/content-parts.ts";
import { FLAG_WANTS_REPLY } from "../../message/envelope-codes.ts";
import { AT_CORRELATION } from "../../message/envelope.ts";
import { sequenceOf } from "./turn-index.ts";

/** A reading of the wall clock. Many messages share one, because reading the clock for each of them is slow. */
export interface Moment {
  readonly wallMs: number;
}

/** Stores `isCleared` in a message's flags in a checkpoint. It can't collide with the flags of an envelope, which use only the low 16 bits. */
export const STORED_FLAG_CLEARED = 0x1_0000;
/** Flag of a message that was a dead letter. Its sender no longer waits for a reply. */
export const FLAG_RETRIED = 0x2_0000;

const NO_PARTS: readonly LoggedPart[] = [];

/**
 * A message in a mailbox. The message's bytes are in the buffer of its frame, and are copied before this buffer is
 * reused.
 */
export class PendingMessage {
  /** Number of the message. Messages of a partition are numbered without gaps in the order of acceptance. */
  seq: number;
  /** Flags of the envelope, and FLAG_RETRIED. */
  readonly flags: number;
  bytes: Buffer;
  offset: number;
  readonly length: number;
  /** Position of the envelope in the log (see turn-index.ts), or -1 if the message is not logged. */
  logPosition: number;
  /** The parts of an assembled message, whose `logPosition` is that of its stub. Empty if they are not known, as for a retried dead letter. */
  parts = NO_PARTS;
  /** `seq` of the message whose open handler waits for this reply, failure or timer. 0 for all other messages. */
  readonly rootSeq: number;
  /** Time of acceptance. Undefined if an earlier owner of the partition accepted the message. */
  accepted: Moment | undefined = undefined;
  /** The following message in the same MessageQueue. */
  next: PendingMessage | undefined = undefined;
  attempts = 0;
  consumed = false;
  /** Whether the actor has cleared the timer of this message after it had fired. */
  isCleared = false;
  /** Number of attempts that crashed the server. A running attempt counts too (see crash-suspects.ts). */
  crashMarkers = 0;
  /**
   * Whether the message is suspected of crashing the server. Such a message runs only when a crash marker for it is
   * durable.
   */
  isCrashSuspect = false;

  constructor(
    seq: number,
    flags: number,
    bytes: Buffer,
    offset: number,
    length: number,
    logPosition: number,
    rootSeq: number,
  ) {
    this.seq = seq;
    this.flags = flags;
    this.bytes = bytes;
    this.offset = offset;
    this.length = length;
    this.logPosition = logPosition;
    this.rootSeq = rootSeq;
  }

  get isAssembled(): boolean {
    return (this.flags & FLAG_ASSEMBLED) !== 0;
  }

  /** Length of the envelope at `logPosition`. */
  get loggedLength(): number {
    return this.length - (this.isAssembled ? sparedBytes(contentBytesOf(this.bytes, 0)) : 0);
  }

  /** Whether a replay would need a frame before `floor` to read the message. */
  isBelow(floor: number): boolean {
    if (!this.isAssembled) return sequenceOf(this.logPosition) < floor;
    return sequenceOf(this.parts[0]?.position ?? 0) < floor;
  }

  /** Returns the envelope in a buffer that is not reused. An assembled message has one already. The default `copy` is safe to keep for long. */
  ownBytes(copy = ownCopyOf): Buffer {
    return this.isAssembled ? this.bytes : copy(this.bytes, this.offset, this.length);
  }

  /** Copies the message's bytes out of a buffer that is about to be reused. */
  evacuate(copy = ownCopyOf): void {
    this.bytes = this.ownBytes(copy);
    this.offset = 0;
  }
}

/** Whether the sender of a message with these flags gets its reply or its failure. */
export function isAwaited(flags: number): boolean {
  return (flags & (FLAG_WANTS_REPLY | FLAG_RETRIED)) === FLAG_WANTS_REPLY;
}

export function wasDeadLetter(flags: number): boolean {
  return (flags & FLAG_RETRIED) !== 0;
}

export function correlationOf({ bytes, offset }: PendingMessage): bigint {
  return bytes.readBigUInt64LE(offset + AT_CORRELATION);
}
