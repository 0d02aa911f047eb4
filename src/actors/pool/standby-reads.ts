/** Decides in which order this node reads the logs of the partitions for which it is a standby. */
import type { LogEndOf } from "./cluster-port.ts";
import type { PartitionLife } from "./partition-life.ts";

export class StandbyReads {
  /** All partitions, the least recently read one first. */
  readonly #queue: Set<PartitionLife>;
  /** Number of reads that are due. Can be a fraction. */
  #due = 0;

  constructor(lives: readonly PartitionLife[]) {
    this.#queue = new Set(lives);
  }

  /** Starts reads for the fraction `share` of the followed partitions. With 0.1, each partition is read in every tenth call. */
  read(share: number, logEndOf: LogEndOf): void {
    const count = this.#followed().length;
    this.#due = Math.min(this.#due + share * count, count);
    for (; this.#due >= 1; this.#due--) this.#readOne(logEndOf);
  }

  /**
   * Starts a read for one partition, and prefers one that this node is about to own but has not caught up with. Only one partition at a
   * time does its first read, from the checkpoint on, because that takes much CPU time.
   */
  #readOne(logEndOf: LogEndOf): void {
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
    life.follow(logEndOf(life.id));
  }

  #followed(): PartitionLife[] {
    return [...this.#queue].filter(({ isStandby }) => isStandby);
  }
}
