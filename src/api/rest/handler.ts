/** Answers REST requests with the methods of the API. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { finished } from "node:stream";
import { asset } from "../../base/assets.ts";
import { asCaxtonError, CaxtonError, ERRORS } from "../../base/errors.ts";
import {
  AGENT_ROUTE,
  type ApiContext,
  nodeIsStopping,
  RequestRecord,
  SETTLE_EVENT,
} from "../request.ts";
import { isRefusal } from "../pipeline.ts";
import { announceDeprecations } from "../http/deprecation-headers.ts";
import { checkJsonValues, checkRequestBytes } from "../http/request-size.ts";
import { MessageServiceService } from "../../gen/caxton/v1/message.ts";
import type { GuardedMethods, GuardedStream, GuardedUnary } from "../service/guard.ts";
import { rememberLast } from "../service/method.ts";
import { admitRequest, strangerCall } from "./admit-request.ts";
import { needsNoLogin } from "../service/login-service.ts";
import type { ApiService } from "../service/services.ts";
import { challengeFor, resourceMetadata } from "../http/protected-resource.ts";
import { refuseForeignPages } from "../http/web-pages.ts";
import { allowOrigin } from "./cors.ts";
import { decodeRequest } from "./decode-request.ts";
import { deprecationsIn } from "./deprecated-use.ts";
import { AgentRoutes } from "../web/agent-routes.ts";
import { type AgentUrl, agentUrlOf } from "../web/find-route.ts";
import { allowPage } from "../web/route-origins.ts";
import { sendStream } from "../web/send-stream.ts";
import { sendBrowserClient, wantsBrowserClient } from "../web/browser-client.ts";
import { isEventPath, settleEvent } from "./settle-event.ts";
import { a2aEndpoint } from "../a2a/a2a.ts";
import type { RpcEndpoint } from "../json-rpc/json-rpc.ts";
import { mcpEndpoint } from "../mcp/mcp.ts";
import { EVENT_HEADERS } from "../http/server-sent-events.ts";
import { type EventStreamOptions, postponeEvents, sendEvents } from "./events.ts";
import type { RequestMessage } from "../json/json-decoder.ts";
import { encodeJsonMessage, type ResponseMessage } from "../json/json-encoder.ts";
import { problemOf, PROBLEM_TYPE } from "./problem.ts";
import { type JsonBody, readJsonBody, receive } from "./request-body.ts";
import { type Match, MethodNotAllowed, Router } from "./router.ts";
import { type HttpRule, readHttpRules } from "./schema.ts";

const BASE = "/api/v1";
const JSON_TYPE = "application/json";
const OPENAPI = asset("src/gen/openapi.json");
const DOCS_PAGE = asset("src/api/rest/docs-page.html");
/** Time after which a client may retry when the node stops: on another node, or on this node after its restart. */
const RETRY_AFTER_STOP_MS = 1000;
/** Maximum length of a path in an error message. */
const PATH_LENGTH_MAX = 200;
/** Time for a client to send the rest of a request that has been refused. */
const LINGER_MS_MAX = 2000;

/** Codes of errors with which a request is refused before its whole body has arrived. */
const REFUSED_EARLY: ReadonlySet<string> = new Set([
  "REQUEST_TOO_LARGE",
  "MESSAGE_TOO_LARGE",
  "OVERLOADED",
  "UNAUTHENTICATED",
  "ISSUER_UNAVAILABLE",
]);

interface StaticPage {
  readonly type: string;
  readonly body: Buffer;
}

export class RestHandler {
  readonly #api: ApiContext;
  readonly #router: Router;
  readonly #agentRoutes: AgentRoutes;
  readonly #methods = new Map<string, unknown>();
  readonly #messages: GuardedMethods<MessageServiceService>;
  readonly #pages: ReadonlyMap<string, StaticPage>;
  /**
   * Encoders for the events of each stream method. An encoder remembers its last result, because most readers of a
   * stream get the same events.
   */
  readonly #eventEncoders: ReadonlyMap<HttpRule, (answer: ResponseMessage) => string>;

  constructor(api: ApiContext, services: readonly ApiService[]) {
    this.#api = api;
    const rules = readHttpRules();
    this.#agentRoutes = new AgentRoutes(api);
    this.#router = new Router(rules);
    this.#eventEncoders = new Map(
      rules.map((rule) => [
        rule,
        rememberLast((answer: ResponseMessage) => encodeJsonMessage(rule.method.output, answer)),
      ]),
    );
    for (const { definition, methods } of services) {
      for (const [name, { path }] of Object.entries(definition)) {
        this.#methods.set(path, methods[name]);
      }
    }
    const messages = services.find(({ definition }) => definition === MessageServiceService);
    this.#messages = messages!.methods as unknown as GuardedMethods<MessageServiceService>;
    this.#pages = new Map([
      [`${BASE}/openapi.json`, { type: JSON_TYPE, body: readFileSync(OPENAPI) }],
      [`${BASE}/docs`, { type: "text/html; charset=utf-8", body: readFileSync(DOCS_PAGE) }],
    ]);
  }

  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { gate, config } = this.#api;
    const { traceparent } = request.headers;
    let url: URL;
    let match: Match;
    try {
      url = targetOf(request);
      if (wantsBrowserClient(url, request)) {
        await sendBrowserClient(response);
        return;
      }
      const agentUrl = agentUrlOf(this.#api, url, request);
      if (agentUrl !== undefined) {
        await this.#answerAgent(agentUrl, request, response);
        return;
      }
      if (allowOrigin(request, response, config.current)) return;
      if (isEventPath(url)) {
        await this.#answerEvent(url, request, response);
        return;
      }
      refuseForeignPages(request, config.current, gate.needsToken);
      const endpoint = mcpEndpoint(url) ?? a2aEndpoint(url);
      if (endpoint !== undefined) {
        await this.#answerRpc(endpoint, request, response);
        return;
      }
      // Treats HEAD like GET, because Node.js omits the body of an answer to HEAD.
      const verb = request.method === "HEAD" ? "GET" : (request.method ?? "");
      const page =
        this.#pages.get(url.pathname) ?? resourceMetadata(url.pathname, request, config.current);
      if (page !== undefined && verb === "GET") {
        response.writeHead(200, { "content-type": page.type }).end(page.body);
        return;
      }
      match = this.#router.find(verb, url.pathname);
    } catch (error) {
      await this.#refuseUnknown(request, response, asCaxtonError(error));
      return;
    }
    const record = new RequestRecord(this.#api, match.rule.method.name, traceparent);
    try {
      const isOpen = needsNoLogin(`/${match.rule.service}/${match.rule.method.name}`);
      const info = await (isOpen ? strangerCall : admitRequest)(this.#api, "rest", request, record);
      response.setHeaders(announceDeprecations(deprecationsIn(match.rule, url), this.#api.log));
      if (this.#api.openCalls.isDraining) {
        // Reads the body first, because a client that is still sending might not see the answer.
        await this.#readBody(request, match.rule);
        throw nodeIsStopping({ retryAfterMs: RETRY_AFTER_STOP_MS });
      }
      const decoding = this.#decode(match, url, request);
      if (match.rule.method.methodKind === "unary") {
        const run = this.#methodOf(match.rule) as GuardedUnary<RequestMessage, ResponseMessage>;
        const answering = decoding.then((decoded) => run(decoded, info));
        await this.#answer(match.rule, answering, request, response, record);
        return;
      }
      const open = this.#methodOf(match.rule) as GuardedStream<RequestMessage, ResponseMessage>;
      const start = await open(await decoding, info);
      if (request.method === "HEAD" || response.closed) {
        response.writeHead(200, EVENT_HEADERS).end();
        record.succeeded();
      } else this.#stream(match.rule, start, response, record);
    } catch (thrown) {
      const error = asCaxtonError(thrown);
      const isStream = match.rule.method.methodKind !== "unary" && !response.headersSent;
      if (isStream && this.#shouldReconnect(request, error))
        postponeEvents(response, record, error);
      else this.#refuse(response, record, error, match.rule);
    }
  }

  /** Refuses a request whose method is not known yet. */
  async #refuseUnknown(
    request: IncomingMessage,
    response: ServerResponse,
    error: CaxtonError,
  ): Promise<void> {
    const record = new RequestRecord(this.#api, "unknown", request.headers.traceparent);
    const { origin } = strangerCall(this.#api, "rest", request, record);
    if (isRefusal(error)) await this.#api.pipeline.turnAway(origin, error).catch(() => undefined);
    this.#refuse(response, record, error);
  }

  /** Returns true if the reader of a stream should connect again by itself. Other programs than browsers get a status. */
  #shouldReconnect({ headers }: IncomingMessage, { code }: CaxtonError): boolean {
    const isEventSource = headers.accept?.includes("text/event-stream") === true;
    return ERRORS[code].retryable && (isEventSource || this.#api.openCalls.isDraining);
  }

  async #answerRpc(
    { name, protocol, verb, answer }: RpcEndpoint,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const { receiving, config, openCalls } = this.#api;
    const record = new RequestRecord(this.#api, name, request.headers.traceparent);
    try {
      const { method = "" } = request;
      if (method !== verb) throw new MethodNotAllowed(method, request.url ?? "", [verb]);
      const call = await admitRequest(this.#api, protocol, request, record);
      const body = await receive(request, receiving, (bytes) => {
        checkRequestBytes("Ask", "json", bytes, config);
      });
      checkJsonValues("Ask", body, config);
      if (openCalls.isDraining) throw nodeIsStopping({ retryAfterMs: RETRY_AFTER_STOP_MS });
      await answer({ api: this.#api, messages: this.#messages, call, body, request, response });
      record.succeeded();
    } catch (error) {
      this.#refuse(response, record, error);
    }
  }

  async #answerEvent(url: URL, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const record = new RequestRecord(this.#api, SETTLE_EVENT, request.headers.traceparent);
    try {
      await settleEvent(this.#api, url, request, response, record);
      record.succeeded();
    } catch (error) {
      this.#refuse(response, record, error);
    }
  }

  /** Answers a request with the reply of an agent. */
  async #answerAgent(
    url: AgentUrl,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const record = new RequestRecord(this.#api, AGENT_ROUTE, request.headers.traceparent);
    try {
      if (await allowPage(this.#api, url, response, record)) return;
      const answer = await this.#agentRoutes.answer(url, request, record);
      const headers = { ...this.#headersOf(record), ...answer.headers };
      if ("body" in answer) response.writeHead(answer.status, headers).end(answer.body);
      else await sendStream(this.#api, { ...answer, headers }, response);
      record.succeeded();
    } catch (error) {
      this.#refuse(response, record, error);
    }
  }

  async #decode(match: Match, url: URL, request: IncomingMessage): Promise<RequestMessage> {
    const body = await this.#readBody(request, match.rule);
    return decodeRequest(match, { query: url.searchParams, headers: request.headers, body });
  }

  #readBody(request: IncomingMessage, { method }: HttpRule): Promise<JsonBody | undefined> {
    const { config, receiving } = this.#api;
    return readJsonBody(request, {
      receiving,
      checkBytes: (bytes) => checkRequestBytes(method.name, "json", bytes, config),
      checkValues: (json) => checkJsonValues(method.name, json, config),
      takesForms: method.name === "DeployAgent",
    });
  }

  async #answer(
    rule: HttpRule,
    answering: Promise<ResponseMessage>,
    request: IncomingMessage,
    response: ServerResponse,
    record: RequestRecord,
  ): Promise<void> {
    const answer = await this.#api.openCalls.untilStopped(answering);
    const etag = etagOf(answer);
    const headers = { ...this.#headersOf(record), ...(etag !== undefined && { etag }) };
    if (etag !== undefined && request.headers["if-none-match"] === etag) {
      response.writeHead(304, headers).end();
    } else {
      const json = Buffer.from(encodeJsonMessage(rule.method.output, answer));
      const described = { "content-type": JSON_TYPE, "content-length": json.length };
      response.writeHead(200, { ...headers, ...described }).end(json);
    }
    record.succeeded();
  }

  #headersOf({ traceId }: RequestRecord): Record<string, string> {
    return {
      "caxton-trace-id": traceId,
      "cache-control": "no-store",
      // Closes the connection. The client's next request then needs a new connection, which a load balancer makes to
      // another node.
      ...(this.#api.openCalls.isDraining && { connection: "close" }),
    };
  }

  #stream(
    rule: HttpRule,
    start: EventStreamOptions["start"],
    response: ServerResponse,
    record: RequestRecord,
  ): void {
    const { openCalls } = this.#api;
    sendEvents(response, record, {
      start,
      encode: this.#eventEncoders.get(rule)!,
      opened: (call) => openCalls.add(call),
      closed: (call) => openCalls.remove(call),
    });
  }

  #methodOf({ service, method }: HttpRule): unknown {
    return this.#methods.get(`/${service}/${method.name}`);
  }

  #refuse(response: ServerResponse, record: RequestRecord, thrown: unknown, rule?: HttpRule): void {
    const error = asCaxtonError(thrown);
    record.failed(error);
    if (response.headersSent) {
      response.destroy();
      return;
    }
    const problem = problemOf(error, record.traceId, rule);
    const json = Buffer.from(JSON.stringify(problem));
    response.writeHead(problem.status, {
      "content-type": PROBLEM_TYPE,
      "content-length": json.length,
      ...this.#headersOf(record),
      ...headersOf(error, response.req, this.#api),
    });
    if (response.req.complete) response.end(json);
    else endAfterRequest(response, json);
  }
}

/**
 * Sends an answer at once, but ends it only when the rest of the request has been discarded, or after LINGER_MS_MAX. The end
 * may close the connection, and a close with unread bytes resets it. A client that is still sending would miss the answer.
 */
function endAfterRequest(response: ServerResponse, body: Buffer): void {
  const end = (): void => {
    clearTimeout(timer);
    response.end();
  };
  const timer = setTimeout(end, LINGER_MS_MAX);
  response.write(body);
  finished(response.req.resume(), end);
}

/** Returns the URL of a request. Throws if the URL is invalid, such as "//". */
function targetOf({ url = "/" }: IncomingMessage): URL {
  const target = URL.parse(url, "http://localhost");
  if (target !== null) return target;
  throw new CaxtonError("UNKNOWN_PATH", `There is nothing at ${url.slice(0, PATH_LENGTH_MAX)}.`);
}

function headersOf(
  error: CaxtonError,
  request: IncomingMessage,
  { config }: ApiContext,
): Record<string, string> {
  return {
    // Closes the connection. Otherwise the rest of the body would be read as the next request.
    ...(!request.complete && REFUSED_EARLY.has(error.code) && { connection: "close" }),
    ...(error instanceof MethodNotAllowed && { allow: error.allowed.join(", ") }),
    ...(error.code === "WEBSOCKET_EXPECTED" && { upgrade: "websocket" }),
    ...(error.code === "UNAUTHENTICATED" && {
      "www-authenticate": challengeFor(request, config.current),
    }),
    ...(error.retryAfterMs !== undefined && {
      "retry-after": String(Math.ceil(error.retryAfterMs / 1000)),
    }),
  };
}

/**
 * Returns the ETag of an answer. Only values of an actor's state have an ETag: a hash, which changes when the value
 * changes.
 */
function etagOf({ entry }: ResponseMessage): string | undefined {
  if (entry === undefined) return undefined;
  const { value } = entry as { value: Uint8Array };
  return `"${createHash("sha256").update(value).digest("hex").slice(0, 32)}"`;
}
