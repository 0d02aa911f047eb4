/** Reads stored messages of a stream once, without a consumer that outlasts the reading. */
import type { JetStreamClient, JsMsg, OrderedConsumerOptions } from "@nats-io/jetstream";

/** A message with its content may have a megabyte or more. */
const FETCH_MESSAGES = 100;
const FETCH_HEADERS = 1000;
const FETCH_MS = 1000;

/** Yields the messages in order, up to the sequence number `last`. */
export async function* readStream(
  jetstream: JetStreamClient,
  stream: string,
  last: number,
  options: Partial<Pick<OrderedConsumerOptions, "headers_only" | "opt_start_seq">>,
): AsyncGenerator<JsMsg> {
  const consumer = await jetstream.consumers.get(stream, options);
  const count = options.headers_only === true ? FETCH_HEADERS : FETCH_MESSAGES;
  try {
    for (;;) {
      let isEmpty = true;
      for await (const message of await consumer.fetch({
        max_messages: count,
        expires: FETCH_MS,
      })) {
        if (message.seq <= last) yield message;
        if (message.seq >= last || message.info.pending === 0) return;
        isEmpty = false;
      }
      if (isEmpty && (await consumer.info()).num_pending === 0) return;
    }
  } finally {
    await consumer.delete().catch(() => undefined);
  }
}
