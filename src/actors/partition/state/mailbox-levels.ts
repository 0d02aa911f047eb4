/**
 * Fill levels of overfull mailboxes, shared by all workers. An actor that sends to a mailbox that is fuller than its
 * own mailbox has to wait (see back-pressure.ts).
 *
 * 1. The actor with the fullest mailbox never waits. Therefore actors that send to each other can't deadlock.
 * 2. Levels are stored by the hash of the actor's address, so two actors may share one level. The only effect is that
 *    some senders wait for a short time without need.
 */
import { partitionOf } from "../../message/address.ts";

const LEVELS_PER_PARTITION = 1024;
/** Level of a mailbox that is exactly full. */
const FULL = 1000;
const LEVEL_MAX = 2_000_000_000;

export function mailboxLevelsBytes(partitions: number): number {
  return partitions * LEVELS_PER_PARTITION * Int32Array.BYTES_PER_ELEMENT;
}

export class MailboxLevels {
  private readonly levels: Int32Array;
  private readonly partitions: number;

  constructor(shared: SharedArrayBuffer, partitions: number) {
    this.levels = new Int32Array(shared);
    this.partitions = partitions;
  }

  private indexOf(hash: number): number {
    return (
      partitionOf(hash, this.partitions) * LEVELS_PER_PARTITION +
      ((hash >>> 12) % LEVELS_PER_PARTITION)
    );
  }

  /** Returns the level of the mailbox of the actor with this address hash. 0 unless the mailbox is full. */
  of(hash: number): number {
    // Atomics.load would be slow, and a level that is a moment old does no harm.
    return this.levels[this.indexOf(hash)]!;
  }

  set(hash: number, level: number): void {
    Atomics.store(this.levels, this.indexOf(hash), level);
  }

  /** Sets the levels of all mailboxes in the partition to 0. Called when the partition has a new owner. */
  clear(partition: number): void {
    this.levels.fill(0, partition * LEVELS_PER_PARTITION, (partition + 1) * LEVELS_PER_PARTITION);
  }
}

/** Returns the level of a mailbox. `fill` is the used share of the mailbox's limit, and 1 means exactly full. */
export function levelOf(fill: number): number {
  return fill < 1 ? 0 : Math.min(LEVEL_MAX, Math.trunc(fill * FULL));
}
