/** Stream methods that send the results of long work, and then end. */
import { ensureError } from "../../base/errors.ts";
import type { CallInfo } from "../request.ts";
import type { StreamMethod, StreamSink } from "./method.ts";

/** Number of answers that may wait for a slow client before the work pauses. */
const UNSENT_MAX = 16;

/** `work` may throw at once, to refuse the request. Its signal is aborted when the caller leaves. */
export function workStream<Q, A>(
  work: (request: Q, signal: AbortSignal, call: CallInfo) => AsyncIterable<A>,
): StreamMethod<Q, A> {
  return (request, reader, call) => {
    const leaving = new AbortController();
    const { signal } = leaving;
    sendAll(work(request, signal, call), reader, signal).then(
      () => reader.ended(undefined),
      (error: unknown) => reader.ended(signal.aborted ? undefined : ensureError(error)),
    );
    return { earlier: [], leave: () => leaving.abort() };
  };
}

async function sendAll<A>(
  answers: AsyncIterable<A>,
  reader: StreamSink<A>,
  signal: AbortSignal,
): Promise<void> {
  let unsent = 0;
  let wake = (): void => undefined;
  signal.addEventListener("abort", () => wake());
  const sent = (): void => {
    if (--unsent === 0) wake();
  };
  const drained = (): Promise<void> =>
    new Promise((resolve) => {
      wake = resolve;
      if (unsent === 0 || signal.aborted) resolve();
    });
  for await (const answer of answers) {
    if (signal.aborted) return;
    unsent++;
    reader.write(answer, sent);
    if (unsent >= UNSENT_MAX) await drained();
  }
  // An ended stream may drop what its client has not read.
  await drained();
}
