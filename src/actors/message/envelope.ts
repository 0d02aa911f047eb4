/**
 * Encodes and decodes messages in their binary form, the envelope. The log, other partitions and the agent's memory all
 * get the same bytes, so that a message is encoded only once. docs/reference/agent-abi.md describes the format.
 */
import { uint16At, uint32At } from "../../base/bytes.ts";
import { hashAddress } from "./address.ts";
import { CaxtonError } from "../../base/errors.ts";
import {
  CONTENT_TYPES,
  ENVELOPE_FIELDS,
  FLAG_CLIENT,
  FLAG_WANTS_REPLY,
  OTHER,
  PERFORMATIVES,
  TAG_CHAIN,
  TAG_CONTENT_TYPE,
  TAG_ERROR_CODE,
  TAG_HEADER,
  TAG_PERFORMATIVE,
  TAG_REPLY_BY,
  TEXT_FIELDS,
} from "./envelope-codes.ts";
import type { EnvelopeField, TextField } from "./envelope-codes.ts";
import type { Message } from "./message.ts";

export const ENVELOPE_HEADER_BYTES = 32;
export const DRAFT_HEADER_BYTES = 16;
export const MESSAGE_ID_BYTES_MAX = 128;
/**
 * Maximum size of all fields of a message except the content: id, addresses and headers. A message with the largest
 * content then still fits into a frame.
 */
export const FIELDS_BYTES_MAX = 64 * 1024;

/** Offsets of the fields in the envelope's header. */
export const AT_TOTAL = 0;
export const AT_FLAGS = 4;
export const AT_PERFORMATIVE = 6;
export const AT_CONTENT_TYPE = 7;
export const AT_ID_BYTES = 8;
const AT_SENDER_BYTES = 10;
export const AT_RECEIVER_BYTES = 12;
export const AT_EXTENSION_BYTES = 16;
export const AT_CONTENT_BYTES = 20;
export const AT_CORRELATION = 24;

const NO_BYTES = new Uint8Array(0);

interface EnvelopeHead {
  readonly flags: number;
  readonly id: string;
  readonly sender: string;
  readonly receiver: string;
  readonly correlation?: bigint | undefined;
}

/** A field that is copied from another envelope is passed as bytes. Decoding it would replace invalid UTF-8, which makes the field longer. */
type FieldValue = string | Uint8Array | undefined;

interface EnvelopeBody extends Readonly<Partial<Record<TextField, FieldValue>>> {
  readonly performative?: string | undefined;
  readonly contentType?: string | undefined;
  readonly content: Uint8Array;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly errorCode?: string | undefined;
}

export type EnvelopeFields = EnvelopeHead & EnvelopeBody;

/**
 * Encodes a message that does not come from an agent's code, but from a client, a timer or the partition itself. The overload with
 * two arguments saves callers on a hot path from copying their fields into one object.
 */
export function encodeEnvelope(fields: EnvelopeFields): Buffer;
export function encodeEnvelope(head: EnvelopeHead, body: EnvelopeBody): Buffer;
export function encodeEnvelope(
  head: EnvelopeHead,
  body = head as EnvelopeFields as EnvelopeBody,
): Buffer {
  const performative = codeOf(PERFORMATIVES, body.performative ?? "inform");
  const contentType = codeOf(CONTENT_TYPES, body.contentType ?? "application/octet-stream");
  const extensions = encodeExtensions(body, performative, contentType);
  const idBytes = Buffer.byteLength(head.id);
  const senderBytes = Buffer.byteLength(head.sender);
  const receiverBytes = Buffer.byteLength(head.receiver);
  const extensionsAt = ENVELOPE_HEADER_BYTES + idBytes + senderBytes + receiverBytes;
  const contentAt = extensionsAt + extensions.length;
  const total = contentAt + body.content.length;
  const bytes = Buffer.allocUnsafe(total);
  bytes.writeUInt32LE(total, AT_TOTAL);
  bytes.writeUInt16LE(head.flags, AT_FLAGS);
  bytes[AT_PERFORMATIVE] = performative;
  bytes[AT_CONTENT_TYPE] = contentType;
  bytes.writeUInt16LE(idBytes, AT_ID_BYTES);
  bytes.writeUInt16LE(senderBytes, AT_SENDER_BYTES);
  bytes.writeUInt16LE(receiverBytes, AT_RECEIVER_BYTES);
  bytes.writeUInt16LE(0, AT_RECEIVER_BYTES + 2);
  bytes.writeUInt32LE(extensions.length, AT_EXTENSION_BYTES);
  bytes.writeUInt32LE(body.content.length, AT_CONTENT_BYTES);
  if (head.correlation !== undefined) bytes.writeBigUInt64LE(head.correlation, AT_CORRELATION);
  else for (let at = AT_CORRELATION; at < ENVELOPE_HEADER_BYTES; at++) bytes[at] = 0;
  writeText(bytes, ENVELOPE_HEADER_BYTES, head.id, idBytes);
  writeText(bytes, ENVELOPE_HEADER_BYTES + idBytes, head.sender, senderBytes);
  writeText(bytes, extensionsAt - receiverBytes, head.receiver, receiverBytes);
  if (extensions.length > 0) bytes.set(extensions, extensionsAt);
  bytes.set(body.content, contentAt);
  return bytes;
}

/** Writes a text as UTF-8. ASCII is copied in a loop, which for short texts is faster than the native `Buffer.write`. */
function writeText(bytes: Buffer, at: number, text: string, length: number): void {
  if (length !== text.length) bytes.write(text, at);
  else for (let i = 0; i < length; i++) bytes[at + i] = text.charCodeAt(i);
}

export function codeOf(table: readonly string[], value: string): number {
  const index = table.indexOf(value);
  return index < 0 ? OTHER : index;
}

function encodeExtensions(
  fields: EnvelopeBody,
  performative: number,
  contentType: number,
): Uint8Array {
  const parts: Uint8Array[] = [];
  const add = (tag: number, value: FieldValue): void => {
    if (value !== undefined) parts.push(extension(tag, value));
  };
  for (const name of TEXT_FIELDS) add(ENVELOPE_FIELDS[name].tag, fields[name]);
  if (performative === OTHER) add(TAG_PERFORMATIVE, fields.performative);
  if (contentType === OTHER) add(TAG_CONTENT_TYPE, fields.contentType);
  const { headers = {} } = fields;
  for (const key in headers) add(TAG_HEADER, `${key}\0${headers[key]!}`);
  add(TAG_ERROR_CODE, fields.errorCode);
  if (parts.length === 0) return NO_BYTES;
  // Sorts the extensions by tag, which is their first byte. Some agents stop searching when they find a higher tag.
  return Buffer.concat(parts.sort((a, b) => a[0]! - b[0]!));
}

export function extension(tag: number, value: string | Uint8Array): Buffer {
  const length = Buffer.byteLength(value);
  if (length > 0xffff) {
    throw new CaxtonError("MESSAGE_TOO_LARGE", "An envelope field is longer than 65,535 bytes.");
  }
  const bytes = Buffer.allocUnsafe(4 + length);
  bytes.writeUInt8(tag, 0);
  bytes.writeUInt8(0, 1);
  bytes.writeUInt16LE(length, 2);
  if (typeof value === "string") writeText(bytes, 4, value, length);
  else bytes.set(value, 4);
  return bytes;
}

/** Offsets of the parts of an encoded message. */
export interface EnvelopeParts {
  readonly id: number;
  readonly sender: number;
  readonly receiver: number;
  readonly extensions: number;
  readonly content: number;
  readonly end: number;
}

export function envelopeParts(bytes: Buffer, offset: number): EnvelopeParts {
  const id = offset + ENVELOPE_HEADER_BYTES;
  const sender = id + uint16At(bytes, offset + AT_ID_BYTES);
  const receiver = sender + uint16At(bytes, offset + AT_SENDER_BYTES);
  const extensions = receiver + uint16At(bytes, offset + AT_RECEIVER_BYTES);
  const content = extensions + uint32At(bytes, offset + AT_EXTENSION_BYTES);
  const end = content + uint32At(bytes, offset + AT_CONTENT_BYTES);
  return { id, sender, receiver, extensions, content, end };
}

/** Returns the message id, decoded as UTF-8. */
export function idOf(bytes: Buffer, offset = 0): string {
  const { id, sender } = envelopeParts(bytes, offset);
  return bytes.toString("utf8", id, sender);
}

/** Returns the sender's address in its escaped form. */
export function senderOf(bytes: Buffer, offset = 0): string {
  const { sender, receiver } = envelopeParts(bytes, offset);
  return bytes.toString("latin1", sender, receiver);
}

/** Returns the receiver's address in its escaped form. */
export function receiverOf(bytes: Buffer, offset = 0): string {
  const { receiver, extensions } = envelopeParts(bytes, offset);
  return bytes.toString("latin1", receiver, extensions);
}

/** Whether a message with these flags is an ask from a client. */
export function isClientAsk(flags: number): boolean {
  const both = FLAG_CLIENT | FLAG_WANTS_REPLY;
  return (flags & both) === both;
}

export function envelopeFlags(bytes: Buffer, offset: number): number {
  return uint16At(bytes, offset + AT_FLAGS);
}

/** Returns the value of the first extension with this tag, or undefined if there is none. */
export function findExtension(
  bytes: Buffer,
  from: number,
  to: number,
  tag: number,
): Buffer | undefined {
  for (let at = from; at + 4 <= to;) {
    const length = bytes.readUInt16LE(at + 2);
    if (bytes[at] === tag) return bytes.subarray(at + 4, at + 4 + length);
    at += 4 + length;
  }
  return undefined;
}

/** Returns the value of a header, or undefined if the message has none of this name. */
export function findHeader(bytes: Buffer, offset: number, name: string): string | undefined {
  const { extensions, content } = envelopeParts(bytes, offset);
  for (let at = extensions; at + 4 <= content;) {
    const [key, end] = [at + 4, at + 4 + uint16At(bytes, at + 2)];
    const cut = key + name.length;
    const isCandidate = bytes[at] === TAG_HEADER && cut < end && bytes[cut] === 0;
    if (isCandidate && bytes.toString("latin1", key, cut) === name) {
      return bytes.toString("utf8", cut + 1, end);
    }
    at = end;
  }
  return undefined;
}

const AGENT_TAGS: ReadonlySet<number> = new Set(
  Object.values<EnvelopeField>(ENVELOPE_FIELDS)
    .filter(({ setBy }) => setBy.includes("agent"))
    .map(({ tag }) => tag),
);

/**
 * Whether the extensions of a message that an agent wants to send are valid. They must be well formed and in ascending
 * order of tags, and agents must be allowed to set them.
 */
export function extensionsAreValid(bytes: Uint8Array, from: number, to: number): boolean {
  let at = from;
  let previous = 0;
  while (at < to) {
    if (at + 4 > to) return false;
    const tag = bytes[at]!;
    const length = uint16At(bytes, at + 2);
    if (!AGENT_TAGS.has(tag) || tag < previous) return false;
    if (tag === TAG_REPLY_BY && length !== 8) return false;
    previous = tag;
    at += 4 + length;
  }
  return at === to;
}

const TEXT_FIELD_OF_TAG = new Map<number, TextField>(
  TEXT_FIELDS.map((name) => [ENVELOPE_FIELDS[name].tag, name]),
);

/** Decodes a message for the API. Copies the content, unless a caller that owns `bytes` sets `isShared`: the content is then a view of them. */
export function decodeMessage(bytes: Buffer, offset: number, isShared = false): Message {
  const parts = envelopeParts(bytes, offset);
  const content = bytes.subarray(parts.content, parts.end);
  const message: { -readonly [K in keyof Message]: Message[K] } = {
    id: bytes.toString("utf8", parts.id, parts.sender),
    sender: bytes.toString("utf8", parts.sender, parts.receiver),
    receiver: bytes.toString("utf8", parts.receiver, parts.extensions),
    performative: PERFORMATIVES[bytes[offset + AT_PERFORMATIVE]!] ?? "inform",
    contentType: CONTENT_TYPES[bytes[offset + AT_CONTENT_TYPE]!] ?? CONTENT_TYPES[0],
    content: isShared ? content : new Uint8Array(content),
    headers: {},
  };
  const headers: [string, string][] = [];
  let errorCode: string | undefined;
  for (let at = parts.extensions; at + 4 <= parts.content;) {
    const tag = bytes[at]!;
    const from = at + 4;
    at = from + uint16At(bytes, at + 2);
    if (tag === TAG_CHAIN) continue;
    if (tag === TAG_REPLY_BY) {
      message.replyByMs = Number(bytes.readBigUInt64LE(from));
      continue;
    }
    const text = bytes.toString("utf8", from, at);
    const name = TEXT_FIELD_OF_TAG.get(tag);
    if (name !== undefined) message[name] = text;
    else if (tag === TAG_HEADER) {
      const cut = text.indexOf("\0");
      headers.push([text.slice(0, cut), text.slice(cut + 1)]);
    } else if (tag === TAG_ERROR_CODE) errorCode = text;
    else if (tag === TAG_PERFORMATIVE && bytes[offset + AT_PERFORMATIVE]! >= PERFORMATIVES.length)
      message.performative = text;
    else if (tag === TAG_CONTENT_TYPE && bytes[offset + AT_CONTENT_TYPE]! >= CONTENT_TYPES.length)
      message.contentType = text;
  }
  if (errorCode !== undefined) headers.push(["caxton-error-code", errorCode]);
  // `fromEntries` also keeps a header named __proto__, which an assignment would lose.
  if (headers.length > 0) message.headers = Object.fromEntries(headers);
  return message;
}

/** Returns the hash of the receiver's address in a message. */
export function receiverHash(bytes: Buffer, offset: number): number {
  const parts = envelopeParts(bytes, offset);
  return hashAddress(bytes, parts.receiver, parts.extensions - parts.receiver);
}
