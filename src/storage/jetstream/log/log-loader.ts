/**
 * Adds messages of a stream to the indexes of its partitions. Reads only the headers of the messages, without the
 * frames.
 */
import { DeliverPolicy, jetstream, type JsMsg } from "@nats-io/jetstream";
import { maxOf } from "../../../base/collections/long-lists.ts";
import { CaxtonError, ensureError, hasCode } from "../../../base/errors.ts";
import { indexedMessage } from "./frame-headers.ts";
import { type JetStreamApi, serversUnavailable } from "../client/jetstream-api.ts";
import type { NatsLink } from "../client/nats-link.ts";
import type { LogPartition } from "./log-partition.ts";

const SIZE_HEADER = "Nats-Msg-Size";
const FETCH_MESSAGES_MAX = 10_000;
/**
 * Maximum duration of one fetch. JetStream can place a consumer on a server that is just starting and does not answer.
 * The next fetch then creates another consumer.
 */
const FETCH_MS_MAX = 2000;
const NO_PROGRESS_MS_MAX = 20_000;

/** Adds all messages of a stream to the indexes of its partitions. Called when the storage opens. */
export async function loadIndexes(
  api: JetStreamApi,
  stream: string,
  partitions: readonly LogPartition[],
): Promise<void> {
  for (let { state } = await api.streamInfo(stream); state.messages > 0;) {
    try {
      await loadAll(api, stream, partitions, state);
      return;
    } catch (error) {
      // The owner of a partition may have trimmed messages that follow those which were read.
      if (!hasCode(error, "STORAGE_CORRUPT")) throw error;
      const before = state.first_seq;
      ({ state } = await api.streamInfo(stream));
      if (state.first_seq <= before) throw error;
      for (const { index } of partitions) index.clear();
    }
  }
}

async function loadAll(
  api: JetStreamApi,
  stream: string,
  partitions: readonly LogPartition[],
  state: { readonly first_seq: number; readonly last_seq: number },
): Promise<void> {
  let to = state.last_seq;
  // The newest message may be padding (see ../scrubber.ts).
  const last = await api.message(stream, { seq: to });
  if (!partitions.some(({ subject }) => subject === last?.subject)) {
    const newest = partitions.map(({ subject }) => api.message(stream, { last_by_subj: subject }));
    to = maxOf((await Promise.all(newest)).map((each) => each?.streamSequence ?? 0));
  }
  await loadRange(api.link, stream, partitions, { from: Math.max(1, state.first_seq), to });
}

/**
 * Adds the messages from stream sequence `from` to `to` to the indexes. `to` must be the sequence of a message of these
 * partitions, according to the stream's leader. The messages can come from a follower, which may not have the newest ones
 * yet, so the function reads until it has reached `to`.
 */
export async function loadRange(
  link: NatsLink,
  stream: string,
  partitions: readonly LogPartition[],
  { from: first, to }: { readonly from: number; readonly to: number },
): Promise<void> {
  const bySubject = new Map(partitions.map((partition) => [partition.subject, partition]));
  let next = first;
  const take = (message: JsMsg): boolean => {
    add(stream, bySubject.get(message.subject), message);
    next = message.seq + 1;
    return next <= to;
  };
  let progressAtMs = performance.now();
  while (next <= to) {
    const from = next;
    const failure = await fetchFrom(link, { stream, from, subjects: [...bySubject.keys()] }, take);
    if (next > from) progressAtMs = performance.now();
    else if (performance.now() - progressAtMs > NO_PROGRESS_MS_MAX) {
      throw serversUnavailable(`${stream} can't be read from ${from} on${failure}`);
    }
  }
}

interface Fetch {
  readonly stream: string;
  readonly from: number;
  readonly subjects: string[];
}

/** Passes messages to `take` until `take` returns false. Returns the error text if the fetch failed. */
async function fetchFrom(
  { connection, apiPrefix }: NatsLink,
  { stream, from, subjects }: Fetch,
  take: (message: JsMsg) => boolean,
): Promise<string> {
  try {
    const consumer = await jetstream(connection, { apiPrefix }).consumers.get(stream, {
      headers_only: true,
      deliver_policy: DeliverPolicy.StartSequence,
      opt_start_seq: from,
      filter_subjects: subjects,
    });
    // The servers may have a lower limit.
    const { max_batch: batchMax = Infinity } = (await consumer.info(true)).config;
    const messages = await consumer.fetch({
      max_messages: Math.min(FETCH_MESSAGES_MAX, batchMax),
      expires: FETCH_MS_MAX,
    });
    try {
      for await (const message of messages) if (!take(message)) break;
    } finally {
      messages.stop();
      await consumer.delete().catch(() => undefined);
    }
    return "";
  } catch (error) {
    if (error instanceof CaxtonError) throw error;
    return `: ${ensureError(error).message}`;
  }
}

function add(
  stream: string,
  partition: LogPartition | undefined,
  { subject, seq: streamSequence, headers }: JsMsg,
): void {
  if (partition === undefined) {
    const text = `Stream ${stream} holds a message on ${subject}, which does not belong to one of its partitions.`;
    throw new CaxtonError("STORAGE_LAYOUT", text);
  }
  const header = (name: string): string | undefined =>
    headers?.has(name) === true ? headers.get(name) : undefined;
  const bytes = Number(header(SIZE_HEADER) ?? 0);
  partition.index.add(indexedMessage({ subject, streamSequence, bytes, header }));
}
