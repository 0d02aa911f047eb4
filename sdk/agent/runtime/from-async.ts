/** Replaces `Array.fromAsync`. The engine's version does not wait for the iterator's `return`, and calls it also after the last item. */
type Items = Partial<AsyncIterable<unknown> & Iterable<unknown>>;
type Mapper = (item: unknown, index: number) => unknown;
type FromAsync = (items: Items, map?: Mapper, self?: unknown) => Promise<unknown[]>;

const nativeFromAsync = Reflect.get(Array, "fromAsync") as FromAsync;

async function fromAsync(
  this: ArrayConstructor | undefined,
  items: Items,
  ...optional: [map?: Mapper, self?: unknown]
): Promise<unknown[]> {
  const [map, self] = optional;
  const isIterable = Boolean(items[Symbol.asyncIterator] ?? items[Symbol.iterator]);
  // The engine reads array-like objects, and rejects an invalid function.
  if (!isIterable || (map !== undefined && typeof map !== "function"))
    return nativeFromAsync.call(this, items, map, self);
  const result: unknown[] = typeof this === "function" ? new this() : [];
  let length = 0;
  for await (const item of items as AsyncIterable<unknown>) {
    result[length] = map === undefined ? item : await map.call(self, item, length);
    length++;
  }
  result.length = length;
  return result;
}

Object.defineProperty(Array, "fromAsync", { value: fromAsync, writable: true, configurable: true });
