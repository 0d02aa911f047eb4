/** Reads and trims the JetStream stream to which NATS clients send messages. */
import { createHash } from "node:crypto";
import {
  AckPolicy,
  DeliverPolicy,
  type JetStreamManager,
  type StoredMsg,
} from "@nats-io/jetstream";
import { nanos, nuid } from "@nats-io/transport-node";
import type { EarlierStream } from "../../actors/contract/index.ts";
import { minOf } from "../../base/collections/long-lists.ts";
import type { GatewaySubjects } from "../../base/nats/subjects.ts";
import { bytesMaxOf, findMessage, originOf, type StreamQuery } from "./streams.ts";

export interface SendStream {
  readonly name: string;
  state(): Promise<SendStreamState>;
  /**
   * Returns the time at which a message was stored, in seconds since 1970. Undefined if the stream does not have the
   * message.
   */
  storedS(n: number): Promise<number | undefined>;
  /** Returns true if the stream has a message of the partition after message `n`. */
  hasAfter(partition: number, n: number): Promise<boolean>;
  /** Returns the time at which the partition's first message after message `n` was stored, or Infinity. */
  storedAfterMs(partition: number, n: number): Promise<number>;
  /** Returns the partition's first message that was stored in this second or later. */
  firstSince(partition: number, seconds: number): Promise<number | undefined>;
  /**
   * Creates a JetStream consumer that reads these partitions from the message `start` on. Returns the name of the
   * consumer.
   */
  createConsumer(base: string, partitions: readonly number[], start: number): Promise<string>;
  deleteConsumer(name: string): Promise<void>;
  trim(upTo: number): Promise<void>;
}

export interface SendStreamState {
  /** Identifies the stream. If the stream is deleted and created again, the new stream has another number. */
  readonly incarnation: number;
  /**
   * Time at which the oldest message was stored, in seconds since 1970. Set only if the stream has messages, and may
   * have had another incarnation before.
   */
  readonly adoptedFirstS?: number;
  /** The streams from which this one was restored, the oldest first. */
  readonly earlier: readonly (EarlierStream & { readonly incarnation: number })[];
  readonly first: number;
  readonly last: number;
  readonly isHalfFull: boolean;
}

/** Whether a partition's position is one in this stream. A stream that replaces another one has no message as old as those seen. */
export function isPositionIn(state: SendStreamState, incarnation: number, seenS: number): boolean {
  return incarnation === state.incarnation || (state.adoptedFirstS ?? Infinity) <= seenS;
}

/** Time without activity after which JetStream deletes a consumer. Needed for consumers of killed nodes. */
const INACTIVE_MS = 60_000;

export function sendStreamOf(
  jsm: JetStreamManager,
  { sendStream: name, sentTo }: GatewaySubjects,
): SendStream {
  const find = (query: StreamQuery): Promise<StoredMsg | null> => findMessage(jsm, name, query);
  const firstOfSubject = async (subject: string, seconds: number): Promise<number> => {
    const start_time = new Date(seconds * 1000).toISOString();
    let query: StreamQuery = { start_time, next_by_subj: subject };
    for (;;) {
      const found = await find(query);
      // Checks the time of the message found. The clocks of stream leaders differ, so a later message can have an earlier
      // time.
      if (found === null || secondOf(found) >= seconds) return found?.seq ?? Infinity;
      query = { seq: found.seq + 1, next_by_subj: subject };
    }
  };
  const storedAfterMs = async (partition: number, n: number): Promise<number> => {
    const found = sentTo(partition).map((next_by_subj) => find({ seq: n + 1, next_by_subj }));
    return minOf((await Promise.all(found)).map((message) => message?.time.getTime() ?? Infinity));
  };
  return {
    name,
    state: async () => {
      const info = await jsm.streams.info(name);
      const origin = originOf(info);
      const { first_seq: first, last_seq: last, first_ts, messages, bytes } = info.state;
      const state = {
        incarnation: incarnationOf(origin),
        earlier: origin.earlier.map((each) => ({ ...each, incarnation: incarnationOf(each) })),
        first,
        last,
        isHalfFull: bytes > bytesMaxOf(info) / 2,
      };
      if (origin.isCertain || messages === 0) return state;
      return { ...state, adoptedFirstS: Math.floor(Date.parse(first_ts) / 1000) };
    },
    storedS: async (n) => {
      const found = await find({ seq: n });
      return found === null ? undefined : secondOf(found);
    },
    hasAfter: async (partition, n) => (await storedAfterMs(partition, n)) < Infinity,
    storedAfterMs,
    firstSince: async (partition, seconds) => {
      const found = sentTo(partition).map((subject) => firstOfSubject(subject, seconds));
      const first = minOf(await Promise.all(found));
      return first === Infinity ? undefined : first;
    },
    createConsumer: async (base, partitions, start) => {
      // Uses a unique name, because JetStream may still deliver to an earlier consumer, and another node may use the
      // same base.
      const consumer = `${base}-${nuid.next()}`;
      await jsm.consumers.add(name, {
        durable_name: consumer,
        ack_policy: AckPolicy.None,
        mem_storage: true,
        inactive_threshold: nanos(INACTIVE_MS),
        deliver_policy: DeliverPolicy.StartSequence,
        opt_start_seq: start,
        filter_subjects: partitions.flatMap(sentTo),
      });
      return consumer;
    },
    deleteConsumer: async (consumer) => {
      await jsm.consumers.delete(name, consumer).catch(() => false);
    },
    trim: async (upTo) => {
      await jsm.streams.purge(name, { seq: upTo + 1 });
    },
  };
}

function incarnationOf({ created }: { readonly created: string }): number {
  return createHash("sha256").update(created).digest().readUInt32LE(0);
}

function secondOf({ time }: StoredMsg): number {
  return Math.floor(time.getTime() / 1000);
}
