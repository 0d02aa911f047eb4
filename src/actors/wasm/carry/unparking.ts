/**
 * Gives a variable that a rollback has parked to the code that has it again. The first values of the code that wrote it are gone by
 * then. So the rollback notes which parts no handler has written, and these take the new code's values.
 */
import { setMark } from "../heap/write-marks.ts";
import { own } from "./builder.ts";
import { type Held, idOf, type Ref, refsOf, slotsById } from "./items.ts";
import type { MigrationParts } from "./migrations.ts";
import { isOwn } from "./names.ts";
import type { Objects } from "./objects.ts";
import { ALL_WRITTEN, type Unwritten } from "./parking.ts";
import { Settling, WHOLE } from "./settling.ts";
import type { Sides } from "./sides.ts";
import { deletedIds } from "./tombstones.ts";
import type { OldVariable } from "./variables.ts";
import { HEAD } from "./writes.ts";

/** Begins the id of a slot that a handler has removed, among those of `Unwritten.parts`. */
const REMOVED = "-";
/** Deeper objects with data count as written as a whole. */
const DEPTH_MAX = 16;

/** Called when a rollback parks a variable. */
export function unwrittenOf(sides: Sides, { value, number }: OldVariable): Unwritten {
  const { writes, actor } = sides;
  if (typeof value !== "number" || writes.changes.has(number!) || writes.assigned.has(number!))
    return ALL_WRITTEN;
  const withData = leadingToData(sides, value);
  const isClean = (held: Held): boolean => typeof held !== "number" || !withData.has(held);
  const seen = new Set<Held>();
  const of = (held: Held, depth: number): Unwritten => {
    if (typeof held !== "number" || seen.has(held) || depth > DEPTH_MAX) return ALL_WRITTEN;
    const first = writes.numberOf(held);
    if (first === undefined) return ALL_WRITTEN;
    seen.add(held);
    const change = writes.changes.get(first);
    const { was = actor.read(held), written = new Set(), hasHead = true } = change ?? {};
    const [now, assigned] = [change?.now ?? was, new Set(writes.assigned.get(first))];
    const { length } = was.items;
    if (length > 0) {
      const isHeadClean =
        hasHead && !assigned.has(HEAD) && now.items.slice(0, length).every(isClean);
      return { parts: isHeadClean ? length : 0, inner: [] };
    }
    const untouched = [...slotsById(now)].filter(
      ([id, { name }]) => !written.has(id) && !assigned.has(id) && name !== "",
    );
    const removed = deletedIds(actor, was, now).map((id) => REMOVED + id);
    return {
      parts: [...untouched.flatMap(([id, slot]) => (isClean(slot.value) ? id : [])), ...removed],
      inner: untouched.flatMap(([id, slot]) =>
        isClean(slot.value) || !isPlain(actor, slot.value)
          ? []
          : [[id, of(slot.value, depth + 1)] as const],
      ),
    };
  };
  return of(value, 0);
}

/** Returns the first objects in a value from which a write can be reached. A closure counts, because a new one would lack the data. */
function leadingToData({ actor, writes }: Sides, value: Ref): Set<Ref> {
  const ofVariables = new Set(actor.scopes.variables().map(({ cell }) => cell));
  const parents = new Map<Ref, Ref[]>([[value, []]]);
  const found = new Set<Ref>();
  for (const ref of parents.keys()) {
    const number = writes.numberOf(ref);
    if (number === undefined) continue;
    if (writes.dirty.has(number) || writes.assigned.has(number)) found.add(ref);
    for (const child of refsOf(actor.read(ref)))
      if (!ofVariables.has(child)) parents.getOrInsert(child, []).push(ref);
  }
  for (const ref of found) for (const parent of parents.get(ref)!) found.add(parent);
  return found;
}

const isPlain = (objects: Objects, held: Held): boolean =>
  typeof held === "number" && objects.originOf(held) === undefined;

/** A parked object with the new first value in its place, and the ids of the slots that handlers have written. */
interface Returning {
  readonly ref: Ref;
  readonly fresh: Ref;
  readonly written: readonly string[];
}

export function unpark(sides: Sides, parts: MigrationParts, back: readonly OldVariable[]): void {
  const { next, builder, report } = sides;
  const { copier } = parts;
  const returning = back.flatMap(({ value, successor, parked }) =>
    letEditsArrive(sides, parts, value, next.objects.cellValue(successor!.cell), parked!.unwritten),
  );
  for (const { value, successor, wholePlace, root } of back) {
    builder.store(builder.slotOfCell(own(successor!.cell)), copier.word(value, wholePlace));
    report.kept.add(root.key);
  }
  copier.finish();
  if (back.length === 0) return;
  // The content moves into the new first values, so that later edits arrive too.
  const captured = capturedIn(sides, back);
  const movable = new Set(
    returning.flatMap(({ ref }) => (captured.has(ref) ? [] : copier.made.get(ref))),
  );
  const settling = new Settling(sides, copier, (ref) => movable.has(own(ref)));
  const cells = next.objects.scopes
    .variables()
    .filter(isOwn)
    .map(({ cell }) => cell);
  const uses = settling.usesFrom(cells);
  for (const { successor } of back) {
    const { cell } = successor!;
    const value = settling.adopt(
      settling.live.cellValue(cell),
      WHOLE,
      next.objects.cellValue(cell),
      uses,
    );
    builder.store(builder.slotOfCell(own(cell)), value);
  }
  // A written value may equal the new first one.
  for (const { fresh, written } of returning) {
    const slots = slotsById(settling.live.read(fresh));
    for (const id of written) if (slots.has(id)) setMark(builder.bytes, slots.get(id)!.at, false);
  }
}

function letEditsArrive(
  sides: Sides,
  parts: MigrationParts,
  ref: Held | undefined,
  fresh: Held | undefined,
  { parts: unwritten, inner }: Unwritten,
): Returning[] {
  const { actor, next } = sides;
  if (typeof ref !== "number" || typeof fresh !== "number") return [];
  if (actor.formOf(ref) !== next.objects.formOf(fresh)) return [];
  const first = next.objects.read(fresh);
  const present = slotsById(actor.read(ref));
  const [skipped, ids] =
    typeof unwritten === "number" ? [unwritten, undefined] : [0, new Set(unwritten)];
  const newer = first.slots.filter((slot) => ids?.has(idOf(slot)));
  const gained = first.slots.filter(
    (slot) =>
      slot.name !== "" && !present.has(idOf(slot)) && ids?.has(REMOVED + idOf(slot)) === false,
  );
  parts.replacements.arrivals.set(ref, {
    first,
    head: skipped > 0 ? first.items : [],
    skipped,
    gained,
    fresh: new Map(newer.map((slot) => [idOf(slot), slot])),
  });
  if (unwritten === 0) return [];
  const nested = new Map(inner);
  const written =
    ids === undefined ? [] : [...present.keys()].filter((id) => !ids.has(id) && !nested.has(id));
  return [
    { ref, fresh, written },
    ...inner.flatMap(([id, one]) =>
      letEditsArrive(sides, parts, present.get(id)?.value, slotsById(first).get(id)?.value, one),
    ),
  ];
}

/** Returns the parked objects that parked closures reach. These would keep the object whose content has moved. */
function capturedIn({ actor, writes }: Sides, back: readonly OldVariable[]): Set<Ref> {
  const reach = (refs: Iterable<Ref>): Set<Ref> => {
    const all = new Set(refs);
    for (const ref of all)
      for (const child of refsOf(actor.read(ref)))
        if (writes.numberOf(child) === undefined) all.add(child);
    return all;
  };
  const parked = reach(back.flatMap(({ value }) => (typeof value === "number" ? value : [])));
  return reach(parked.values().filter((ref) => actor.isCode(ref)));
}
