/**
 * Defines fetch, Request and Response. A call of `fetch` is an ask to an address that the node serves (see
 * src/actors/message/served-by-node.ts): the request leaves when the turn is durable, and the response is a message. So the
 * handler also continues after a crash, and a replay makes no request. A long response arrives in several messages, each of
 * which the program has asked for.
 */
import {
  PARTS_HEADER,
  REDIRECT_HEADER,
  REDIRECT_STATUSES,
  REST_HEADER,
  URL_HEADER,
} from "../../../../src/actors/message/http-parts.ts";
import { refusalOfGlobal } from "../cancellation.ts";
import { type Handler, running, tellNode } from "../handlers.ts";
import { Body, JSON_TYPE, signals } from "./body.ts";
import { define } from "./define.ts";
import { Headers, linesOf, valuesOf } from "./headers.ts";
import { Call, type HttpMessage, LongBody } from "./http-call.ts";
import { hrefOf } from "./url.ts";

const METHODS: ReadonlySet<string> = new Set("GET HEAD POST PUT PATCH DELETE OPTIONS".split(" "));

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

/** Returns the signal that a request was given. */
export let signalOf: (request: Request) => AbortSignal | null;
/** Gives a request a function that makes its signal on first use. Call `signalOf` before the turn ends: an upgrade can carry only a signal. */
export let deferSignal: (request: Request, make: () => AbortSignal) => void;

export class Request extends Body {
  readonly url: string;
  readonly method: string;
  #signal: AbortSignal | null | (() => AbortSignal);
  readonly redirect: "follow" | "manual" | "error";
  readonly credentials = "same-origin";
  readonly cache = "default";
  readonly mode = "cors";
  readonly referrer = "about:client";
  readonly referrerPolicy = "";
  readonly integrity = "";
  readonly keepalive = false;
  readonly duplex = "half";

  constructor(input: unknown, options: RequestOptions = {}) {
    const from = input instanceof Request ? input : undefined;
    const method = methodOf(options.method ?? from?.method ?? "GET");
    const body = options.body ?? from?.copy(false);
    if (body !== undefined && body !== null && (method === "GET" || method === "HEAD")) {
      throw new TypeError("Request with GET/HEAD method cannot have body.");
    }
    super(body, options.headers ?? from?.headers);
    this.url = from?.url ?? hrefOf(input);
    this.method = method;
    this.#signal = options.signal ?? (from === undefined ? null : signalOf(from));
    this.redirect = options.redirect ?? from?.redirect ?? "follow";
  }

  /** Creates a signal only for a program that reads it. Such a program has the class (see web-globals.ts of the node). */
  get signal(): AbortSignal | null {
    if (typeof AbortController === "function") this.#signal ??= new AbortController().signal;
    return signalOf(this);
  }

  clone(): Request {
    return new Request(this, { body: this.copy(true) });
  }

  static {
    signalOf = (request) => {
      const signal = request.#signal;
      return typeof signal === "function" ? (request.#signal = signal()) : signal;
    };
    deferSignal = (request, make) => void (request.#signal = make);
  }
}

interface ResponseOptions {
  readonly status?: number;
  readonly statusText?: string;
  readonly headers?: unknown;
}

export class Response extends Body {
  readonly status: number;
  readonly statusText: string;
  readonly type = "default";
  readonly url: string = "";
  readonly redirected: boolean = false;

  constructor(body?: unknown, options?: ResponseOptions | null) {
    const { status = 200, statusText = "", headers } = options ?? {};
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
    const clone = new Response(this.copy(true), { statusText, headers });
    Object.assign(clone, { status, url, redirected });
    if (signals.has(this)) signals.set(clone, signals.get(this)!);
    return clone;
  }

  static json(data: unknown, options: ResponseOptions = {}): Response {
    const response = new Response(JSON.stringify(data), options);
    const given = options.headers ?? undefined;
    if (given === undefined || !new Headers(given).has("content-type"))
      valuesOf(response.headers).set("content-type", [JSON_TYPE]);
    return response;
  }

  /** Also takes a path, because an agent has no base URL that would complete it. */
  static redirect(url: unknown, status = 302): Response {
    if (!REDIRECT_STATUSES.has(status)) throw new RangeError(`Invalid status code ${status}`);
    const location = typeof url === "string" && url.startsWith("/") ? url : hrefOf(url);
    return new Response(null, { status, headers: { location } });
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
  const { method, redirect } = request;
  const signal = signalOf(request);
  signal?.throwIfAborted();
  const refusal = refusalOfGlobal();
  if (refusal !== undefined) throw refusal;
  if (signal !== null) signals.set(request, signal);
  const url = request.url.split("#", 1)[0]!;
  // A longer name is no host, and no address either, which would end the whole turn.
  const server = /^https?:\/\/([^/?@]{1,256})(?:[/?]|$)/.exec(url)?.[1];
  if (server === undefined) throw new TypeError(`fetch can't call ${JSON.stringify(request.url)}`);
  let lines = `${linesOf(request.headers)}${PARTS_HEADER}: yes\r\n`;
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
