/**
 * Messages to one other partition that the receiver has not acknowledged yet. The outbox stores only the log positions
 * of the messages. The messages are delivered from memory when their frame is committed, and from the log if the first
 * delivery is lost.
 *
 * Messages are numbered from 1 without gaps for the life of the log, because the receiving partition accepts only the
 * next number.
 */
import type { PartHead } from "../../message/content-parts.ts";
import type { PartitionState } from "./partition-state.ts";
export interface OutboxEntry {
  readonly n: number;
  readonly position: number;
  readonly length: number;
}

const INITIAL = 64;

export class Outbox {
  /** Ring buffer with the log position and then the length of each message. Its size is a power of two. */
  private entries = new Float64Array(INITIAL);
  private acknowledgedN = 0;
  private lastN = 0;
  bytes = 0;

  get length(): number {
    return this.lastN - this.acknowledgedN;
  }

  /** Adds a message and returns its number. */
  add(position: number, length: number): number {
    if (2 * this.length === this.entries.length) this.grow();
    const n = ++this.lastN;
    const at = indexOf(n, this.entries);
    this.entries[at] = position;
    this.entries[at + 1] = length;
    this.bytes += length;
    return n;
  }

  private grow(): void {
    const { entries } = this;
    this.entries = new Float64Array(entries.length * 2);
    for (let n = this.firstN; n <= this.lastN; n++) {
      const from = indexOf(n, entries);
      this.entries.set(entries.subarray(from, from + 2), indexOf(n, this.entries));
    }
  }

  /** Restores an outbox from a checkpoint. */
  static restored(acknowledgedN: number, entries: readonly Omit<OutboxEntry, "n">[]): Outbox {
    const outbox = new Outbox();
    outbox.acknowledgedN = acknowledgedN;
    outbox.lastN = acknowledgedN;
    for (const { position, length } of entries) outbox.add(position, length);
    return outbox;
  }

  /** Removes the messages up to number `n`. Called when the receiving partition has committed these messages. */
  acknowledge(n: number): void {
    const upTo = Math.min(n, this.lastN);
    while (this.acknowledgedN < upTo) {
      this.acknowledgedN++;
      this.bytes -= this.entries[indexOf(this.acknowledgedN, this.entries) + 1]!;
    }
  }

  /** Number of the newest message, whether acknowledged or not. */
  get newestN(): number {
    return this.lastN;
  }

  /**
   * Number of the oldest message in the outbox. If the outbox is empty, this is the number that the next message will
   * get.
   */
  get firstN(): number {
    return this.acknowledgedN + 1;
  }

  /** Returns up to `max` messages, starting with number `n`. */
  from(n: number, max: number): OutboxEntry[] {
    const found: OutboxEntry[] = [];
    const first = Math.max(n, this.firstN);
    for (let at = first; at <= this.lastN && found.length < max; at++) {
      const index = indexOf(at, this.entries);
      found.push({ n: at, position: this.entries[index]!, length: this.entries[index + 1]! | 0 });
    }
    return found;
  }
}

function indexOf(n: number, entries: Float64Array): number {
  return (2 * n) & (entries.length - 1);
}

export interface SentTo {
  readonly destination: number;
  /** Number of the newest message that the destination has acknowledged. */
  readonly acknowledgedN: number;
  readonly newestN: number;
}

export function sentOf({ outboxes }: PartitionState): SentTo[] {
  return [...outboxes].map(([destination, { firstN, newestN }]) => ({
    destination,
    acknowledgedN: firstN - 1,
    newestN,
  }));
}

/** The messages that a partition has exchanged with other partitions. */
export interface LogEnd {
  readonly partition: number;
  /** Number of the newest message received, by source partition. */
  readonly cursors: readonly (readonly [number, number])[];
  readonly sent: readonly SentTo[];
  /** The large contents that it has begun to receive. Nodes of earlier releases report none. */
  readonly unfinished?: readonly PartHead[] | undefined;
}
