/** Looks through the imported variables for what this version can't use, and names it with its path. */
import * as contents from "./contents.ts";
import { isObject, NONE, setField } from "./contents.ts";
import { classOf } from "./classes.ts";
import type { Header } from "./export.ts";
import { slotsOf } from "./merge.ts";
import type { OldObject, OldObjects } from "./old-objects.ts";
import { parked } from "./program.ts";
import type { Report } from "./report.ts";
import { IS_REMADE, Uncarried } from "./uncarried.ts";
import { pathOf, type Place, walk } from "./walk.ts";

interface Origin {
  readonly file: string;
  readonly name: string;
  readonly base: unknown;
  readonly isParked: boolean;
}

export function findLosses(
  values: ReadonlyMap<string, unknown>,
  olds: OldObjects,
  results: ReadonlyMap<unknown, unknown>,
  report: Report,
  origins: readonly Origin[],
): void {
  const missing = (value: unknown): OldObject | undefined => {
    const old = typeof value === "function" ? olds.byValue.get(value) : undefined;
    return old?.isInPlace === false ? old : undefined;
  };
  /** Keeps a function or class for a later version. Returns false if that is not allowed or possible. */
  const park = (old: OldObject): boolean => {
    const origin = origins.find(({ base }) => base === old);
    if (origin === undefined || !(report.isRollback || origin.isParked)) return false;
    const isThere = [...parked.values()].includes(old.value);
    if (!isThere)
      parked.set(
        { file: origin.file, name: old.name!.replace(/.*:/, ""), initial: old.value },
        old.value,
      );
    return true;
  };
  const lose = (place: Place, what: string): void => {
    const { variable, path } = pathOf(place);
    report.lose(variable, "value", `${path} is ${what}`);
  };
  const visit = (place: Place): boolean => {
    const { value } = place;
    if (value instanceof Uncarried) {
      if (!leaveOut(place, value, olds)) lose(place, value.what);
      return false;
    }
    const code = missing(value);
    if (code !== undefined && !park(code))
      lose(
        place,
        `${code.name === undefined ? "a function" : `the function ${code.name}`}, which the new code lacks`,
      );
    const prototype = isObject(value) ? Reflect.getPrototypeOf(value) : null;
    const Class = prototype === null ? undefined : missing(classOf(prototype));
    if (Class?.name !== undefined && report.isDropped(Class.name))
      Reflect.setPrototypeOf(value as object, Reflect.getPrototypeOf(prototype!));
    else if (Class !== undefined && !park(Class))
      report.lose(Class.name ?? "without a name", "class", pathOf(place).path);
    const fresh = olds.freshOf(value);
    return fresh === undefined || (!fresh.isForeign && fresh.kind <= contents.CODE);
  };
  walk(values, results, visit);
  walk(
    [...parked].map(([{ name }, value]) => [name, value] as const),
    results,
    ({ value }) => {
      const prototype = isObject(value) ? Reflect.getPrototypeOf(value) : null;
      const old = missing(prototype === null ? value : classOf(prototype));
      if (old !== undefined) park(old);
      return true;
    },
  );
}

/** A local variable is dropped as `variable.local`, because the rest of the variable may have data that is to be kept. */
export function loseClosures(closures: Header["closures"], report: Report): void {
  for (const { name, local } of closures) {
    const whole = `${name}.${local}`;
    if (report.isDropped(whole) || report.isDropped(report.renamed(name))) continue;
    const text = `${local} is a variable in a closure, and the actor has changed it. Keep such state in top-level variables or a class`;
    if (report.isRollback) report.note(whole, `starts anew: ${text}`);
    else report.lose(whole, "value", text);
  }
}

/** Deletes a client that the actor has added to an object of the top level. Code that adds one usually looks for it first. */
function leaveOut(place: Place, { fate }: Uncarried, olds: OldObjects): boolean {
  const holder = place.parent?.value;
  const kind = olds.freshOf(holder)?.kind;
  if (fate !== IS_REMADE || (kind !== contents.OBJECT && kind !== contents.MAP)) return false;
  if (place.isOfMap) slotsOf(holder as object).set(place.key, NONE);
  else setField(holder as object, place.key, NONE);
  return true;
}
