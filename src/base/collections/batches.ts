/**
 * Collects items in batches, one for each key. All items of one turn of the event loop are in the same batch. `close` gets the
 * batch before the event loop waits for the next input.
 */
export class Batches<T> {
  readonly #open = new Map<number, T>();
  readonly #start: () => T;
  readonly #close: (key: number, batch: T) => void;

  constructor(start: () => T, close: (key: number, batch: T) => void) {
    this.#start = start;
    this.#close = close;
  }

  /** Returns the open batch of a key, to which the caller adds its item. */
  openFor(key: number): T {
    const open = this.#open.get(key);
    if (open !== undefined) return open;
    const batch = this.#start();
    this.#open.set(key, batch);
    setImmediate(() => {
      this.#open.delete(key);
      this.#close(key, batch);
    });
    return batch;
  }
}
