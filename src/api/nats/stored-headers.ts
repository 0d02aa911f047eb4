/** Reads the headers of a stream's messages, without their contents. */
import type { JetStreamClient, JetStreamManager, JsMsg } from "@nats-io/jetstream";
import { CaxtonError } from "../../base/errors.ts";
import { firstFrom } from "./streams.ts";

const FETCH_MESSAGES = 1000;
const FETCH_MS = 1000;

export interface StreamClients {
  readonly jetstream: JetStreamClient;
  readonly jsm: JetStreamManager;
}

/** Visits each message from `first` to `last`, and perhaps a later one. Rejects with STORAGE_UNAVAILABLE if it has missed the end. */
export async function readHeaders(
  { jetstream, jsm }: StreamClients,
  stream: string,
  { first, last }: { readonly first: number; readonly last: number },
  visit: (message: JsMsg) => void,
): Promise<void> {
  const options = { headers_only: true, opt_start_seq: first };
  const consumer = await jetstream.consumers.get(stream, options);
  let read = first - 1;
  try {
    const { max_batch: batchMax = Infinity } = (await consumer.info()).config;
    const fetch = { max_messages: Math.min(FETCH_MESSAGES, batchMax), expires: FETCH_MS };
    for (let isAtEnd = false; !isAtEnd;) {
      let count = 0;
      for await (const message of await consumer.fetch(fetch)) {
        visit(message);
        read = message.seq;
        isAtEnd = message.seq >= last || message.info.pending === 0;
        count++;
        if (isAtEnd) break;
      }
      if (count === 0) isAtEnd = (await consumer.info()).num_pending === 0;
    }
  } finally {
    await consumer.delete().catch(() => undefined);
  }
  // The consumer may have read a replica that lags, or lost its last messages with the connection.
  if (((await firstFrom(jsm, stream, read + 1))?.seq ?? Infinity) <= last)
    throw new CaxtonError("STORAGE_UNAVAILABLE", `Stream ${stream} was not read to its end.`);
}
