/**
 * The frames and close codes of WebSockets. docs/agents/rooms.md describes them, and sdk/browser/caxton.ts is the other side.
 *
 * In the subprotocol, a frame begins with a head in JSON. If it has a message, a line break and the message follow.
 */
import { isUtf8 } from "node:buffer";
import { hash, randomBytes } from "node:crypto";
import * as z from "zod";
import { CLOSE_REASON_BYTES_MAX } from "../../../actors/message/index.ts";
import type { Output } from "../../../actors/contract/index.ts";
import { asBuffer } from "../../../base/bytes.ts";
import { CaxtonError, ERRORS, isPassing } from "../../../base/errors.ts";

export const SUBPROTOCOL = "caxton.v1";
/** Start of a second subprotocol that a client offers. It carries the hello, because browsers can't set headers. */
const HELLO_PREFIX = "caxton.hello.";
/** Size of the head of a client's frame, with its line break. */
export const HEAD_BYTES_MAX = 32;
/** Marks the position of a socket that has not reached the turn in which it was opened. */
export const BEFORE_OPENING = "~";
const LINE_BREAK = 10;
const ID_LENGTH = 22;

export const CLOSE_PROTOCOL_ERROR = 1002;
/** Never sent. Stands for a connection that has ended without a close frame. */
export const CLOSE_LOST = 1006;
export const CLOSE_NOT_TEXT = 1007;
export const CLOSE_TOO_LARGE = 1009;
export const CLOSE_RESTART = 1012;
const CLOSE_TRY_AGAIN = 1013;
/** Sent by a client that gives up a connection, but not its socket. */
export const CLOSE_RECONNECTING = 4499;
/** The code of a refusal is this plus its HTTP status. */
const CLOSE_REFUSED = 4000;

export interface Close {
  readonly code: number;
  readonly reason: string;
}

export interface Frame {
  readonly bytes: Buffer;
  readonly isBinary: boolean;
}

export interface NumberedFrame extends Frame {
  readonly number: number;
}

const helloSchema = z.object({
  token: z.string().optional(),
  resume: z.object({ secret: z.string(), after: z.string() }).optional(),
});

export type Hello = z.output<typeof helloSchema>;
export type Resume = NonNullable<Hello["resume"]>;

export function offeredProtocols(header = ""): string[] {
  return header.split(",").map((name) => name.trim());
}

/** Returns the hello of a client that speaks the subprotocol. Throws INVALID_ARGUMENT if it is malformed. */
export function helloIn(protocols: readonly string[]): Hello {
  const text = protocols.find((name) => name.startsWith(HELLO_PREFIX))?.slice(HELLO_PREFIX.length);
  try {
    return helloSchema.parse(JSON.parse(Buffer.from(text ?? "e30", "base64url").toString()));
  } catch {
    throw new CaxtonError("INVALID_ARGUMENT", "The hello is not the JSON of docs/agents/rooms.md.");
  }
}

/** Ends with the position at which the socket opens. A client can't change that, because the socket's id is a hash of the secret. */
export function newSecret(opening: string): string {
  return `${randomBytes(18).toString("base64url")}.${opening}`;
}

/** Returns undefined for a secret from an earlier release. */
export function openingIn(secret: string): string | undefined {
  return secret.split(".")[1];
}

export function withoutOpeningMark(at: string): string {
  return at.startsWith(BEFORE_OPENING) ? at.slice(BEFORE_OPENING.length) : at;
}

/** Returns the id of a socket. Agents show ids to other clients, which still can't resume with them. */
export function socketIdOf(secret: string, actor: string, subject: string, user = ""): string {
  const text = JSON.stringify([secret, actor, subject, user]);
  return hash("sha256", text, "base64url").slice(0, ID_LENGTH);
}

/** Returns undefined if the frame of a client has no valid head. */
export function numberedFrameOf(data: Buffer, isBinary: boolean): NumberedFrame | undefined {
  const end = data.subarray(0, HEAD_BYTES_MAX).indexOf(LINE_BREAK);
  const [, number] = /^\{"n": ?([1-9]\d{0,14})\}$/.exec(data.toString("latin1", 0, end)) ?? [];
  if (number === undefined) return undefined;
  return { number: Number(number), bytes: data.subarray(end + 1), isBinary };
}

export function controlFrame(head: object): Frame {
  return { bytes: Buffer.from(JSON.stringify(head)), isBinary: false };
}

/** All sockets of an actor get the same `Output`, so a broadcast is encoded once. */
const frames = new WeakMap<Output, { readonly plain: Frame; withHead?: Frame }>();

export function frameOf(output: Output, hasHead: boolean): Frame {
  let known = frames.get(output);
  if (known === undefined) {
    const bytes = asBuffer(output.message.content);
    // A client would fail the connection at a text that is not UTF-8, and again after each resumption.
    const isBinary = output.message.contentType === "application/octet-stream" || !isUtf8(bytes);
    frames.set(output, (known = { plain: { bytes, isBinary } }));
  }
  const { plain } = known;
  if (!hasHead) return plain;
  const head = (): Buffer => Buffer.from(`{"at":"${output.position}"}\n`);
  return (known.withHead ??= { ...plain, bytes: Buffer.concat([head(), plain.bytes]) });
}

export function closeFor(error: CaxtonError): Close {
  const code = isPassing(error) ? CLOSE_TRY_AGAIN : CLOSE_REFUSED + ERRORS[error.code].http;
  return { code, reason: shortReason(`${error.code}: ${error.message}`) };
}

export function shortReason(reason: string): string {
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(CLOSE_REASON_BYTES_MAX));
  return reason.slice(0, read);
}
