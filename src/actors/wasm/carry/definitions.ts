/**
 * A definition is a package's object without data in a variable of its own, such as a state machine. Objects with data reference it, so a
 * migration that uses these sees the old definition, unless the manifest drops it.
 */
import { holdsNoData, packageOf } from "../upgrade-check/known-caches.ts";
import { type Ref, refsOf } from "./items.ts";
import { keysOf, ownVariablesOf } from "./names.ts";
import type { Objects } from "./objects.ts";
import { isPackage } from "./owners.ts";
import { failUpgrade } from "./builder.ts";
import { usesFrom } from "./reachable.ts";
import type { Sides } from "./sides.ts";

interface Definition {
  readonly name: string;
  /** The numbers of its object and of all that this leads to. */
  readonly numbers: readonly number[];
}

export function definitionsOf(
  { actor, writes }: Sides,
  isWanted: (name: string) => boolean,
): Definition[] {
  return [...keysOf(ownVariablesOf(actor))].flatMap(([{ cell }, name]) => {
    const value = actor.cellValue(cell);
    if (typeof value !== "number" || !isWanted(name)) return [];
    const [origin, number] = [actor.originOf(value), writes.numberOf(value)];
    if (
      !isPackage(origin) ||
      holdsNoData(origin) ||
      number === undefined ||
      writes.leadsToChange(number)
    )
      return [];
    const parts = [...usesFrom(actor, [value]).keys()];
    return { name, numbers: parts.flatMap((ref) => writes.numberOf(ref) ?? []) };
  });
}

/** Takes the objects that migrations have made, and the numbers of the first objects that they have seen without the edit. */
export function requireNewDefinitions(
  sides: Sides,
  live: Objects,
  made: readonly Ref[],
  withheld: ReadonlyMap<number, unknown>,
): void {
  const built = made.filter((ref) => isPackage(live.originOf(ref)));
  if (built.length === 0) return;
  const referenced = new Set(built.flatMap((ref) => refsOf(live.read(ref))));
  for (const { name, numbers } of definitionsOf(sides, (one) => !sides.names.isKept(one)))
    if (referenced.has(sides.pairs.of(numbers[0]!)) && numbers.some((one) => withheld.has(one)))
      failUpgrade(
        `a migration builds an object on ${name}, which has its old value there. List ${name} in spec.upgrade.dropOnce, and read the old data with select`,
      );
  // XState does not throw if a snapshot does not fit the machine. It returns an actor without state and context.
  const isBroken = (ref: Ref): boolean => {
    const snapshot = live.field(ref, "_snapshot");
    return (
      live.text(live.field(snapshot, "status")) === "error" &&
      live.field(snapshot, "value") === undefined
    );
  };
  if (built.some((ref) => packageOf(live.originOf(ref)!) === "xstate" && isBroken(ref)))
    failUpgrade(
      "a migration restores a snapshot that does not fit its XState machine. Convert the snapshot's state to one that the new machine has",
    );
}
