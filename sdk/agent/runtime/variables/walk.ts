/** Visits all values that variables contain. It needs little memory: it does not remember objects that contain no others. */
import * as contents from "./contents.ts";
import { contentOf, hasIdentity, isObject, kindOf } from "./contents.ts";
import { step } from "./paths.ts";
import { Uncarried } from "./uncarried.ts";

export interface Place {
  /** The place of the object that contains the value; undefined for a variable. */
  readonly parent: Place | undefined;
  /** Name of the variable, or the key or index in the parent. */
  readonly key: unknown;
  readonly isOfMap: boolean;
  readonly value: unknown;
}

const STEPS_MAX = 12;

export function pathOf(place: Place): { readonly variable: string; readonly path: string } {
  const steps: string[] = [];
  let at = place;
  for (; at.parent !== undefined; at = at.parent) steps.push(step(at.key, at.isOfMap));
  const variable = at.key as string;
  return {
    variable,
    path:
      variable +
      steps.reverse().slice(0, STEPS_MAX).join("") +
      (steps.length > STEPS_MAX ? "…" : ""),
  };
}

/** Calls `visit` for each place with an object or function. It returns false if the value's content is of no interest. */
export function walk(
  variables: Iterable<readonly [string, unknown]>,
  results: ReadonlyMap<unknown, unknown>,
  visit: (place: Place) => boolean,
): void {
  const seen = new Set<unknown>();
  const open: Iterator<Place>[] = [];
  const enter = (place: Place): void => {
    const { value } = place;
    if (!hasIdentity(value) || !visit(place) || seen.has(value) || value instanceof Uncarried)
      return;
    const kind = kindOf(value);
    if (isObject(value) && contents.lineageOfObject(value).origin === "package") return;
    if (kind > contents.CODE && !results.has(value)) return;
    const content = results.has(value)
      ? { items: [results.get(value)], fields: [] }
      : contentOf(value, kind, false);
    if (!content.items.some(hasIdentity) && !content.fields.some(hasIdentity)) return;
    seen.add(value);
    open.push(placesIn(place, content, kind === contents.MAP));
  };
  for (const [key, value] of variables) {
    enter({ parent: undefined, key, isOfMap: false, value });
    while (open.length > 0) {
      const next = open.at(-1)!.next();
      if (next.done === true) open.pop();
      else enter(next.value);
    }
  }
}

function* placesIn(
  parent: Place,
  { items, fields }: contents.Content,
  isOfMap: boolean,
): Generator<Place> {
  for (let at = 0; at < items.length; at++) {
    const value = items[at];
    if (hasIdentity(value)) yield { parent, key: isOfMap ? items[at & ~1] : at, isOfMap, value };
  }
  for (let at = 1; at < fields.length; at += 2) {
    if (hasIdentity(fields[at]))
      yield { parent, key: fields[at - 1], isOfMap: false, value: fields[at] };
  }
}
