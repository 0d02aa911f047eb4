/** Reads the private field in which an object has its tombstones. See tombstones.ts. */
import * as z from "zod";
import { TOMBSTONES } from "../heap/quickjs-layout.ts";
import { parseRecord } from "./hidden-fields.ts";
import { type Item, type Slot, slotsById } from "./items.ts";
import type { Objects } from "./objects.ts";

const idsSchema = z.array(z.string());
/** Marks the items or bytes as written. No slot has this id. */
export const WHOLE = "whole";

export function hasTombstones({ key, name }: Slot): boolean {
  return key !== undefined && name === TOMBSTONES;
}

/** Whether the items or bytes of an object stay written, although the first ones of this version may have become the same. */
export function isKeptWhole(actor: Objects, now: Item): boolean {
  return recordedIds(actor, now).includes(WHOLE);
}

function recordedIds(actor: Objects, { slots }: Item): string[] {
  return parseRecord(idsSchema, actor.text(slots.find(hasTombstones)?.value)) ?? [];
}

/** Returns the ids of the first slots that handlers have deleted, in this version or in earlier ones. */
export function deletedIds(actor: Objects, was: Item, now: Item): string[] {
  const first = [...slotsById(was)].flatMap(([id, { key }]) => (typeof key === "number" ? [] : id));
  const all = new Set([...recordedIds(actor, now), ...first]);
  return [...all].filter((id) => !slotsById(now).has(id));
}
