/**
 * Defines fetch, Request and Response. A call of `fetch` is an ask to an address that the node serves (see
 * src/actors/message/served-by-node.ts): the request leaves when the turn is durable, and the response is a message. So the
 * handler also continues after a crash, and a replay makes no request. A long response arrives in several messages, each of
 * which the program has asked for.
 */
import {
  openCharacterBytes,
  PARTS_HEADER,
  REDIRECT_HEADER,
  REDIRECT_STATUSES,
  REST_HEADER,
  URL_HEADER,
} from "../../../../src/actors/message/http-parts.ts";
import { type Handler, running, tellNode } from "../handlers.ts";
import { host } from "../host.ts";
import { Blob, FormData, bytesOf, joined, newStream, streamOf } from "./blob.ts";
import { define } from "./define.ts";
import { Headers, valuesOf } from "./headers.ts";
import { type Bytes, Call, type Client, type HttpMessage, LongBody, whole } from "./http-call.ts";
import { formOf, multipart, parametersOf } from "./multipart.ts";
import { hrefOf } from "./url.ts";
import { URLSearchParams } from "./url-search-params.ts";

type Stream = ReadableStream<Uint8Array>;

const FORM = "application/x-www-form-urlencoded";

const METHODS: ReadonlySet<string> = new Set("GET HEAD POST PUT PATCH DELETE OPTIONS".split(" "));

/** Signals of requests and responses. Each read rejects after an abort, also if the content has arrived. */
const signals = new WeakMap<Body, AbortSignal>();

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
    if (this.#stream !== undefined) return this.#stream;
    if (content instanceof Uint8Array) this.#stream = abortableStream(content, signals.get(this));
    else this.#stream = "getReader" in content ? content : content.stream();
    // A second reader would take what is left for the whole content.
    if (this.#isUsed && !this.#stream.locked) this.#stream.getReader();
    return this.#stream;
  }

  get bodyUsed(): boolean {
    // The standard gives programs no way to see that a stream was read or cancelled. web-streams-polyfill has this field.
    const stream = (this.#stream ?? this.#content) as
      | { locked?: boolean; _disturbed?: boolean }
      | undefined;
    return this.#isUsed || stream?.locked === true || stream?._disturbed === true;
  }

  /** Reads the content. A body that is still arriving comes in parts. */
  parts(client?: Client): readonly Bytes[] | AsyncGenerator<Bytes> {
    if (this.bodyUsed) throw new TypeError("Body is unusable: Body has already been read");
    const content = this.#stream ?? this.#content;
    if (content === undefined) return [];
    this.#isUsed = true;
    const signal = signals.get(this);
    signal?.throwIfAborted();
    if (content instanceof Uint8Array) return [content];
    return content instanceof LongBody ? content.parts(client) : partsOf(content, signal);
  }

  bytes(): Promise<Bytes> {
    return this.#read();
  }

  async #read(client?: Client): Promise<Bytes> {
    const source = this.parts(client);
    if (Array.isArray(source)) return whole(source);
    const parts: Bytes[] = [];
    for await (const part of source) parts.push(part);
    return whole(parts);
  }

  /** Implements `pipe` of the context. */
  async piped(client: Client): Promise<string> {
    if (this.#content instanceof LongBody && this.#stream === undefined)
      return host.decode(await this.#read(client));
    const texts: string[] = [];
    const write = (bytes: Bytes): void => {
      if (bytes.length === 0) return;
      texts.push(host.decode(bytes));
      client.write(texts.at(-1)!);
    };
    let open = new Uint8Array();
    // The program's own streams may cut a character.
    for await (const part of this.parts()) {
      const bytes = joined([open, part]);
      const end = bytes.length - openCharacterBytes(bytes);
      write(bytes.subarray(0, end));
      open = bytes.slice(end);
    }
    write(open);
    return texts.join("");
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
    const essence = type.split(";", 1)[0]!.trim().toLowerCase();
    const boundary = parametersOf(type).get("boundary");
    if (essence === "multipart/form-data" && boundary !== undefined)
      return formOf(await this.bytes(), boundary);
    if (essence !== FORM) throw new TypeError(`A form of type "${type}" can't be read`);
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

function abortableStream(content: Bytes, signal: AbortSignal | undefined): Stream {
  if (signal === undefined || content.length === 0) return streamOf(content);
  const pull = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    signal.throwIfAborted();
    controller.enqueue(content);
    controller.close();
  };
  return newStream({ pull });
}

async function* partsOf(content: Blob | Stream, signal?: AbortSignal): AsyncGenerator<Bytes> {
  if (content instanceof Blob) {
    yield await content.bytes();
    return;
  }
  const reader = content.getReader();
  // Ends a read for which the stream has nothing yet.
  const cancel = (): void => void reader.cancel(signal!.reason).catch(() => undefined);
  signal?.addEventListener("abort", cancel);
  try {
    for (;;) {
      const { done, value } = await reader.read();
      signal?.throwIfAborted();
      if (done) return;
      yield value as Bytes;
    }
  } finally {
    signal?.removeEventListener("abort", cancel);
  }
}

function typeOf(content: unknown): string {
  if (typeof content === "string") return "text/plain;charset=UTF-8";
  if (content instanceof URLSearchParams) return `${FORM};charset=UTF-8`;
  return content instanceof Blob ? content.type : "";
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
    const { status, statusText, headers, url, redirected } = this;
    const clone = new Response(this.copy(), { statusText, headers });
    Object.assign(clone, { status, url, redirected });
    if (signals.has(this)) signals.set(clone, signals.get(this)!);
    return clone;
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

  constructor(message: HttpMessage, body: unknown, url: string, signal: AbortSignal | null) {
    super(WITHOUT_BODY.has(message.status) ? null : body, { statusText: message.statusText });
    const values = valuesOf(this.headers);
    message.headers.forEach((value, name) => values.set(name, value));
    this.status = message.status;
    if (signal !== null) signals.set(this, signal);
    this.url = message.own[URL_HEADER] ?? url;
    this.redirected = URL_HEADER in message.own;
  }
}

/** Throws at the top level of a program, where a rejection would go unnoticed. */
function fetch(input: unknown, options?: RequestOptions): Promise<Response> {
  return call(running(), input, options);
}

async function call(handler: Handler, input: unknown, options?: RequestOptions): Promise<Response> {
  const request = new Request(input, options);
  const { signal, method, redirect } = request;
  signal?.throwIfAborted();
  if (signal !== null) signals.set(request, signal);
  const url = request.url.split("#", 1)[0]!;
  // A longer name is no host, and no address either, which would end the whole turn.
  const server = /^https?:\/\/([^/?@]{1,256})(?:[/?]|$)/.exec(url)?.[1];
  if (server === undefined) throw new TypeError(`fetch can't call ${JSON.stringify(request.url)}`);
  let lines = "";
  if (valuesOf(request.headers).size > 0) {
    for (const [name, value] of request.headers) lines += `${name}: ${value}\r\n`;
  }
  lines += `${PARTS_HEADER}: yes\r\n`;
  if (redirect !== "follow") lines += `${REDIRECT_HEADER}: ${redirect}\r\n`;
  const exchange = new Call(handler, server, signal);
  const answer = await exchange.request({ line: `${method} ${url}`, lines, body: request.parts() });
  const location = answer.headers.get("location");
  const isLong = REST_HEADER in answer.own;
  if (redirect === "error" && location !== undefined && REDIRECT_STATUSES.has(answer.status)) {
    if (isLong) tellNode(handler, `DELETE ${answer.own[REST_HEADER]}`);
    throw new TypeError(`${url} redirects to ${location.join(", ")}`);
  }
  return new Answer(answer, isLong ? new LongBody(answer, exchange) : answer.body, url, signal);
}

define({ fetch, Request, Response });
