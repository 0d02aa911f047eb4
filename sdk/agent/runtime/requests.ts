/** Requests of routes, as far as programs without Request and Response know them. web/serving.ts has the rest. */
import type { Close, Context, Message, OpeningSocket, Socket } from "caxton";
import { FLAG_CLIENT } from "../../../src/actors/message/envelope-codes.ts";
import type { Handler } from "./handlers.ts";
import type { IncomingMessage } from "./message.ts";

/** The default export of a web application. */
export interface App {
  fetch(request: unknown, ctx: Context, execution: unknown): unknown;
}

interface Serving {
  /** Passes the handler's message to the application, as a Request. */
  fetch(app: App, handler: Handler, ctx: Context): unknown;
  /** Sends a Response as the handler's reply. Returns true if that is done, a promise if it is still in flight, and false for any other value. */
  respond(handler: Handler, value: unknown): Promise<void> | boolean;
  resume(handler: Handler, streamId: string): Response;
}

/** The exports of an agent that takes WebSockets. */
export interface Room {
  readonly onOpen?: (socket: OpeningSocket, ctx: Context) => unknown;
  readonly onSocketMessage?: (socket: Socket, message: Message, ctx: Context) => unknown;
  readonly onClose?: (socket: Socket, close: Close, ctx: Context) => unknown;
}

/** Has `serving` in programs that use fetch, Request or Response, `socketEvent` in those that use sockets, and `blobBytes` in those with Blob. */
export const web: {
  serving?: Serving;
  socketEvent?: (room: Room, message: Message, ctx: Context) => unknown;
  blobBytes?: (value: unknown) => Uint8Array | undefined;
} = {};

/** Returns a header that the node adds to requests. Other actors can set any header, so theirs don't count. */
export function nodeHeader(message: IncomingMessage | undefined, name: string): string | undefined {
  if (message === undefined || (message.flags & FLAG_CLIENT) === 0) return undefined;
  return message.httpHeader(name);
}

/** Returns the id by which readers resume the reply to a request. Undefined if the node offers no stream for it. */
export function streamIdOf(message: IncomingMessage | undefined): string | undefined {
  return nodeHeader(message, "http-stream-ms") === undefined ? undefined : message!.replyWith;
}
