// Arguments live on the stack, so `push(...items)` and `Math.max(...values)` throw once a list is long enough.

export function pushAll<T>(list: T[], items: Iterable<T>): void {
  for (const item of items) list.push(item);
}

/** The largest of `values` and `floor`. */
export function maxOf(values: Iterable<number>, floor: number = -Infinity): number {
  let max = floor;
  for (const value of values) max = Math.max(max, value);
  return max;
}

/** The smallest of `values` and `ceiling`. */
export function minOf(values: Iterable<number>, ceiling: number = Infinity): number {
  let min = ceiling;
  for (const value of values) min = Math.min(min, value);
  return min;
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
