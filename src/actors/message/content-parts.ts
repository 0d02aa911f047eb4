/**
 * The logged form of a message whose content does not fit into a frame. ADR 24 has the design.
 *
 * The content is cut into **parts**, each of which is logged and relayed like a small message. A **stub** follows in place of the message: the
 * message's fields, the start of its content, and a trailer that lists the parts. Parts take effect only with their stub.
 */
import { uint32At } from "../../base/bytes.ts";
import { FLAG_CLIENT } from "./envelope-codes.ts";
import {
  AT_CONTENT_BYTES,
  AT_CORRELATION,
  AT_FLAGS,
  AT_TOTAL,
  encodeEnvelope,
  envelopeFlags,
  envelopeParts,
} from "./envelope.ts";
import { ACTOR_MESSAGE_ID_BYTES } from "./message-id.ts";

export const FLAG_PART = 256;
export const FLAG_STUB = 512;
/** Marks a whole message that was assembled from parts, so that its log position is known to be that of a stub. */
export const FLAG_ASSEMBLED = 1024;

/** Content of each part but the last. A part fits into the smallest frame that a node accepts. */
export const PART_BYTES = 120 * 1024;
/** A content up to this size is never cut, because its stub would be hardly smaller. */
export const WHOLE_BYTES_MAX = 1024;
/** Bytes of the content that a stub has, for traces. */
const START_BYTES = 256;

/** A part's correlation field has its offset in the whole envelope, and then the length of that envelope. */
const AT_OFFSET = AT_CORRELATION;
const AT_WHOLE_BYTES = AT_CORRELATION + 4;
/** A trailer has the u32 length of the content and the id of its parts, and then an f64 position and a u32 length for each part. */
const TRAILER_AT_ID = 4;
const TRAILER_AT_PARTS = TRAILER_AT_ID + ACTOR_MESSAGE_ID_BYTES;
const LISTED_PART_BYTES = 12;

/** Position and length of a part's envelope in a log. */
export interface LoggedPart {
  readonly position: number;
  readonly length: number;
}

/** The fields that all parts of a content share. */
export interface PartHead {
  readonly id: string;
  readonly sender: string;
  readonly receiver: string;
  /** False if the parts are only logged, because their readers read the log. */
  readonly isRouted: boolean;
}

export function isPart(bytes: Buffer, offset: number): boolean {
  return (envelopeFlags(bytes, offset) & FLAG_PART) !== 0;
}

export function isStub(bytes: Buffer, offset: number): boolean {
  return (envelopeFlags(bytes, offset) & FLAG_STUB) !== 0;
}

/** Returns the part of the whole `envelope` that begins at its offset `from`. */
export function encodePart(head: PartHead, envelope: Buffer, from: number): Buffer {
  const flags = FLAG_PART | (head.isRouted ? 0 : FLAG_CLIENT);
  const content = envelope.subarray(from, from + PART_BYTES);
  const part = encodeEnvelope({ ...head, flags }, { content });
  part.writeUInt32LE(from, AT_OFFSET);
  part.writeUInt32LE(envelope.length, AT_WHOLE_BYTES);
  return part;
}

/** Returns the empty part that says that no stub will follow. */
export function encodeAbort(head: PartHead): Buffer {
  return encodePart(head, Buffer.alloc(0), 0);
}

export function isAbort(bytes: Buffer, offset: number): boolean {
  return uint32At(bytes, offset + AT_WHOLE_BYTES) === 0;
}

export function headOfPart(bytes: Buffer, offset: number): PartHead {
  const { id, sender, receiver, extensions } = envelopeParts(bytes, offset);
  return {
    id: bytes.toString("latin1", id, sender),
    sender: bytes.toString("latin1", sender, receiver),
    receiver: bytes.toString("latin1", receiver, extensions),
    isRouted: (envelopeFlags(bytes, offset) & FLAG_CLIENT) === 0,
  };
}

/** Returns how many bytes shorter than its message a stub is. */
export function sparedBytes(contentBytes: number): number {
  if (contentBytes <= WHOLE_BYTES_MAX) return 0;
  const parts = Math.ceil(contentBytes / PART_BYTES);
  return contentBytes - START_BYTES - TRAILER_AT_PARTS - parts * LISTED_PART_BYTES;
}

export function encodeStub(envelope: Buffer, id: string, parts: readonly LoggedPart[]): Buffer {
  const contentBytes = uint32At(envelope, AT_CONTENT_BYTES);
  const stub = Buffer.alloc(envelope.length - sparedBytes(contentBytes));
  const trailer = envelope.copy(stub, 0, 0, envelope.length - contentBytes + START_BYTES);
  stub.writeUInt32LE(stub.length, AT_TOTAL);
  stub.writeUInt16LE((envelopeFlags(stub, 0) & ~FLAG_ASSEMBLED) | FLAG_STUB, AT_FLAGS);
  stub.writeUInt32LE(START_BYTES, AT_CONTENT_BYTES);
  stub.writeUInt32LE(contentBytes, trailer);
  stub.write(id, trailer + TRAILER_AT_ID, "latin1");
  listParts(stub, 0, parts);
  return stub;
}

/** Returns the length of a message's whole content, also for a stub. */
export function contentBytesOf(bytes: Buffer, offset: number): number {
  const at = isStub(bytes, offset) ? envelopeParts(bytes, offset).end : offset + AT_CONTENT_BYTES;
  return uint32At(bytes, at);
}

export function partIdOf(stub: Buffer, offset: number): string {
  const { end } = envelopeParts(stub, offset);
  return stub.toString("latin1", end + TRAILER_AT_ID, end + TRAILER_AT_PARTS);
}

export function partsOf(stub: Buffer, offset: number): LoggedPart[] {
  const parts: LoggedPart[] = [];
  const first = envelopeParts(stub, offset).end + TRAILER_AT_PARTS;
  for (let at = first; at < offset + uint32At(stub, offset); at += LISTED_PART_BYTES)
    parts.push({ position: stub.readDoubleLE(at), length: uint32At(stub, at + 8) });
  return parts;
}

/** Overwrites the list in a stub. Each log has the parts at other positions. */
export function listParts(stub: Buffer, offset: number, parts: readonly LoggedPart[]): void {
  let at = envelopeParts(stub, offset).end + TRAILER_AT_PARTS;
  for (const { position, length } of parts)
    at = stub.writeUInt32LE(length, stub.writeDoubleLE(position, at));
}

/** Joins the parts of one content, in a buffer that has space for the message's fields before them. */
export class Assembly {
  readonly #envelope: Buffer;
  readonly contentAt: number;
  #end: number;

  constructor(wholeBytes: number, contentAt: number) {
    this.#envelope = Buffer.allocUnsafeSlow(wholeBytes);
    this.#end = this.contentAt = contentAt;
  }

  /** Returns an empty assembly for the content that begins with this part. */
  static for(part: Buffer, offset: number): Assembly {
    return new Assembly(
      uint32At(part, offset + AT_WHOLE_BYTES),
      uint32At(part, offset + AT_OFFSET),
    );
  }

  get wholeBytes(): number {
    return this.#envelope.length;
  }

  /** The content so far. These bytes don't change any more. */
  get content(): Buffer {
    return this.#envelope.subarray(this.contentAt, this.#end);
  }

  append(content: Buffer): void {
    this.#end += content.copy(this.#envelope, this.#end);
  }

  /** Adds a part, unless earlier ones are missing. */
  add(part: Buffer, offset: number): void {
    const { content, end } = envelopeParts(part, offset);
    if (uint32At(part, offset + AT_OFFSET) === this.#end) this.append(part.subarray(content, end));
  }

  /** Returns the whole message, or undefined if parts are missing. */
  finish(stub: Buffer, offset: number): Buffer | undefined {
    const envelope = this.#envelope;
    const { content } = envelopeParts(stub, offset);
    if (this.#end < envelope.length || content - offset !== this.contentAt) return undefined;
    stub.copy(envelope, 0, offset, content);
    envelope.writeUInt32LE(envelope.length, AT_TOTAL);
    envelope.writeUInt16LE((envelopeFlags(envelope, 0) & ~FLAG_STUB) | FLAG_ASSEMBLED, AT_FLAGS);
    envelope.writeUInt32LE(envelope.length - this.contentAt, AT_CONTENT_BYTES);
    return envelope;
  }
}
