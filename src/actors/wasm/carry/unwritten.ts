/**
 * Notes which parts of a variable no handler has written, when a rollback parks it. The first values that tell this are gone when
 * a later version gets the variable back.
 */
import * as z from "zod";
import { AUTHOR } from "../heap/heap.ts";
import { CONTAINERS, type Held, type Ref, refsOf, slotsById } from "./items.ts";
import type { Objects } from "./objects.ts";
import type { Sides } from "./sides.ts";
import { deletedIds } from "./tombstones.ts";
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
}

const schema: z.ZodType<Unwritten> = z.lazy(() =>
  z.object({
    slots: z.array(z.string()),
    inner: z.array(z.tuple([z.string(), schema])),
    deleted: z.array(z.string()),
    head: z.int().nonnegative().nullable(),
  }),
);

/** Returns undefined for an invalid text, so that the whole variable counts as written. Earlier releases park none. */
export function parseUnwritten(text: string): Unwritten | undefined {
  try {
    return schema.parse(JSON.parse(text));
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

/** Takes the value of a variable and the number of its cell. Returns undefined if all of it counts as written. */
export function unwrittenOf(sides: Sides, value: Held, cell: number): Unwritten | undefined {
  const { writes, actor } = sides;
  if (typeof value !== "number" || writes.changes.has(cell) || writes.assigned.has(cell))
    return undefined;
  const withData = leadingToData(sides, value);
  const isClean = (held: Held): boolean => typeof held !== "number" || !withData.has(held);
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
    const unwritten = [...slotsById(now)].filter(([id]) => !written.has(id) && !assigned.has(id));
    return {
      slots: unwritten.flatMap(([id, slot]) => (isClean(slot.value) ? id : [])),
      inner: unwritten.flatMap(([id, slot]) => {
        const inner = isClean(slot.value) ? undefined : describe(slot.value, depth + 1);
        return inner === undefined ? [] : [[id, inner] as const];
      }),
      deleted: deletedIds(actor, was, now),
      head:
        hasHead && !assigned.has(HEAD) && now.items.slice(0, length).every(isClean) ? length : null,
    };
  };
  return describe(value, 0);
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
