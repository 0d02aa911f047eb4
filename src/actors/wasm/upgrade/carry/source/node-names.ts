/** Reads the names in a program's syntax tree, without the numbers that the bundler has appended. */
import type { AnyNode } from "acorn";
import { withoutNumber } from "../../../heap/program-outline.ts";

/** A longer string literal is not used as a name, because it is probably prose that the author may edit. */
const NAME_LENGTH_MAX = 40;

/** Matches the names of the runtime's wrappers of `await`. Each stands for its argument. */
export const RUNTIME_WRAPPER = /^[\u01c1\u01c2]$/;

/** Returns the last name in an expression such as `this.bus.on`, or "". */
export function nameOf(node: AnyNode | null | undefined): string {
  if (node?.type === "Identifier") return withoutNumber(node.name);
  if (node?.type === "MemberExpression") return keyName(node.property, node.computed);
  return node?.type === "Literal" &&
    typeof node.value === "string" &&
    node.value.length <= NAME_LENGTH_MAX
    ? JSON.stringify(node.value)
    : "";
}

export function keyName(key: AnyNode, isComputed: boolean): string {
  if (key.type === "Literal") return String(key.value);
  if (key.type === "PrivateIdentifier") return `#${key.name}`;
  return key.type === "Identifier" && !isComputed ? key.name : `[${nameOf(key)}]`;
}

/** Whether an expression is `null`, `undefined` or `false`. */
export function isEmptyLiteral(node: AnyNode): boolean {
  if (node.type === "Literal") return node.raw === "null" || node.value === false;
  return node.type === "UnaryExpression" ? node.operator === "void" : nameOf(node) === "undefined";
}

/** Whether the expression at the end of `way`, a path in the syntax tree, is the target of an assignment. */
export function isAssigned(way: readonly AnyNode[]): boolean {
  const parent = way.at(-2)!;
  if (/^(UpdateExpression|ArrayPattern|ObjectPattern|RestElement)$/.test(parent.type)) return true;
  return /^(Assignment|For)/.test(parent.type) && "left" in parent && parent.left === way.at(-1);
}

export function wordsOf(code: string): Set<string> {
  return new Set(code.match(/[\p{ID_Continue}$]+/gu));
}
