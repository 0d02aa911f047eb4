/** The messages with which `fetch` sends a request to the node and reads its response (see src/actors/message/http-parts.ts). */
import { REQUEST } from "../../../../src/actors/message/envelope-codes.ts";
import {
  BODY_BYTES_CONFIG,
  BODY_HEADER,
  BODY_URL,
  isIdempotent,
  OWN_HEADERS,
  PARTS_HEADER,
  PIPED,
  REPEAT_HEADER,
  REST_HEADER,
} from "../../../../src/actors/message/http-parts.ts";
import { AskError, Cancellation } from "../ask-error.ts";
import { isShielded, onCancel, refusalFor, rejectFor } from "../cancellation.ts";
import { draftOf } from "../draft.ts";
import {
  ask,
  atEnd,
  chain,
  chainHandler,
  type Handler,
  HandlerEnded,
  requireAlive,
  SHIELDED,
  tellNode,
} from "../handlers.ts";
import { host } from "../host.ts";
import { isInterrupted, showCodeInWrappers } from "../interrupted.ts";
import { joined, newStream } from "./blob.ts";
import type { ChunkReader } from "./chunk-reader.ts";
import type { HeaderValues } from "./headers.ts";
import { EMPTY_LINE_BYTES, endOfHead } from "./multipart.ts";

export type Bytes = Uint8Array<ArrayBuffer>;

/** The client of a handler, which gets a response as parts of the handler's reply. */
export interface Client {
  readonly handler: Handler;
  write(text: string): void;
}

interface OutgoingRequest {
  /** Method and URL. */
  readonly line: string;
  /** Headers, each with its line end. */
  readonly lines: string;
  readonly body: readonly Bytes[] | AsyncIterable<Bytes>;
}

const CALL_ENDED =
  "the call has ended with the handler for which it was made, and may have taken effect";
const NO_BYTES = new Uint8Array();
const STATUS_AT = "HTTP/1.1 ".length;
const STATUS_TEXT_AT = "HTTP/1.1 200 ".length;
/** Bytes of a body that are sent in one message if it is a stream, or if the agent can't send large contents. The rest of limits.messageBytesMax is for the head. */
const SMALL_BODY_BYTES = 160 * 1024;

const bodyBytesMax = (): number => Number(host.config(BODY_BYTES_CONFIG) ?? SMALL_BODY_BYTES);

export interface HttpMessage {
  readonly status: number;
  readonly statusText: string;
  readonly headers: HeaderValues;
  /** Headers that the node has added (see src/actors/message/http-parts.ts). */
  readonly own: Readonly<Partial<Record<string, string>>>;
  /** View of the message's bytes. */
  readonly body: Bytes;
}

/** The latest head that had only headers of the node. All parts of a long response but the last have the same one. */
let partHead: (Omit<HttpMessage, "body"> & { readonly text: string }) | undefined;

/**
 * Parses an HTTP/1.1 message without checking it. The node has written it, each header as `name: value` with a lower-case
 * name.
 */
function parse(message: Uint8Array): HttpMessage {
  const headEnd = endOfHead(message);
  const head = message.subarray(0, headEnd);
  const body = message.subarray(headEnd + EMPTY_LINE_BYTES) as Bytes;
  const utf8 = host.decode(head);
  if (utf8 === partHead?.text) {
    const { status, statusText, headers, own } = partHead;
    return { status, statusText, headers, own, body };
  }
  // Some servers write UTF-8, and others Latin-1.
  const text = utf8.includes("\ufffd")
    ? Array.from(head, (byte) => String.fromCharCode(byte)).join("")
    : utf8;
  const lines = text.split("\r\n");
  const headers: HeaderValues = new Map();
  const own: Record<string, string> = {};
  for (let i = 1; i < lines.length; i++) {
    const line = lines[i]!;
    const colon = line.indexOf(":");
    const name = line.slice(0, colon);
    const value = line.slice(colon + 2);
    if (name.startsWith(OWN_HEADERS)) own[name] = value;
    else headers.set(name, headers.get(name)?.concat(value) ?? [value]);
  }
  const status = Number(lines[0]!.slice(STATUS_AT, STATUS_TEXT_AT));
  const statusText = lines[0]!.slice(STATUS_TEXT_AT);
  if (headers.size === 0) partHead = { text, status, statusText, headers, own };
  return { status, statusText, headers, own, body };
}

/** Headers that describe a body. A repeated response must have those of the first one, whose head the agent has already. */
const IDENTITY_HEADERS = ["content-range", "content-type", "etag", "last-modified", "location"];

const identityOf = ({ headers }: HttpMessage): string[] =>
  IDENTITY_HEADERS.flatMap((name) => headers.get(name)?.map((value) => `${name}: ${value}`) ?? []);

/** Whether `Call.send` has failed with the fact "broken". */
function isBroken(error: unknown): boolean {
  const cause = error instanceof TypeError ? error.cause : undefined;
  if (!(cause instanceof AskError)) return false;
  // A failure from an earlier release has no facts. Its text names the setting if a limit has ended the response.
  if (cause.facts === undefined)
    return cause.code === "OUTCOME_UNKNOWN" && !cause.message.includes("(egress.");
  return cause.facts.split(" ").includes("broken");
}

export class Call {
  readonly handler: Handler;
  readonly signal: AbortSignal | null;
  readonly isShielded = isShielded();
  readonly #address: string;
  /** True if the calling code outlives its own handler, such as the worker of a queue. It goes on if `handler` fails. */
  readonly #isOfWorker: boolean;
  /** Set while the request may be sent again, because no byte of its response's body has arrived. */
  again:
    | {
        readonly request: OutgoingRequest;
        readonly status: number;
        readonly identity: readonly string[];
        attemptsLeft: number;
      }
    | undefined;

  constructor(handler: Handler, server: string, signal: AbortSignal | null) {
    this.handler = handler;
    this.signal = signal;
    this.#address = `caxton/http/${server}`;
    this.#isOfWorker = [handler, chainHandler()].some((one) => one.outcome.kind === "ended");
  }

  /** Resolves with the first message of the response. */
  async request(request: OutgoingRequest): Promise<HttpMessage> {
    const answer = await this.#transfer(request);
    const [attempts, key] = answer.own[REPEAT_HEADER]?.split(" ") ?? [];
    // A stream can be read only once.
    if (key === undefined || !Array.isArray(request.body)) return answer;
    const hasKey = /^idempotency-key:/m.test(request.lines);
    const lines = hasKey ? request.lines : `${request.lines}idempotency-key: ${key}\r\n`;
    this.again = {
      request: { ...request, lines },
      status: answer.status,
      identity: identityOf(answer),
      attemptsLeft: Number(attempts),
    };
    return answer;
  }

  /** Sends the request again after its response was lost. Rejects with `error` if this is not allowed or does not help. */
  async repeat(error: unknown): Promise<HttpMessage> {
    const { again } = this;
    if (again === undefined || !isBroken(error)) throw error;
    if (--again.attemptsLeft === 0) this.again = undefined;
    const answer = await this.#transfer(again.request).catch((failure: unknown) => {
      // The node does not know that the first request has arrived.
      const isOfNode = failure instanceof TypeError && failure.cause instanceof AskError;
      throw isOfNode && !isIdempotent(again.request.line) ? error : failure;
    });
    const identity = identityOf(answer);
    if (answer.status === again.status && again.identity.every((line) => identity.includes(line)))
      return answer;
    // The program has the head of the first response.
    if (REST_HEADER in answer.own) tellNode(this.handler, `DELETE ${answer.own[REST_HEADER]}`);
    throw error;
  }

  /** Sends a message to the node, as an ask of `handler`. Resolves with the answer. */
  async send(content: string | Uint8Array, handler = this.handler): Promise<HttpMessage> {
    const refusal = refusalFor(handler, this.isShielded);
    if (refusal !== undefined) throw refusal;
    try {
      // The node limits the time. A longer limit here lets a request wait while no node runs.
      const { reply } = ask(
        handler,
        this.#address,
        draftOf(content, REQUEST, this.isShielded ? SHIELDED : undefined),
        Infinity,
        this.signal,
      );
      return parse((await reply).content);
    } catch (thrown) {
      const isCut = this.#isOfWorker && thrown instanceof HandlerEnded;
      const error = isCut ? new AskError("OUTCOME_UNKNOWN", CALL_ENDED, "") : thrown;
      const isOfHandler = error instanceof HandlerEnded || error instanceof Cancellation;
      if (!(error instanceof AskError) || isOfHandler) throw error;
      if (isInterrupted(error)) showCodeInWrappers();
      throw Object.assign(new TypeError(error.message, { cause: error }), { code: error.code });
    }
  }

  async #transfer({ line, lines, body }: OutgoingRequest): Promise<HttpMessage> {
    const isShort = Array.isArray(body) && body.every(({ length }) => length <= bodyBytesMax());
    // Also waits if there is nothing to send yet, so that a program can abort the request right after the call.
    const { parts, bodyUrl } = await (isShort
      ? { parts: body as readonly Bytes[], bodyUrl: BODY_URL }
      : this.#sendStart(body));
    const start = bodyUrl === BODY_URL ? "" : `${BODY_HEADER}: ${bodyUrl}\r\n`;
    // Nodes of earlier releases find BODY_HEADER only before all other headers.
    const head = host.encode(`${line} HTTP/1.1\r\n${start}${lines}\r\n`);
    return this.send(parts.length === 0 ? head : joined([head, ...parts]));
  }

  /** Sends a long body to the node, except for the end, which the request itself has. */
  async #sendStart(
    body: Iterable<Bytes> | AsyncIterable<Bytes>,
  ): Promise<{ readonly parts: readonly Bytes[]; readonly bodyUrl: string }> {
    let bodyUrl = BODY_URL;
    let parts: Bytes[] = [];
    let length = 0;
    // A stream may be longer than the agent's memory.
    const isStream = !Array.isArray(body);
    const bytesMax = isStream ? Math.min(SMALL_BODY_BYTES, bodyBytesMax()) : bodyBytesMax();
    // The source of a stream may reuse its buffer.
    const kept = (bytes: Bytes): Bytes => (isStream ? new Uint8Array(bytes) : bytes);
    for await (const part of body) {
      length += part.length;
      if (length <= bytesMax) {
        parts.push(kept(part));
        continue;
      }
      let rest = whole([...parts, part]);
      for (; rest.length > bytesMax; rest = rest.subarray(bytesMax)) {
        const head = host.encode(`POST ${bodyUrl} HTTP/1.1\r\n\r\n`);
        const stored = await this.send(joined([head, rest.subarray(0, bytesMax)]));
        bodyUrl = stored.own[BODY_HEADER]!;
      }
      parts = [kept(rest)];
      ({ length } = rest);
    }
    return { parts, bodyUrl };
  }
}

/** The body of a response that goes on after its first message. */
export class LongBody {
  readonly #call: Call;
  /** Part that has arrived and that nobody has read. */
  #part: Bytes;
  /** URL of what follows. Undefined at the end. */
  #rest: string | undefined;
  #controller: ReadableStreamDefaultController<Uint8Array> | undefined;
  #failure: Error | undefined;

  constructor({ body, own }: HttpMessage, call: Call) {
    this.#call = call;
    this.#part = body.slice();
    this.#rest = own[REST_HEADER];
    if (!call.isShielded) onCancel(call.handler, this.#cancel);
    if (call.signal === null) return;
    call.signal.addEventListener("abort", this.#abort);
    // Otherwise a body that nobody reads would keep the timer of the signal. Later reads check the signal themselves.
    atEnd(call.handler).add(this.#unlisten);
  }

  /** With a client, the node also sends the parts to it, except those that arrive here first. */
  async *parts(client?: Client): AsyncGenerator<Bytes> {
    // The request may be repeated only until the client has seen a byte, so the first part comes here.
    if (client !== undefined && (this.#part.length > 0 || this.#call.again !== undefined)) {
      const first = await this.#next(`${PARTS_HEADER}: yes\r\n`);
      if (first.length > 0) client.write(host.decode(first));
      yield first;
    }
    for (;;) {
      if (client !== undefined) requireAlive(client.handler);
      // The ask of a handler that has ended would belong to another handler, whose client would get the parts.
      const isPiped = client !== undefined && client.handler.outcome.kind !== "ended";
      // In both cases the node waits until a message is full. So there are few turns.
      const part = await (isPiped
        ? this.#next(`${PARTS_HEADER}: ${PIPED}\r\n`, client.handler)
        : this.#next(""));
      if (part.length === 0) return;
      yield part;
    }
  }

  stream(): ReadableStream<Uint8Array> {
    return newStream({
      start: (controller) => void (this.#controller = controller),
      pull: async (controller) => {
        const part = await this.#next(`${PARTS_HEADER}: yes\r\n`);
        if (part.length > 0) controller.enqueue(part);
        else controller.close();
      },
      cancel: () => this.#end(),
    });
  }

  reader(): ChunkReader {
    return {
      read: async () => {
        const part = await this.#next(`${PARTS_HEADER}: yes\r\n`);
        return { done: part.length === 0, value: part };
      },
      cancel: (): undefined => {
        this.#end();
      },
    };
  }

  /** Resolves with the next part. It is empty at the end. Rejects with the reason of the signal after an abort. */
  async #next(headers: string, handler?: Handler): Promise<Bytes> {
    const call = this.#call;
    if (call.signal?.aborted === true) {
      this.#end();
      throw call.signal.reason;
    }
    if (this.#failure !== undefined) throw this.#failure;
    while (this.#part.length === 0 && this.#rest !== undefined) {
      const { owner } = chain;
      let answer: HttpMessage;
      try {
        answer = await call.send(`GET ${this.#rest} HTTP/1.1\r\n${headers}\r\n`, handler);
      } catch (error) {
        rejectFor(owner, error);
        answer = await this.#repeat(error);
      }
      const { body, own } = answer;
      if (!(REPEAT_HEADER in own)) call.again = undefined;
      this.#part = body.slice();
      this.#rest = own[REST_HEADER];
    }
    const part = this.#part;
    this.#part = NO_BYTES;
    if (part.length === 0) this.#close();
    return part;
  }

  #repeat(error: unknown): Promise<HttpMessage> {
    // After `cancel`, the failure of the last read is no reason to repeat the request.
    if (this.#rest === undefined) throw error;
    return this.#call.repeat(error);
  }

  readonly #abort = (): void => {
    this.#controller?.error(this.#call.signal!.reason);
    this.#end();
  };

  /** Called when the handler is cancelled. A body that has arrived whole can still be read. */
  readonly #fail = (error: Error): void => {
    if (this.#rest === undefined) return;
    this.#failure = error;
    this.#controller?.error(error);
    this.#end();
  };

  readonly #cancel = (): void => this.#fail(refusalFor(this.#call.handler, false)!);

  #close(): void {
    this.#unlisten();
    this.#call.handler.onCancel?.delete(this.#cancel);
  }

  readonly #unlisten = (): void => {
    this.#call.signal?.removeEventListener("abort", this.#abort);
    atEnd(this.#call.handler).delete(this.#unlisten);
  };

  /** Has the node close the connection. */
  #end(): void {
    this.#close();
    if (this.#rest !== undefined) tellNode(this.#call.handler, `DELETE ${this.#rest}`);
    this.#rest = undefined;
  }
}

/** Returns the bytes of a chunk that a stream has given as a part of a body. Its source may change them at the next read. */
export function chunkBytes(chunk: unknown): Bytes {
  if (chunk instanceof Uint8Array) return chunk as Bytes;
  if (typeof chunk === "string") return host.encode(chunk) as Bytes;
  const kind =
    chunk === undefined || chunk === null ? chunk : Object.prototype.toString.call(chunk);
  throw new TypeError(`a chunk of a body must be a Uint8Array or a string, not ${kind}`);
}

/** Joins parts. Copies a single part only if it is a view of a longer buffer, because it may be large. */
export function whole(parts: readonly Bytes[]): Bytes {
  const first = parts[0];
  const isWhole = parts.length === 1 && first!.length === first!.buffer.byteLength;
  return isWhole ? first! : joined(parts);
}
