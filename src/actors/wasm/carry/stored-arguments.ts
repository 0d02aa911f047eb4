/** Notices when the arguments that `bind` or a timer has stored would reach other parameters in the new code. */
import { AUTHOR } from "../heap/heap.ts";
import { sourceOf } from "./code-matches.ts";
import type { Held } from "./items.ts";
import type { Sides } from "./sides.ts";

/** Takes a function of the actor, and the number of its stored arguments. Returns the end of the sentence "PATH is …". */
export function movedArgument(
  { first, actor, next, pairs }: Sides,
  code: Held | undefined,
  count: number,
): string | undefined {
  const bytecode = typeof code === "number" && count > 0 ? actor.bytecodeOf(code) : 0;
  if (bytecode === 0 || actor.scopes.codeOf(bytecode).origin !== AUTHOR) return undefined;
  const old = sourceOf(first, bytecode)?.parameters.slice(0, count) ?? [];
  const fresh = sourceOf(next, pairs.code.of(bytecode) ?? 0)?.parameters ?? [];
  const moved = old.find((name, i) => name !== "" && name !== fresh[i] && fresh.includes(name));
  return (
    moved &&
    `a call with an argument for ${moved}, which the new code moves. Add parameters at the end`
  );
}
