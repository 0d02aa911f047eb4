/** Decides which of the partitions that this node follows is read next. */
import type { PartitionLife } from "./partition-life.ts";

export class StandbyReads {
  /** All partitions. The one that was not read for the longest time is the first. */
  readonly #queue: Set<PartitionLife>;
  /** Number of reads that are due. Can be a fraction. */
  #due = 0;

  constructor(lives: readonly PartitionLife[]) {
    this.#queue = new Set(lives);
  }

  /** `share` is the share of the followed partitions that one call reads: with 0.1, each is read in every tenth call. */
  read(share: number): void {
    const count = this.#followed().length;
    this.#due = Math.min(this.#due + share * count, count);
    for (; this.#due >= 1; this.#due--) this.#readOne();
  }

  /**
   * A partition that this node is about to own comes first. Only one partition at a time is read from its beginning, because
   * that takes much processor time.
   */
  #readOne(): void {
    const followed = this.#followed();
    const isBeginning = followed.some(({ isReading, isCaughtUp }) => isReading && !isCaughtUp);
    const idle = followed.filter(
      ({ phase, isReading, isCaughtUp }) =>
        phase !== "closing" && !isReading && (isCaughtUp || !isBeginning),
    );
    const life =
      idle.find(({ role, isCaughtUp }) => role === "next-owner" && !isCaughtUp) ?? idle[0];
    if (life === undefined) return;
    this.#queue.delete(life);
    this.#queue.add(life);
    life.follow();
  }

  #followed(): PartitionLife[] {
    return [...this.#queue].filter(({ isStandby }) => isStandby);
  }
}
