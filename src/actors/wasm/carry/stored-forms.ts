/** Finds the collections and variables in which the old code has stored plain values, and the new code stores only objects. */
import type { AnyNode } from "acorn";
import { isEmptyLiteral, nameOf } from "./node-names.ts";

const ADDING = /^(push|unshift|add|set)$/;
const OBJECT_TYPE = /^(Object|Array|New)Expression$/;

/** For each name: whether all code that stores a value there makes an object on the spot. */
type Forms = Map<string, boolean>;

/** The names of collections, and those of variables that are assigned. */
export type Reformed = Readonly<Record<"items" | "values", ReadonlySet<string>>>;

export class StoredForms {
  readonly #items: Forms = new Map();
  readonly #values: Forms = new Map();

  /** Takes each call and assignment of the author's files. */
  add(node: AnyNode): void {
    if (node.type === "CallExpression") {
      const { callee, arguments: args } = node;
      if (callee.type === "MemberExpression" && ADDING.test(nameOf(callee)))
        note(this.#items, callee.object, nameOf(callee) === "set" ? args.slice(1) : args);
    } else if (node.type === "AssignmentExpression") {
      const { left, right } = node;
      if (left.type === "MemberExpression" && left.computed)
        note(this.#items, left.object, [right]);
      if (left.type === "Identifier" && !isEmptyLiteral(right)) note(this.#values, left, [right]);
      // As in `history = [...history, text]`.
      if (right.type === "ArrayExpression")
        note(
          this.#items,
          left,
          right.elements.filter((one) => one?.type !== "SpreadElement"),
        );
    }
  }

  changedIn(next: StoredForms, renamed: (name: string) => string): Reformed {
    const changed = (old: Forms, fresh: Forms): Set<string> =>
      new Set(old.keys().filter((name) => !old.get(name) && fresh.get(renamed(name)) === true));
    return {
      items: changed(this.#items, next.#items),
      values: changed(this.#values, next.#values),
    };
  }
}

function note(forms: Forms, target: AnyNode, values: readonly (AnyNode | null)[]): void {
  const name = nameOf(target);
  for (const value of values)
    forms.set(name, OBJECT_TYPE.test(value?.type ?? "") && forms.get(name) !== false);
}
