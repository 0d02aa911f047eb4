/** Replaces `Array.fromAsync`. The engine's version does not wait for the iterator's `return`, and calls it also after the last item. */
type Items = Partial<AsyncIterable<unknown> & Iterable<unknown>>;
type Mapper = (item: unknown, index: number) => unknown;
type FromAsync = (items: Items, map?: Mapper, self?: unknown) => Promise<unknown[]>;

const nativeFromAsync = Reflect.get(Array, "fromAsync") as FromAsync;
const ELEMENT = { writable: true, enumerable: true, configurable: true };

async function fromAsync(
  this: ArrayConstructor | undefined,
  items: Items,
  ...optional: [map?: Mapper, self?: unknown]
): Promise<unknown[]> {
  const [map, self] = optional;
  const openAsync = items[Symbol.asyncIterator];
  const open: (() => unknown) | undefined = openAsync ?? items[Symbol.iterator];
  // The engine reads array-like objects, and rejects an invalid function.
  if (!open || (map !== undefined && typeof map !== "function"))
    return nativeFromAsync.call(this, items, map, self);
  const result: unknown[] = typeof this === "function" ? new this() : [];
  let length = 0;
  const source: Items = { [openAsync ? Symbol.asyncIterator : Symbol.iterator]: open.bind(items) };
  for await (const item of source as AsyncIterable<unknown>) {
    const value = map === undefined ? item : await map.call(self, item, length);
    Object.defineProperty(result, length++, { value, ...ELEMENT });
  }
  result.length = length;
  return result;
}

Object.defineProperty(Array, "fromAsync", { value: fromAsync, writable: true, configurable: true });
