import { invariant } from "../base/assert.ts";

/** A late-bound reference to a component that is created later, for two components that call each other. */
export class Late<T extends object> {
  #part: T | undefined;

  set(part: T): void {
    this.#part = part;
  }

  get(): T {
    invariant(this.#part !== undefined, "no part is called while the node is wired");
    return this.#part;
  }
}
