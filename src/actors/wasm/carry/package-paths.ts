/** Names an object of a package's top level, so that a later version of the program can find it. */
import { crc32 } from "node:zlib";
import * as z from "zod";
import { RUNTIME } from "../heap/heap.ts";
import { classAround, sourceOf, type Version } from "./code-matches.ts";
import { builtInsOf } from "./first-objects.ts";
import { formOf } from "./form-changes.ts";
import { hasObjectKey, type Held, idOf, type Item, type Ref, slotsById } from "./items.ts";
import { pathOf, type Place, upFrom } from "./places.ts";
import { sourcesOf } from "./sources.ts";

export const packagePathSchema = z.object({
  /** The id of the variable, or "" for the global object. */
  variable: z.string(),
  /** The ids of the slots, or the indexes of the items, that lead from its cell to the object. */
  steps: z.array(z.string().or(z.int())),
  /** Tells the object from one that an updated package has in its place. */
  checksum: z.int(),
  /** The path as messages show it. */
  text: z.string(),
});
export type PackagePath = z.infer<typeof packagePathSchema>;

export class PackagePaths {
  readonly #version: Version;
  readonly #items = new Map<Ref, Item>();
  #cells: ReadonlyMap<string, Ref> | undefined;

  /** Takes a first state. */
  constructor(version: Version) {
    this.#version = version;
  }

  /** Returns undefined if a step to the object has no name, such as a prototype or a key that is an object. */
  pathOf(ref: Ref, place: Place): PackagePath | undefined {
    const steps = [...upFrom(place)]
      .flatMap(({ step }) => (typeof step === "object" ? idOf(step) : (step ?? [])))
      .toReversed();
    const variable = place.root.variable?.id ?? "";
    const hasAddress = steps.some((step) => String(step).startsWith("entry@"));
    const found = hasAddress ? undefined : this.#follow(variable, steps);
    if (found?.ref !== ref) return undefined;
    return { variable, steps, checksum: found.checksum, text: pathOf(place) };
  }

  find({ variable, steps, checksum }: PackagePath): Ref | undefined {
    const found = this.#follow(variable, steps);
    return found?.checksum === checksum ? found.ref : undefined;
  }

  #follow(
    variable: string,
    steps: PackagePath["steps"],
  ): { ref: Ref; checksum: number } | undefined {
    const { objects } = this.#version;
    this.#cells ??= new Map([
      ["", builtInsOf(objects)[0]!],
      ...objects.scopes.variables().map(({ id, cell }) => [id, cell] as const),
    ]);
    let [ref, checksum]: [Held | undefined, number] = [this.#cells.get(variable), 0];
    for (const step of steps) {
      if (typeof ref !== "number") return undefined;
      const item = this.#read(ref);
      ref = typeof step === "number" ? item.items[step] : slotsById(item).get(step)?.value;
      // An index alone does not identify a row.
      if (typeof step === "number" && typeof ref === "number")
        checksum = crc32(this.#describe(ref, true), checksum);
    }
    if (typeof ref !== "number") return undefined;
    return { ref, checksum: crc32(this.#describe(ref, false), checksum) };
  }

  #read(ref: Ref): Item {
    return this.#items.getOrInsertComputed(ref, () => this.#version.objects.read(ref));
  }

  /** Returns the class and the slots of an object, and the code of a function or of a prototype's class. */
  #describe(ref: Ref, withValues: boolean): string {
    const { objects, program } = this.#version;
    const item = this.#read(ref);
    const slots = [...slotsById(item)].filter(([, slot]) => !hasObjectKey(slot));
    const maker = slotsById(item).get("field.constructor")?.value;
    const source = sourceOf(
      this.#version,
      objects.bytecodeOf(typeof maker === "number" ? maker : ref),
    );
    // Each release may change the runtime's code.
    if (source?.origin === RUNTIME) return "";
    const shown = (value: Held): unknown =>
      withValues && typeof value !== "number" ? objects.show(value) : formOf(objects, value);
    // The interpreter makes some fields of a function only when they are read.
    const parts = source
      ? sourcesOf(program).stemsOf(classAround(source) ?? source)
      : slots.map(([id, { value }]) => [id, shown(value)]);
    return JSON.stringify([item.id, parts]);
  }
}
