/** Finds objects that stand for enums, such as `const Folder = { Inbox: 0, Sent: 1 } as const`. */
import type { AnyNode } from "acorn";
import type { EnumMember } from "../heap/program-outline.ts";
import { keyName, nameOf } from "./node-names.ts";

const NAME_OF_TYPE = /^[A-Z][a-z]/;
const NAME_OF_MEMBER = /^[A-Z]/;

/** The names and the numbers in a row tell such an object from a table, whose values may be edited. */
export function membersIn(node: AnyNode, file: string): EnumMember[] {
  if (node.type !== "VariableDeclarator" || !NAME_OF_TYPE.test(nameOf(node.id))) return [];
  const { init } = node;
  const isFrozen = init?.type === "CallExpression" && nameOf(init.callee) === "freeze";
  const object = isFrozen ? init.arguments[0] : init;
  const properties = object?.type === "ObjectExpression" ? object.properties : [];
  const members = properties.flatMap((one) =>
    one.type === "Property" && one.value.type === "Literal" && typeof one.value.value === "number"
      ? { name: keyName(one.key, one.computed), value: one.value.value }
      : [],
  );
  const isEnum = members.every(
    ({ name, value }, i) => NAME_OF_MEMBER.test(name) && value === members[0]!.value + i,
  );
  return isEnum && members.length === properties.length && members.length > 1
    ? members.map(({ name, value }) => [`${nameOf(node.id)}.${name}`, String(value), file])
    : [];
}
