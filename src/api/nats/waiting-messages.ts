/** Reads the messages that wait in the send stream and the topic stream, for backups. Needs no running gateway. */
import { setTimeout as delay } from "node:timers/promises";
import {
  type JetStreamManager,
  jetstreamManager,
  type StoredMsg,
  type StreamInfo,
} from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import type {
  CopiedMessage,
  StreamsEnd,
  WaitingChunk,
  WaitingMessages,
  WaitingRange,
  WaitingStream,
} from "../../actors/contract/index.ts";
import { apiPrefixOf } from "../../base/config/config-nats.ts";
import type { Config } from "../../base/config/config-schema.ts";
import { type GatewaySubjects, gatewaySubjectsOf } from "../../base/nats/subjects.ts";
import { maxPayloadOf } from "../../base/nats/max-payload.ts";
import { untilAnswered } from "./outages.ts";
import { storedMessages } from "./stored-messages.ts";
import { firstFrom, infoOf, originOf } from "./streams.ts";
import { savedProgress } from "./topic-consumer.ts";

const STREAMS = ["send", "topics"] as const;
/** Longer than a message takes to be accepted and trimmed, so that a copy has nothing unless something is stuck. */
const SETTLE_MS = 2500;
const POLL_MS = 250;
const CHUNK_BYTES = 1024 * 1024;

interface StreamMsgResponse {
  readonly message: { seq: number; subject: string; hdrs?: string; data?: string };
}

export function streamNameOf(subjects: GatewaySubjects, stream: WaitingStream): string {
  return stream === "send" ? subjects.sendStream : subjects.topicStream;
}

export class WaitingInStreams implements WaitingMessages {
  readonly #connection: NatsConnection;
  readonly #apiPrefix: string;
  readonly #subjects: GatewaySubjects;

  constructor(connection: NatsConnection, nats: Config["storage"]["nats"]) {
    this.#connection = connection;
    this.#apiPrefix = apiPrefixOf(nats);
    this.#subjects = gatewaySubjectsOf(nats.cluster);
  }

  async end(): Promise<StreamsEnd> {
    const jsm = await this.#manager();
    const infos = STREAMS.map(async (stream) => {
      const info = await untilAnswered(() => infoOf(jsm, streamNameOf(this.#subjects, stream)));
      return info === undefined || info.state.last_seq === 0 ? [] : [{ stream, info }];
    });
    const used = (await Promise.all(infos)).flat();
    return {
      lastSequences: used
        .map(({ stream, info }) => `${stream} ${originOf(info).created} ${info.state.last_seq}`)
        .join(),
      ranges: async (hurry) => {
        const found = used.map(({ stream, info }) =>
          untilAnswered(() => this.#rangeOf(jsm, stream, info, hurry)),
        );
        return (await Promise.all(found)).filter((range) => range !== undefined);
      },
    };
  }

  async *read(
    range: Pick<WaitingRange, "stream" | "first" | "last">,
  ): AsyncGenerator<WaitingChunk> {
    const { stream, last } = range;
    const [jsm, name] = [await this.#manager(), streamNameOf(this.#subjects, stream)];
    const payloadBytes = maxPayloadOf(this.#connection);
    const find = (seq: number): Promise<StoredMsg | null> =>
      untilAnswered(() => firstFrom(jsm, name, seq));
    let { first } = range;
    let messages: CopiedMessage[] = [];
    let bytes = 0;
    for await (const message of storedMessages(find, range, payloadBytes)) {
      const copied = copyOf(message);
      messages.push(copied);
      bytes += copied[1].length + copied[2].length + copied[3].length;
      if (bytes < CHUNK_BYTES) continue;
      yield { stream, first, last: message.seq, messages };
      first = message.seq + 1;
      messages = [];
      bytes = 0;
    }
    if (first <= last) yield { stream, first, last, messages };
  }

  #manager(): Promise<JetStreamManager> {
    return jetstreamManager(this.#connection, { apiPrefix: this.#apiPrefix, checkAPI: false });
  }

  async #rangeOf(
    jsm: JetStreamManager,
    stream: WaitingStream,
    info: StreamInfo,
    hurry: AbortSignal | undefined,
  ): Promise<WaitingRange | undefined> {
    if (info.state.messages === 0) return undefined;
    const last = info.state.last_seq;
    // The server leaves out the field if it is 0.
    const deleted = (info.state.num_deleted as number | undefined) ?? 0;
    let floor = 0;
    for (let waitedMs = 0; ; waitedMs += POLL_MS) {
      // The send stream is trimmed instead, and the logs of the partitions say which of its messages are settled.
      const saved = stream === "topics" ? await savedProgress(jsm, info) : undefined;
      floor = Math.max(floor, saved?.floor ?? 0);
      if (floor >= last) return undefined;
      const first = (await firstFrom(jsm, info.config.name, floor + 1))?.seq ?? Infinity;
      if (first > last) return undefined;
      if (waitedMs >= SETTLE_MS || hurry?.aborted === true) {
        const origin = originOf(info);
        const earlier = origin.earlier.filter(({ upTo }) => upTo >= first);
        return { ...origin, stream, earlier, first, last, deleted, progress: saved?.metadata };
      }
      await delay(POLL_MS);
    }
  }
}

/** Takes the server's answer as it is. The client library would refuse or change some headers. */
function copyOf(stored: StoredMsg): CopiedMessage {
  const { message } = (stored as unknown as { readonly smr: StreamMsgResponse }).smr;
  return [message.seq, message.subject, message.hdrs ?? "", message.data ?? ""];
}
