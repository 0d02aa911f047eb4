/** Reads the messages that wait in the send stream and the topic stream, for backups. Needs no running gateway. */
import { setTimeout as delay } from "node:timers/promises";
import {
  jetstream,
  type JetStreamClient,
  type JetStreamManager,
  type JsMsg,
} from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import type {
  CopiedMessage,
  WaitingChunk,
  WaitingMessages,
  WaitingRange,
  WaitingStream,
} from "../../actors/index.ts";
import { asBuffer } from "../../base/bytes.ts";
import { apiPrefixOf } from "../../base/config/config-nats.ts";
import type { Config } from "../../base/config/config-schema.ts";
import { type GatewaySubjects, gatewaySubjectsOf } from "../../base/nats/subjects.ts";
import { rawHeadersOf, sizeOf } from "./envelope-headers.ts";
import { rethrow } from "./outages.ts";
import { readStream } from "./read-stream.ts";
import { infoOf, originOf } from "./streams.ts";
import { savedProgress } from "./topic-consumer.ts";

/** Longer than a message takes to be accepted and trimmed, so that a copy has nothing unless something is stuck. */
const SETTLE_MS = 2500;
const POLL_MS = 250;
const CHUNK_BYTES = 1024 * 1024;

export function streamNameOf(subjects: GatewaySubjects, stream: WaitingStream): string {
  return stream === "send" ? subjects.sendStream : subjects.topicStream;
}

export class WaitingInStreams implements WaitingMessages {
  readonly #jetstream: JetStreamClient;
  readonly #subjects: GatewaySubjects;

  constructor(connection: NatsConnection, nats: Config["storage"]["nats"]) {
    this.#jetstream = jetstream(connection, { apiPrefix: apiPrefixOf(nats) });
    this.#subjects = gatewaySubjectsOf(nats.cluster);
  }

  async ranges(signal?: AbortSignal): Promise<WaitingRange[]> {
    const jsm = await this.#jetstream.jetstreamManager(false);
    const streams = ["send", "topics"] as const;
    const found = streams.map((stream) => this.#rangeOf(jsm, stream, signal));
    return (await Promise.all(found).catch(rethrow)).filter((range) => range !== undefined);
  }

  async *read(
    range: Pick<WaitingRange, "stream" | "first" | "last">,
  ): AsyncGenerator<WaitingChunk> {
    const { stream, last } = range;
    let { first } = range;
    if (first > last) return;
    const name = streamNameOf(this.#subjects, stream);
    let messages: CopiedMessage[] = [];
    let bytes = 0;
    try {
      for await (const message of readStream(this.#jetstream, name, last, {
        opt_start_seq: first,
      })) {
        messages.push(copyOf(message));
        bytes += sizeOf(message);
        if (bytes < CHUNK_BYTES) continue;
        yield { stream, first, last: message.seq, messages };
        first = message.seq + 1;
        messages = [];
        bytes = 0;
      }
    } catch (error) {
      rethrow(error);
    }
    if (first <= last) yield { stream, first, last, messages };
  }

  async #rangeOf(
    jsm: JetStreamManager,
    stream: WaitingStream,
    signal: AbortSignal | undefined,
  ): Promise<WaitingRange | undefined> {
    const name = streamNameOf(this.#subjects, stream);
    const info = await infoOf(jsm, name);
    if (info === undefined || info.state.messages === 0) return undefined;
    const last = info.state.last_seq;
    let floor = 0;
    for (let waitedMs = 0; ; waitedMs += POLL_MS) {
      // The send stream is trimmed instead, and the logs of the partitions say which of its messages are settled.
      const saved = stream === "topics" ? await savedProgress(jsm, info) : undefined;
      floor = Math.max(floor, saved?.floor ?? 0);
      if (floor >= last) return undefined;
      const query = { seq: floor + 1, next_by_subj: ">" };
      const first = (await jsm.streams.getMessage(name, query))?.seq ?? Infinity;
      if (first > last) return undefined;
      if (waitedMs >= SETTLE_MS) {
        const { created, earlier } = originOf(info);
        const needed = earlier.filter(({ upTo }) => upTo >= first);
        return { stream, name, created, earlier: needed, first, last, progress: saved?.metadata };
      }
      await delay(POLL_MS, undefined, { signal });
    }
  }
}

function copyOf(message: JsMsg): CopiedMessage {
  const { seq, subject, data } = message;
  const base64 = (bytes: Uint8Array): string => asBuffer(bytes).toString("base64");
  return [seq, subject, base64(rawHeadersOf(message)), base64(data)];
}
