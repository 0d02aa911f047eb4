/**
 * Converts HTTP requests to messages for agents.
 *
 * The body is the content of the message, and its headers are those of the request, with the method, the path and the query.
 * So an agent in any language can use them without a parser.
 *
 * Messages are logged, and many clients send their token with every request. So nothing of a request's head that has a
 * token of the node becomes part of the message.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { AskInput } from "../../actors/contract/index.ts";
import { GATEWAY_HEADERS } from "../../actors/egress/index.ts";
import { type HttpRoute, keyOf, USER } from "../../actors/agent/index.ts";
import type { Gate } from "../auth/gate.ts";
import { eventIdOf } from "../http/webhook-signature.ts";
import { ID_PATTERN, refusal } from "../service/validate.ts";
import type { RouteTarget } from "./find-route.ts";

/** Prefix of the message headers that this file adds. A request can't set them. */
const OWN_HEADERS = "http-";
/** Parameter of the query with the token of an end user, as in RFC 6750. */
export const TOKEN_PARAMETER = "access_token";

export interface RouteRequest {
  readonly method: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** Name of the end user, if the node has checked one. */
  readonly user?: string | undefined;
}

type TokenFinder = Pick<Gate, "revealsToken">;

/** Returns the message for a request. Throws INVALID_ARGUMENT if the request lacks something that the route needs. */
export function messageOf(target: RouteTarget, request: RouteRequest, gate: TokenFinder): AskInput {
  const { path, route, parameters } = target;
  if (gate.revealsToken(target.origin + path)) {
    throw refusal({ at: "path", message: "has a token of the node, which agents must not get" });
  }
  const sent = withoutTokens(request.headers, gate);
  const header = (name: string): string | undefined => sent.get(name);
  const receiver = receiverOf(target, sent, request.user);
  const id = idOf(route, header, request.body);
  const omitted = new Set([...GATEWAY_HEADERS, "traceparent"]);
  if (!route.public || route.users) omitted.add("authorization");
  const headers = Object.fromEntries(
    [...sent].filter(([name]) => !omitted.has(name) && !name.startsWith(OWN_HEADERS)),
  );
  headers["http-method"] = request.method;
  headers["http-origin"] = target.origin;
  headers["http-base"] = target.base;
  headers["http-path"] = path;
  const query = route.users ? withoutTokenParameter(target.query) : target.query;
  headers["http-query"] = itemsWithoutTokens(query, "&", gate);
  if (request.user !== undefined) headers["http-user"] = request.user;
  for (const [name, value] of parameters) headers[`http-param-${name}`] = value;
  return {
    receiver,
    performative: "request",
    ...(id !== undefined && { id }),
    contentType: header("content-type") ?? "application/octet-stream",
    content: request.body,
    headers,
  };
}

/** Returns the plain address of the actor for a request. Throws INVALID_ARGUMENT if its key would be empty. */
export function receiverOf(
  { agent, route, parameters }: RouteTarget,
  headers: ReadonlyMap<string, string>,
  user: string | undefined,
): string {
  const values = user === undefined ? parameters : new Map([...parameters, [USER, user]]);
  const key = keyOf(route, values, (name) => headers.get(name));
  if (key === "") throw refusal({ at: "request", message: `has no value for ${route.key}` });
  return `${agent}/${key}`;
}

function withoutTokenParameter(query: string): string {
  const isOther = (item: string): boolean => !new URLSearchParams(item).has(TOKEN_PARAMETER);
  return query.split("&").filter(isOther).join("&");
}

/** Returns a header of a request. The name is in lower case. */
export function headerOf(headers: IncomingHttpHeaders, name: string): string | undefined {
  const value = headers[name];
  return Array.isArray(value) ? value.join(", ") : value;
}

/** Returns the headers that have no token. Of the cookies, only those with a token are left out. */
export function withoutTokens(
  headers: IncomingHttpHeaders,
  gate: TokenFinder,
): Map<string, string> {
  const all = Object.keys(headers).map((name) => {
    const value = headerOf(headers, name)!;
    return [name, name === "cookie" ? itemsWithoutTokens(value, ";", gate).trim() : value] as const;
  });
  return new Map(all.filter(([name, value]) => !gate.revealsToken(`${name}: ${value}`)));
}

function itemsWithoutTokens(list: string, separator: string, gate: TokenFinder): string {
  if (!gate.revealsToken(list)) return list;
  const items = list.split(separator).filter((item) => !gate.revealsToken(item));
  const rest = items.join(separator);
  // The operator's token may contain the separator.
  return gate.revealsToken(rest) ? "" : rest;
}

function idOf(
  { idHeader, signature }: HttpRoute,
  header: (name: string) => string | undefined,
  body: Buffer,
): string | undefined {
  const named = idHeader === undefined ? undefined : header(idHeader.toLowerCase());
  const id = named ?? (signature && eventIdOf(signature, { header, body }));
  if (id === undefined || ID_PATTERN.test(id)) return id;
  const at = named === undefined ? "id of the event" : `header ${idHeader}`;
  throw refusal({ at, message: "must be 1 to 128 printable ASCII characters" });
}
