/**
 * Adds up what the partitions of a node have counted.
 *
 * A partition counts from zero when this node opens it. It may have been on another node before, or its worker has crashed.
 * The sums never fall, because Prometheus takes a counter that falls for one that began again, and its whole value for new.
 */
export class CountSums {
  readonly sums: Float64Array;
  readonly #last = new Map<number, Float64Array>();

  constructor(length: number) {
    this.sums = new Float64Array(length);
  }

  /** Adds what a partition has counted since the last call. */
  add(partition: number, counts: Float64Array): void {
    const last = this.#last.get(partition);
    const isSame = last?.every((count, i) => count <= counts[i]!) === true;
    counts.forEach((count, i) => (this.sums[i]! += isSame ? count - last[i]! : count));
    this.#last.set(partition, counts);
  }
}
