/** Finds the collections in which the old code has stored plain values, and the new code stores only objects. */
import type { AnyNode } from "acorn";
import { nameOf } from "./node-names.ts";

const ADDING = /^(push|unshift|add|set)$/;
const OBJECT_TYPE = /^(Object|Array|New)Expression$/;

export class StoredForms {
  /** For the name of each collection: whether all code that adds to it makes an object on the spot. */
  readonly #hasOnlyObjects = new Map<string, boolean>();

  /** Takes each call and assignment of the author's files. */
  add(node: AnyNode): void {
    const isCall = node.type === "CallExpression";
    const target = isCall ? node.callee : "left" in node ? node.left : undefined;
    const value = isCall ? node.arguments.at(-1) : "right" in node ? node.right : undefined;
    if (target?.type !== "MemberExpression" || value === undefined) return;
    if (isCall ? !ADDING.test(nameOf(target)) : !target.computed) return;
    const name = nameOf(target.object);
    const isObject = OBJECT_TYPE.test(value.type);
    this.#hasOnlyObjects.set(name, isObject && this.#hasOnlyObjects.get(name) !== false);
  }

  changedIn(next: StoredForms): Set<string> {
    const mayHavePlain = this.#hasOnlyObjects
      .keys()
      .filter((name) => !this.#hasOnlyObjects.get(name));
    return new Set(mayHavePlain.filter((name) => next.#hasOnlyObjects.get(name) === true));
  }
}
