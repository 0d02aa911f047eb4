/** Compares two memories of one program, which two ways of upgrading have made from the same actor. */
import { UnreadableMemory } from "../heap/bounded-memory.ts";
import { AUTHOR, type Content, type Heap, LAZY, type Value } from "../heap/heap.ts";
import { indexOfKeys, variableId } from "./contents.ts";

/** A value of each memory. */
export type Pair = readonly [Value | undefined, Value | undefined];
type Roots = readonly (readonly [name: string, pair: Pair])[];

interface Visit {
  readonly other: number;
  /** The variable that has led to the object first. */
  readonly name: string;
}

export class DifferingVariables {
  readonly #open: () => readonly [Heap, Heap];
  readonly #own: ReadonlySet<string>;
  readonly #ignored: ReadonlySet<string>;

  /** `open` returns new readers, because the work of each is bounded. The author's variables are `own`, `ignored`, or others. */
  constructor(
    open: () => readonly [Heap, Heap],
    own: ReadonlySet<string>,
    ignored: ReadonlySet<string>,
  ) {
    this.#open = open;
    this.#own = own;
    this.#ignored = ignored;
  }

  /** An own variable also differs if another one references its object in only one memory. */
  own(): string[] {
    if (this.#own.size === 0) return [];
    const found = this.#compare((heaps, own, others) => {
      const stops = new Map(others.map(([, pair]) => pair));
      const walk = new Walk(heaps, false);
      walk.run(own, stops);
      return walk.run(others);
    });
    return [...(found ?? this.#own)].filter((name) => this.#own.has(name));
  }

  /** Here it is a difference too if a value counts as unwritten in only one memory. `more` has values that no variable leads to. */
  others(more: Roots): string[] {
    const found = this.#compare((heaps, _, others) =>
      new Walk(heaps, true).run([...others, ...more]),
    );
    return [...(found ?? ["the memory"])];
  }

  /** Returns undefined if a memory can't be read. */
  #compare(
    work: (heaps: readonly [Heap, Heap], own: Roots, others: Roots) => Set<string>,
  ): Set<string> | undefined {
    try {
      const [a, b] = this.#open();
      const ofB = new Map(b.variables().map((one) => [variableId(one), one.value]));
      const all: Roots = a
        .variables()
        .filter(({ origin }) => origin === AUTHOR)
        .map((one) => [one.name, [one.value, ofB.get(variableId(one))]]);
      const own = all.filter(([name]) => this.#own.has(name));
      const others = all.filter(([name]) => !this.#own.has(name) && !this.#ignored.has(name));
      return work([a, b], own, others);
    } catch (error) {
      if (error instanceof UnreadableMemory) return undefined;
      throw error;
    }
  }
}

/** An object that several variables share counts for the first one. */
class Walk {
  readonly #heaps: readonly [Heap, Heap];
  readonly #withMarks: boolean;
  readonly #seen = [new Map<number, Visit>(), new Map<number, Visit>()] as const;
  readonly #differing = new Set<string>();

  constructor(heaps: readonly [Heap, Heap], withMarks: boolean) {
    this.#heaps = heaps;
    this.#withMarks = withMarks;
  }

  /** Returns the variables that differ so far. Leaves out the pairs in `stops`. */
  run(roots: Roots, stops: ReadonlyMap<Pair[0], Pair[1]> = new Map()): Set<string> {
    for (const [name, root] of roots) {
      const due = [root];
      for (const [x, y] of due) {
        if (typeof x !== "number" || typeof y !== "number") {
          if (!areEqualScalars([x, y], this.#withMarks)) this.#differing.add(name);
        } else if (stops.get(x) !== y) for (const pair of this.#visit(x, y, name)) due.push(pair);
      }
    }
    return this.#differing;
  }

  /** Returns the parts that have yet to be compared. */
  #visit(x: number, y: number, name: string): Pair[] {
    const [inA, inB] = this.#seen;
    if (inA.get(x)?.other === y) return [];
    const [ours, theirs] = [this.#heaps[0].read(x), this.#heaps[1].read(y)];
    const earlier = inA.get(x) ?? inB.get(y);
    if (earlier !== undefined && ours.isValue !== true) {
      this.#differing.add(earlier.name);
      return [];
    }
    inA.set(x, { other: y, name });
    inB.set(y, { other: x, name });
    if (!hasSameForm(ours, theirs)) this.#differing.add(name);
    return pairsIn(ours, theirs);
  }
}

function areEqualScalars([x, y]: Pair, withMarks: boolean): boolean {
  if (x === LAZY || y === LAZY) return true;
  return (
    typeof x === "object" &&
    typeof y === "object" &&
    x.type === y.type &&
    Object.is(x.value, y.value) &&
    (!withMarks || x.isUnwritten === y.isUnwritten)
  );
}

function hasSameForm(a: Content, b: Content): boolean {
  const hasSameOrder = a.kind !== "map" || a.keys.every((key, i) => key === b.keys[i]);
  return (
    a.kind === b.kind && a.type === b.type && a.items.length === b.items.length && hasSameOrder
  );
}

/** Leaves out the classes of packages, and the parts that depend on addresses. */
function pairsIn(a: Content, b: Content): Pair[] {
  if (a.kind === "unreadable" || (a.kind === "class" && a.origin !== AUTHOR)) return [];
  const [ours, theirs] = [indexOfKeys(a), indexOfKeys(b)];
  const keys = new Set([...ours.keys(), ...theirs.keys()]);
  return [
    ...keys.values().map((key): Pair => [ours.get(key), theirs.get(key)]),
    ...(a.kind === "bag" ? [] : a.items.map((item, i): Pair => [item, b.items[i]])),
  ];
}
