/** Makes a program the host of a web application: a route's message becomes a Request, and a Response becomes the reply. */
import type { Context } from "caxton";
import { INFORM } from "../../../../src/actors/message/envelope-codes.ts";
import { CANCELLED_CODE } from "../ask-error.ts";
import { draftOf } from "../draft.ts";
import { atTurnEnd, type Handler, HandlerEnded, leaveDeadLetter } from "../handlers.ts";
import { host } from "../host.ts";
import { wrapsCode } from "../interrupted.ts";
import { log } from "../log.ts";
import type { IncomingMessage } from "../message.ts";
import { type App, streamIdOf, web } from "../requests.ts";
import { JSON_TYPE, OwnBytes, takeContent, TEXT_TYPE } from "./body.ts";
import { deferSignal, Request, Response, signalOf } from "./fetch.ts";
import { deferValues, type Headers, type HeaderValues, valuesOf } from "./headers.ts";
import type { Bytes } from "./http-call.ts";
import { type Head, nextTurn, requestController, sendResponse } from "./response-sender.ts";

/** Prefix of the headers by which the node and the kit talk to each other. */
const OWN = "http-";
/** Headers of a single connection, which frameworks set and proxies pass on. The node sets its own. */
const CONNECTION_HEADERS: ReadonlySet<string> = new Set([
  ...["accept-encoding", "connection", "content-length", "expect", "host", "keep-alive"],
  ...["proxy-authorization", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade"],
]);
/** Origin of requests that a node of an earlier release has received. */
const UNKNOWN_ORIGIN = "http://localhost";

/** The stream that a handler has resumed. Frameworks copy responses, so only a header can mark one. */
const resumed = new WeakMap<Handler, string>();

/** The request of the running turn, whose headers and signal are made only if the program uses or keeps them. */
let deferred:
  | { readonly request: WeakRef<Request>; readonly headers: WeakRef<Headers> }
  | undefined;

function completeRequest(): void {
  const request = deferred!.request.deref();
  const headers = deferred!.headers.deref();
  deferred = undefined;
  if (request !== undefined) signalOf(request);
  if (headers !== undefined) valuesOf(headers);
}

function requestOf(handler: Handler): Request {
  const message = handler.message!;
  const content = message.content;
  const origin = message.httpHeader("http-origin") ?? UNKNOWN_ORIGIN;
  const method = message.httpHeader("http-method")!;
  const length = method === "GET" || method === "HEAD" ? 0 : content.length;
  const query = message.httpHeader("http-query");
  const url = `${origin}${message.httpHeader("http-path") ?? "/"}${query ? `?${query}` : ""}`;
  const body = length > 0 ? new OwnBytes(content as Bytes) : null;
  const request = new Request(url, { method, body });
  deferValues(request.headers, () => headersOf(message, origin, length));
  // Only programs that name a signal have the class.
  if (typeof AbortController === "function")
    deferSignal(request, () => requestController(handler).signal);
  deferred = { request: new WeakRef(request), headers: new WeakRef(request.headers) };
  atTurnEnd.add(completeRequest);
  return request;
}

function headersOf(message: IncomingMessage, origin: string, bodyBytes: number): HeaderValues {
  const values: HeaderValues = new Map();
  message.eachHeader((value, name) => {
    if (!name.startsWith(OWN)) values.set(name.toLowerCase(), [value]);
  });
  values.set("host", [origin.slice(origin.indexOf("//") + 2)]);
  if (bodyBytes > 0) values.set("content-length", [String(bodyBytes)]);
  return values;
}

/** Returns the third argument of `fetch`. Work continues after its handler anyway, and no other server could take a request. */
function executionOf(handler: Handler): object {
  const waitUntil = (work: unknown): void => {
    if (isDurable(handler))
      Promise.resolve(work).catch((error: unknown) => reportWork(handler, error));
  };
  return { waitUntil, passThroughOnException };
}

function passThroughOnException(): void {}

function reportWork({ outcome, cancellation, message }: Handler, error: unknown): void {
  if (cancellation !== undefined && wrapsCode(error, CANCELLED_CODE)) return;
  const text = `the work that the request ${message!.id} has passed to waitUntil has failed`;
  // The failure of the whole request is reported already.
  if (outcome.kind !== "ended" || !outcome.hasFailed) leaveDeadLetter(text, error);
  else if (!(error instanceof HandlerEnded)) log.error(`${text}:`, error);
}

/** The heads of `new Response(text)` and `Response.json(value)`, by their content type. They are encoded only once. */
const PLAIN_HEADS: ReadonlyMap<unknown, Head> = new Map(
  [TEXT_TYPE, JSON_TYPE].map((contentType) => {
    const head = { contentType, headers: { "http-status": "200" } };
    return [contentType, { ...head, draft: draftOf(new Uint8Array(), INFORM, head) }];
  }),
);

function headOf(response: Response, handler: Handler): Head {
  const all = valuesOf(response.headers);
  const types = response.status === 200 && all.size === 1 ? all.get("content-type") : undefined;
  return (types?.length === 1 && PLAIN_HEADS.get(types[0])) || newHead(response, handler);
}

function newHead(response: Response, handler: Handler): Head {
  const headers: Record<string, string | readonly string[]> = {
    "http-status": String(response.status),
  };
  let contentType = "application/octet-stream";
  const isHead = handler.message?.httpHeader("http-method") === "HEAD";
  valuesOf(response.headers).forEach((values, name) => {
    const value = values.length === 1 ? values[0]! : values.join(", ");
    if (name === "content-type") contentType = value;
    else if (name === "set-cookie") headers[name] = values;
    else if (name === "location") headers[name] = withBase(value, handler);
    else if (name === "content-length" && isHead) headers["http-length"] = value;
    // A server behind a proxy must not speak for the kit.
    else if (name.startsWith(OWN)) {
      if (name === "http-resume" && value === resumed.get(handler)) headers[name] = value;
    } else if (!CONNECTION_HEADERS.has(name)) headers[name] = value;
  });
  return { contentType, headers };
}

/** Applications see their paths without the base, so their redirects lack it. */
function withBase(location: string, { message }: Handler): string {
  const base = message?.httpHeader("http-base") ?? "";
  const origin = message?.httpHeader("http-origin") ?? UNKNOWN_ORIGIN;
  const start = location.startsWith(`${origin}/`) ? origin : "";
  const path = location.slice(start.length);
  const isOwn = path.startsWith("/") && (start !== "" || !path.startsWith("//"));
  const hasBase = path.startsWith(base) && /^([/?#]|$)/.test(path.slice(base.length));
  return isOwn && !hasBase ? start + base + path : location;
}

function checked(value: unknown, handler: Handler): unknown {
  const hasAnswered = handler.replied || handler.sending !== undefined;
  const status = value instanceof Response ? value.status : 0;
  // Frameworks such as Hono turn each error into such a status, also the cancellation and the failure of a compensation.
  if (status >= 500 && handler.cancellation !== undefined)
    throw handler.cancellation.caughtByFramework;
  // After an early error status, only a status from 500 is a new failure: frameworks send it for an exception.
  const isUnreported = hasAnswered && status >= ((handler.earlyStatus ?? 0) < 400 ? 400 : 500);
  if (isUnreported && isDurable(handler)) return failAfterAnswer(value as Response, handler);
  if (value instanceof Response || hasAnswered) return value;
  throw new TypeError(`fetch must return a Response, not ${value === null ? value : typeof value}`);
}

/** No client gets this response, so only a dead letter can report it. The failure has its own turn, which keeps the effects of the app. */
async function failAfterAnswer(response: Response, handler: Handler): Promise<void> {
  const { status } = response;
  const body = response.bodyUsed ? new Uint8Array() : takeContent(response);
  if (!(body instanceof Uint8Array)) void body.cancel();
  // This is what Hono makes of a route that returns nothing, as it may have done after ctx.reply.
  if (status === 404 && body instanceof Uint8Array && host.decode(body) === "404 Not Found") return;
  await handler.sending;
  await nextTurn(handler);
  throw new Error(
    `the app has returned the status ${status} after ctx.reply. Frameworks also do so if a route throws or returns no Response: see the log`,
  );
}

/** Only durable agents are offered a stream. In an ephemeral one, a failed turn would reset the variables. */
function isDurable({ message }: Handler): boolean {
  return streamIdOf(message) !== undefined;
}

web.serving = {
  fetch(app: App, handler: Handler, ctx: Context): unknown {
    const value = app.fetch(requestOf(handler), ctx, executionOf(handler));
    if (value instanceof Response) return checked(value, handler);
    handler.check = checked;
    return Promise.resolve(value);
  },

  respond(handler: Handler, value: unknown): Promise<void> | boolean {
    if (!(value instanceof Response)) return false;
    return sendResponse(handler, headOf(value, handler), takeContent(value));
  },

  resume(handler: Handler, streamId: string): globalThis.Response {
    resumed.set(handler, streamId);
    const response: unknown = new Response(null, { headers: { "http-resume": streamId } });
    return response as globalThis.Response;
  },
};
