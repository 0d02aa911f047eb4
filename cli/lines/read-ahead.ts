import { setImmediate as nextStep } from "node:timers/promises";

/** Takes values from an iterator without waiting for them, so that a slow pipe does not hold back the lines that it has given. */
export class ReadAhead<T> {
  hasEnded = false;
  readonly #input: AsyncIterator<T>;
  readonly #signal: AbortSignal;
  #read: Promise<IteratorResult<T>> | undefined;
  #isReadSettled = false;
  #wake = (): void => undefined;

  constructor(input: AsyncIterator<T>, signal: AbortSignal) {
    this.#input = input;
    this.#signal = signal;
    signal.addEventListener("abort", () => this.#wake());
  }

  /** Resolves with the next value if it has arrived. Rejects if the iterator has failed. */
  async available(): Promise<T | undefined> {
    if (this.#read === undefined) {
      const settled = (): void => {
        this.#isReadSettled = true;
        this.#wake();
      };
      this.#read = this.#input.next();
      this.#read.then(settled, settled);
      await nextStep();
    }
    if (!this.#isReadSettled) return undefined;
    const result = await this.#read;
    if (result.done === true) {
      this.hasEnded = true;
      return undefined;
    }
    this.#read = undefined;
    this.#isReadSettled = false;
    return result.value;
  }

  /** Called after `available` had no value. Resolves when that has changed, or after the signal. */
  async wait(): Promise<void> {
    if (this.#isReadSettled || this.#signal.aborted) return;
    await new Promise<void>((resolve) => (this.#wake = resolve));
  }
}
