/**
 * Index of the log positions that the replay of an actor reads: the positions of its turns and of their messages. A
 * position combines the sequence of a frame and an offset in this frame in one number, which saves memory.
 */
import { invariant } from "../../../base/assert.ts";
import { freeBytes } from "../../../base/bytes.ts";
import type { FrameRange } from "../../../storage/index.ts";
import type { PendingMessage } from "./pending-message.ts";

/** Upper bound for an offset in a frame, because frames are smaller than 2 MiB. */
const OFFSET_SPAN = 0x200000;

/** A log position before all frames. A message with this position counts as trimmed, so it is written to the log again before it is handled. */
export const TRIMMED_POSITION = 0;

export function logPosition(sequence: number, offset: number): number {
  return sequence * OFFSET_SPAN + offset;
}

export function sequenceOf(position: number): number {
  return Math.floor(position / OFFSET_SPAN);
}

export function offsetOf(position: number): number {
  return position % OFFSET_SPAN;
}

export function rangeAt(position: number, length: number): FrameRange {
  return { sequence: sequenceOf(position), offset: offsetOf(position), length };
}

/** Number of turns in a chunk, a power of two. The index grows by adding chunks, without copying existing ones. */
const CHUNK = 0x1000;

/** A chunk has these four numbers for each turn, next to each other. */
const PREVIOUS = 0;
const TURN = 1;
const MESSAGE = 2;
const MESSAGE_BYTES = 3;
const FIELDS = 4;

/**
 * Positions of all turns of a partition's actors, in log order. Each turn also has the number of the same actor's
 * previous turn.
 */
export class TurnLog {
  /** Chunks by the number of their first turn. Chunks that no actor needs are deleted. */
  private readonly chunks = new Map<number, Float64Array>();
  private newestChunk = new Float64Array(0);
  private count = 0;

  /** Adds a turn and returns its number. `previous` is the number of the same actor's previous turn. */
  add(previous: number, turn: number, message: number, messageBytes: number): number {
    const number = this.count++;
    const at = (number & (CHUNK - 1)) * FIELDS;
    if (at === 0) {
      this.newestChunk = new Float64Array(CHUNK * FIELDS);
      this.chunks.set(number, this.newestChunk);
    }
    const chunk = this.newestChunk;
    chunk[at + PREVIOUS] = previous;
    chunk[at + TURN] = turn;
    chunk[at + MESSAGE] = message;
    chunk[at + MESSAGE_BYTES] = messageBytes;
    return number;
  }

  /** Deletes the chunks that have only turns below this number. */
  forget(below: number): void {
    for (const [first, chunk] of this.chunks) {
      if (first + CHUNK > Math.min(below, this.count)) return;
      this.chunks.delete(first);
      freeBytes(chunk);
    }
  }

  /** `field` is PREVIOUS, TURN, MESSAGE or MESSAGE_BYTES. */
  read(number: number, field: number): number {
    const index = number & (CHUNK - 1);
    const chunk = this.chunks.get(number - index);
    invariant(chunk !== undefined, "a turn that is asked for is still known");
    return chunk[index * FIELDS + field]!;
  }
}

/** Log positions of a turn and its message. */
export interface IndexedTurn {
  readonly turn: number;
  readonly message: number;
  readonly messageBytes: number;
}

/** Value that is used instead of a turn's number if there is no turn. */
export const NO_TURN = -1;

/** The turns of one actor that are not included in the actor's durable image. */
export class TurnIndex {
  private readonly log: TurnLog;
  /** Number of the newest turn. */
  newest = NO_TURN;
  /** Number of the newest turn that the durable image includes. */
  private base = NO_TURN;
  private count = 0;

  constructor(log: TurnLog) {
    this.log = log;
  }

  get length(): number {
    return this.count;
  }

  add(turn: number, message: number, messageBytes: number): void {
    invariant(turn >= 0 && message >= 0, "a recorded turn and its message are in the log");
    this.newest = this.log.add(this.newest, turn, message, messageBytes);
    this.count++;
  }

  /** Adds a turn that has handled the message. Each part of a large message counts as a turn with the same entry. */
  addHandled(turn: number, message: PendingMessage): void {
    if (message.isAssembled)
      for (const part of message.parts) this.add(turn, part.position, part.length);
    this.add(turn, message.logPosition, message.loggedLength);
  }

  /** Sequence of the frame with the newest turn, or 0 if there is no turn. */
  get lastSequence(): number {
    return this.count === 0 ? 0 : sequenceOf(this.log.read(this.newest, TURN));
  }

  /**
   * Returns the numbers of the turns after the turn `after`, oldest first. By default, returns the turns that the
   * durable image does not include. Takes time only for the turns that it returns.
   */
  numbers(after = this.base): Float64Array {
    const { log, newest } = this;
    let count = this.count;
    if (after > this.base) {
      count = 0;
      for (let number = newest; number > after; number = log.read(number, PREVIOUS)) count++;
    }
    const numbers = new Float64Array(count);
    for (let number = newest; count > 0; number = log.read(number, PREVIOUS))
      numbers[--count] = number;
    return numbers;
  }

  turn(number: number): IndexedTurn {
    const { log } = this;
    return {
      turn: log.read(number, TURN),
      message: log.read(number, MESSAGE),
      messageBytes: log.read(number, MESSAGE_BYTES),
    };
  }

  /** Removes the turns up to `number`. Called when an image that includes these turns is durable. */
  rebase(number: number): void {
    this.count = this.numbers(number).length;
    this.base = number;
  }

  clear(): void {
    this.base = this.newest;
    this.count = 0;
  }
}
