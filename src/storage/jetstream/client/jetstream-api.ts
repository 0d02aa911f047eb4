/**
 * The calls of the JetStream API that the engine needs. Each call is answered by the leader of the stream, and can be
 * repeated safely. While the stream has no leader, or its servers are still creating it, calls are retried for a limited time.
 *
 * docs/internals/decisions/0015-own-jetstream-client.md explains why the engine does not use the client library for these calls.
 */
import { setTimeout as wait } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/transport-node";
import { backoff } from "../../../base/backoff.ts";
import { invariant } from "../../../base/assert.ts";
import { asBuffer } from "../../../base/bytes.ts";
import { pushAll } from "../../../base/collections/long-lists.ts";
import { CaxtonError } from "../../../base/errors.ts";
import {
  isPassing,
  MESSAGE_NOT_FOUND,
  STREAM_NOT_FOUND,
} from "../../../base/nats/jetstream-errors.ts";
import { inboxPrefixOf } from "../../../base/nats/subjects.ts";
import { NatsLink } from "./nats-link.ts";

const RETRY_MS_MIN = 25;
const RETRY_MS_MAX = 400;

/** Error for a request that JetStream answered with a refusal. */
export class JetStreamRefusal extends Error {
  readonly number: number;

  constructor(number: number, description: string) {
    super(`${description} (JetStream error ${number})`);
    this.name = "JetStreamRefusal";
    this.number = number;
  }
}

export interface StreamConfig {
  readonly name: string;
  readonly subjects: readonly string[];
  readonly storage: string;
  readonly retention: string;
  readonly discard: string;
  readonly num_replicas: number;
  readonly max_bytes: number;
  readonly max_msgs: number;
  readonly max_age: number;
  readonly max_msgs_per_subject: number;
  readonly deny_delete: boolean;
  readonly deny_purge: boolean;
  readonly allow_direct: boolean;
  readonly metadata?: Readonly<Record<string, string>>;
}

export interface StreamState {
  readonly messages: number;
  readonly bytes: number;
  readonly first_seq: number;
  readonly last_seq: number;
  readonly subjects?: Readonly<Record<string, number>>;
}

/** A server that has a copy of a stream. */
export interface StreamReplica {
  readonly name: string;
  /** The id by which JetStream knows the server. */
  readonly peer: string;
  /** Whether the server has all messages that the leader has. */
  readonly current: boolean;
  /** Time since the leader last heard of the server, in nanoseconds. 0 if it has not heard of it. */
  readonly active: number;
  /** Number of changes that the server lacks. */
  readonly lag?: number;
}

export interface StreamInfo {
  readonly config: StreamConfig;
  readonly state: StreamState;
  readonly cluster?: {
    readonly leader?: string;
    /** The servers besides the leader. */
    readonly replicas?: readonly StreamReplica[];
    /** Set while servers join or leave the stream. Servers before 2.15 never set it. */
    readonly desired?: { readonly replicas?: readonly Pick<StreamReplica, "name">[] };
  };
  /** Time of the leader's clock when the leader answered. */
  readonly ts: string;
}

interface AccountUsage {
  readonly storage: number;
  readonly limits: { readonly max_storage: number };
}

export interface AccountInfo extends AccountUsage {
  /** Set if the account has limits for each number of replicas, with keys such as "R3". */
  readonly tiers?: Readonly<Record<string, AccountUsage>>;
}

export interface StoredMessage {
  readonly subject: string;
  readonly streamSequence: number;
  /** Time at which the leader stored the message. */
  readonly atMs: number;
  readonly headers: ReadonlyMap<string, string>;
  /** Content of the message. The caller may keep and change this memory. */
  readonly body: Uint8Array;
}

export type MessageQuery =
  | { readonly seq: number }
  | { readonly last_by_subj: string }
  /** Selects the first message of the subject from `seq` on. */
  | { readonly seq: number; readonly next_by_subj: string };

export interface ApiResponse {
  readonly error?: {
    readonly code: number;
    readonly err_code?: number;
    readonly description?: string;
  };
}

interface NamesPage extends ApiResponse {
  readonly streams: readonly string[] | null;
  readonly total: number;
}

interface ApiOptions {
  readonly requestTimeoutMs?: number;
  readonly apiPrefix?: string | undefined;
}

/** Opens an API with a link of its own, for a short task. `cluster` is the value of storage.nats.cluster. */
export function openApi(
  connection: NatsConnection,
  cluster: string,
  { requestTimeoutMs, apiPrefix }: ApiOptions = {},
): JetStreamApi {
  const inboxPrefix = inboxPrefixOf(cluster);
  const link = new NatsLink(connection, inboxPrefix, undefined, requestTimeoutMs, apiPrefix);
  return new JetStreamApi(link);
}

export class JetStreamApi {
  readonly link: NatsLink;

  constructor(link: NatsLink) {
    this.link = link;
  }

  /** Closes the link. The connection stays open. */
  [Symbol.dispose](): void {
    this.link.close();
  }

  async accountInfo(): Promise<AccountInfo> {
    return this.#call<AccountInfo & ApiResponse>("INFO", undefined, {});
  }

  async streamInfo(stream: string): Promise<StreamInfo> {
    return this.#call<StreamInfo & ApiResponse>("STREAM.INFO", stream, {});
  }

  /** Returns undefined if the stream does not exist. */
  async streamInfoIfAny(stream: string): Promise<StreamInfo | undefined> {
    return ifFound(STREAM_NOT_FOUND, this.streamInfo(stream));
  }

  /** Returns the subjects that match the filter and have a message up to the stream sequence `upTo`, or a later one. */
  async subjectsIn(stream: string, filter: string): Promise<{ subjects: string[]; upTo: number }> {
    const subjects: string[] = [];
    let upTo = Infinity;
    for (;;) {
      const request = { subjects_filter: filter, offset: subjects.length };
      const {
        cluster,
        state,
        total = 0,
      } = await this.#call<StreamInfo & ApiResponse & { total?: number }>(
        "STREAM.INFO",
        stream,
        request,
      );
      // While a stream has no leader, followers answer this request. They may lack the newest subjects.
      if (cluster !== undefined && !cluster.leader)
        throw serversUnavailable(`${stream} has no leader`);
      const page = Object.keys(state.subjects ?? {});
      pushAll(subjects, page);
      upTo = Math.min(upTo, state.last_seq);
      if (page.length === 0 || subjects.length >= total) return { subjects, upTo };
    }
  }

  async createStream(config: StreamConfig): Promise<void> {
    await this.#call("STREAM.CREATE", config.name, config);
  }

  async updateStream(config: StreamConfig): Promise<void> {
    await this.#call("STREAM.UPDATE", config.name, config);
  }

  /** Asks the stream's leader to hand over to another server that has a copy. */
  async stepDown(stream: string, preferred: string): Promise<void> {
    await this.#call("STREAM.LEADER.STEPDOWN", stream, { placement: { preferred } });
  }

  /** Returns the names of the streams that take messages on the subject, or of all streams. */
  async streamsOn(subject?: string): Promise<string[]> {
    const names: string[] = [];
    for (;;) {
      const request = { subject, offset: names.length };
      const { streams, total } = await this.#call<NamesPage>("STREAM.NAMES", undefined, request);
      pushAll(names, streams ?? []);
      if (streams === null || names.length >= total) return names;
    }
  }

  /** Reads one message. Returns undefined if the leader has no such message. */
  async message(stream: string, query: MessageQuery): Promise<StoredMessage | undefined> {
    const call = this.#call<ApiResponse & { message: WireMessage }>(
      "STREAM.MSG.GET",
      stream,
      query,
    );
    const response = await ifFound(MESSAGE_NOT_FOUND, call);
    return response === undefined ? undefined : fromWire(response.message);
  }

  /** Deletes all messages below the sequence, on every subject of the stream. */
  async purgeBelow(stream: string, streamSequence: number): Promise<void> {
    await this.#purge(stream, { seq: streamSequence });
  }

  /** Deletes the messages up to the sequence whose subject matches the filter. */
  async purgeUpTo(stream: string, filter: string, streamSequence: number): Promise<void> {
    await this.#purge(stream, { filter, seq: streamSequence + 1 });
  }

  async #purge(stream: string, request: { filter?: string; seq: number }): Promise<void> {
    // No message is below 1. Some versions of nats-server take such a sequence for no limit, and delete all messages.
    if (request.seq > 1) await this.#call("STREAM.PURGE", stream, request);
  }

  async #call<T extends ApiResponse>(
    verb: string,
    stream: string | undefined,
    request: object,
  ): Promise<T> {
    const what = stream === undefined ? verb : `${verb}.${stream}`;
    const payload = JSON.stringify(request);
    const isListed = async (): Promise<boolean> =>
      stream !== undefined && (await this.streamsOn()).includes(stream);
    // Ends the retries a little before the timeout of a request. So a request that waited for its whole timeout is not
    // sent again.
    const ends = performance.now() + this.link.requestTimeoutMs - RETRY_MS_MAX;
    for (let retry = 0; ; retry++) {
      const response = await this.link.request(`${this.link.apiPrefix}.${what}`, payload, {
        stream,
      });
      let cause: string;
      if (response.kind === "lost") ({ cause } = response);
      else {
        const value = parse<T>(response.data);
        if (value.error === undefined) return value;
        const { code, err_code = 0, description = "refused" } = value.error;
        if (!(await isPassing(code, err_code, isListed)))
          throw new JetStreamRefusal(err_code, description);
        cause = description;
      }
      const isLastTry = performance.now() >= ends || this.link.isClosing;
      if (isLastTry) throw serversUnavailable(`${what}: ${cause}`);
      await wait(backoff(retry, RETRY_MS_MIN, RETRY_MS_MAX));
    }
  }
}

export function serversUnavailable(what: string): CaxtonError {
  const text = `The storage servers do not answer: ${what}.`;
  return new CaxtonError("STORAGE_UNAVAILABLE", text, { retryAfterMs: 1000 });
}

/** Where the content of a message begins in an answer. It is base64, so it ends at the next quotation mark. */
const CONTENT_START = '"data":"';

/** Parses an answer. Takes the content of a message out before, because a frame is long and JSON.parse is slow. */
function parse<T extends ApiResponse>(data: Uint8Array): T {
  const bytes = asBuffer(data);
  const start = bytes.indexOf(CONTENT_START) + CONTENT_START.length;
  if (start < CONTENT_START.length) return JSON.parse(bytes.toString()) as T;
  const end = bytes.indexOf('"', start);
  const rest = bytes.toString("utf8", 0, start) + bytes.toString("utf8", end);
  const answer = JSON.parse(rest) as T & { message?: WireMessage };
  if (answer.message === undefined) return JSON.parse(bytes.toString()) as T;
  return { ...answer, message: { ...answer.message, body: decode(bytes.subarray(start, end)) } };
}

interface WireMessage {
  readonly subject: string;
  readonly seq: number;
  readonly time: string;
  readonly hdrs?: string;
  /** Set by `parse`, if the message has a content. */
  readonly body?: Uint8Array;
}

function fromWire({
  subject,
  seq,
  time,
  hdrs = "",
  body = new Uint8Array(),
}: WireMessage): StoredMessage {
  const headers = parseHeaders(hdrs);
  return { subject, streamSequence: seq, atMs: Date.parse(time), headers, body };
}

/** Characters that are decoded at once. V8 would request pages from the system for each string of a whole frame. */
const DECODED_LENGTH = 32 * 1024;
const PADDING = "=".charCodeAt(0);

function decode(base64: Buffer): Uint8Array {
  const padding = Number(base64.at(-1) === PADDING) + Number(base64.at(-2) === PADDING);
  const bytes = Buffer.allocUnsafeSlow(Math.floor(((base64.length - padding) * 3) / 4));
  let length = 0;
  for (let at = 0; at < base64.length; at += DECODED_LENGTH) {
    length += bytes.write(base64.toString("latin1", at, at + DECODED_LENGTH), length, "base64");
  }
  invariant(length === bytes.length, "the content of a stored message is base64");
  return new Uint8Array(bytes.buffer);
}

function parseHeaders(base64: string): Map<string, string> {
  const headers = new Map<string, string>();
  // Skips the first line, which has the version of the format.
  for (const line of Buffer.from(base64, "base64").toString().split("\r\n").slice(1)) {
    const colon = line.indexOf(":");
    if (colon > 0) headers.set(line.slice(0, colon), line.slice(colon + 1).trim());
  }
  return headers;
}

async function ifFound<T>(notFound: number, call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof JetStreamRefusal && error.number === notFound) return undefined;
    throw error;
  }
}
