/** Answers an HTTP request with an error. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { finished } from "node:stream";
import { TLSSocket } from "node:tls";
import { asCaxtonError, type CaxtonError } from "../../base/errors.ts";
import { challengeFor } from "../http/protected-resource.ts";
import type { ApiContext, RequestRecord } from "../request.ts";
import { problemOf, PROBLEM_TYPE } from "./problem.ts";
import { MethodNotAllowed } from "./router.ts";
import type { HttpRule } from "./schema.ts";

/** Time for a client to send the rest of a request that has been refused. */
const LINGER_MS_MAX = 2000;

/** Codes of errors with which a request is refused before its whole body has arrived. */
const REFUSED_EARLY: ReadonlySet<string> = new Set([
  "REQUEST_TOO_LARGE",
  "REQUEST_TOO_SLOW",
  "MESSAGE_TOO_LARGE",
  "OVERLOADED",
  "UNAUTHENTICATED",
  "ISSUER_UNAVAILABLE",
]);

/** Returns the headers that every answer has. */
export function answerHeaders(
  { openCalls }: ApiContext,
  { traceId }: RequestRecord,
): Record<string, string> {
  return {
    "caxton-trace-id": traceId,
    "cache-control": "no-store",
    // Closes the connection. The client's next request then needs a new connection, which a load balancer makes to
    // another node.
    ...(openCalls.isDraining && { connection: "close" }),
  };
}

export function refuseRequest(
  api: ApiContext,
  response: ServerResponse,
  record: RequestRecord,
  thrown: unknown,
  rule?: HttpRule,
): void {
  const error = asCaxtonError(thrown);
  record.failed(error);
  if (response.headersSent) {
    // In HTTP/1.0, an orderly close marks the end of the body. With TLS, the missing close_notify marks a break.
    const { socket, chunkedEncoding } = response;
    if (!chunkedEncoding && !(socket instanceof TLSSocket)) socket?.resetAndDestroy();
    response.destroy();
    return;
  }
  const problem = problemOf(error, record.traceId, rule);
  const json = Buffer.from(JSON.stringify(problem));
  response.writeHead(problem.status, {
    "content-type": PROBLEM_TYPE,
    "content-length": json.length,
    ...answerHeaders(api, record),
    ...headersOf(error, response.req, api),
  });
  if (response.req.complete) response.end(json);
  else endAfterRequest(response, json);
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
