/** Gives the members of a set in Python an order that does not depend on their addresses. */
import { hash } from "node:crypto";
import type { Heap, Value } from "../heap/heap.ts";

/** The depth to which a member is read, and the number of characters that stand for it and for each of its parts. */
const DEPTH = 8;
const TEXT_LENGTH_MAX = 4096;
const SHORT_LENGTH_MAX = 32;

export class SetOrder {
  readonly #heap: Heap;
  /** By depth and address. Members may share large objects. */
  readonly #texts = Array.from({ length: DEPTH }, () => new Map<number, string>());

  constructor(heap: Heap) {
    this.#heap = heap;
  }

  sorted(members: readonly Value[]): Value[] {
    const texts = members.map((member) => [this.#textOf(member, 0), member] as const);
    return texts.toSorted(([a], [b]) => Number(a > b) - Number(a < b)).map(([, member]) => member);
  }

  /** Is no hash of the whole, so that a new field at the end of all members leaves their order as it is. */
  #textOf(value: Value, depth: number): string {
    if (typeof value !== "number") {
      const text = String(value.value);
      return text.length > SHORT_LENGTH_MAX ? hash("sha1", text, "base64") : text;
    }
    return (
      this.#texts[depth]?.getOrInsertComputed(value, () => {
        const { kind, values, keys, items } = this.#heap.read(value);
        const parts = kind === "code" || kind === "class" ? [] : [...values, ...items];
        const texts = parts.map(
          (part, i) => (keys[i]?.startsWith("[") ? keys[i] : "") + this.#textOf(part, depth + 1),
        );
        return (kind === "bag" ? texts.toSorted() : texts)
          .slice(0, TEXT_LENGTH_MAX)
          .join()
          .slice(0, TEXT_LENGTH_MAX);
      }) ?? ""
    );
  }
}
