/** Names an object of a package's top level, so that a later version of the program can find it. */
import * as z from "zod";
import { type Held, idOf, type Ref, slotsById } from "./items.ts";
import type { Objects } from "./objects.ts";
import { pathOf, upFrom } from "./places.ts";
import type { Sides } from "./sides.ts";

export const packagePathSchema = z.object({
  origin: z.string(),
  /** The id of the variable. */
  variable: z.string(),
  /** The ids of the slots, or the indexes of the items, on the way from its cell. */
  steps: z.array(z.string().or(z.int())),
  classId: z.int(),
  /** For messages. */
  text: z.string(),
});
export type PackagePath = z.infer<typeof packagePathSchema>;

/** Returns undefined if the way has a step without a name, such as a prototype or a key that is an object. */
export function packagePathOf({ writes, first }: Sides, number: number): PackagePath | undefined {
  const [place, ref] = [writes.placeOf(number), first.index.refs[number]!];
  const steps = [...upFrom(place)]
    .flatMap(({ step }) => (typeof step === "object" ? idOf(step) : (step ?? [])))
    .toReversed();
  const path = {
    origin: place.root.origin,
    variable: place.root.variable!.id,
    steps,
    classId: first.objects.classId(ref),
    text: pathOf(place),
  };
  const hasAddress = steps.some((step) => String(step).startsWith("entry@"));
  return !hasAddress && objectAt(first.objects, path) === ref ? path : undefined;
}

/** Takes a first state. */
export function objectAt(objects: Objects, path: PackagePath): Ref | undefined {
  const variable = objects.scopes.variables().find(({ id }) => id === path.variable);
  let held: Held | undefined = variable?.cell;
  for (const step of path.steps) {
    if (typeof held !== "number") return undefined;
    const item = objects.read(held);
    held = typeof step === "number" ? item.items[step] : slotsById(item).get(step)?.value;
  }
  return typeof held === "number" && objects.classId(held) === path.classId ? held : undefined;
}
