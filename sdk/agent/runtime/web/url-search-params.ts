/** Defines URLSearchParams, the names and values in the query of a URL. */
import { host } from "../host.ts";
import { define } from "./define.ts";

type Pair = [name: string, value: string];

/** Keys of the members that only the class URL uses. */
export const PAIRS = Symbol("pairs");
export const CHANGED = Symbol("changed");

export class URLSearchParams {
  [PAIRS]: Pair[];
  /** Called after every change of the pairs. */
  [CHANGED]: (() => void) | undefined;

  constructor(init: unknown = "") {
    this[PAIRS] = pairsOf(init);
  }

  get size(): number {
    return this[PAIRS].length;
  }

  append(name: unknown, value: unknown): void {
    this[PAIRS].push([wellFormed(name), wellFormed(value)]);
    this[CHANGED]?.();
  }

  delete(name: unknown, value?: unknown): void {
    this[PAIRS] = this[PAIRS].filter(
      ([key, item]) => key !== String(name) || (value !== undefined && item !== wellFormed(value)),
    );
    this[CHANGED]?.();
  }

  get(name: unknown): string | null {
    return this[PAIRS].find((pair) => pair[0] === String(name))?.[1] ?? null;
  }

  getAll(name: unknown): string[] {
    return this[PAIRS].filter((pair) => pair[0] === String(name)).map((pair) => pair[1]);
  }

  has(name: unknown, value?: unknown): boolean {
    const values = this.getAll(name);
    return value === undefined ? values.length > 0 : values.includes(wellFormed(value));
  }

  set(name: unknown, value: unknown): void {
    const at = this[PAIRS].findIndex((pair) => pair[0] === String(name));
    if (at < 0) {
      this.append(name, value);
      return;
    }
    this[PAIRS][at] = [wellFormed(name), wellFormed(value)];
    this[PAIRS] = this[PAIRS].filter((pair, i) => i <= at || pair[0] !== String(name));
    this[CHANGED]?.();
  }

  sort(): void {
    this[PAIRS].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
    this[CHANGED]?.();
  }

  forEach(visit: (value: string, name: string, params: URLSearchParams) => void): void {
    for (const [name, value] of this[PAIRS]) visit(value, name, this);
  }

  *entries(): Generator<Pair> {
    for (const [name, value] of this[PAIRS]) yield [name, value];
  }

  *keys(): Generator<string> {
    for (const [name] of this[PAIRS]) yield name;
  }

  *values(): Generator<string> {
    for (const [, value] of this[PAIRS]) yield value;
  }

  [Symbol.iterator](): Generator<Pair> {
    return this.entries();
  }

  get [Symbol.toStringTag](): string {
    return "URLSearchParams";
  }

  toString(): string {
    return this[PAIRS].map(([name, value]) => `${encode(name)}=${encode(value)}`).join("&");
  }
}

export function pairsOf(init: unknown): Pair[] {
  if (typeof init !== "object" || init === null) {
    const text = String(init);
    if (text === "") return [];
    const query = text.startsWith("?") ? text.slice(1) : text;
    const parts = query.split("&").filter((part) => part !== "");
    return parts.map((part) => {
      const at = part.indexOf("=");
      return at < 0 ? [decode(part), ""] : [decode(part.slice(0, at)), decode(part.slice(at + 1))];
    });
  }
  const isIterable = Symbol.iterator in init;
  const pairs = isIterable ? [...(init as Iterable<Iterable<unknown>>)] : Object.entries(init);
  return pairs.map((pair) => {
    const both = [...pair];
    if (both.length !== 2) throw new TypeError("Each query pair must be a name and a value");
    return [wellFormed(both[0]), wellFormed(both[1])];
  });
}

function wellFormed(value: unknown): string {
  return String(value).toWellFormed();
}

function encode(text: string): string {
  return encodeURIComponent(text)
    .replace(/[!'()~]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`)
    .replaceAll("%20", "+");
}

function decode(text: string): string {
  const spaced = text.replaceAll("+", " ");
  if (!spaced.includes("%")) return spaced;
  const raw = host.encode(spaced);
  const bytes: number[] = [];
  for (let i = 0; i < raw.length; i++) {
    const hex = raw[i] === 0x25 ? String.fromCharCode(raw[i + 1] ?? 0, raw[i + 2] ?? 0) : "";
    const isEscape = /^[\da-f]{2}$/i.test(hex);
    bytes.push(isEscape ? Number.parseInt(hex, 16) : raw[i]!);
    if (isEscape) i += 2;
  }
  return host.decode(Uint8Array.from(bytes));
}

define({ URLSearchParams });
