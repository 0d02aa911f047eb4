/**
 * Reads a range of a stream by asking its leader for each message. A consumer may read a replica that lags, and can't tell a lost
 * message from a deleted one.
 */
import type { StoredMsg } from "@nats-io/jetstream";

/** Limits of the requests in flight. A server drops a connection for which 64 MB wait. */
const REQUESTS_MAX = 64;
const ANSWER_BYTES_MAX = 24 * 1024 * 1024;

/** `find` is `firstFrom` for the stream. */
export async function* storedMessages(
  find: (seq: number) => Promise<StoredMsg | null>,
  { first, last }: { readonly first: number; readonly last: number },
  payloadBytesMax: number,
): AsyncGenerator<StoredMsg> {
  const length = Math.min(REQUESTS_MAX, Math.ceil(ANSWER_BYTES_MAX / payloadBytesMax));
  for (let next = first; next <= last;) {
    const numbers = Array.from({ length }, (_, i) => next + i).filter((seq) => seq <= last);
    for (const message of await Promise.all(numbers.map((seq) => find(seq)))) {
      if (message === null || message.seq > last) return;
      // The requests for deleted messages all get the next one.
      if (message.seq < next) continue;
      next = message.seq + 1;
      yield message;
    }
  }
}
