/**
 * Defines the sorting of arrays as in Node.js, which uses V8. A comparator should return 0 for equal items, but many
 * programs have one like `(a, b) => (a < b ? 1 : -1)` or `(a, b) => a > b`. The result then depends on the comparisons that
 * the engine makes. So this file makes the same ones as V8 for arrays of usual size.
 */
type Compare = (a: unknown, b: unknown) => number;

/** From this length on, V8 sorts parts of the array and merges them. Such arrays are left to QuickJS. */
const MERGED_LENGTH = 64;

const nativeSort = Reflect.get(Array.prototype, "sort") as (compare?: Compare) => unknown[];

const methods = {
  sort(this: unknown[], compare?: Compare): unknown[] {
    const isShort = Array.isArray(this) && this.length < MERGED_LENGTH;
    // Undefined items come last without a comparison, like places without an item.
    if (!isShort || typeof compare !== "function" || this.includes(undefined)) {
      return nativeSort.call(this, compare);
    }
    const items = Array.from(this);
    insertFrom(sortedStart(items, compare), items, compare);
    for (const [at, item] of items.entries()) this[at] = item;
    return this;
  },
  toSorted(this: ArrayLike<unknown>, compare?: Compare): unknown[] {
    return Array.from(this).sort(compare);
  },
};

/** Returns the length of the part at the start that is in order. Reverses this part if it is in the opposite order. */
function sortedStart(items: unknown[], compare: Compare): number {
  if (items.length < 2) return items.length;
  const isReverse = compare(items[1], items[0]) < 0;
  let end = 2;
  while (end < items.length && compare(items[end], items[end - 1]) < 0 === isReverse) end++;
  if (isReverse) items.slice(0, end).forEach((item, at) => (items[end - 1 - at] = item));
  return end;
}

/** Inserts the items from `start` on into the sorted part before them. */
function insertFrom(start: number, items: unknown[], compare: Compare): void {
  for (let at = start; at < items.length; at++) {
    const item = items[at];
    let [left, right] = [0, at];
    while (left < right) {
      const middle = (left + right) >> 1;
      if (compare(item, items[middle]) < 0) right = middle;
      else left = middle + 1;
    }
    items.copyWithin(left + 1, left, at);
    items[left] = item;
  }
}

for (const [name, value] of Object.entries(methods)) {
  Object.defineProperty(Array.prototype, name, { value, writable: true, configurable: true });
}
