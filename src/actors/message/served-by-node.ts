/**
 * Addresses that the node itself serves. No agent can be deployed in their namespace.
 *
 * - `caxton/http/<server>`: the content of an ask is an HTTP/1.1 message (RFC 9112) with an absolute URL, and the content
 *   of the reply is the response, also as an HTTP/1.1 message.
 * - `caxton/event/<name>`: an ask waits until a client replies (see event-token.ts).
 */
import { envelopeParts } from "./envelope.ts";

export const RESERVED_NAMESPACE = "caxton";
export const HTTP_CONTENT_TYPE = "message/http";

const HTTP = Buffer.from(`${RESERVED_NAMESPACE}/http/`);
const EVENT = Buffer.from(`${RESERVED_NAMESPACE}/event/`);

/** Returns what the node does with the ask whose envelope begins at `offset`. Undefined if the ask goes to an actor. */
export function servedByNode(bytes: Buffer, offset: number): "http" | "event" | undefined {
  const { receiver, extensions } = envelopeParts(bytes, offset);
  if (beginsWith(HTTP, bytes, receiver, extensions)) return "http";
  return beginsWith(EVENT, bytes, receiver, extensions) ? "event" : undefined;
}

/** Whether the reply whose envelope begins at `offset` is an HTTP response, or a part of one. */
export function isHttpResponse(bytes: Buffer, offset: number): boolean {
  const { sender, receiver } = envelopeParts(bytes, offset);
  return isHttpAddress(bytes, sender, receiver);
}

export function isHttpAddress(bytes: Buffer, from: number, to: number): boolean {
  return beginsWith(HTTP, bytes, from, to);
}

function beginsWith(prefix: Buffer, bytes: Buffer, from: number, to: number): boolean {
  return bytes.compare(prefix, 0, prefix.length, from, Math.min(from + prefix.length, to)) === 0;
}
