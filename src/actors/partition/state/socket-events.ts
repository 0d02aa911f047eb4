/** Recognises the messages that a node sends for a WebSocket, and the sockets that outlast a `destroy`. */
import { FLAG_CLIENT } from "../../message/envelope-codes.ts";
import { envelopeFlags, findHeader } from "../../message/envelope.ts";
import {
  SOCKET_EVENT_HEADER,
  SOCKET_KEY_PREFIX,
  type SocketEvent,
} from "../../message/socket-headers.ts";
import type { Actor } from "./actor.ts";
import type { PendingMessage } from "./pending-message.ts";
import { socketIn, socketKeyOf } from "./socket-keys.ts";

/** Returns the kind of WebSocket event in the message, or undefined if it is not a message that a node has sent for a WebSocket. */
export function socketEventOf(bytes: Buffer, offset = 0): SocketEvent | undefined {
  if ((envelopeFlags(bytes, offset) & FLAG_CLIENT) === 0) return undefined;
  return findHeader(bytes, offset, SOCKET_EVENT_HEADER) as SocketEvent | undefined;
}

export function isSocketEnd(event: SocketEvent | undefined): boolean {
  return event === "close" || event === "forget";
}

/** Whether the message brings no new work: it resumes or ends a socket, or is from a socket that the actor has closed, so the SDK drops it. */
export function isSocketUpkeep({ state }: Actor, { bytes, offset }: PendingMessage): boolean {
  const event = socketEventOf(bytes, offset);
  if (event === "message") return isClosing(state.get(socketKeyOf(bytes, offset)));
  return event === "resume" || isSocketEnd(event);
}

/** Yields the state keys of the sockets that the actor has closed, and whose clients may still come for the last frames. */
export function* closingSocketKeys({ state }: Actor): Generator<string> {
  for (const [key, value] of state)
    if (key.startsWith(SOCKET_KEY_PREFIX) && isClosing(value)) yield key;
}

/**
 * Returns the state entries of the sockets that the next actor at the address must know: the closing ones, and those with a message in the mailbox.
 * They are marked as `inherited`, so that the SDK runs no `onClose` in an actor that has not opened them.
 */
export function inheritedSockets(actor: Actor): Map<string, Buffer> {
  const keys = new Set(closingSocketKeys(actor));
  // The messages of sockets are never in pages, so a recovery finds the same ones.
  for (const { bytes, offset } of actor.inbox)
    if (socketEventOf(bytes, offset) === "message") keys.add(socketKeyOf(bytes, offset));
  const entries = new Map<string, Buffer>();
  for (const key of keys) {
    const value = actor.state.get(key);
    const socket = socketIn(value);
    if (socket !== undefined) entries.set(key, socket.inherited === true ? value! : marked(value!));
  }
  return entries;
}

/** Edits the bytes, because parsing and printing would round large numbers in the socket's data. */
function marked(json: Buffer): Buffer {
  return Buffer.concat([
    json.subarray(0, json.lastIndexOf("}")),
    Buffer.from(',"inherited":true}'),
  ]);
}

function isClosing(value: Uint8Array | undefined): boolean {
  return socketIn(value)?.closing === true;
}
