/** Small questions about the objects that a heap has read. */
import { type Content, EMPTY_TYPE, type Value, type Variable } from "../heap/heap.ts";

export type Keys = ReadonlyMap<string, Value>;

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
