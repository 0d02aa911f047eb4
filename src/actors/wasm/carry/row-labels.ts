/** Tells the system prompt of a conversation from the other first items of a list. */
import type { FirstState } from "./first-states.ts";
import type { Held, Item } from "./items.ts";
import type { Objects } from "./objects.ts";
import { contentOf } from "./rows.ts";

const PROMPT_ROLE = /^(system|developer|SystemMessage)$/;
const PROMPT = "prompt";

/** Returns a text that is equal for two system prompts, and for values that look alike. Undefined for functions. */
export function labelOf(objects: Objects, item: Held | undefined): string | undefined {
  if (typeof item !== "number") return item && objects.show(item);
  if (objects.isCode(item)) return undefined;
  const { prototype, items } = objects.read(item);
  const { name } = objects.classOf(prototype);
  // A row with `content` or `text` is a message, whose `type` may be its role.
  const type =
    (objects.field(item, "content") ?? objects.field(item, "text")) && objects.field(item, "type");
  const role = objects.text(objects.field(item, "role") ?? type ?? items[0]);
  return [role ?? "", name].some((one) => PROMPT_ROLE.test(one))
    ? PROMPT
    : name + contentOf(objects, item);
}

/**
 * Whether a first list has objects that stand elsewhere too, as in `picked = [ALL[0]]`, and begins with no system prompt. A handler
 * that puts these objects in the list again has chosen them.
 */
export function isSelection({ objects, index }: FirstState, { items }: Item): boolean {
  const isShared = (row: Held): boolean =>
    typeof row === "number" && index.holdersOf(index.numbers.get(row)!).length > 1;
  return items.some(isShared) && labelOf(objects, items[0]) !== PROMPT;
}
