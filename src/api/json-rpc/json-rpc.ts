/** JSON-RPC 2.0 over HTTP, as MCP and A2A use it: one request in a body, and an answer in JSON or as server-sent events. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { type ExactNumber, isExactNumber, parseExactly } from "../../base/exact-json.ts";
import { isObject, type JsonObject } from "../../base/json-object.ts";
import { withoutMark } from "../../base/read-text.ts";
import type { MessageServiceService } from "../../gen/caxton/v1/message.ts";
import type { ApiContext, CallInfo } from "../request.ts";
import { EVENT_HEADERS, HEARTBEAT_MS } from "../http/server-sent-events.ts";
import { DEPTH_MAX } from "../json/json-encoder.ts";
import { depthOf } from "../json/json-source.ts";
import type { Methods } from "../service/method.ts";

const PARSE_ERROR = -32_700;
const INVALID_REQUEST = -32_600;
export const METHOD_NOT_FOUND = -32_601;
export const INVALID_PARAMS = -32_602;
export const INTERNAL_ERROR = -32_603;

export type RpcId = string | number | ExactNumber;

/** A request whose caller the node has admitted. */
export interface RpcExchange {
  readonly api: ApiContext;
  readonly messages: Methods<MessageServiceService>;
  readonly call: CallInfo;
  readonly body: Buffer;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

/** Answers the requests to one path. */
export interface RpcEndpoint {
  /** Name of the protocol, for metrics. */
  readonly name: string;
  readonly verb: "GET" | "POST";
  readonly answer: (exchange: RpcExchange) => Promise<void>;
}

export interface RpcRequest {
  /** Undefined for a notification, which gets no answer. */
  readonly id: RpcId | undefined;
  readonly method: string;
  readonly params: JsonObject;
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

/**
 * Answers a request with the result of `run`. If there is no result, `run` has sent the whole answer as a stream. Errors
 * other than RpcError are thrown.
 */
export async function answerRpc(
  { body, request, response }: RpcExchange,
  run: (request: RpcRequest, answer: RpcAnswer) => Promise<JsonObject | undefined>,
): Promise<void> {
  let answer = new RpcAnswer(response, undefined, false);
  try {
    const parsed = parseRpcRequest(body);
    if (parsed.id === undefined) {
      response.writeHead(202).end();
      return;
    }
    const acceptsStreams = request.headers.accept?.includes("text/event-stream") === true;
    answer = new RpcAnswer(response, parsed.id, acceptsStreams);
    const result = await run(parsed, answer);
    if (result === undefined) answer.end();
    else answer.result(result);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    answer.fail(error);
  }
}

/** Throws an RpcError if the body is no request. */
function parseRpcRequest(body: Buffer): RpcRequest {
  const json = withoutMark(body.toString());
  let message: unknown;
  try {
    message = parseExactly(json);
  } catch (error) {
    const text = `The body is not JSON: ${(error as Error).message}`;
    throw new RpcError(PARSE_ERROR, text, { status: 400 });
  }
  if (isObject(message) && depthOf(json) <= DEPTH_MAX) {
    const { jsonrpc, id, method, params = {} } = message;
    const hasId = typeof id === "string" || typeof id === "number" || isExactNumber(id);
    if (jsonrpc === "2.0" && (hasId || id === undefined)) {
      if (typeof method === "string" && isObject(params)) return { id, method, params };
      // Ignores a response, because this server sends no requests.
      if (method === undefined) return { id: undefined, method: "", params: {} };
    }
  }
  throw new RpcError(INVALID_REQUEST, "The body is no JSON-RPC 2.0 request.", { status: 400 });
}

/**
 * Sends the answer to a request. The answer is a single JSON text, or a stream of server-sent events if other messages are
 * sent before the result, or if the result takes long. Regular comments in a stream keep proxies from closing the connection.
 */
export class RpcAnswer {
  readonly acceptsStreams: boolean;
  readonly #response: ServerResponse;
  readonly #id: RpcId | undefined;
  readonly #heartbeat: NodeJS.Timeout | undefined;

  constructor(response: ServerResponse, id: RpcId | undefined, acceptsStreams: boolean) {
    this.#response = response;
    this.#id = id;
    this.acceptsStreams = acceptsStreams;
    if (!acceptsStreams) return;
    this.#heartbeat = setInterval(() => {
      this.#openStream();
      response.write(":\n\n");
    }, HEARTBEAT_MS);
    response.once("close", () => clearInterval(this.#heartbeat));
  }

  /** Sends a message before the answer. Calls `sent` when it has left the send buffer. */
  send(message: JsonObject, sent?: () => void): void {
    this.#openStream();
    this.#response.write(eventOf({ jsonrpc: "2.0", ...message }), () => sent?.());
  }

  /** Sends one of several results. */
  sendResult(result: JsonObject, sent?: () => void): void {
    this.send({ id: this.#id, result }, sent);
  }

  result(result: JsonObject): void {
    this.#end(200, { result });
  }

  fail({ code, message, status, data }: RpcError): void {
    this.#end(status, { error: { code, message, ...(data !== undefined && { data }) } });
  }

  /** Ends a stream after its last result. */
  end(): void {
    clearInterval(this.#heartbeat);
    this.#response.end();
  }

  #end(status: number, answer: JsonObject): void {
    const message = { jsonrpc: "2.0", ...(this.#id !== undefined && { id: this.#id }), ...answer };
    clearInterval(this.#heartbeat);
    if (this.#response.headersSent) {
      this.#response.end(eventOf(message));
      return;
    }
    const json = Buffer.from(JSON.stringify(message));
    const headers = { "content-type": "application/json", "cache-control": "no-store" };
    this.#response.writeHead(status, { ...headers, "content-length": json.length }).end(json);
  }

  #openStream(): void {
    if (!this.#response.headersSent) this.#response.writeHead(200, EVENT_HEADERS);
  }
}

function eventOf(message: JsonObject): string {
  return `event: message\ndata: ${JSON.stringify(message)}\n\n`;
}
