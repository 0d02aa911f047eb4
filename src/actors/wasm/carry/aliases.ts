/** Refuses an edit that gives a place an object of its own, where it has shared one that has data. */
import { AUTHOR } from "../heap/heap.ts";
import { slotsById } from "./items.ts";
import type { PlacerParts } from "./placer.ts";
import { pathOf, placeIn } from "./places.ts";
import { variableOf } from "./report.ts";
import type { Sides } from "./sides.ts";

/** Call it after the writes are placed. No memory tells through which of the places a handler has written. */
export function refuseSplitAliases(
  { first, writes, pairs, report }: Sides,
  { edits, manifests, owners }: PlacerParts,
): void {
  for (const shared of writes.dirty) {
    const [ref, home] = [first.index.refs[shared]!, writes.placeOf(shared)];
    if (!report.kept.has(variableOf(home)) || edits.isDefinition(shared)) continue;
    for (const holder of first.index.holdersOf(shared)) {
      if (
        holder === writes.parentOf(shared) ||
        writes.refOf(holder) === 0 ||
        pairs.of(holder) === 0
      )
        continue;
      const { was, slots, edited } = edits.of(holder);
      for (const id of edited) {
        const [slot, fresh] = [slotsById(was).get(id)!, slots.get(id)?.value];
        if (slot.value !== ref || typeof fresh !== "number" || pairs.hasPredecessor(fresh))
          continue;
        const place = placeIn(writes.placeOf(holder), writes.refOf(holder), slot);
        const isOpen =
          writes.changes.get(holder)?.written.has(id) !== true && !manifests.isDropped(place);
        if (isOpen && place.root.origin === AUTHOR && owners.of(place) === undefined)
          report.conflict(
            place,
            `has the data of ${pathOf(home)}, and the edit gives it another object`,
            holder,
          );
      }
    }
  }
}
