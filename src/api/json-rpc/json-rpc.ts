/** JSON-RPC 2.0 over HTTP, as MCP and A2A use it: one request or a batch in a body, and an answer in JSON or as server-sent events. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { depthOf, type ExactNumber, isExactNumber, parseExactly } from "../../base/exact-json.ts";
import { isObject, type JsonObject } from "../../base/json-object.ts";
import { withoutMark } from "../../base/read-text.ts";
import type { MessageServiceService } from "../../gen/caxton/v1/message.ts";
import type { Resource } from "../auth/scope.ts";
import type { ApiContext, IncomingCall } from "../request.ts";
import { EVENT_HEADERS, jsonEvent, startHeartbeat } from "../http/server-sent-events.ts";
import { DEPTH_MAX } from "../json/json-encoder.ts";
import type { GuardedMethods } from "../service/guard.ts";

const PARSE_ERROR = -32_700;
export const INVALID_REQUEST = -32_600;
export const METHOD_NOT_FOUND = -32_601;
export const INVALID_PARAMS = -32_602;
const BATCH_LENGTH_MAX = 100;

export type RpcId = string | number | ExactNumber;

/** A request whose caller the node has admitted. */
export interface RpcExchange {
  readonly api: ApiContext;
  readonly messages: GuardedMethods<MessageServiceService>;
  readonly call: IncomingCall;
  readonly body: Buffer;
  /** `performance.now()` before the body was read. */
  readonly beganMs: number;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

/** Rejects unless the caller may send to an actor of the resource. Such a caller may learn what the agent offers. */
export function allowLookup({ api, call }: RpcExchange, resource: Resource): Promise<void> {
  const access = {
    kind: "read",
    permission: "messages.send",
    resource,
    isPartEnough: true,
  } as const;
  return api.pipeline.run(access, call, () => Promise.resolve());
}

/** Answers the requests to one path. */
export interface RpcEndpoint {
  /** Name of the protocol, for metrics. */
  readonly name: string;
  readonly protocol: "mcp" | "a2a";
  readonly verb: "GET" | "POST";
  readonly answer: (exchange: RpcExchange) => Promise<void>;
}

export interface RpcRequest {
  /** Undefined for a notification, which gets no answer. */
  readonly id: RpcId | undefined;
  readonly method: string;
  readonly params: JsonObject;
  readonly isInBatch: boolean;
}

/** A request that can't be answered with a result. */
export class RpcError extends Error {
  readonly code: number;
  /** HTTP status of the answer. */
  readonly status: number;
  readonly data: unknown;

  constructor(
    code: number,
    message: string,
    { status = 200, data }: { readonly status?: number; readonly data?: unknown } = {},
  ) {
    super(message);
    this.code = code;
    this.status = status;
    this.data = data;
  }
}

/** Returns the result of a request, or undefined if it has sent its results itself. */
type Run = (request: RpcRequest, answer: RpcAnswer) => Promise<JsonObject | undefined>;

/** Sends messages to the client of a request before its answer. */
export interface RpcAnswer {
  readonly acceptsStreams: boolean;
  /** Calls `sent` when the message has left the send buffer. */
  send(message: JsonObject, sent?: () => void): void;
}

/**
 * Answers a request, or each request of a batch, with the result of `run`. Errors other than RpcError are thrown.
 * Notifications go to `notify`.
 */
export async function answerRpc(
  { body, request, response }: RpcExchange,
  run: Run,
  notify?: (notification: RpcRequest) => void,
): Promise<void> {
  const acceptsStreams = request.headers.accept?.includes("text/event-stream") === true;
  const answer = new RpcResponse(response, acceptsStreams);
  let status = 200;
  const failure = (error: unknown, isInBatch = false): JsonObject => {
    if (!(error instanceof RpcError)) throw error;
    if (!isInBatch) ({ status } = error);
    const { code, message, data } = error;
    return { error: { code, message, data } };
  };
  const outcomeOf = async (each: RpcRequest): Promise<JsonObject[]> => {
    const outcome = await run(each, answer).then(
      (result) => result && { result },
      (error: unknown) => failure(error, each.isInBatch),
    );
    return outcome === undefined ? [] : [{ jsonrpc: "2.0", id: each.id, ...outcome }];
  };
  let requests: RpcRequest[];
  try {
    const all = parseRpcRequests(body);
    for (const each of all) if (each.id === undefined) notify?.(each);
    requests = all.filter(({ id }) => id !== undefined);
  } catch (error) {
    const message = { jsonrpc: "2.0", ...failure(error) };
    answer.end(status, [message], false);
    return;
  }
  if (requests.length === 0) {
    response.writeHead(202).end();
    return;
  }
  const messages = (await Promise.all(requests.map(outcomeOf))).flat();
  answer.end(status, messages, requests[0]!.isInBatch);
}

/** Throws an RpcError if the body is neither a request nor a batch of requests. */
function parseRpcRequests(body: Buffer): RpcRequest[] {
  const json = withoutMark(body.toString());
  let parsed: unknown;
  try {
    parsed = parseExactly(json);
  } catch (error) {
    const text = `The body is not JSON: ${(error as Error).message}`;
    throw new RpcError(PARSE_ERROR, text, { status: 400 });
  }
  if (depthOf(json) > DEPTH_MAX) throw noRequest();
  if (!Array.isArray(parsed)) return [requestOf(parsed, false)];
  if (parsed.length === 0 || parsed.length > BATCH_LENGTH_MAX) {
    const text = `A batch has 1 to ${BATCH_LENGTH_MAX} messages, this one has ${parsed.length}.`;
    throw new RpcError(INVALID_REQUEST, text, { status: 400 });
  }
  return parsed.map((message) => requestOf(message, true));
}

function requestOf(message: unknown, isInBatch: boolean): RpcRequest {
  const { jsonrpc, id, method, params = {} } = isObject(message) ? message : {};
  const hasId = typeof id === "string" || typeof id === "number" || isExactNumber(id);
  if (jsonrpc !== "2.0" || !(hasId || id === undefined)) throw noRequest();
  if (typeof method === "string" && isObject(params)) return { id, method, params, isInBatch };
  // Ignores a response, because this server sends no requests.
  if (method === undefined) return { id: undefined, method: "", params: {}, isInBatch };
  throw noRequest();
}

function noRequest(): RpcError {
  return new RpcError(INVALID_REQUEST, "The body is no JSON-RPC 2.0 request.", { status: 400 });
}

/**
 * Sends the response. It is a single JSON text, or a stream of server-sent events if other messages are sent before the
 * results, or if these take long. Regular comments in a stream keep proxies from closing the connection.
 */
class RpcResponse implements RpcAnswer {
  readonly acceptsStreams: boolean;
  readonly #response: ServerResponse;

  constructor(response: ServerResponse, acceptsStreams: boolean) {
    this.#response = response;
    this.acceptsStreams = acceptsStreams;
    if (acceptsStreams) startHeartbeat(response, () => this.#write(":\n\n"));
  }

  send(message: JsonObject, sent?: () => void): void {
    this.#write(jsonEvent("message", { jsonrpc: "2.0", ...message }), sent);
  }

  end(status: number, messages: readonly JsonObject[], isBatch: boolean): void {
    if (this.#response.headersSent) {
      this.#response.end(messages.map((each) => jsonEvent("message", each)).join(""));
      return;
    }
    const json = Buffer.from(JSON.stringify(isBatch ? messages : messages[0]));
    const headers = { "content-type": "application/json", "cache-control": "no-store" };
    this.#response.writeHead(status, { ...headers, "content-length": json.length }).end(json);
  }

  #write(text: string, sent?: () => void): void {
    if (this.#response.writableEnded) return;
    if (!this.#response.headersSent) this.#response.writeHead(200, EVENT_HEADERS);
    this.#response.write(text, () => sent?.());
  }
}
