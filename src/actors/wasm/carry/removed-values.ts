/** Finds the plain initial values that an edit removes or replaces, wherever a migration may have put them. */
import type { Held, Plain } from "./items.ts";
import { digitsOf } from "./migration-inputs.ts";
import { ownVariablesOf } from "./names.ts";
import type { Objects } from "./objects.ts";
import { stepName } from "./places.ts";
import { usesFrom } from "./reachable.ts";
import type { Sides } from "./sides.ts";

/** For each first state: how often the author's variables have each value, in all and under each name. */
const counts = new WeakMap<Objects, ReadonlyMap<string, number>>();

/** Whether the new first state has a value less often than the old one. With `name`, only variables and keys of that name count. */
export function isRemovedValue(
  { first, next }: Sides,
  objects: Objects,
  value: Plain,
  name?: string,
): boolean {
  const key = keyOf(objects, value, name);
  const [before, after] = [first, next].map(
    (state) => counts.getOrInsertComputed(state.objects, countValues).get(key) ?? 0,
  );
  return after! < before!;
}

function keyOf(objects: Objects, value: Plain, name: string | undefined): string {
  // A migration may parse a number, or format one.
  const shown = objects.show(value).replace(/^string:(?=-?\d+(\.\d+)?$)/, "number:");
  return JSON.stringify([name, digitsOf(shown)]);
}

function countValues(objects: Objects): Map<string, number> {
  const found = new Map<string, number>();
  const count = (value: Held | undefined, name?: string): void => {
    if (typeof value !== "object") return;
    const key = keyOf(objects, value, name);
    found.set(key, (found.get(key) ?? 0) + 1);
  };
  const names = new Map(ownVariablesOf(objects).map(({ cell, name }) => [cell, name]));
  for (const ref of usesFrom(objects, [...names.keys()]).keys()) {
    if (objects.isCode(ref)) continue;
    const { items, slots } = objects.read(ref);
    for (const item of items) count(item);
    for (const slot of slots) {
      if (slot.kind === "entry") count(slot.key);
      count(slot.value);
      count(slot.value, names.get(ref) ?? stepName(slot));
    }
  }
  return found;
}
