/** Reports the edits that don't reach what handlers have made, because that is the actor's data. */
import { AUTHOR } from "../heap/heap.ts";
import { CLASS } from "../heap/quickjs-layout.ts";
import type { Item } from "./items.ts";
import { type Place, pathOf, placeName } from "./places.ts";
import { variableOf } from "./report.ts";
import type { Sides } from "./sides.ts";
import { type Sources, sourcesOf } from "./sources.ts";

const grown = new WeakMap<Sources, WeakMap<Sources, ReadonlyMap<string, string>>>();

/** Takes a place of the top level that a handler has filled. */
export function noteFirstUse({ first, next, report }: Sides, place: Place): void {
  if (place.root.origin !== AUTHOR) return;
  const [old, fresh] = [first, next].map(({ program }) =>
    sourcesOf(program).firstUses.code.get(placeName(place)),
  );
  if (old === undefined || fresh === undefined || old === fresh) return;
  report.note(
    variableOf(place),
    `the code that has set ${pathOf(place)} on its first use is edited, and runs again only in new actors, or after dropOnce`,
  );
}

/** Returns a function that takes each object that a handler has made. */
export function fieldNoter({ first, next, report }: Sides): (item: Item, place: Place) => void {
  let added: ReadonlyMap<string, string> | undefined;
  return ({ id, slots }, place) => {
    if (id !== CLASS.object || place.root.origin !== AUTHOR) return;
    added ??= grownLiterals(sourcesOf(first.program), sourcesOf(next.program));
    const names = added.size > 0 && added.get(slots.map(({ name }) => name).join());
    if (names)
      report.note(
        variableOf(place),
        `has objects without ${names}, which the new code gives only to those that it makes. A migration can add it`,
      );
  };
}

/** For the keys of each object literal that the edit has extended: the new keys. */
function grownLiterals(old: Sources, next: Sources): ReadonlyMap<string, string> {
  return grown.getOrInsert(old, new WeakMap()).getOrInsertComputed(next, () => {
    const keysOf = (literal: string): Set<string> => new Set(literal.split(","));
    const fresh = [...next.literals.difference(old.literals)].map(keysOf);
    const found = [...old.literals.difference(next.literals)].flatMap((literal) => {
      const larger = fresh.find((one) => one.isSupersetOf(keysOf(literal)));
      const added = [...(larger?.difference(keysOf(literal)) ?? [])];
      return added.length === 0 ? [] : [[literal, added.join(", ")] as const];
    });
    return new Map(found);
  });
}
