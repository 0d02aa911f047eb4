/**
 * Creates the send stream and the topic stream with the messages that waited in them when a backup was made.
 *
 * 1. Each message keeps its sequence number, and the new stream references the old one in its metadata. So partitions and subscribers
 *    recognise the messages that they have accepted.
 * 2. Until a gateway starts, a stream has only a reserved subject. No client can publish in between, or sees a message again.
 */
import { setTimeout as delay } from "node:timers/promises";
import {
  jetstream,
  type JetStreamClient,
  type JetStreamManager,
  type PubAck,
} from "@nats-io/jetstream";
import { type MsgHdrs, nanos, type NatsConnection } from "@nats-io/transport-node";
import type {
  CopiedMessage,
  WaitingChunk,
  WaitingRange,
  WaitingStream,
} from "../../actors/contract/index.ts";
import { apiPrefixOf } from "../../base/config/config-nats.ts";
import type { Config } from "../../base/config/config-schema.ts";
import { CaxtonError } from "../../base/errors.ts";
import { layoutError } from "../../base/nats/jetstream-errors.ts";
import { type GatewaySubjects, gatewaySubjectsOf } from "../../base/nats/subjects.ts";
import { rethrow } from "./outages.ts";
import {
  create,
  earlierMetadata,
  infoOf,
  STREAM_SIZES,
  wantedStreams,
  withoutTransform,
} from "./streams.ts";
import { restoreProgress } from "./topic-consumer.ts";
import { streamNameOf } from "./waiting-messages.ts";

/** The shortest that JetStream accepts. The old stream may have had two messages with one id, stored minutes apart. */
const DUPLICATE_WINDOW_MS = 100;
const PUBLISHES_AT_ONCE = 256;
const TIMEOUT_MS = 30_000;
/** Subject of the messages that take up the numbers of deleted ones. */
const GAP_SUBJECT = "gap";
/** Headers that told the old server what to do, such as to expect a sequence number. */
const SERVER_HEADERS = /(?<=\n)Nats-(?!Msg-Id:).*\r\n/g;
const ID_HEADER = /\nNats-Msg-Id: *(.*)/;

interface Filling {
  readonly range: WaitingRange;
  readonly name: string;
  /** Ids of the messages that were published. */
  readonly ids: Set<string>;
  /** Sequence number of the next message. */
  next: number;
}

export class StreamsRestore {
  readonly #jetstream: JetStreamClient;
  readonly #jsm: JetStreamManager;
  readonly #config: Pick<Config, "storage" | "partitions">;
  readonly #subjects: GatewaySubjects;
  readonly #fillings = new Map<WaitingStream, Filling>();
  #publishes: Promise<void>[] = [];

  private constructor(
    client: JetStreamClient,
    jsm: JetStreamManager,
    config: Pick<Config, "storage" | "partitions">,
  ) {
    this.#jetstream = client;
    this.#jsm = jsm;
    this.#config = config;
    this.#subjects = gatewaySubjectsOf(config.storage.nats.cluster);
  }

  /** Creates the streams of the ranges. Deletes those that an unfinished restore has left. */
  static async begin(
    connection: NatsConnection,
    config: Pick<Config, "storage" | "partitions">,
    ranges: readonly WaitingRange[],
  ): Promise<StreamsRestore> {
    const options = { apiPrefix: apiPrefixOf(config.storage.nats), timeout: TIMEOUT_MS };
    const client = jetstream(connection, options);
    const restore = new StreamsRestore(client, await client.jetstreamManager(false), config);
    for (const stream of ["send", "topics"] as const) {
      const range = ranges.find((each) => each.stream === stream);
      await restore.#prepare(stream, range).catch(rethrow);
    }
    return restore;
  }

  /** Called with the chunks of each range in order. */
  async add({ stream, messages, last }: WaitingChunk): Promise<void> {
    const filling = this.#fillings.get(stream)!;
    for (const message of messages) {
      await this.#skipTo(filling, message[0]);
      await this.#publish(filling, message);
    }
    await this.#skipTo(filling, last + 1);
    await this.#flush();
    if (last === filling.range.last) await this.#finish(filling).catch(rethrow);
  }

  async #prepare(stream: WaitingStream, range: WaitingRange | undefined): Promise<void> {
    const name = streamNameOf(this.#subjects, stream);
    const subject = `${this.#subjects.restoring(name)}.>`;
    const existing = await infoOf(this.#jsm, name);
    if (existing?.config.subjects[0] === subject) await this.#jsm.streams.delete(name);
    else if (existing !== undefined && range !== undefined) {
      const text = `Stream ${name} exists, so the messages that waited in it can't be restored.`;
      throw layoutError(text, "Remove the stream, or set another storage.nats.cluster.");
    }
    if (range === undefined) return;
    const { storage, partitions } = this.#config;
    const layout = { subjects: this.#subjects, replicas: storage.nats.replicas };
    const wanted = wantedStreams({
      ...STREAM_SIZES,
      ...layout,
      partitions: partitions.count,
      hasOwnServers: false,
    }).find((each) => each.name === name)!;
    const earlier = [
      ...range.earlier,
      { name: range.name, created: range.created, isCertain: range.isCertain, upTo: range.last },
    ];
    await create(this.#jsm, {
      ...wanted,
      subjects: [subject],
      subject_transform: { src: subject, dest: ">" },
      first_seq: range.first,
      duplicate_window: nanos(DUPLICATE_WINDOW_MS),
      metadata: { ...wanted.metadata, ...earlierMetadata(earlier) },
    });
    this.#fillings.set(stream, { range, name, ids: new Set(), next: range.first });
  }

  async #skipTo(filling: Filling, seq: number): Promise<void> {
    while (filling.next < seq) await this.#publish(filling, [filling.next, GAP_SUBJECT, "", ""]);
  }

  async #publish(filling: Filling, [seq, stored, head, content]: CopiedMessage): Promise<void> {
    const { name, ids } = filling;
    const subject = `${this.#subjects.restoring(name)}.${this.#subjects.restored(stored)}`;
    const text = Buffer.from(head, "base64").toString("latin1").replace(SERVER_HEADERS, "");
    // The client library would refuse or change some headers that the server has stored.
    const raw = { encode: () => Buffer.from(text, "latin1") } as unknown as MsgHdrs;
    const publish = (): Promise<PubAck> =>
      this.#jetstream
        .publish(subject, Buffer.from(content, "base64"), text === "" ? {} : { headers: raw })
        .catch(rethrow);
    const store = async (): Promise<void> => {
      let ack = await publish();
      for (; ack.duplicate; ack = await publish()) await delay(DUPLICATE_WINDOW_MS);
      if (ack.seq === seq) return;
      const reason = `Stream ${name} has stored message ${seq} as ${ack.seq}.`;
      throw new CaxtonError("RESTORE_UNFINISHED", reason);
    };
    const id = ID_HEADER.exec(text)?.[1];
    const mayBeDropped = id !== undefined && ids.has(id);
    if (id !== undefined) ids.add(id);
    filling.next = seq + 1;
    // Replicated streams refuse a message while one with its id is in flight.
    if (mayBeDropped) await this.#flush();
    if (this.#publishes.push(store()) >= PUBLISHES_AT_ONCE || mayBeDropped) await this.#flush();
  }

  async #flush(): Promise<void> {
    await Promise.all(this.#publishes.splice(0));
  }

  async #finish({ range, name }: Filling): Promise<void> {
    const { streams } = this.#jsm;
    await streams.purge(name, { filter: GAP_SUBJECT });
    const info = await streams.update(name, withoutTransform({ duplicate_window: 0 }));
    if (range.stream === "topics") await restoreProgress(this.#jsm, info, range);
  }
}
