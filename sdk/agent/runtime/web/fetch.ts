/**
 * Defines fetch, Request and Response. A call of `fetch` is an ask to an address that the node serves (see
 * src/actors/message/served-by-node.ts): the request leaves when the turn is durable, and the response is a message. So the
 * handler also continues after a crash, and a replay makes no request. A long response arrives in several messages, each of
 * which the program has asked for.
 */
import { AskError } from "../ask-error.ts";
import { draftOf } from "../draft.ts";
import { REQUEST } from "../../../../src/actors/message/envelope-codes.ts";
import {
  BODY_HEADER,
  BODY_URL,
  CALL_URL,
  OWN_HEADERS,
  PARTS_HEADER,
  PIPED,
  REDIRECT_HEADER,
  REST_HEADER,
  URL_HEADER,
} from "../../../../src/actors/message/http-parts.ts";
import { type Handler, HandlerEnded, numberedAsk, running } from "../handlers.ts";
import { host } from "../host.ts";
import { Blob, FormData, bytesOf, joined, newStream, streamOf } from "./blob.ts";
import { define } from "./define.ts";
import { type HeaderValues, Headers, valuesOf } from "./headers.ts";
import { EMPTY_LINE_BYTES, endOfHead, formOf, multipart } from "./multipart.ts";
import { hrefOf } from "./url.ts";
import { URLSearchParams } from "./url-search-params.ts";

type Bytes = Uint8Array<ArrayBuffer>;
type Stream = ReadableStream<Uint8Array>;
/** Sends a part of the handler's reply. */
type Write = (text: string) => void;

const FORM = "application/x-www-form-urlencoded";

const METHODS: ReadonlySet<string> = new Set("GET HEAD POST PUT PATCH DELETE OPTIONS".split(" "));
const STATUS_AT = "HTTP/1.1 ".length;
const STATUS_TEXT_AT = "HTTP/1.1 200 ".length;

interface HttpMessage {
  readonly status: number;
  readonly statusText: string;
  readonly headers: HeaderValues;
  /** Headers that the node has added (see src/actors/message/http-parts.ts). */
  readonly own: Readonly<Partial<Record<string, string>>>;
  /** View of the message's bytes. */
  readonly body: Bytes;
}

/**
 * Parses an HTTP/1.1 message without checking it. The node has written it, each header as `name: value` with a lower-case
 * name.
 */
function parse(message: Uint8Array): HttpMessage {
  const headEnd = endOfHead(message);
  const lines = host.decode(message.subarray(0, headEnd)).split("\r\n");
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
  return {
    status: Number(lines[0]!.slice(STATUS_AT, STATUS_TEXT_AT)),
    statusText: lines[0]!.slice(STATUS_TEXT_AT),
    headers,
    own,
    body: message.subarray(headEnd + EMPTY_LINE_BYTES) as Bytes,
  };
}

/** The body of a response that goes on after its first message. */
class LongBody {
  /** Part that has arrived and that nobody has read. */
  #part: Bytes;
  /** URL of what follows. Undefined at the end. */
  #rest: string | undefined;
  /** Sends a request to the node. Resolves with its answer. */
  readonly #send: (request: string) => Promise<HttpMessage>;

  constructor(
    { body, own }: HttpMessage,
    send: (request: string) => Promise<HttpMessage>,
    signal: AbortSignal | null,
  ) {
    this.#part = body.slice();
    this.#rest = own[REST_HEADER];
    this.#send = send;
    signal?.addEventListener("abort", () => this.#end());
  }

  /** Also has the node send the parts to the client, if `write` is there. It sends the one that has arrived. */
  async *parts(write?: Write): AsyncGenerator<Bytes> {
    if (write !== undefined && this.#part.length > 0) write(host.decode(this.#part));
    // In both cases the node waits until a message is full. So there are few turns.
    const headers = write === undefined ? "" : `${PARTS_HEADER}: ${PIPED}\r\n`;
    for (;;) {
      const part = await this.#next(headers);
      if (part.length === 0) return;
      yield part;
    }
  }

  stream(): Stream {
    return newStream({
      pull: async (controller) => {
        const part = await this.#next(`${PARTS_HEADER}: yes\r\n`);
        if (part.length > 0) controller.enqueue(part);
        else controller.close();
      },
      cancel: () => this.#end(),
    });
  }

  /** Resolves with the next part. It is empty at the end. */
  async #next(headers: string): Promise<Bytes> {
    while (this.#part.length === 0 && this.#rest !== undefined) {
      const answer = await this.#send(`GET ${this.#rest} HTTP/1.1\r\n${headers}\r\n`);
      this.#part = answer.body.slice();
      this.#rest = answer.own[REST_HEADER];
    }
    const part = this.#part;
    this.#part = new Uint8Array();
    return part;
  }

  /** Has the node close the connection. */
  #end(): void {
    if (this.#rest === undefined) return;
    this.#send(`DELETE ${this.#rest} HTTP/1.1\r\n\r\n`).catch(() => undefined);
    this.#rest = undefined;
  }
}

/** The content of a request or response. It can be read only once. */
class Body {
  readonly headers: Headers;
  #content: Bytes | Blob | LongBody | Stream | undefined;
  #stream: Stream | undefined;
  #isUsed = false;

  constructor(source: unknown, headers: unknown) {
    this.headers = new Headers(headers ?? undefined);
    if (source === undefined || source === null) return;
    const content = source instanceof FormData ? multipart(source) : source;
    const type = typeOf(content);
    if (type !== "" && !this.headers.has("content-type")) this.headers.set("content-type", type);
    const isStream = typeof content === "object" && "getReader" in content;
    if (content instanceof Blob || content instanceof LongBody) this.#content = content;
    else this.#content = isStream ? (content as Stream) : bytesOf(content);
  }

  get body(): Stream | null {
    const content = this.#content;
    if (content === undefined) return null;
    if (content instanceof Uint8Array) this.#stream ??= streamOf(content);
    else this.#stream ??= "getReader" in content ? content : content.stream();
    return this.#stream;
  }

  get bodyUsed(): boolean {
    return this.#isUsed || (this.#stream?.locked ?? false);
  }

  /** Reads the content. A body that is still arriving comes in parts. */
  parts(write?: Write): readonly Bytes[] | AsyncGenerator<Bytes> {
    if (this.bodyUsed) throw new TypeError("Body is unusable: Body has already been read");
    const content = this.#stream ?? this.#content;
    if (content === undefined) return [];
    this.#isUsed = true;
    if (content instanceof Uint8Array) return [content];
    return content instanceof LongBody ? content.parts(write) : partsOf(content);
  }

  async bytes(write?: Write): Promise<Bytes> {
    const source = this.parts(write);
    if (Array.isArray(source)) return whole(source);
    const parts: Bytes[] = [];
    for await (const part of source) parts.push(part);
    return whole(parts);
  }

  /** Implements `pipe` of the context. */
  async piped(write: Write): Promise<string> {
    const isLong = this.#content instanceof LongBody && this.#stream === undefined;
    const text = host.decode(await this.bytes(write));
    if (!isLong && text !== "") write(text);
    return text;
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return (await this.bytes()).buffer;
  }

  async blob(): Promise<Blob> {
    return new Blob([await this.bytes()], { type: this.headers.get("content-type") ?? "" });
  }

  async text(): Promise<string> {
    const text = host.decode(await this.bytes());
    // A regular expression would search the whole text, and take about a microsecond for each character.
    return text.startsWith("\ufeff") ? text.slice(1) : text;
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }

  async formData(): Promise<FormData> {
    const type = this.headers.get("content-type") ?? "";
    const [, boundary] = /^multipart\/form-data.*; *boundary="?([^";]+)/i.exec(type) ?? [];
    if (boundary !== undefined) return formOf(await this.bytes(), boundary);
    if (!type.startsWith(FORM)) throw new TypeError(`A form of type "${type}" can't be read`);
    const form = new FormData();
    for (const [name, value] of new URLSearchParams(await this.text())) form.append(name, value);
    return form;
  }

  /** Returns the content for a second reader. Throws if the content was already read. */
  protected copy(): unknown {
    if (this.bodyUsed) throw new TypeError("Response.clone: Body has already been consumed.");
    const source = this.#stream ?? this.#content;
    if (source === undefined || source instanceof Uint8Array || source instanceof Blob)
      return source;
    const [mine, other] = this.body!.tee();
    this.#stream = mine;
    return other;
  }
}

async function* partsOf(content: Blob | Stream): AsyncGenerator<Bytes> {
  if (content instanceof Blob) {
    yield await content.bytes();
    return;
  }
  const reader = content.getReader();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    yield value as Bytes;
  }
}

function typeOf(content: unknown): string {
  if (typeof content === "string") return "text/plain;charset=UTF-8";
  if (content instanceof URLSearchParams) return `${FORM};charset=UTF-8`;
  return content instanceof Blob ? content.type : "";
}

/** Joins parts. Copies a single part only if it is a view of a longer buffer, because it may be large. */
function whole(parts: readonly Bytes[]): Bytes {
  const first = parts[0];
  const isWhole = parts.length === 1 && first!.length === first!.buffer.byteLength;
  return isWhole ? first! : joined(parts);
}

/** Writes the usual methods in upper case. `toUpperCase` alone would also turn letters such as "ſ" into ASCII. */
function methodOf(given: unknown): string {
  const method = String(given);
  if (METHODS.has(method)) return method;
  return /^\w+$/.test(method) && METHODS.has(method.toUpperCase()) ? method.toUpperCase() : method;
}

interface RequestOptions {
  readonly method?: string;
  readonly headers?: unknown;
  readonly body?: unknown;
  readonly signal?: AbortSignal | null;
  readonly redirect?: "follow" | "manual" | "error";
}

class Request extends Body {
  readonly url: string;
  readonly method: string;
  readonly signal: AbortSignal | null;
  readonly redirect: "follow" | "manual" | "error";
  readonly credentials = "same-origin";
  readonly cache = "default";
  readonly mode = "cors";

  constructor(input: unknown, options: RequestOptions = {}) {
    const from = input instanceof Request ? input : undefined;
    const method = methodOf(options.method ?? from?.method ?? "GET");
    const body = options.body ?? from?.copy();
    if (body !== undefined && body !== null && (method === "GET" || method === "HEAD")) {
      throw new TypeError("Request with GET/HEAD method cannot have body.");
    }
    super(body, options.headers ?? from?.headers);
    this.url = from?.url ?? hrefOf(input);
    this.method = method;
    this.signal = options.signal ?? from?.signal ?? null;
    this.redirect = options.redirect ?? from?.redirect ?? "follow";
  }

  clone(): Request {
    return new Request(this);
  }
}

interface ResponseOptions {
  readonly status?: number;
  readonly statusText?: string;
  readonly headers?: unknown;
}

class Response extends Body {
  readonly status: number;
  readonly statusText: string;
  readonly type = "default";
  readonly url: string = "";
  readonly redirected: boolean = false;

  constructor(body?: unknown, { status = 200, statusText = "", headers }: ResponseOptions = {}) {
    if (!(status >= 200 && status <= 599)) {
      throw new RangeError('init["status"] must be in the range of 200 to 599, inclusive.');
    }
    super(body, headers);
    this.status = status;
    this.statusText = statusText;
  }

  get ok(): boolean {
    return this.status < 300;
  }

  clone(): Response {
    return new Response(this.copy(), this);
  }

  static json(data: unknown, options: ResponseOptions = {}): Response {
    const response = new Response(JSON.stringify(data), options);
    const { headers } = response;
    if (!new Headers(options.headers ?? {}).has("content-type"))
      headers.set("content-type", "application/json");
    return response;
  }

  static redirect(url: string, status = 302): Response {
    return new Response(null, { status, headers: { location: hrefOf(url) } });
  }
}

/** Statuses whose responses have no body. */
const WITHOUT_BODY: ReadonlySet<number> = new Set([204, 205, 304]);

/** The response to a request of `fetch`. */
class Answer extends Response {
  override readonly url: string;
  override readonly redirected: boolean;
  /** Servers also answer with statuses that programs can't give to a Response, such as 999. */
  override readonly status: number;

  constructor(message: HttpMessage, body: unknown, url: string) {
    super(WITHOUT_BODY.has(message.status) ? null : body, { statusText: message.statusText });
    const values = valuesOf(this.headers);
    message.headers.forEach((value, name) => values.set(name, value));
    this.status = message.status;
    this.url = message.own[URL_HEADER] ?? url;
    this.redirected = URL_HEADER in message.own;
  }
}

/** Bytes of a body that are sent in one message. The rest of limits.messageBytesMax is for the head. */
const BODY_BYTES_MAX = 160 * 1024;

/** Throws at the top level of a program, where a rejection would go unnoticed. */
function fetch(input: unknown, options?: RequestOptions): Promise<Response> {
  return call(running(), input, options);
}

async function call(handler: Handler, input: unknown, options?: RequestOptions): Promise<Response> {
  const request = new Request(input, options);
  const { signal, method, redirect } = request;
  signal?.throwIfAborted();
  const url = request.url.split("#", 1)[0]!;
  // A longer name is no host, and no address either, which would end the whole turn.
  const server = /^https?:\/\/([^/?@]{1,256})(?:[/?]|$)/.exec(url)?.[1];
  if (server === undefined) throw new TypeError(`fetch can't call ${JSON.stringify(request.url)}`);
  const send = async (content: string | Uint8Array): Promise<HttpMessage> => {
    const draft = draftOf(content, REQUEST);
    // The node limits the time. A longer limit here lets a request wait while no node runs.
    const { number, reply } = numberedAsk(handler, `caxton/http/${server}`, draft, Infinity);
    const cancel = (): void => {
      send(`DELETE ${CALL_URL}/${number} HTTP/1.1\r\n\r\n`).catch(() => undefined);
    };
    try {
      return parse(
        (await (signal === null ? reply : unlessAborted(reply, signal, cancel))).content,
      );
    } catch (error) {
      if (!(error instanceof AskError) || error instanceof HandlerEnded) throw error;
      throw Object.assign(new TypeError(error.message, { cause: error }), { code: error.code });
    }
  };
  const body = request.parts();
  const isShort = Array.isArray(body) && body.every(({ length }) => length <= BODY_BYTES_MAX);
  // Also waits if there is nothing to send yet, so that a program can abort the request right after the call.
  const { parts, bodyUrl } = await (isShort
    ? { parts: body, bodyUrl: BODY_URL }
    : sendStart(body, send, signal));
  signal?.throwIfAborted();
  let lines = bodyUrl === BODY_URL ? "" : `${BODY_HEADER}: ${bodyUrl}\r\n`;
  if (valuesOf(request.headers).size > 0) {
    for (const [name, value] of request.headers) lines += `${name}: ${value}\r\n`;
  }
  lines += `${PARTS_HEADER}: yes\r\n`;
  if (redirect !== "follow") lines += `${REDIRECT_HEADER}: ${redirect}\r\n`;
  const head = host.encode(`${method} ${url} HTTP/1.1\r\n${lines}\r\n`);
  const answer = await send(parts.length === 0 ? head : joined([head, ...parts]));
  const location = answer.headers.get("location");
  if (redirect === "error" && location !== undefined && /^3/.test(String(answer.status))) {
    throw new TypeError(`${url} redirects to ${location.join(", ")}`);
  }
  const isLong = REST_HEADER in answer.own;
  return new Answer(answer, isLong ? new LongBody(answer, send, signal) : answer.body, url);
}

/** Sends a long body to the node, except for the end, which the request itself has. */
async function sendStart(
  body: Iterable<Bytes> | AsyncIterable<Bytes>,
  send: (content: Uint8Array) => Promise<HttpMessage>,
  signal: AbortSignal | null,
): Promise<{ readonly parts: readonly Bytes[]; readonly bodyUrl: string }> {
  let bodyUrl = BODY_URL;
  let parts: Bytes[] = [];
  let length = 0;
  for await (const part of body) {
    parts.push(part);
    length += part.length;
    if (length <= BODY_BYTES_MAX) continue;
    let rest = whole(parts);
    for (; rest.length > BODY_BYTES_MAX; rest = rest.subarray(BODY_BYTES_MAX)) {
      signal?.throwIfAborted();
      const head = host.encode(`POST ${bodyUrl} HTTP/1.1\r\n\r\n`);
      const stored = await send(joined([head, rest.subarray(0, BODY_BYTES_MAX)]));
      bodyUrl = stored.own[BODY_HEADER]!;
    }
    parts = [rest];
    ({ length } = rest);
  }
  return { parts, bodyUrl };
}

/** Rejects as soon as the signal is aborted, and then calls `cancel`. */
function unlessAborted<T>(work: Promise<T>, signal: AbortSignal, cancel: () => void): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      reject(signal.reason as Error);
      cancel();
    };
    signal.addEventListener("abort", abort);
    const settled = (): void => signal.removeEventListener("abort", abort);
    work.finally(settled).then(resolve, reject);
  });
}

define({ fetch, Request, Response });
