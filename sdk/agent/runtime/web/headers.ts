/** Defines Headers, which requests and responses use. */
import { define } from "./define.ts";

const NAME = /^[!#$%&'*+.^_`|~\w-]+$/;
/** Names that need no check. A regular expression costs as much as the rest of `get`, several times over. */
const USUAL: ReadonlySet<unknown> = new Set([
  ...["accept", "authorization", "cache-control", "content-length", "content-type", "cookie"],
  ...["host", "location", "origin", "set-cookie", "user-agent"],
]);
const COOKIE = "set-cookie";
const NONE = {};

/** Values by lower-case name. No list ever changes. */
export type HeaderValues = Map<string, readonly string[]>;

/** Returns the values that headers keep. `fetch` uses them directly, because iterators and checks of names are slow here. */
export let valuesOf: (headers: Headers) => HeaderValues;

export class Headers {
  readonly #values: HeaderValues;

  constructor(init: unknown = NONE) {
    const isCopy = init !== NONE && init instanceof Headers;
    this.#values = isCopy ? new Map(init.#values) : new Map();
    if (init === NONE || isCopy) return;
    if (typeof init !== "object" || init === null) throw new TypeError("Headers need an object");
    const isIterable = Symbol.iterator in init;
    const pairs = isIterable ? (init as Iterable<[string, string]>) : Object.entries(init);
    for (const [name, value] of pairs) this.append(name, value as string);
  }

  append(name: string, value: string): void {
    const key = keyOf(name);
    const text = textOf(value);
    this.#values.set(key, this.#values.get(key)?.concat(text) ?? [text]);
  }

  delete(name: string): void {
    this.#values.delete(keyOf(name));
  }

  get(name: string): string | null {
    return this.#values.get(keyOf(name))?.join(", ") ?? null;
  }

  getSetCookie(): string[] {
    return [...(this.#values.get(COOKIE) ?? [])];
  }

  has(name: string): boolean {
    return this.#values.has(keyOf(name));
  }

  set(name: string, value: string): void {
    this.#values.set(keyOf(name), [textOf(value)]);
  }

  forEach(visit: (value: string, name: string, headers: Headers) => void): void {
    for (const [name, value] of this) visit(value, name, this);
  }

  *entries(): Generator<[string, string]> {
    for (const name of [...this.#values.keys()].sort()) {
      const values = this.#values.get(name) ?? [];
      if (name === COOKIE) for (const value of values) yield [name, value];
      else yield [name, values.join(", ")];
    }
  }

  *keys(): Generator<string> {
    for (const [name] of this.entries()) yield name;
  }

  *values(): Generator<string> {
    for (const [, value] of this.entries()) yield value;
  }

  [Symbol.iterator](): Generator<[string, string]> {
    return this.entries();
  }

  get [Symbol.toStringTag](): string {
    return "Headers";
  }

  static {
    valuesOf = (headers) => headers.#values;
  }
}

function keyOf(name: unknown): string {
  if (USUAL.has(name)) return name as string;
  const key = String(name);
  if (!NAME.test(key)) throw new TypeError(`Invalid header name: ${JSON.stringify(key)}`);
  return key.toLowerCase();
}

function textOf(value: unknown): string {
  let text = String(value);
  // The regular expression is slow, and few values need it.
  if (text.trim() !== text) text = text.replace(/^[\t\n\r ]+|[\t\n\r ]+$/g, "");
  if (text.includes("\n") || text.includes("\r") || text.includes("\0"))
    throw new TypeError("Invalid header value");
  return text;
}

define({ Headers });
