/**
 * Sums the counters of a node's partitions.
 *
 * A partition's counters restart at zero when this node opens it, after a move or a worker crash. The sums must never
 * decrease, because Prometheus treats a decrease as a counter reset, and counts the whole value again.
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

  /** Called after the final counts of a partition, so that all its next counts are added, however high they are. */
  closed(partition: number): void {
    this.#last.delete(partition);
  }
}
