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
/** Replaces the values by a function that makes them on first use. Call `valuesOf` before the turn ends: an upgrade can carry only values. */
export let deferValues: (headers: Headers, make: () => HeaderValues) => void;

export class Headers {
  #values: HeaderValues | (() => HeaderValues);

  constructor(init: unknown = NONE) {
    const isCopy = init !== NONE && init instanceof Headers;
    this.#values = isCopy ? new Map(valuesOf(init)) : new Map();
    if (init === NONE || isCopy) return;
    if (typeof init !== "object" || init === null) throw new TypeError("Headers need an object");
    const isIterable = Symbol.iterator in init;
    if (isIterable)
      for (const [name, value] of init as Iterable<[string, string]>) this.append(name, value);
    else for (const pair of Object.entries(init)) this.append(pair[0], pair[1] as string);
  }

  append(name: string, value: string): void {
    const key = keyOf(name);
    const text = textOf(value);
    const values = valuesOf(this);
    values.set(key, values.get(key)?.concat(text) ?? [text]);
  }

  delete(name: string): void {
    valuesOf(this).delete(keyOf(name));
  }

  get(name: string): string | null {
    const key = keyOf(name);
    return valuesOf(this).get(key)?.join(separatorOf(key)) ?? null;
  }

  getSetCookie(): string[] {
    return [...(valuesOf(this).get(COOKIE) ?? [])];
  }

  has(name: string): boolean {
    return valuesOf(this).has(keyOf(name));
  }

  set(name: string, value: string): void {
    valuesOf(this).set(keyOf(name), [textOf(value)]);
  }

  forEach(visit: (value: string, name: string, headers: Headers) => void): void {
    for (const [name, value] of this) visit(value, name, this);
  }

  *entries(): Generator<[string, string]> {
    const all = valuesOf(this);
    for (const name of [...all.keys()].sort()) {
      const values = all.get(name) ?? [];
      if (name === COOKIE) for (const value of values) yield [name, value];
      else yield [name, values.join(separatorOf(name))];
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
    valuesOf = (headers) => {
      const values = headers.#values;
      return typeof values === "function" ? (headers.#values = values()) : values;
    };
    deferValues = (headers, make) => void (headers.#values = make);
  }
}

/** Returns the headers as lines of HTTP/1.1, in the order of their iterator, which would cost several times as much. */
export function linesOf(headers: Headers): string {
  const all = valuesOf(headers);
  let lines = "";
  if (all.size === 0) return lines;
  for (const name of [...all.keys()].sort())
    lines += `${name}: ${all.get(name)!.join(name === COOKIE ? `\r\n${name}: ` : separatorOf(name))}\r\n`;
  return lines;
}

/** A server would take a comma for a part of the first cookie. */
function separatorOf(key: string): string {
  return key === "cookie" ? "; " : ", ";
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
