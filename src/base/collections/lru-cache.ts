/** Keeps the most recently used values, up to a total size. The default size is 1, and a pending load has the size 0. */
export class LruCache<K, V> {
  /** The least recently used entry is first. */
  readonly #entries = new Map<K, { readonly value: V; size: number }>();
  readonly #sizeMax: number;
  #size = 0;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get(key: K): V | undefined {
    const entry = this.#entries.get(key);
    if (entry !== undefined) this.set(key, entry.value, entry.size);
    return entry?.value;
  }

  set(key: K, value: V, size = 1): V {
    this.delete(key);
    this.#entries.set(key, { value, size });
    this.#grow(size);
    return value;
  }

  /** Returns the cached promise, or starts a load that concurrent callers share. A failed load is not kept. */
  async load<T>(
    this: LruCache<K, Promise<T>>,
    key: K,
    load: () => Promise<T>,
    sizeOf: (value: T) => number = () => 1,
  ): Promise<T> {
    const known = this.get(key);
    if (known !== undefined) return known;
    const loading = this.set(key, load(), 0);
    try {
      const value = await loading;
      const entry = this.#entries.get(key);
      if (entry?.value === loading) this.#grow((entry.size = sizeOf(value)));
      return value;
    } catch (error) {
      this.delete(key);
      throw error;
    }
  }

  delete(key: K): void {
    this.#size -= this.#entries.get(key)?.size ?? 0;
    this.#entries.delete(key);
  }

  keys(): Iterable<K> {
    return this.#entries.keys();
  }

  #grow(size: number): void {
    this.#size += size;
    while (this.#size > this.#sizeMax) this.delete(this.#entries.keys().next().value!);
  }
}
