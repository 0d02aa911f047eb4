/** Counts by name. A name whose count is 0 takes no space. */
export class Counts {
  readonly #counts = new Map<string, number>();

  of(name: string): number {
    return this.#counts.get(name) ?? 0;
  }

  add(name: string, change: number): void {
    const count = this.of(name) + change;
    if (count > 0) this.#counts.set(name, count);
    else this.#counts.delete(name);
  }

  names(): MapIterator<string> {
    return this.#counts.keys();
  }

  [Symbol.iterator](): MapIterator<[name: string, count: number]> {
    return this.#counts.entries();
  }
}
