/** Keeps the results of the most recently used loads, up to a total size. A failed load is not kept. */
export class RecentlyUsed<T> {
  readonly #items = new Map<string, { readonly loaded: Promise<T>; size: number }>();
  readonly #sizeMax: number;
  readonly #sizeOf: (value: T) => number;
  #size = 0;

  constructor(sizeMax: number, sizeOf: (value: T) => number = () => 1) {
    this.#sizeMax = sizeMax;
    this.#sizeOf = sizeOf;
  }

  async get(key: string, load: () => Promise<T>): Promise<T> {
    const known = this.#items.get(key);
    const item = known ?? { loaded: load(), size: 0 };
    this.#items.delete(key);
    this.#items.set(key, item);
    if (known !== undefined) return known.loaded;
    try {
      const value = await item.loaded;
      if (this.#items.get(key) === item) this.#size += item.size = this.#sizeOf(value);
      for (const oldest of this.#items.keys()) {
        if (this.#size <= this.#sizeMax) break;
        this.#drop(oldest);
      }
      return value;
    } catch (error) {
      this.#drop(key);
      throw error;
    }
  }

  /** Drops the results whose keys begin with `prefix`. */
  forget(prefix: string): void {
    for (const key of this.#items.keys()) if (key.startsWith(prefix)) this.#drop(key);
  }

  #drop(key: string): void {
    this.#size -= this.#items.get(key)?.size ?? 0;
    this.#items.delete(key);
  }
}
