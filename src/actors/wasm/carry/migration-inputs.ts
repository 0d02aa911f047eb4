/**
 * Judges whether a plain value that a migration has assigned may come from a handler's write. The host does not see how a migration
 * computes, so it compares the value with those that the migration could read.
 */
import { type Held, idOf, type Plain } from "./items.ts";
import type { Objects } from "./objects.ts";
import type { Sides } from "./sides.ts";
import type { OldVariable } from "./variables.ts";
import { HEAD } from "./writes.ts";

/** A longer text, such as a prompt, is no result of a conversion. */
const CONVERTED_LENGTH_MAX = 40;
/** Matches the result of `show` for texts and numbers. Other values, and "", 0 and 1, are too common to tell where they come from. */
const DISTINCTIVE = /^(string:.|number:(?![01]$))/s;

/** The results of `show`, with the names of the variables and fields that have each. */
type Values = Map<string, Set<string>>;

export class MigrationInputs {
  readonly #written: Values = new Map();
  readonly #unwritten: Values = new Map();
  #hasData = false;

  /** Takes the variables that migrations have used. */
  constructor({ actor, writes }: Sides, variables: readonly OldVariable[]) {
    const seen = [new Set<Held>(), new Set<Held>()] as const;
    const left = variables.map(({ name, value, number }): [string, Held, boolean] => [
      name,
      value,
      number === undefined || writes.changes.has(number) || writes.assigned.has(number),
    ]);
    for (let next; (next = left.pop());) {
      const [name, held, isWritten] = next;
      this.#hasData ||= isWritten;
      if (typeof held !== "number") {
        const values = isWritten ? this.#written : this.#unwritten;
        values.getOrInsertComputed(actor.show(held), () => new Set()).add(name);
      } else if (!seen[isWritten ? 1 : 0].has(held)) {
        seen[isWritten ? 1 : 0].add(held);
        const number = writes.numberOf(held);
        // A handler may also have deleted something, or changed the variables of a closure.
        this.#hasData ||= writes.dirty.has(number ?? -1);
        if (actor.isCode(held)) continue;
        const { slots, items } = actor.read(held);
        const isWhole = isWritten || number === undefined;
        for (const slot of slots)
          for (const one of slot.kind === "entry" ? [slot.key!, slot.value] : [slot.value])
            left.push([slot.name, one, isWhole || writes.isWritten(number, idOf(slot))]);
        const head =
          isWhole || writes.isWritten(number, HEAD)
            ? 0
            : (writes.changes.get(number)?.was.items ?? items).length;
        for (const [i, item] of items.entries()) left.push([name, item, i >= head]);
      }
    }
  }

  /** `isNew` is true for a place that the old version lacks. In any other, an unknown value is taken for the conversion of the old one. */
  mayBeData(objects: Objects, value: Plain, isNew: boolean): boolean {
    if (!this.#hasData) return false;
    const shown = objects.show(value);
    if (this.#written.has(shown) || !DISTINCTIVE.test(shown)) return true;
    const isShort = (objects.text(value) ?? "").length <= CONVERTED_LENGTH_MAX;
    return isNew && isShort && !this.#unwritten.has(shown);
  }

  /** Whether only unwritten places have had this name and value, as `debug` in `{ n: v.n, debug: v.debug }`. */
  isMovedUnwritten(objects: Objects, name: string, value: Plain): boolean {
    const shown = objects.show(value);
    const isIn = (values: Values): boolean => values.get(shown)?.has(name) === true;
    return isIn(this.#unwritten) && !isIn(this.#written);
  }
}
