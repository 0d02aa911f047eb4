/**
 * Converts the reply of an agent to an HTTP response.
 *
 * Below /agents, all agents share one origin with each other and with the API. So a reply can't leave the browser's sandbox,
 * and can't set anything that holds for the whole origin. At a host name of the agent's own, it only can't reach other hosts.
 */
import { GATEWAY_HEADERS, HEADER_NAME, HEADER_VALUE } from "../../actors/egress/index.ts";
import { HTTP_STATUS, type Message, STATUS_HEADER } from "../../actors/message/index.ts";
import type { HttpRoute } from "../../actors/agent/index.ts";
import { CaxtonError, shorten } from "../../base/errors.ts";
import type { RouteTarget } from "./find-route.ts";
import { exposeHeaders } from "./route-origins.ts";

const POLICY_HEADER = "content-security-policy";
const SANDBOX = "sandbox allow-downloads allow-forms allow-modals allow-popups allow-scripts";
/** Header that reaches other paths, but no other host. */
const WORKER_HEADER = "service-worker-allowed";
/** Headers that a browser applies to other paths or hosts too. They are not sent. */
const ORIGIN_HEADERS: ReadonlySet<string> = new Set([
  "alt-svc",
  "clear-site-data",
  "nel",
  WORKER_HEADER,
  "strict-transport-security",
]);
const SHOWN_LENGTH_MAX = 100;
/** Separates the cookies in the one header `set-cookie` of a message. */
const COOKIE_SEPARATOR = "\n";

/** The arguments of `response.writeHead`. */
export interface ResponseHead {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[]>>;
}

export interface AgentAnswer extends ResponseHead {
  readonly body: Uint8Array;
}

type AnsweredPath = Pick<RouteTarget, "base" | "path"> & { readonly route?: HttpRoute };

/**
 * Makes the head of a response, without its length, of a reply or of the first part of a stream: the header `http-status` is the
 * status, and the headers that are not the node's own are sent. Throws AGENT_FAILED if HTTP does not allow the status or a header.
 */
export function headOf(
  reply: Pick<Message, "contentType" | "headers">,
  asked: AnsweredPath,
): ResponseHead {
  const { contentType } = reply;
  const { [STATUS_HEADER]: statusText = "200", traceparent: _, ...given } = reply.headers;
  if (!HTTP_STATUS.test(statusText)) throw notAllowed("status", statusText);
  const status = Number(statusText);
  const isText = contentType.startsWith("text/") && !contentType.includes(";");
  const isOwnHost = asked.base === "";
  const headers = new Map<string, string | string[]>(isOwnHost ? [] : [[POLICY_HEADER, SANDBOX]]);
  if (hasBody(status)) {
    headers.set("content-type", isText ? `${contentType}; charset=utf-8` : contentType);
  }
  for (const [written, value] of Object.entries(given)) {
    const name = written.toLowerCase();
    const isSent = !ORIGIN_HEADERS.has(name) || (isOwnHost && name === WORKER_HEADER);
    if (isSent) headers.set(name, sentValue(name, value, asked));
  }
  headers.set("x-content-type-options", "nosniff");
  for (const [name, value] of headers) {
    const isValid =
      HEADER_NAME.test(name) && [value].flat().every((each) => HEADER_VALUE.test(each));
    if (!isValid || GATEWAY_HEADERS.has(name)) throw notAllowed("header", name);
  }
  if (asked.route?.origins !== undefined) exposeHeaders(headers);
  return { status, headers: Object.fromEntries(headers) };
}

/** Makes a whole response of a reply. Throws like `headOf`. */
export function answerOf(reply: Message, asked: AnsweredPath): AgentAnswer {
  const { status, headers } = headOf(reply, asked);
  if (!hasBody(status)) return { status, headers, body: new Uint8Array() };
  // The length comes last. After it, Node.js refuses a content-disposition that is not ASCII.
  const length = { "content-length": String(reply.content.length) };
  return { status, headers: { ...headers, ...length }, body: reply.content };
}

function hasBody(status: number): boolean {
  return status !== 204 && status !== 304;
}

function notAllowed(kind: "status" | "header", shown: string): CaxtonError {
  const quoted = JSON.stringify(shorten(shown, SHOWN_LENGTH_MAX));
  const text = `HTTP does not allow the ${kind} ${quoted} as the agent's reply has it.`;
  return new CaxtonError("AGENT_FAILED", text);
}

function sentValue(name: string, value: string, asked: AnsweredPath): string | string[] {
  // A browser enforces each policy of a list, so the agent's policy can only forbid more.
  if (name === POLICY_HEADER && asked.base !== "") return `${SANDBOX}, ${value}`;
  if (name === "set-cookie") {
    return value.split(COOKIE_SEPARATOR).map((cookie) => confinedCookie(cookie, asked));
  }
  return name === "content-disposition" ? withEncodedFileName(value) : value;
}

/** Returns a cookie that the browser sends only to the agent that has set it. */
function confinedCookie(cookie: string, { base, path }: AnsweredPath): string {
  const [pair = "", ...attributes] = cookie.split(";");
  if (base === "") {
    return [pair, ...attributes.filter((each) => !/^\s*domain\s*(=|$)/i.test(each))].join(";");
  }
  const isPath = (attribute: string): boolean => /^\s*path\s*(=|$)/i.test(attribute);
  const named = attributes.findLast(isPath)?.replace(/^[^=]*=?/, "");
  // Without a path, a cookie belongs to the folder of the request.
  const wanted = named?.trim() ?? base + path.slice(0, path.lastIndexOf("/"));
  const isBelow = wanted.startsWith(`${base}/`) && !wanted.includes(";");
  const others = attributes.filter((attribute) => !isPath(attribute));
  return [pair, ...others, ` Path=${isBelow ? wanted : base}`].join(";");
}

/** Writes a file name that is not ASCII as RFC 6266 says: in ASCII for old programs, and percent-encoded for all others. */
function withEncodedFileName(disposition: string): string {
  const isEncoded = /;\s*filename\*/i.test(disposition);
  const parameter = /;\s*filename\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^;]*))/i;
  return disposition.replace(parameter, (whole, quoted?: string, bare: string = "") => {
    const name = quoted?.replaceAll(/\\(.)/g, "$1") ?? bare.trim();
    if (/^\p{ASCII}*$/u.test(name)) return whole;
    const ascii = name.normalize("NFD").replaceAll(/\p{M}/gu, "");
    const plain = `; filename="${ascii.replaceAll(/[^\x20-\x7e]|["\\]/gu, "_")}"`;
    const encoded = encodeURIComponent(name).replaceAll(
      /['()*]/g,
      (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`,
    );
    return isEncoded ? plain : `${plain}; filename*=UTF-8''${encoded}`;
  });
}
