/** A binary min-heap with numeric keys. Items with equal keys are returned in the order they were added. */
interface Entry<T> {
  readonly key: number;
  readonly place: number;
  readonly item: T;
}

export class MinHeap<T> {
  private entries: Entry<T>[] = [];
  private lastPlace = 0;

  get size(): number {
    return this.entries.length;
  }

  get minKey(): number {
    return this.entries[0]?.key ?? Infinity;
  }

  peek(): T | undefined {
    return this.entries[0]?.item;
  }

  push(key: number, item: T): void {
    const { entries } = this;
    const entry = { key, place: ++this.lastPlace, item };
    let at = entries.length;
    entries.push(entry);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!isBefore(entry, entries[parent]!)) break;
      entries[at] = entries[parent]!;
      at = parent;
    }
    entries[at] = entry;
  }

  /** Removes the items that do not match the filter. */
  keep(passes: (item: T) => boolean): void {
    // Sorts the remaining entries, because a sorted array is a valid heap.
    this.entries = this.entries
      .filter(({ item }) => passes(item))
      .sort((a, b) => (isBefore(a, b) ? -1 : 1));
  }

  pop(): T | undefined {
    const { entries } = this;
    const top = entries[0];
    const last = entries.pop();
    if (last === undefined || entries.length === 0) return top?.item;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= entries.length) break;
      if (child + 1 < entries.length && isBefore(entries[child + 1]!, entries[child]!)) child++;
      if (!isBefore(entries[child]!, last)) break;
      entries[at] = entries[child]!;
      at = child;
    }
    entries[at] = last;
    return top?.item;
  }
}

function isBefore<T>(a: Entry<T>, b: Entry<T>): boolean {
  return a.key < b.key || (a.key === b.key && a.place < b.place);
}
