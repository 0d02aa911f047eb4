/** Rows often get their ids from a counter or from their positions. An edit must not give one id to two rows, or pass it to another row. */
import { AUTHOR } from "../heap/heap.ts";
import { holdsNoData } from "../upgrade-check/known-caches.ts";
import type { FirstState } from "./first-states.ts";
import { type Held, type Plain, type Ref, refsOf, slotsById } from "./items.ts";
import type { Manifests } from "./manifests.ts";
import { isOwn } from "./names.ts";
import { ID_FIELD } from "./new-rows.ts";
import type { Objects } from "./objects.ts";
import { type Place, placeIn } from "./places.ts";
import { IN_MIGRATION, variableOf } from "./report.ts";
import type { Sides } from "./sides.ts";

/** An id field or a key in a first state. */
interface Numbered {
  readonly holder: Ref;
  readonly slotId: string;
  /** Such as `7` or `page-7`. */
  readonly id: string;
  readonly number: number;
  /** The other texts of the row. "" if it has none, or if its key names it. */
  readonly label: string;
}

const NUMBERED_ID = /^\D{0,20}(\d{1,15})$/;
const NUMBER = /^(?:number|bigint):(\d+)$/;

const known = new WeakMap<FirstState, readonly Numbered[]>();
const moves = new WeakMap<FirstState, WeakMap<FirstState, (readonly [Numbered, Numbered])[]>>();

/** Takes the values of a written slot. If handlers count on from its first value, the new top level must not have used those numbers. */
export function refuseTakenNumbers(
  { first, actor, next, report }: Sides,
  place: Place,
  was: Plain,
  now: Plain,
  fresh: Plain,
): void {
  const [from, to] = [Number(digitsOf(first.objects, was)), Number(digitsOf(next.objects, fresh))];
  if (!(to > from && Number(digitsOf(actor, now)) > from) || place.root.origin !== AUTHOR) return;
  const [old, rows] = [first, next].map((state) =>
    Map.groupBy(
      numberedIn(state).filter(({ number }) => number >= from && number <= to),
      ({ id }) => id,
    ),
  );
  const taken = rows!.keys().find((id) => rows!.get(id)!.length > (old!.get(id)?.length ?? 0));
  if (taken === undefined) return;
  const text = `may count ids, and the edit gives the id ${taken} to a new first row, so a handler's row would have it too. Give the new row an id that the counter never reaches. If it counts no such ids, list ${variableOf(place)} in spec.upgrade.keep. Or else`;
  report.conflict(place, text + IN_MIGRATION);
}

/** Call it if the actor has data, because that may have the ids. Any migration settles this for a table without data. */
export function refusePassedIds(
  { first, next, writes, report }: Sides,
  manifests: Manifests,
  isMigrating: boolean,
): void {
  const passed = moves
    .getOrInsert(first, new WeakMap())
    .getOrInsertComputed(next, () => passedIds(numberedIn(first), next));
  for (const [{ holder, slotId, id }, row] of passed) {
    const number = first.index.numbers.get(holder)!;
    const ref = writes.refOf(number);
    // The edit does not arrive in what handlers have replaced.
    if (ref === 0 || writes.changes.get(number)?.written.has(slotId) === true) continue;
    const slot = slotsById(first.objects.read(holder)).get(slotId);
    const place = placeIn(writes.placeOf(number), ref, slot);
    const isSettled = isMigrating && !report.kept.has(variableOf(place));
    if (isSettled || place.root.origin !== AUTHOR || manifests.isDropped(place)) continue;
    const text = `is the id of a row that has the id ${row.id} in the new code, so a stored ${id} would change its meaning. Add rows at the end, or give them their old ids`;
    report.conflict(place, text);
  }
}

/** Returns the old and the new form of each row that has got the id of another row, or has left its id to one. */
function passedIds(old: readonly Numbered[], next: FirstState): (readonly [Numbered, Numbered])[] {
  const [before, after] = [old, old.length === 0 ? [] : numberedIn(next)].map((rows) => {
    const labelled = rows.filter(({ label }) => label !== "");
    return {
      ids: new Set(labelled.map(({ id }) => id)),
      byLabel: Map.groupBy(labelled, ({ label }) => label),
    };
  });
  return [...before!.byLabel].flatMap(([label, [was, ...twins]]) => {
    const [row, ...others] = after!.byLabel.get(label) ?? [];
    if (row === undefined || twins.length + others.length > 0 || row.id === was!.id) return [];
    return before!.ids.has(row.id) || after!.ids.has(was!.id) ? [[was!, row] as const] : [];
  });
}

function numberedIn(state: FirstState): readonly Numbered[] {
  return known.getOrInsertComputed(state, ({ objects }) => {
    const found: Numbered[] = [];
    const variables = objects.scopes.variables().filter(isOwn);
    const due = new Set(variables.map(({ cell }) => cell));
    for (const holder of due) {
      if (holdsNoData(objects.originOf(holder) ?? "")) continue;
      const item = objects.read(holder);
      for (const ref of refsOf(item)) due.add(ref);
      for (const [slotId, { kind, name, key, value }] of slotsById(item)) {
        const isField = kind === "field" && ID_FIELD.test(name);
        const held = isField ? value : key;
        const id = held === undefined ? name : (objects.text(held) ?? digitsOf(objects, held));
        const digits = kind === "cell" ? undefined : NUMBERED_ID.exec(id ?? "")?.[1];
        if (id === undefined || digits === undefined) continue;
        const label = isField || id === digits ? labelOf(objects, isField ? holder : value) : "";
        found.push({ holder, slotId, id, number: Number(digits), label });
      }
    }
    return found;
  });
}

function labelOf(objects: Objects, row: Held): string {
  if (typeof row !== "number") return objects.text(row) ?? "";
  return objects
    .read(row)
    .slots.flatMap(({ name, value }) => (ID_FIELD.test(name) ? [] : (objects.text(value) ?? [])))
    .join("\0");
}

function digitsOf(objects: Objects, held: Held): string | undefined {
  return typeof held === "number" ? undefined : NUMBER.exec(objects.show(held))?.[1];
}
