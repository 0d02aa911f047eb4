/** Requests that wait for their answers, by their ids. A request is taken once, so a late answer finds nothing. */
export class InFlight<T> {
  readonly #requests = new Map<number, T>();
  #lastId: number;

  constructor(lastId = 0) {
    this.#lastId = lastId;
  }

  /** Returns the id of the request. */
  add(request: T): number {
    this.#requests.set(++this.#lastId, request);
    return this.#lastId;
  }

  take(id: number): T | undefined {
    const request = this.#requests.get(id);
    this.#requests.delete(id);
    return request;
  }

  entries(): MapIterator<[id: number, request: T]> {
    return this.#requests.entries();
  }

  takeAll(isMeant: (request: T) => boolean = () => true): T[] {
    return [...this.#requests].flatMap(([id, each]) => (isMeant(each) ? [this.take(id)!] : []));
  }
}
