/** Reads and changes objects of all kinds in one form: a list of items, and a list of fields. */
import { host } from "../host.ts";
import { classNamed, type Lineage, lineageOf, shapes } from "./classes.ts";

// The numbers of the kinds are stored.
export const OBJECT = 0;
export const ARRAY = 1;
export const MAP = 2;
export const SET = 3;
export const ERROR = 4;
/** A function or a symbol. This is the last kind that has fields. */
export const CODE = 5;
/** An object that is made from its items and can't be filled later, such as a Date or a typed array. */
export const LEAF = 6;
export const BUFFER = 7;
export const PROMISE = 8;
/** An object whose content is out of reach, or of no interest. */
export const OPAQUE = 9;

/** Stands for a value that does not exist, such as a missing field or a hole in an array. */
export const NONE = Symbol("none");
/** Stands for the value of a field that has a getter or a setter. */
export const ACCESSOR = Symbol("accessor");

export interface Content {
  /** Elements of an array or a set, keys and values of a map in turn, or the arguments that make a leaf. */
  readonly items: readonly unknown[];
  /** Keys and values in turn. */
  readonly fields: readonly unknown[];
}

export type Fields = Record<PropertyKey, unknown>;

const GAP_ITEMS = 120_000;
const NOTHING: readonly unknown[] = [];
const pairs = (list: Iterable<unknown>): unknown[] => [JSON.stringify([...list])];
const boxed = (box: object): unknown[] => [box.valueOf()];

/** The arguments for the constructor of each leaf, except views of buffers. Files that only some programs have add theirs. */
export const LEAVES: Record<string, (leaf: never) => unknown[]> = {
  Date: boxed,
  Number: boxed,
  String: boxed,
  Boolean: boxed,
  RegExp: ({ source, flags }: RegExp) => [source, flags],
  URL: (url: { href: string }) => [url.href],
  URLSearchParams: pairs,
  Headers: pairs,
  DOMException: ({ message, name }: Error) => [message, name],
  Message: (message: { envelope: Uint8Array }) => [message.envelope],
  Socket: ({ id, user, lastData, request }: Fields) => [id, user, lastData, request],
};
/**
 * Makes the leaves whose items are not the arguments of their constructor. The key is "CLASS()", which is also their first item:
 * a program without the maker, such as one of an earlier release, finds no class of that name.
 */
export const LEAF_MAKERS: Record<string, (items: never) => object> = {};
const KINDS: Readonly<Record<string, number>> = {
  Object: OBJECT,
  Array: ARRAY,
  Map: MAP,
  Set: SET,
  ArrayBuffer: BUFFER,
  Promise: PROMISE,
};

export const isObject = (value: unknown): value is object =>
  typeof value === "object" && value !== null;
export const lineageOfObject = (value: object): Lineage => lineageOf(Reflect.getPrototypeOf(value));

/** Returns the name by which every program knows a symbol, if it has one. */
export function symbolName(symbol: symbol): string | undefined {
  const key = Symbol.keyFor(symbol);
  if (key !== undefined) return `:${key}`;
  const name = symbol.description?.slice("Symbol.".length) ?? "";
  return Reflect.get(Symbol, name) === symbol ? name : undefined;
}

/** True for values that are equal only to themselves. */
export function hasIdentity(value: unknown): boolean {
  if (typeof value === "object") return value !== null;
  if (typeof value !== "symbol") return typeof value === "function";
  return value !== NONE && value !== ACCESSOR && symbolName(value) === undefined;
}

export function kindOf(value: unknown): number {
  if (!isObject(value)) return CODE;
  const { root } = lineageOfObject(value);
  if (root in LEAVES || ArrayBuffer.isView(value)) return LEAF;
  return KINDS[root] ?? (value instanceof Error ? ERROR : OPAQUE);
}

/** `isForeign` says that the value belongs to a package. Its methods, caches and hidden fields are then left out. */
export function contentOf(value: unknown, kind: number, isForeign: boolean): Content {
  if (kind > CODE || typeof value === "symbol" || (kind === CODE && isForeign)) {
    return { items: itemsOf(value as object, kind), fields: NOTHING };
  }
  const object = value as object;
  if (kind !== ARRAY)
    return { items: itemsOf(object, kind), fields: fieldsOf(object, kind, isForeign) };
  const array = object as unknown[];
  const { length } = Object.values(array);
  if (
    length === array.length &&
    !array.includes(undefined) &&
    lineageOfObject(array).origin === "engine"
  ) {
    return { items: array, fields: NOTHING };
  }
  const fields = fieldsOf(array, kind, isForeign);
  // The elements of an array with many holes count as fields.
  if (array.length > 4 * length + 1024)
    return { items: NOTHING, fields: [...fields, "length", array.length] };
  const isIndex = (key: unknown): boolean => typeof key === "string" && /^(0|[1-9]\d*)$/.test(key);
  return {
    items: Array.from(array, (item, i) => (i in array ? item : NONE)),
    fields: fields.filter((_, at) => !isIndex(fields[at & ~1])),
  };
}

function itemsOf(value: object, kind: number): readonly unknown[] {
  if (kind === SET) return [...(Set.prototype.values.call(value) as Iterable<unknown>)];
  if (kind === MAP) {
    const items: unknown[] = [];
    Map.prototype.forEach.call(value, (item, key) => items.push(key, item));
    return items;
  }
  if (kind === BUFFER) {
    const bytes = new Uint8Array(value as ArrayBuffer);
    return [bytes.length, host.digest("SHA-256", bytes).join()];
  }
  if (kind !== LEAF) return NOTHING;
  const { root } = lineageOfObject(value);
  const name = `${root}()` in LEAF_MAKERS ? `${root}()` : root;
  if (!ArrayBuffer.isView(value)) return [name, ...LEAVES[root]!(value as never)];
  return [
    root,
    value.buffer,
    value.byteOffset,
    (value as Partial<Uint8Array>).length ?? value.byteLength,
  ];
}

function privatesOf(value: object) {
  if (typeof value !== "function") return lineageOfObject(value).privates;
  return new Map(
    shapes
      .get(value)?.()
      .statics.map((one) => [one[0], one]),
  );
}

function fieldsOf(object: object, kind: number, isForeign: boolean): unknown[] {
  const fields: unknown[] = [];
  const isOfPackage = isForeign && lineageOfObject(object).origin === "package";
  const onlyEnumerable = isForeign || kind === ARRAY;
  for (const key of kind === CODE ? Object.keys(object) : Reflect.ownKeys(object)) {
    const property = Reflect.getOwnPropertyDescriptor(object, key);
    if (property === undefined || (onlyEnumerable && property.enumerable !== true)) continue;
    const value: unknown = "value" in property ? property.value : ACCESSOR;
    if (isOfPackage && (typeof value === "function" || /^_+cache/.test(String(key)))) continue;
    fields.push(key, value);
  }
  if (kind === ERROR && !Object.hasOwn(object, "stack"))
    fields.push("stack", (object as Error).stack);
  for (const [key, [, get]] of privatesOf(object)) fields.push(key, get(object));
  return fields;
}

function isSameList(now: readonly unknown[], before: readonly unknown[]): boolean {
  // A getter may have replaced itself by its result.
  return (
    now.length === before.length &&
    before.every((one, i) => Object.is(one, now[i]) || one === ACCESSOR)
  );
}

export function isSameContent(now: Content, before: Content): boolean {
  return isSameList(now.items, before.items) && isSameList(now.fields, before.fields);
}

/** Makes a leaf. Returns undefined if this program lacks its class. */
export function leafOf([name, ...args]: readonly unknown[]): object | undefined {
  const Class = classNamed(name as string) as (new (...args: unknown[]) => object) | undefined;
  const given =
    LEAVES[name as string] === pairs ? [JSON.parse(args[0] as string) as unknown] : args;
  // oxlint-disable-next-line caxton/no-list-as-arguments -- the parameters of a built-in class
  return Class ? new Class(...given) : LEAF_MAKERS[name as string]?.(args as never);
}

export function emptyOf(kind: number): object {
  if (kind === ERROR) return new Error();
  return kind === ARRAY ? [] : kind === MAP ? new Map() : kind === SET ? new Set() : {};
}

/** Returns the value of an own field, NONE or ACCESSOR. */
export function getField(object: object, key: unknown): unknown {
  const hidden =
    typeof key === "string" && key[0] === "#" ? privatesOf(object).get(key) : undefined;
  if (hidden !== undefined) return hidden[1](object);
  const property = Reflect.getOwnPropertyDescriptor(object, key as PropertyKey);
  return property === undefined ? NONE : "value" in property ? property.value : ACCESSOR;
}

/** Sets an own field, or deletes it if the value is NONE. Runs no setter, and leaves getters alone. */
export function setField(object: object, key: unknown, value: unknown): void {
  const name = key as PropertyKey;
  const hidden =
    typeof key === "string" && key[0] === "#" ? privatesOf(object).get(key) : undefined;
  if (value === ACCESSOR) return;
  if (hidden !== undefined) hidden[2](object, value === NONE ? undefined : value);
  else if (value === NONE) Reflect.deleteProperty(object, name);
  else if (!(name in object)) Reflect.set(object, name, value);
  else if (!Object.hasOwn(object, name)) {
    Reflect.defineProperty(object, name, {
      value,
      writable: true,
      enumerable: true,
      configurable: true,
    });
  } else if (getField(object, key) !== ACCESSOR) Reflect.set(object, name, value);
}

/** Adds items to a container. `next` returns one after the other. */
export function addItems(object: object, kind: number, count: number, next: () => unknown): void {
  if (kind === MAP)
    for (let i = 0; i < count; i += 2) Map.prototype.set.call(object, next(), next());
  else if (kind === SET) for (let i = 0; i < count; i++) Set.prototype.add.call(object, next());
  else if (kind === ARRAY) {
    const array = object as unknown[];
    // A large array grows without being copied only at the end of the memory. This leaves a gap below it for other allocations.
    const gap = count > GAP_ITEMS ? new ArrayBuffer(8 * GAP_ITEMS) : undefined;
    for (let i = 0; i < count; i++) {
      if (i === GAP_ITEMS) gap?.transfer(0);
      const item = next();
      if (item === NONE) array.length = i + 1;
      else array[i] = item;
    }
  }
}

/** Removes the items of an object, and its public fields with data. */
export function clear(object: object, kind: number, isForeign: boolean): void {
  const { fields } = contentOf(object, kind, isForeign);
  if (kind === ARRAY) (object as unknown[]).length = 0;
  if (kind === MAP) Map.prototype.clear.call(object);
  if (kind === SET) Set.prototype.clear.call(object);
  for (let at = 0; at < fields.length; at += 2) {
    const key = fields[at] as PropertyKey;
    const isShown = Object.prototype.propertyIsEnumerable.call(object, key);
    if (isShown && fields[at + 1] !== ACCESSOR) Reflect.deleteProperty(object, key);
  }
}

export function fill(object: object, kind: number, { items, fields }: Content): void {
  let at = 0;
  addItems(object, kind, items.length, () => items[at++]);
  for (at = 0; at < fields.length; at += 2) setField(object, fields[at], fields[at + 1]);
}

/** Returns keys and values that alternate in a list as a map. */
export function mapOf(list: readonly unknown[]): Map<unknown, unknown> {
  const map = new Map<unknown, unknown>();
  for (let at = 0; at < list.length; at += 2) map.set(list[at], list[at + 1]);
  return map;
}
