/** Cross-Origin Resource Sharing for pages of other origins (https://fetch.spec.whatwg.org/#http-cors-protocol). */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Config } from "../../base/config/config-schema.ts";
import { allowsOrigin, ANY } from "../http/web-pages.ts";

export const EXPOSED_HEADERS =
  "caxton-trace-id, etag, retry-after, deprecation, sunset, caxton-warning, www-authenticate, caxton-stream, mcp-session-id";
const PREFLIGHT_SECONDS = "600";

/**
 * Adds the headers that let a page of an allowed origin read the answer. If the request is a preflight request, answers
 * it and returns true.
 */
export function allowOrigin(
  request: IncomingMessage,
  response: ServerResponse,
  config: Config,
): boolean {
  const { corsOrigins } = config.api.rest;
  if (corsOrigins === "") return false;
  const isForAny = corsOrigins.includes(ANY);
  // Tells caches to keep a separate answer for each origin.
  if (!isForAny) response.setHeader("vary", "origin");
  const { origin } = request.headers;
  if (origin === undefined || !allowsOrigin(origin, config)) return false;
  response.setHeader("access-control-allow-origin", isForAny ? ANY : origin);
  response.setHeader("access-control-expose-headers", EXPOSED_HEADERS);
  return answerPreflight(request, response);
}

/** Answers a preflight request of a page that is allowed, and returns true. Returns false for other requests. */
export function answerPreflight(
  { method, headers }: IncomingMessage,
  response: ServerResponse,
): boolean {
  const wanted = headers["access-control-request-method"];
  if (method !== "OPTIONS" || wanted === undefined) return false;
  // Allows what the page wants, because the routes of agents take all methods and headers.
  response.writeHead(204, {
    "access-control-allow-methods": wanted,
    "access-control-allow-headers": headers["access-control-request-headers"] ?? "",
    "access-control-max-age": PREFLIGHT_SECONDS,
  });
  response.end();
  return true;
}
