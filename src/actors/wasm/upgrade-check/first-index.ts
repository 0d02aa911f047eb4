/**
 * Lists the objects that a top level has made, with their children and the ranges of memory that they were read from. An object whose
 * ranges are the same in an actor need not be read again, so a large package costs an actor little.
 */
import type { Heap, Variable } from "../heap/heap.ts";
import { childrenOf, variableId } from "./contents.ts";

/** Knows each object by a number, which is its index in `addresses`. */
export class FirstIndex {
  readonly variables = new Map<string, Variable>();
  readonly files = new Set<string>();
  readonly numbers = new Map<number, number>();
  readonly addresses: number[] = [];
  /** Object `i` has the entries from `starts[i]` to `starts[i + 1]`. */
  readonly #children: { readonly starts: Uint32Array; readonly entries: Uint32Array };
  readonly #ranges: { readonly starts: Uint32Array; readonly entries: Uint32Array };

  constructor(heap: Heap) {
    for (const variable of heap.variables()) {
      this.variables.set(variableId(variable), variable);
      this.files.add(variable.file);
      if (typeof variable.value === "number") this.#number(variable.value);
    }
    const children: number[] = [];
    const ranges: number[] = [];
    const [childStarts, rangeStarts] = [[0], [0]];
    for (const address of this.addresses) {
      const own: number[] = (heap.memory.ranges = []);
      for (const child of childrenOf(heap.read(address))) children.push(this.#number(child));
      for (const bound of own) ranges.push(bound);
      childStarts.push(children.length);
      rangeStarts.push(ranges.length);
    }
    heap.memory.ranges = undefined;
    this.#children = { starts: Uint32Array.from(childStarts), entries: Uint32Array.from(children) };
    this.#ranges = { starts: Uint32Array.from(rangeStarts), entries: Uint32Array.from(ranges) };
  }

  #number(address: number): number {
    return this.numbers.getOrInsertComputed(address, () => this.addresses.push(address) - 1);
  }

  eachChild(number: number, visit: (child: number) => void): void {
    const { starts, entries } = this.#children;
    for (let i = starts[number]!; i < starts[number + 1]!; i++) visit(entries[i]!);
  }

  /** Whether two memories have the same words in all ranges of the object. */
  isUntouched(number: number, first: Int32Array, actor: Int32Array): boolean {
    const { starts, entries } = this.#ranges;
    for (let i = starts[number]!; i < starts[number + 1]!; i += 2) {
      const end = (entries[i + 1]! + 3) >>> 2;
      for (let at = entries[i]! >>> 2; at < end; at++) if (first[at] !== actor[at]) return false;
    }
    return true;
  }
}
