/**
 * Defines structuredClone for plain data. Instances of a program's own classes become plain objects. Functions can't be
 * cloned.
 */
import { define } from "./define.ts";
import { DOMException } from "./dom-exception.ts";

const ERRORS = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];

interface Options {
  readonly transfer?: readonly ArrayBuffer[];
}

type Fields = Record<string, unknown>;

const { getPrototypeOf, keys, prototype: plainPrototype } = Object;
const { isArray } = Array;
const ownField = { writable: true, enumerable: true, configurable: true };

function structuredClone<T>(value: T, options?: Options): T {
  const copy = clone(value, new Map()) as T;
  if (options?.transfer === undefined) return copy;
  // Empties the transferred buffers, because the caller must not use them any longer.
  for (const buffer of options.transfer) if (buffer instanceof ArrayBuffer) buffer.transfer(0);
  return copy;
}

/**
 * Frameworks for agents clone the whole conversation several times for each message. So the code for plain data has no
 * closures and no iterators, which are slow in QuickJS.
 */
function clone(value: unknown, seen: Map<object, unknown>): unknown {
  if (typeof value !== "object") {
    if (typeof value === "function" || typeof value === "symbol") throw notCloned(String(value));
    return value;
  }
  if (value === null) return value;
  const known = seen.get(value);
  if (known !== undefined) return known;
  if (isArray(value)) return cloneFields(value, new Array(value.length), seen);
  if (getPrototypeOf(value) === plainPrototype) return cloneFields(value, {}, seen);
  return cloneInstance(value, seen);
}

function cloneFields(value: object, copy: object, seen: Map<object, unknown>): object {
  seen.set(value, copy);
  const names = keys(value);
  for (let i = 0, { length } = names; i < length; i++) {
    const name = names[i]!;
    const field = (value as Fields)[name];
    // An assignment to this name would set the prototype.
    if (name === "__proto__") Object.defineProperty(copy, name, ownField);
    (copy as Fields)[name] = typeof field === "string" ? field : clone(field, seen);
  }
  return copy;
}

function cloneInstance(value: object, seen: Map<object, unknown>): unknown {
  const keep = <C extends object>(copy: C): C => {
    seen.set(value, copy);
    return copy;
  };
  if (value instanceof Date) return keep(new Date(value.getTime()));
  if (value instanceof RegExp) return keep(new RegExp(value.source, value.flags));
  if (value instanceof ArrayBuffer) return keep(value.slice(0));
  if (ArrayBuffer.isView(value)) return keep(cloneView(value, seen));
  if (value instanceof Map) {
    const copy = keep(new Map<unknown, unknown>());
    for (const [key, item] of value) copy.set(clone(key, seen), clone(item, seen));
    return copy;
  }
  if (value instanceof Set) {
    const copy = keep(new Set<unknown>());
    for (const item of value) copy.add(clone(item, seen));
    return copy;
  }
  if (value instanceof Error) return cloneError(value, keep, seen);
  for (const Box of [Boolean, Number, String, BigInt]) {
    if (value instanceof Box) return keep(Object(value.valueOf()) as object);
  }
  for (const Other of [Promise, WeakMap, WeakSet, WeakRef]) {
    if (value instanceof Other) throw notCloned(`#<${Other.name}>`);
  }
  return cloneFields(value, {}, seen);
}

function cloneError(
  error: Error,
  keep: <C extends object>(copy: C) => C,
  seen: Map<object, unknown>,
): Error {
  const Class = ERRORS.find(({ name }) => name === error.name) ?? Error;
  const copy = keep(new Class(error.message));
  const set = (key: string, value: unknown): void => {
    Object.defineProperty(copy, key, { value, writable: true, configurable: true });
  };
  set("stack", error.stack);
  if ("cause" in error) set("cause", clone(error.cause, seen));
  return copy;
}

function cloneView(view: ArrayBufferView, seen: Map<object, unknown>): object {
  const buffer = clone(view.buffer, seen) as ArrayBuffer;
  const View = view.constructor as new (buffer: ArrayBuffer, at: number, length: number) => object;
  const { byteOffset, byteLength } = view;
  const unit = (view as { BYTES_PER_ELEMENT?: number }).BYTES_PER_ELEMENT ?? 1;
  return new View(buffer, byteOffset, byteLength / unit);
}

function notCloned(what: string): DOMException {
  return new DOMException(`${what} could not be cloned.`, "DataCloneError");
}

define({ structuredClone });
