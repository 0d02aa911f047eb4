/** Checks the arguments of the public classes, and gives these classes the form that WebIDL defines. */
import { RUNTIME_CLASSES } from "../../variables/classes.ts";
import { STATE } from "./keys.ts";
import type { Callback } from "./scheduling.ts";

export type Fields = Readonly<Record<PropertyKey, unknown>>;
export type Size = (chunk: unknown) => unknown;

export interface Strategy {
  readonly highWaterMark: number | undefined;
  readonly size: Size | undefined;
}

const NO_FIELDS: Fields = Object.create(null) as Fields;

export function isObject(value: unknown): value is Fields {
  return typeof value === "object" ? value !== null : typeof value === "function";
}

/** Checks an optional object. `what` names it in the error. */
export function fieldsOf(value: unknown, what: string): Fields {
  if (value === undefined) return NO_FIELDS;
  if (!isObject(value)) throw new TypeError(`The ${what} must be an object`);
  return value;
}

/** Like `fieldsOf`, but also takes null. */
export function optionsOf(value: unknown): Fields {
  return fieldsOf(value ?? undefined, "options");
}

export function methodOf(fields: Fields, name: string): Callback | undefined {
  const method = fields[name];
  if (method === undefined || typeof method === "function") return method as Callback | undefined;
  throw new TypeError(`${name} must be a function`);
}

/** Converts a number of bytes or elements. */
export function countOf(value: unknown, name: string): number {
  const count = Math.trunc(Number(value));
  if (count >= 0 && count <= Number.MAX_SAFE_INTEGER) return count;
  throw new TypeError(`${name} must be a finite number that is not negative`);
}

export function strategyOf(value: unknown): Strategy {
  const fields = optionsOf(value);
  const { highWaterMark } = fields;
  return {
    highWaterMark: highWaterMark === undefined ? undefined : Number(highWaterMark),
    size: methodOf(fields, "size") as Size | undefined,
  };
}

export function highWaterMarkOf({ highWaterMark }: Strategy, fallback: number): number {
  if (highWaterMark === undefined || highWaterMark >= 0) return highWaterMark ?? fallback;
  throw new RangeError("highWaterMark must be a number that is not negative");
}

export function checkSize(size: number): void {
  if (!(size >= 0 && size < Infinity))
    throw new RangeError("The size of a chunk must be a finite number that is not negative");
}

/** Called by the constructors of the classes whose objects only a stream creates, with `helperOf`. */
export function illegalConstructor(): never {
  throw new TypeError("Illegal constructor");
}

export function helperOf<T extends { [STATE]: unknown }>(
  { prototype }: { readonly prototype: T },
  state: T[typeof STATE],
): T {
  const helper = Object.create(prototype) as T;
  helper[STATE] = state;
  return helper;
}

/** Sets the names and tags of classes, which the bundler may have renamed, and makes their members enumerable. */
export function publish(classes: Readonly<Record<string, { readonly prototype: object }>>): void {
  for (const [value, Class] of Object.entries(classes)) {
    const { prototype } = Class;
    for (const key of Object.getOwnPropertyNames(prototype))
      if (key !== "constructor") Object.defineProperty(prototype, key, { enumerable: true });
    Object.defineProperty(prototype, Symbol.toStringTag, { value, configurable: true });
    Object.defineProperty(Class, "name", { value });
    // Readers, writers and controllers are no globals, so an export of variables would take their classes for those of a package.
    RUNTIME_CLASSES[value] = Class;
  }
}
