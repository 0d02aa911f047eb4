/** Runs asynchronous work one at a time, in the order of the calls. A failure affects only its own caller. */
export class Mutex {
  #last: Promise<unknown> = Promise.resolve();

  run<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => undefined);
    return result;
  }

  /** Resolves when the work of all calls so far has ended. */
  async idle(): Promise<void> {
    await this.#last;
  }
}
