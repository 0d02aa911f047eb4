/**
 * Addresses that the node itself serves. No agent can be deployed in their namespace.
 *
 * - `caxton/http/<server>`: the content of an ask is an HTTP/1.1 message (RFC 9112) with an absolute URL, and the content
 *   of the reply is the response, also as an HTTP/1.1 message.
 * - `caxton/event/<name>`: an ask waits until a client replies (see event-token.ts).
 * - `caxton/task/<queue>` and `caxton/progress/<task>`: an ask waits for an outside program (see task-headers.ts).
 */
import { envelopeParts } from "./envelope.ts";
import { PROGRESS_ADDRESS, TASK_ADDRESS } from "./task-headers.ts";

export const RESERVED_NAMESPACE = "caxton";
export const HTTP_CONTENT_TYPE = "message/http";

const HTTP = Buffer.from(`${RESERVED_NAMESPACE}/http/`);
const TASK = Buffer.from(TASK_ADDRESS);
const RESERVED = Buffer.from(`${RESERVED_NAMESPACE}/`);
const SERVICES = [
  ["http", HTTP],
  ["event", Buffer.from(`${RESERVED_NAMESPACE}/event/`)],
  ["task", TASK],
  ["progress", Buffer.from(PROGRESS_ADDRESS)],
] as const;

export type NodeService = (typeof SERVICES)[number][0];

/** Returns the server in an unescaped address `caxton/http/<server>`. */
export function httpServerOf(address: string): string {
  return address.split("/")[2]!;
}

/** Returns what the node does with the ask whose envelope begins at `offset`. Undefined if the ask goes to an actor. */
export function servedByNode(bytes: Buffer, offset: number): NodeService | undefined {
  const { receiver, extensions } = envelopeParts(bytes, offset);
  if (!beginsWith(RESERVED, bytes, receiver, extensions)) return undefined;
  return SERVICES.find(([, prefix]) => beginsWith(prefix, bytes, receiver, extensions))?.[0];
}

/** Whether the reply whose envelope begins at `offset` is the outcome of outside work: an HTTP response, a part of one, or a task's result. */
export function isOutsideResult(bytes: Buffer, offset: number): boolean {
  const { sender, receiver } = envelopeParts(bytes, offset);
  return isHttpAddress(bytes, sender, receiver) || beginsWith(TASK, bytes, sender, receiver);
}

export function isHttpAddress(bytes: Buffer, from: number, to: number): boolean {
  return beginsWith(HTTP, bytes, from, to);
}

function beginsWith(prefix: Buffer, bytes: Buffer, from: number, to: number): boolean {
  return bytes.compare(prefix, 0, prefix.length, from, Math.min(from + prefix.length, to)) === 0;
}
