/** Finds the places in which functions write elements, as with `bytes[i]++` or `bytes.fill(0)`. */
import type { AnyNode, MemberExpression } from "acorn";
import { withoutNumber } from "../heap/program-outline.ts";
import { declarationOf } from "./expression-forms.ts";
import { nameOf } from "./node-names.ts";

const MAKER = /^((New|Object|Array)Expression|from|of|parse|slice|map)$/;

/** Returns the name of the variable or field. `way` leads from a statement of the bundle to the member. */
export function elementWriteIn(
  member: MemberExpression,
  way: readonly AnyNode[],
): string | undefined {
  const parent = way.at(-2);
  const isWrite = member.computed
    ? parent?.type === "UpdateExpression" ||
      (parent?.type === "AssignmentExpression" && parent.left === member)
    : /^(set\w*|fill|copyWithin|sort|reverse)$/.test(nameOf(member));
  const start = isWrite ? way.findLastIndex((one) => "params" in one) : -1;
  if (start < 0) return undefined;
  const { object } = member;
  if (object.type !== "Identifier") return nameOf(object);
  // A function that fills an object that it has just made is building a table. Any other name may be that of a variable or a field.
  const { init } = declarationOf(object, way.slice(start)) ?? {};
  const maker = init?.type === "CallExpression" ? nameOf(init.callee) : init?.type;
  return MAKER.test(maker ?? "") ? undefined : withoutNumber(object.name);
}
