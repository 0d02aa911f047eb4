/** Knows which partitions are open on this node, and tells others when that changes. */
type PartitionsListener = (open: ReadonlySet<number>) => void;

export class OpenPartitions {
  private readonly partitions = new Set<number>();
  private readonly listeners = new Set<PartitionsListener>();

  get all(): number[] {
    return [...this.partitions];
  }

  /** Calls the listener now, and after each change until the returned function is called. */
  watch(listener: PartitionsListener): () => void {
    this.listeners.add(listener);
    listener(this.partitions);
    return () => this.listeners.delete(listener);
  }

  add(partitions: readonly number[]): void {
    for (const partition of partitions) this.partitions.add(partition);
    this.notify();
  }

  delete(partition: number): void {
    if (this.partitions.delete(partition)) this.notify();
  }

  private notify(): void {
    for (const listener of this.listeners) listener(this.partitions);
  }
}
