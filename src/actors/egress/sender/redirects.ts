/** Redirects (RFC 9110, section 15.4). */
import { headerOf, type HttpResponse } from "./http-client.ts";
import type { HttpRequest } from "../http-message.ts";
import { REDIRECT_STATUSES } from "../../message/http-parts.ts";

/**
 * Returns the request that a response redirects to. Undefined if the response is no redirect. `secretHeaders` are left out
 * if the request goes to another origin.
 */
export function redirected(
  request: HttpRequest,
  response: HttpResponse,
  secretHeaders: readonly string[],
): HttpRequest | undefined {
  const { statusCode } = response;
  const location = headerOf(response, "location");
  if (!REDIRECT_STATUSES.has(statusCode) || location === undefined) return undefined;
  // Servers may send UTF-8 there, and the client reads each byte of a header as a character.
  const url = URL.parse(Buffer.from(location, "latin1").toString(), request.url);
  // No rule could allow another protocol, such as file:.
  if (url === null || !/^https?:$/.test(url.protocol)) return undefined;
  url.hash = "";
  const { method } = request;
  const isGet = statusCode === 303 ? method !== "HEAD" : statusCode <= 302 && method === "POST";
  const isOther = url.origin !== request.url.origin;
  const kept = Object.entries(request.headers).filter(
    ([name]) =>
      !(isOther && secretHeaders.includes(name)) && !(isGet && name.startsWith("content-")),
  );
  const next = { ...request, url, headers: Object.fromEntries(kept) };
  return isGet ? { ...next, method: "GET", body: new Uint8Array() } : next;
}
