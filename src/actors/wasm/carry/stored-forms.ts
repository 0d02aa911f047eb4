/** Finds the collections and variables in which the old code has stored plain values, and the new code stores only objects. */
import type { AnyNode } from "acorn";
import { isEmptyLiteral, nameOf } from "./node-names.ts";

export const ASSIGNED = "=";

const ADDING = /^(push|unshift|add|set)$/;
const OBJECT_TYPE = /^(Object|Array|New)Expression$/;

export class StoredForms {
  /** For the name of each collection, and that of each variable after `ASSIGNED`: whether all code that adds to it makes an object on the spot. */
  readonly #hasOnlyObjects = new Map<string, boolean>();

  /** Takes each call and assignment of the author's files. */
  add(node: AnyNode): void {
    if (node.type === "CallExpression") {
      const { callee, arguments: args } = node;
      if (callee.type === "MemberExpression" && ADDING.test(nameOf(callee)))
        this.#note(callee.object, nameOf(callee) === "set" ? args.slice(1) : args);
    } else if (node.type === "AssignmentExpression") {
      const { left, right } = node;
      if (left.type === "MemberExpression" && left.computed) this.#note(left.object, [right]);
      if (left.type === "Identifier" && !isEmptyLiteral(right)) this.#note(left, [right], ASSIGNED);
      // As in `history = [...history, text]`.
      if (right.type === "ArrayExpression")
        this.#note(
          left,
          right.elements.filter((one) => one?.type !== "SpreadElement"),
        );
    }
  }

  #note(collection: AnyNode, values: readonly (AnyNode | null)[], mark = ""): void {
    const name = mark + nameOf(collection);
    for (const value of values)
      this.#hasOnlyObjects.set(
        name,
        OBJECT_TYPE.test(value?.type ?? "") && this.#hasOnlyObjects.get(name) !== false,
      );
  }

  changedIn(next: StoredForms, renamed: (name: string) => string): Set<string> {
    const mayHavePlain = this.#hasOnlyObjects
      .keys()
      .filter((name) => !this.#hasOnlyObjects.get(name));
    return new Set(
      mayHavePlain.filter(
        (name) => next.#hasOnlyObjects.get(name.replace(/[^=]+/, renamed)) === true,
      ),
    );
  }
}
