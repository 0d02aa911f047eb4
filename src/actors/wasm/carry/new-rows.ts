/** Finds the new first rows of a list that a handler has already put there. */
import type { Edit } from "./edits.ts";
import type { Held, Item } from "./items.ts";
import type { Objects } from "./objects.ts";
import { contentOf } from "./rows.ts";
import type { Sides } from "./sides.ts";

const PROMPT_ROLE = /^(system|developer|SystemMessage)$/;

/** Takes a list that handlers have only appended to. Returns the problem of putting its new first items before theirs, if there is one. */
export function twinRowsIn(
  { first, actor, next }: Sides,
  { was, fresh }: Edit,
  now: Item,
): string | undefined {
  const appended = now.items.slice(was.items.length);
  const head = was.items.length === 0 ? labelOf(next.objects, fresh.items[0]) : undefined;
  if (head !== undefined && head === labelOf(actor, appended[0]))
    return "begins with an item of a handler, and the edit puts one like it before it";
  const added = idsOf(next.objects, fresh.items).difference(idsOf(first.objects, was.items));
  return added.size === 0 || added.isDisjointFrom(idsOf(actor, appended))
    ? undefined
    : "has a handler's row with the same id as a row that the edit adds";
}

/** Returns a text that is equal for two system prompts, and for equal strings and records. */
function labelOf(objects: Objects, item: Held | undefined): string | undefined {
  if (typeof item !== "number") return objects.text(item);
  const { name } = objects.classOf(objects.read(item).prototype);
  if (PROMPT_ROLE.test(objects.text(objects.field(item, "role")) ?? name)) return "prompt";
  return name === "Object" ? contentOf(objects, item) : undefined;
}

function idsOf(objects: Objects, rows: readonly Held[]): Set<string> {
  const ids = rows.map((row) => objects.field(row, "id"));
  return new Set(ids.flatMap((id) => (typeof id === "object" ? objects.show(id) : [])));
}
