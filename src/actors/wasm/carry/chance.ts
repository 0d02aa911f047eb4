/**
 * Keeps the parts of first values that come from random numbers or the time, while the code that makes them stays the same.
 *
 * The new top level runs with the actor's old seed and time, so that what it computes from such a value fits it. If an edit has shifted
 * the numbers, it gets a new seed instead, because a new value would repeat a kept one.
 */
import { outlineOf } from "../heap/program-outline.ts";
import type { Version } from "./code-matches.ts";
import { type Held, idOf, slotsById } from "./items.ts";
import type { Manifests } from "./manifests.ts";
import { isOwn, keysOf, type Names } from "./names.ts";
import { contentOf } from "./rows.ts";
import type { TopVariable } from "./scopes.ts";
import type { Sides } from "./sides.ts";

interface KeptPart {
  readonly variable: TopVariable;
  readonly successor: TopVariable;
  readonly path: readonly string[];
  readonly isDropped: boolean;
}

function keptParts(first: Version, next: Version, names: Names): KeptPart[] {
  const ownOf = ({ objects }: Version): TopVariable[] => objects.scopes.variables().filter(isOwn);
  const chanceOf = ({ program }: Version, { file, name }: TopVariable) =>
    (outlineOf(program).chance.get(file.path) ?? []).filter(([of]) => of === name);
  const keys = keysOf(ownOf(first));
  return [...names.successors(keys, ownOf(next))].flatMap(([variable, successor]) => {
    const others = chanceOf(next, successor).map((one) => String(one.slice(1)));
    const same = chanceOf(first, variable).filter((one) => others.includes(String(one.slice(1))));
    return same.map(([, path]) => ({
      variable,
      successor,
      path,
      isDropped: names.isDropped(keys.get(variable)!),
    }));
  });
}

/** Takes two first states from the same seed. */
export function needsNewSeed(first: Version, next: Version, names: Names): boolean {
  const contentAt = (
    { objects }: Version,
    { cell }: TopVariable,
    path: readonly string[],
  ): string => {
    const value = path.reduce<Held | undefined>(
      (held, name) => objects.field(held, name),
      objects.cellValue(cell),
    );
    return typeof value === "number"
      ? contentOf(objects, value)
      : value === undefined
        ? ""
        : objects.show(value);
  };
  return keptParts(first, next, names).some(
    ({ variable, successor, path, isDropped }) =>
      isDropped || contentAt(first, variable, path) !== contentAt(next, successor, path),
  );
}

/** Lets the parts count as the actor's. */
export function keepChance(
  { first, next, writes, actor, names }: Sides,
  manifests: Manifests,
): void {
  for (const { variable, path, isDropped } of keptParts(first, next, names)) {
    let holder = first.index.numbers.get(variable.cell);
    let id = idOf({ kind: "inner", name: "value", key: undefined });
    const valueNow = (): Held | undefined =>
      holder === undefined || writes.refOf(holder) === 0
        ? undefined
        : slotsById(actor.read(writes.refOf(holder))).get(id)?.value;
    for (const name of path) {
      const value = valueNow();
      holder = typeof value === "number" ? writes.numberOf(value) : undefined;
      id = idOf({ kind: "field", name, key: undefined });
    }
    const value = isDropped ? undefined : valueNow();
    if (typeof value === "object") writes.force(holder!, id);
    else if (value !== undefined && writes.numberOf(value) !== undefined)
      manifests.random.add(value);
  }
}
