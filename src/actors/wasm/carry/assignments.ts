/** Takes the slots that handlers have assigned the value that they had. Only the marks in the memory show them. */
import { AUTHOR } from "../heap/heap.ts";
import { setMark } from "../heap/write-marks.ts";
import { slotAddressOf, slotsById } from "./items.ts";
import type { PlacerParts } from "./placer.ts";
import { placeIn } from "./places.ts";
import type { Sides } from "./sides.ts";
import { sourcesOf } from "./sources.ts";
import { HEAD } from "./writes.ts";

/**
 * Such a slot counts as written if the edit changes it. Otherwise it only keeps its mark, for later edits. The objects of packages are
 * left out, because they are never merged.
 */
export function takeEqualAssignments(
  { first, next, writes, pairs, builder, names }: Sides,
  { edits, owners, manifests }: PlacerParts,
): void {
  for (const [number, ids] of writes.assigned) {
    const home = writes.placeOf(number);
    if (home.root.origin !== AUTHOR || manifests.isDropped(home)) continue;
    for (const id of owners.of(placeIn(home, writes.refOf(number), 0)) === undefined ? ids : []) {
      if (pairs.of(number) === 0) {
        // A later version may have the object again. A whole variable is parked with its marks.
        if (names.changes.isRollback && pairs.successors.has(home.root.variable?.id ?? ""))
          writes.force(number, id);
        continue;
      }
      const { was, fresh, slots, edited, isListEdited } = edits.of(number);
      const slot = slots.get(id);
      // A field that the edit removes is no longer of use, unless a rollback removes it or the new code still assigns it. An entry is
      // data, and so is a key that the code has only computed.
      const old = slotsById(was).get(id);
      const isKey = (): boolean =>
        old?.kind === "field" &&
        (!sourcesOf(first.program).members.has(old.name) ||
          sourcesOf(next.program).assignedMembers.has(old.name));
      const isUsed =
        slot !== undefined || old?.kind === "entry" || names.changes.isRollback || isKey();
      if (id === HEAD ? isListEdited : isUsed && edited.has(id)) writes.force(number, id);
      else if (slot !== undefined) setMark(builder.bytes, slot.at, false);
      else if (id === HEAD)
        for (const item of fresh.items) setMark(builder.bytes, slotAddressOf(item), false);
    }
  }
}
