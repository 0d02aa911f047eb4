import { invariant } from "../base/assert.ts";

/**
 * Refers to a part that is created later. The wiring creates each part from earlier ones, and uses this class where two
 * parts call each other.
 */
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
