/**
 * An edit may remove a variable or field to which handlers have only assigned its first value, such as an opt-out that equals the
 * default. The path and the value are noted, so that a rollback can bring the assignment back. A later version with that path starts
 * from scratch.
 */
import { PROPERTY_FLAG } from "../heap/quickjs-layout.ts";
import type { Copier } from "./copier.ts";
import { type Held, idOf, type Plain, type Slot, slotsById } from "./items.ts";
import { noteIn, setNote } from "./parking.ts";
import { type Place, upFrom } from "./places.ts";
import type { Sides } from "./sides.ts";

const NOTE = "<assigned>";
/** Separates the id of a variable and those of the slots in it. */
const SEPARATOR = "\0";

/** Takes the places of the assignments that this edit removes. Call it before any object of the new memory changes. */
export function carryRemovedAssignments(
  sides: Sides,
  copier: Copier,
  removed: readonly Place[],
): void {
  const { actor, builder, names } = sides;
  const notes = new Map<string, Plain>();
  const earlier = noteIn(actor, NOTE);
  for (const { key, value } of typeof earlier === "number" ? actor.read(earlier).slots : []) {
    const path = actor.text(key);
    if (path === undefined || typeof value === "number") continue;
    const slot = slotAt(sides, path);
    if (slot === undefined) notes.set(path, value);
    else if (names.changes.isRollback && isAssignable(slot))
      builder.store(slot.at, copier.plain(value));
  }
  for (const place of removed) {
    const [path, { value }] = [pathTo(place), place.step as Slot];
    if (path !== undefined && typeof value !== "number") notes.set(path, value);
  }
  if (notes.size === 0) return;
  const map = builder.run("() => new Map()");
  for (const [path, value] of notes)
    builder.change(map, "put", builder.string(path), copier.plain(value));
  setNote(sides, NOTE, map);
}

/** Undefined if the path has an index or an object as a key, which may mean another row in another version. */
function pathTo(place: Place): string | undefined {
  const steps = [...upFrom(place)].slice(0, -1).map(({ step }) => step);
  const isNamed = (step: Place["step"]): step is Slot =>
    typeof step === "object" && step.name !== "";
  if (place.root.variable === undefined || !steps.every(isNamed)) return undefined;
  return [place.root.variable.id, ...steps.toReversed().map(idOf)].join(SEPARATOR);
}

function slotAt({ next: { objects } }: Sides, path: string): Slot | undefined {
  const [variable, ...ids] = path.split(SEPARATOR);
  let holder: Held | undefined = objects.scopes.variables().find(({ id }) => id === variable)?.cell;
  let slot: Slot | undefined;
  for (const id of ids) {
    slot = typeof holder === "number" ? slotsById(objects.read(holder)).get(id) : undefined;
    holder = slot?.value;
  }
  return slot;
}

function isAssignable({ kind, flags, value, at }: Slot): boolean {
  const isWritable = kind !== "field" || (flags & PROPERTY_FLAG.writable) !== 0;
  return typeof value !== "number" && at !== 0 && isWritable;
}
