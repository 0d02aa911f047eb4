/** Requests that wait for their answers, by their ids. A request is taken once, so a late answer finds nothing. */
export class InFlight<T> {
  #requests = new Map<number, T>();
  #lastId: number;

  constructor(lastId = 0) {
    this.#lastId = lastId;
  }

  get isEmpty(): boolean {
    return this.#requests.size === 0;
  }

  /** Returns the id of the request. */
  add(request: T): number {
    this.#requests.set(++this.#lastId, request);
    return this.#lastId;
  }

  take(id: number): T | undefined {
    const request = this.#requests.get(id);
    this.#requests.delete(id);
    // Each time that a long-lived map becomes empty, V8 puts a new table into its old generation. A new map is young.
    if (this.#requests.size === 0) this.#requests = new Map();
    return request;
  }

  [Symbol.iterator](): MapIterator<T> {
    return this.#requests.values();
  }

  entries(): MapIterator<[id: number, request: T]> {
    return this.#requests.entries();
  }

  takeAll(isMeant: (request: T) => boolean = () => true): T[] {
    return [...this.#requests].flatMap(([id, each]) => (isMeant(each) ? [this.take(id)!] : []));
  }
}
