/** The calls that wait to be written, with the lowest number first. */
export class CallQueue<C extends { readonly number: number }> {
  /** New calls, the newest last. */
  #added: C[] = [];
  /** Calls that are older than all in `#added`. The next one is last, unless `#isSorted` is false. */
  #first: C[] = [];
  #isSorted = true;

  get size(): number {
    return this.#added.length + this.#first.length;
  }

  add(call: C): void {
    this.#added.push(call);
  }

  /** Takes back a call that `take` has returned. */
  putBack(call: C): void {
    this.#isSorted &&= call.number < (this.#first.at(-1)?.number ?? Infinity);
    this.#first.push(call);
  }

  peek(): C | undefined {
    if (this.#first.length === 0) [this.#first, this.#added] = [this.#added.reverse(), []];
    else if (!this.#isSorted) this.#first.sort((a, b) => b.number - a.number);
    this.#isSorted = true;
    return this.#first.at(-1);
  }

  take(): C | undefined {
    return this.peek() && this.#first.pop();
  }
}
