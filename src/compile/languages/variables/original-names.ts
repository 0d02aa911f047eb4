/** Finds the original names of identifiers. The bundler appends a number to a name that occurs twice in the bundle. */
import { maxOf } from "../../../base/collections/long-lists.ts";

export interface MapOfBundle {
  readonly sources: readonly string[];
  readonly names: readonly string[];
  readonly mappings: string;
}

const BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const DIGITS = new Uint8Array(128);
for (let digit = 0; digit < BASE64.length; digit++) DIGITS[BASE64.charCodeAt(digit)] = digit;
const [COMMA, SEMICOLON] = [0x2c, 0x3b];
const [COLUMN_FIELD, NAME_FIELD] = [0, 4];

/** Returns the names that the source map has for positions in the bundle. Reads the map only as far as needed. */
export function originalNames(
  code: string,
  { names, mappings }: MapOfBundle,
  positions: ReadonlySet<number>,
): Map<number, string> {
  const found = new Map<number, string>();
  const last = maxOf(positions, -1);
  let [lineAt, column, name, field, value, shift] = [0, 0, 0, 0, 0, 0];
  for (let at = 0; at < mappings.length && lineAt <= last; at++) {
    const char = mappings.charCodeAt(at);
    if (char === COMMA || char === SEMICOLON) {
      field = 0;
      if (char === SEMICOLON) [lineAt, column] = [code.indexOf("\n", lineAt) + 1, 0];
      continue;
    }
    const digit = DIGITS[char] ?? 0;
    value += (digit & 31) << shift;
    shift += 5;
    if (digit >= 32) continue;
    const step = value & 1 ? -(value >>> 1) : value >>> 1;
    if (field === COLUMN_FIELD) column += step;
    if (field === NAME_FIELD) {
      name += step;
      const text = names[name];
      if (text !== undefined && positions.has(lineAt + column)) found.set(lineAt + column, text);
    }
    field++;
    value = shift = 0;
  }
  return found;
}
