/**
 * Notes which parts of a variable no handler has written, when a rollback parks it. The first values that tell this are gone when
 * a later version gets the variable back.
 */
import * as z from "zod";
import { AUTHOR } from "../heap/heap.ts";
import { outlineOf } from "../heap/program-outline.ts";
import {
  CONTAINERS,
  hasObjectKey,
  type Held,
  isOrdered,
  type Item,
  type Ref,
  refsOf,
  slotsById,
} from "./items.ts";
import type { Objects } from "./objects.ts";
import type { Sides } from "./sides.ts";
import { deletedIds } from "./tombstones.ts";
import type { OldVariable } from "./variables.ts";
import { HEAD } from "./writes.ts";

/** Deeper objects count as written. */
export const DEPTH_MAX = 32;

/** Describes an object of the top level. All that it does not list counts as written. */
export interface Unwritten {
  /** The ids of the slots without data. */
  readonly slots: readonly string[];
  /** The unwritten slots whose objects have data. */
  readonly inner: readonly (readonly [id: string, Unwritten])[];
  /** The ids of the first slots that handlers have deleted. */
  readonly deleted: readonly string[];
  /** The number of first items. Null unless handlers have only appended. */
  readonly head: number | null;
  /** The ids of the ordered slots that are still in their first order. Handlers have added or moved the others. */
  readonly inOrder: readonly string[];
}

/** Marks a variable without data. It is parked only so that stored references find its objects again. */
export const CONSTANT = "constant";
export type ParkedParts = Unwritten | typeof CONSTANT | undefined;

const schema: z.ZodType<Unwritten> = z.lazy(() =>
  z.object({
    slots: z.array(z.string()),
    inner: z.array(z.tuple([z.string(), schema])),
    deleted: z.array(z.string()),
    head: z.int().nonnegative().nullable(),
    inOrder: z.array(z.string()),
  }),
);
const partsSchema = schema.or(z.literal(CONSTANT));

/** Returns undefined for an invalid text, so that the whole variable counts as written. Earlier releases park none. */
export function parseUnwritten(text: string): ParkedParts {
  try {
    return partsSchema.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}

/** Whether a value is a collection or an object of the author. Nothing is merged inside a package's object. */
export function isMergeable(objects: Objects, held: Held | undefined): held is Ref {
  return (
    typeof held === "number" &&
    CONTAINERS.includes(objects.classId(held)) &&
    (objects.originOf(held) ?? AUTHOR) === AUTHOR
  );
}

/** Takes a variable that is not parked yet. Returns undefined if all of it counts as written. */
export function unwrittenOf(
  sides: Sides,
  { value, number: cell, root, name }: OldVariable,
): Unwritten | undefined {
  const { writes, actor, first } = sides;
  if (!isMergeable(actor, value) || writes.changes.has(cell!) || writes.assigned.has(cell!))
    return undefined;
  // A later version would draw other random numbers, so each slot keeps its parked value.
  const isRandom = outlineOf(first.program)
    .chance.get(root.variable!.file.path)
    ?.some(([of]) => of === name);
  const withData = leadingToData(sides, value);
  const isClean = (held: Held): boolean =>
    !isRandom && (typeof held !== "number" || !withData.has(held));
  const seen = new Set<Ref>();
  const describe = (ref: Held, depth: number): Unwritten | undefined => {
    if (!isMergeable(actor, ref) || seen.has(ref) || depth > DEPTH_MAX) return undefined;
    const number = writes.numberOf(ref);
    if (number === undefined) return undefined;
    seen.add(ref);
    const change = writes.changes.get(number);
    const { was = actor.read(ref), written = new Set(), hasHead = true } = change ?? {};
    const [now, assigned] = [change?.now ?? was, new Set(writes.assigned.get(number))];
    const { length } = was.items;
    const unwritten = [...slotsById(now)].filter(
      ([id, slot]) => !written.has(id) && !assigned.has(id) && !hasObjectKey(slot),
    );
    return {
      slots: unwritten.flatMap(([id, slot]) => (isClean(slot.value) ? id : [])),
      inner: unwritten.flatMap(([id, slot]) => {
        const inner = isClean(slot.value) ? undefined : describe(slot.value, depth + 1);
        return inner === undefined ? [] : [[id, inner] as const];
      }),
      deleted: deletedIds(actor, was, now),
      head:
        hasHead && !assigned.has(HEAD) && now.items.slice(0, length).every(isClean) ? length : null,
      inOrder: idsInOrder(was, now),
    };
  };
  return describe(value, 0);
}

/** An entry whose key is an object has another id in each memory, so it can't stay in its place. */
function idsInOrder(was: Item, now: Item): string[] {
  const positions = new Map([...slotsById(was).keys()].map((id, at) => [id, at]));
  const ids: string[] = [];
  let last = -1;
  for (const [id, slot] of slotsById(now)) {
    if (!isOrdered(now, slot)) continue;
    const at = positions.get(id) ?? -1;
    if (at <= last || hasObjectKey(slot)) break;
    ids.push(id);
    last = at;
  }
  return ids;
}

/** Returns the first objects in a value from which a write can be reached. A closure counts, because a new one would lack the data. */
function leadingToData({ actor, writes }: Sides, value: Ref): Set<Ref> {
  const ofVariables = new Set(actor.scopes.variables().map(({ cell }) => cell));
  const parents = new Map<Ref, Ref[]>([[value, []]]);
  const found = new Set<Ref>();
  for (const ref of parents.keys()) {
    const number = writes.numberOf(ref);
    if (number === undefined) continue;
    if ([writes.dirty, writes.assigned, writes.locked].some((one) => one.has(number)))
      found.add(ref);
    for (const child of refsOf(actor.read(ref)))
      if (!ofVariables.has(child)) parents.getOrInsert(child, []).push(ref);
  }
  for (const ref of found) for (const parent of parents.get(ref)!) found.add(parent);
  return found;
}
