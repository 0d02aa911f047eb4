/** Compares two memories of one program, which two ways of upgrading have made from the same actor. */
import { AUTHOR, type Content, type Heap, LAZY, type Value } from "../heap/heap.ts";
import { indexOfKeys, isCode, variableId } from "./contents.ts";

interface Visit {
  readonly other: number;
  /** The variable that has led to the object first. */
  readonly name: string;
}

/**
 * Returns those of the author's variables with these names whose values differ. An object that several variables share counts for the
 * first one in `names`. So does a reference that leads to such an object in only one of the memories.
 */
export function differingVariables(a: Heap, b: Heap, names: readonly string[]): Set<string> {
  const ofA = Map.groupBy(
    a.variables().filter(({ origin }) => origin === AUTHOR),
    ({ name }) => name,
  );
  const ofB = new Map(b.variables().map((one) => [variableId(one), one.value]));
  const [seenInA, seenInB] = [new Map<number, Visit>(), new Map<number, Visit>()];
  const differing = new Set<string>();
  for (const name of names) {
    const due = (ofA.get(name) ?? []).map((one): Pair => [one.value, ofB.get(variableId(one))]);
    for (const [x, y] of due) {
      if (typeof x !== "number" || typeof y !== "number") {
        if (!areEqualScalars(x, y)) differing.add(name);
        continue;
      }
      if (seenInA.get(x)?.other === y) continue;
      const [ours, theirs] = [a.read(x), b.read(y)];
      const earlier = seenInA.get(x) ?? seenInB.get(y);
      if (earlier !== undefined && ours.isValue !== true) {
        differing.add(earlier.name);
        continue;
      }
      seenInA.set(x, { other: y, name });
      seenInB.set(y, { other: x, name });
      if (!hasSameForm(ours, theirs)) differing.add(name);
      for (const pair of pairsIn(ours, theirs)) due.push(pair);
    }
  }
  return differing;
}

type Pair = readonly [Value | undefined, Value | undefined];

function areEqualScalars(...[x, y]: Pair): boolean {
  if (x === LAZY || y === LAZY) return true;
  return (
    typeof x === "object" &&
    typeof y === "object" &&
    x.type === y.type &&
    Object.is(x.value, y.value)
  );
}

function hasSameForm(a: Content, b: Content): boolean {
  const hasSameOrder = a.kind !== "map" || a.keys.every((key, i) => key === b.keys[i]);
  return (
    a.kind === b.kind && a.type === b.type && a.items.length === b.items.length && hasSameOrder
  );
}

/** Leaves out the classes and functions of packages, and the parts that depend on addresses. */
function pairsIn(a: Content, b: Content): Pair[] {
  if (a.kind === "unreadable" || (isCode(a) && a.origin !== AUTHOR)) return [];
  const [ours, theirs] = [indexOfKeys(a), indexOfKeys(b)];
  const keys = new Set([...ours.keys(), ...theirs.keys()]);
  return [
    ...keys.values().map((key): Pair => [ours.get(key), theirs.get(key)]),
    ...(a.kind === "bag" ? [] : a.items.map((item, i): Pair => [item, b.items[i]])),
  ];
}
