/**
 * Keeps a first key deleted over versions that lack it. While a version has the key, its absence shows the deletion. Otherwise the object
 * has the id of the slot in a private field, which no program can see. That field also notes the removed fields that handlers had only
 * assigned their first values, so that a rollback can bring the assignments back.
 */
import { AUTHOR } from "../heap/heap.ts";
import { PROPERTY_FLAG, TOMBSTONES } from "../heap/quickjs-layout.ts";
import { setMark } from "../heap/write-marks.ts";
import { own } from "./builder.ts";
import { type Item, type Slot, slotsById } from "./items.ts";
import type { Objects } from "./objects.ts";
import type { PlacerParts } from "./placer.ts";
import { placeIn } from "./places.ts";
import { IN_MIGRATION } from "./report.ts";
import type { Sides } from "./sides.ts";
import { removeSlot } from "./slot-changes.ts";
import { HEAD } from "./writes.ts";

/** Begins the id of such an assigned field. */
const ASSIGNED = "=";

export function hasTombstones({ key, name }: Slot): boolean {
  return key !== undefined && name === TOMBSTONES;
}

/** Returns the ids of the first slots that handlers have deleted, in this version or in earlier ones. */
export function deletedIds(actor: Objects, was: Item, now: Item): string[] {
  const earlier = actor.text(now.slots.find(hasTombstones)?.value) ?? "[]";
  const first = [...slotsById(was)].flatMap(([id, { key }]) => (typeof key === "number" ? [] : id));
  const all = new Set([...(JSON.parse(earlier) as string[]), ...first]);
  return [...all].filter((id) => !slotsById(now).has(id));
}

/** Call it before the written slots are placed, because a rename may give one of them the name of a deleted one. */
export function carryTombstones(
  { actor, writes, pairs, builder, report, names }: Sides,
  { edits, manifests, owners }: PlacerParts,
): void {
  for (const number of new Set([...writes.changes.keys(), ...writes.assigned.keys()])) {
    const [home, change] = [writes.placeOf(number), writes.changes.get(number)];
    const ids = change === undefined ? [] : deletedIds(actor, change.was, change.now);
    const assigned = writes.assigned.get(number) ?? [];
    if (ids.length + assigned.length === 0) continue;
    if (home.root.origin !== AUTHOR || pairs.of(number) === 0) continue;
    if (manifests.isDropped(home) || owners.of(placeIn(home, writes.refOf(number), 0))) continue;
    const [{ slots, gained, fresh }, target] = [edits.of(number), own(pairs.of(number))];
    const arriving = new Set(gained);
    const absent = assigned
      .filter((id) => id !== HEAD && !slots.has(id) && change?.written.has(id) !== true)
      .map((id) => ASSIGNED + id);
    for (const id of ids.filter((one) => !slots.has(one))) {
      const isAssigned = id.startsWith(ASSIGNED);
      const slot = slotsById(fresh).get(isAssigned ? id.slice(ASSIGNED.length) : id);
      if (slot === undefined) absent.push(id);
      else if (isAssigned) {
        if (names.changes.isRollback) setMark(builder.bytes, slot.at, false);
      } else if (arriving.has(slot)) {
        const place = placeIn(home, writes.refOf(number), slot);
        if (manifests.isDroppedField(place)) continue;
        removeSlot(builder, target, slot);
        if (slot.kind !== "entry" && builder.hasOwn(target, slot.name))
          report.conflict(
            place,
            `was deleted by a handler, and the new code seals its object${IN_MIGRATION}`,
          );
      }
    }
    if (absent.length === 0) continue;
    const [key, text] = [builder.symbol(TOMBSTONES, "private"), JSON.stringify(absent)];
    builder.define(target, key, builder.string(text), PROPERTY_FLAG.configurable);
  }
}
