/** Programs of earlier releases have the bundler's names for some functions and classes, such as `_Cart`. Data may be stored under these. */
import { failUpgrade } from "./builder.ts";
import { type Held, type Ref, refsOf } from "./items.ts";
import { isOwn } from "./names.ts";
import type { Objects } from "./objects.ts";
import type { Sides } from "./sides.ts";
import { sourcesOf } from "./sources.ts";

/** Refuses to change a name that the actor has in its variables, or may have in its key-value state. */
export function requireSameNames(sides: Sides, hasState: boolean): void {
  const { first, next, actor, pairs, report } = sides;
  const variables = first.objects.scopes.variables().filter(isOwn);
  let words: ReadonlySet<string> | undefined;
  for (const { id, cell, name } of variables) {
    const successor = pairs.successors.get(id);
    if (successor === undefined || successor.name !== name) continue;
    const [was, is] = [nameIn(first.objects, cell), nameIn(next.objects, successor.cell)];
    if (was === undefined || is === undefined || was === is || stemOf(was) !== stemOf(is)) continue;
    const { nameOwners } = sourcesOf(first.program);
    const isRead = ["constructor", stemOf(was), `_${stemOf(was)}`].some((one) =>
      nameOwners.has(one),
    );
    const kept = actor.scopes.variables().filter((one) => isOwn(one) && report.kept.has(one.name!));
    words ??= wordsIn(
      actor,
      kept.map((one) => one.cell),
    );
    if ((hasState && isRead) || words.has(was))
      failUpgrade(
        `the name of ${name!} is "${was}" in the running code and "${is}" in the new code, and the actor may have data under it. Convert the data in a new migration, or keep the name: Object.defineProperty(${name!}, "name", { value: "${was}" })`,
      );
  }
}

const stemOf = (name: string): string => name.replaceAll(/^_|\d+$/g, "");

function nameIn(objects: Objects, cell: Ref): string | undefined {
  const value = objects.cellValue(cell);
  const isCode = typeof value === "number" && objects.isCode(value);
  return isCode ? objects.text(objects.field(value, "name")) : undefined;
}

/** Returns the words of the keys and strings in the data. A sentence is no key, so texts with spaces are left out. */
function wordsIn(objects: Objects, cells: readonly Ref[]): Set<string> {
  const [words, due] = [new Set<string>(), new Set(cells)];
  const add = (text: string | undefined): void => {
    for (const word of text?.includes(" ") === false ? text.split(/[^\w$]+/) : []) words.add(word);
  };
  const addValue = (held: Held): void => add(objects.text(held));
  for (const ref of due) {
    const item = objects.read(ref);
    for (const child of refsOf(item)) due.add(child);
    for (const held of item.items) addValue(held);
    for (const { kind, name, value } of objects.isCode(ref) ? [] : item.slots) {
      add(kind === "entry" || kind === "field" ? name : undefined);
      addValue(value);
    }
  }
  return words;
}
