/** Small questions about the objects that a heap has read. */
import {
  type Content,
  EMPTY_TYPE,
  KEY,
  nameOfKey,
  type Value,
  type Variable,
} from "../heap/heap.ts";

/** Fields that usually say which row of a table an object is, the likeliest first. */
const LABELS = ["id", "key", "name", "slug", "sku", "code", "title", "type", "role"];

export function variableId({ file, name }: Pick<Variable, "file" | "name">): string {
  return `${file}:${name}`;
}

export function childrenOf({ values, items }: Content): number[] {
  return [...values, ...items].filter((value) => typeof value === "number");
}

/** A key can occur twice, such as the same private name in a class and in its parent. Later ones get a number. */
export function indexOfKeys({ keys, values }: Content): Map<string, Value> {
  const index = new Map<string, Value>();
  const counts = new Map<string, number>();
  for (const [i, key] of keys.entries()) {
    if (index.has(key)) counts.set(key, (counts.get(key) ?? 1) + 1);
    index.set(counts.has(key) ? `${key} ${counts.get(key)!}` : key, values[i]!);
  }
  return index;
}

export function isEmpty(value: Value | undefined): boolean {
  return value === undefined || (typeof value !== "number" && value.type === EMPTY_TYPE);
}

export function isCode({ kind }: Content): boolean {
  return kind === "code" || kind === "class";
}

/** Returns the key by which a row of a table is recognised, among those that `isUsable` accepts. */
export function labelKeyOf(row: Content, isUsable: (key: string) => boolean): string | undefined {
  const keys = row.keys.filter((key, i) => {
    const value = row.values[i]!;
    const isLabel = typeof value !== "number" && /^(string|number|int)$/.test(value.type);
    return isLabel && !key.startsWith(KEY.internal) && isUsable(key);
  });
  const byName = new Map(keys.map((key) => [nameOfKey(key), key]));
  return LABELS.map((name) => byName.get(name)).find((key) => key !== undefined) ?? keys[0];
}
