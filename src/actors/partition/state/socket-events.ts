/** Recognises the messages that a node sends for a WebSocket. */
import { FLAG_CLIENT } from "../../message/envelope-codes.ts";
import { envelopeFlags, findHeader } from "../../message/envelope.ts";
import { SOCKET_EVENT_HEADER, type SocketEvent } from "../../message/socket-headers.ts";
import type { Actor } from "./actor.ts";

/** Returns the kind of WebSocket event in the message, or undefined if it is not a message that a node has sent for a WebSocket. */
export function socketEventOf(envelope: Buffer): SocketEvent | undefined {
  if ((envelopeFlags(envelope, 0) & FLAG_CLIENT) === 0) return undefined;
  return findHeader(envelope, 0, SOCKET_EVENT_HEADER) as SocketEvent | undefined;
}

export function isSocketEnd(event: SocketEvent | undefined): boolean {
  return event === "close" || event === "forget";
}

/** Counts the ends of sockets at the head of the mailbox. They are no reason to create the actor again after `destroy`. */
export function leadingSocketEnds({ inbox }: Actor): number {
  let count = 0;
  for (const { bytes, offset } of inbox) {
    if (!isSocketEnd(socketEventOf(bytes.subarray(offset)))) break;
    count++;
  }
  return count;
}
