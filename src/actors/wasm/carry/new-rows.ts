/** Finds the new first rows of a list that a handler has already put there. */
import type { Edit } from "./edits.ts";
import type { Held, Item } from "./items.ts";
import type { Objects } from "./objects.ts";
import { contentOf, identifiersOf } from "./rows.ts";
import type { Sides } from "./sides.ts";

const PROMPT_ROLE = /^(system|developer|SystemMessage)$/;

/** Whether a list that was empty at first begins with its new first items, because the edit has moved them out of a handler. */
export function hasNewHead({ actor, next }: Sides, { was, fresh }: Edit, now: Item): boolean {
  const textOf = (objects: Objects, item: Held | undefined): string | undefined =>
    typeof item === "number" ? contentOf(objects, item) : item && objects.show(item);
  return (
    was.items.length === 0 &&
    fresh.items.length > 0 &&
    fresh.items.every((item, i) => textOf(next.objects, item) === textOf(actor, now.items[i]))
  );
}

/** Takes a list that handlers have only appended to. Returns the problem of putting its new first items before theirs, if there is one. */
export function twinRowsIn(
  { first, actor, next }: Sides,
  { was, fresh }: Edit,
  now: Item,
): string | undefined {
  const appended = now.items.slice(was.items.length);
  if (
    was.items.length === 0 &&
    isPrompt(actor, appended[0]) &&
    isPrompt(next.objects, fresh.items[0])
  )
    return "begins with a handler's system prompt, and the edit puts another one before it";
  const added = identifiersOf(next.objects, fresh.items).difference(
    identifiersOf(first.objects, was.items),
  );
  const [taken] = added.size === 0 ? [] : identifiersOf(actor, appended).intersection(added);
  return (
    taken &&
    `has a handler's row with the same ${taken.split(" ", 1)[0]!} as a row that the edit adds`
  );
}

function isPrompt(objects: Objects, item: Held | undefined): boolean {
  if (typeof item !== "number") return false;
  const { name } = objects.classOf(objects.read(item).prototype);
  return PROMPT_ROLE.test(objects.text(objects.field(item, "role")) ?? name);
}
