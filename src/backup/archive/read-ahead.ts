import { ensureError } from "../../base/errors.ts";

/** Requests to a bucket that run at once. Each takes long, and a bucket answers many at a time. */
const AT_ONCE = 8;

/** Yields the results of `work` in the order of the items, with several calls in flight. Failures keep that order too. */
export async function* readAhead<T, R>(
  items: Iterable<T> | AsyncIterable<T>,
  work: (item: T) => Promise<R>,
): AsyncGenerator<R> {
  const inFlight: Promise<R>[] = [];
  const results = (async function* () {
    try {
      for await (const item of items) yield { result: work(item) };
    } catch (error) {
      yield { result: Promise.reject(ensureError(error)) };
    }
  })();
  for await (const { result } of results) {
    result.catch(() => undefined);
    if (inFlight.push(result) === AT_ONCE) yield inFlight.shift()!;
  }
  yield* inFlight;
}

export async function mapAhead<T, R>(
  items: Iterable<T> | AsyncIterable<T>,
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  for await (const result of readAhead(items, work)) results.push(result);
  return results;
}
