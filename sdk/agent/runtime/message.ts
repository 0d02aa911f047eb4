/** A message from the host. Each part is decoded when the program reads it. */
import type { Message } from "caxton";
import { plainAddress } from "./address.ts";
import {
  CANCEL_HEADER,
  CONTENT_TYPES,
  FLAG_WANTS_REPLY,
  OTHER,
  PERFORMATIVES,
  SHIELD_HEADER,
  TAG_CONTENT_TYPE,
  TAG_CONVERSATION_ID,
  TAG_ERROR_CODE,
  TAG_HEADER,
  TAG_IN_REPLY_TO,
  TAG_LANGUAGE,
  TAG_ONTOLOGY,
  TAG_PERFORMATIVE,
  TAG_PROTOCOL,
  TAG_REPLY_BY,
  TAG_REPLY_WITH,
} from "../../../src/actors/message/envelope-codes.ts";
import { BODY_DIGEST_BYTES } from "../../../src/actors/message/large-bodies.ts";
import { rememberCookies } from "./draft.ts";
import { host } from "./host.ts";

const HEADER_BYTES = 32;
const AT_CONTENT_BYTES = 20;
const AT_CORRELATION = 24;
const LETTER_P = 0x70;
const HYPHEN = 0x2d;
/** More than a message has before its content: 64 KiB of fields, its id and its addresses. */
export const ENVELOPE_BYTES_MAX = 72 * 1024;

/** Offsets of the message's parts. They are computed when the first part is read. */
interface Layout {
  readonly view: DataView;
  readonly senderAt: number;
  readonly receiverAt: number;
  readonly extensionsAt: number;
  readonly contentAt: number;
  httpHeaders?: Map<string, string>;
}

export class IncomingMessage implements Message {
  /** The low byte of the message's flags. It contains all flags that the host sets. */
  readonly flags: number;
  private envelope: Uint8Array;
  private known: Layout | undefined;
  declare private knownHeaders: Map<string, string> | undefined;

  constructor(bytes: Uint8Array) {
    this.envelope = bytes;
    this.flags = bytes[4]!;
    this.known = undefined;
  }

  private get layout(): Layout {
    if (this.known !== undefined) return this.known;
    const bytes = this.envelope;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const senderAt = HEADER_BYTES + view.getUint16(8, true);
    const receiverAt = senderAt + view.getUint16(10, true);
    const extensionsAt = receiverAt + view.getUint16(12, true);
    const contentAt = extensionsAt + view.getUint32(16, true);
    this.known = { view, senderAt, receiverAt, extensionsAt, contentAt };
    return this.known;
  }

  /** Number of the ask that a reply answers, of the timer that fired, or of the handler that was cancelled. */
  get correlation(): number {
    // Like `content`, it does not need the layout.
    const bytes = this.envelope;
    let value = 0;
    for (let at = AT_CORRELATION + 7; at >= AT_CORRELATION; at--) value = value * 256 + bytes[at]!;
    return value;
  }

  get content(): Uint8Array {
    // Does not use the layout, because most handlers read only the content. The content is the last part of the
    // message.
    const bytes = this.envelope;
    const length = bytes[20]! | (bytes[21]! << 8) | (bytes[22]! << 16) | (bytes[23]! << 24);
    return bytes.subarray(bytes.length - length);
  }

  /** The client library has this name for the content, and authors write both sides. */
  get bytes(): Uint8Array {
    return this.content;
  }

  /** Takes the bytes after the first ENVELOPE_BYTES_MAX of `buffer` as the content, and writes the envelope before them. */
  replaceContent(buffer: Uint8Array): void {
    const head = this.envelope.subarray(0, this.layout.contentAt);
    this.envelope = buffer.subarray(ENVELOPE_BYTES_MAX - head.length);
    this.envelope.set(head);
    this.known = undefined;
    this.layout.view.setUint32(AT_CONTENT_BYTES, buffer.length - ENVELOPE_BYTES_MAX, true);
  }

  get envelopeBytes(): number {
    return this.envelope.length;
  }

  /** Rules out most messages as parts of a large body and as its request, without decoding anything. */
  get mayBelongToBody(): boolean {
    return this.envelope[6] === OTHER || this.envelope[AT_CONTENT_BYTES] === BODY_DIGEST_BYTES;
  }

  get id(): string {
    return this.decode(HEADER_BYTES, this.layout.senderAt);
  }

  get sender(): string {
    return plainAddress(this.decode(this.layout.senderAt, this.layout.receiverAt));
  }

  get receiver(): string {
    return plainAddress(this.decode(this.layout.receiverAt, this.layout.extensionsAt));
  }

  get performative(): string {
    return this.named(6, PERFORMATIVES, TAG_PERFORMATIVE);
  }

  get contentType(): string {
    return this.named(7, CONTENT_TYPES, TAG_CONTENT_TYPE);
  }

  get text(): string {
    return host.decode(this.content);
  }

  json<T>(): T {
    return JSON.parse(this.text) as T;
  }

  get wantsReply(): boolean {
    return (this.flags & FLAG_WANTS_REPLY) !== 0;
  }

  get conversationId(): string | undefined {
    return this.extension(TAG_CONVERSATION_ID);
  }

  get replyWith(): string | undefined {
    return this.extension(TAG_REPLY_WITH);
  }

  get inReplyTo(): string | undefined {
    return this.extension(TAG_IN_REPLY_TO);
  }

  get replyByMs(): number | undefined {
    const at = this.find(TAG_REPLY_BY);
    if (at === undefined) return undefined;
    const { view } = this.layout;
    return view.getUint32(at + 4, true) + view.getUint32(at + 8, true) * 4294967296;
  }

  get ontology(): string | undefined {
    return this.extension(TAG_ONTOLOGY);
  }

  get language(): string | undefined {
    return this.extension(TAG_LANGUAGE);
  }

  get protocol(): string | undefined {
    return this.extension(TAG_PROTOCOL);
  }

  get headers(): Readonly<Record<string, string>> {
    // Creates an object without a prototype, because a header may have the same name as a member of the prototype.
    const headers = Object.create(null) as Record<string, string>;
    this.eachHeader((value, name) => (headers[name] = value));
    return headers;
  }

  /** Passes the first value of each header that is meant for the program. */
  eachHeader(visit: (value: string, name: string) => void): void {
    // Does not store the headers, because the program may have frozen the message.
    let headers = this.knownHeaders ?? this.readHeaders(false);
    // They are for the node. An agent that passed them on would change its own asks.
    if (headers.has(SHIELD_HEADER) || headers.has(CANCEL_HEADER)) {
      headers = new Map(headers);
      headers.delete(SHIELD_HEADER);
      headers.delete(CANCEL_HEADER);
    }
    rememberCookies(headers.get("set-cookie"));
    headers.forEach(visit);
  }

  header(name: string): string | undefined {
    return (this.knownHeaders ??= this.readHeaders(false)).get(name);
  }

  /** Like `header`, for a name that begins with "http-". The node puts these last, so the client's headers need not be decoded. */
  httpHeader(name: string): string | undefined {
    return (this.layout.httpHeaders ??= this.readHeaders(true)).get(name);
  }

  /**
   * Each header is its name, a zero and its value. Calls of the host are slow, so it decodes all headers with a single call if it can.
   * With `isHttp`, it skips names whose fourth and fifth characters are not "p-".
   */
  private readHeaders(isHttp: boolean): Map<string, string> {
    const headers = new Map<string, string>();
    const envelope = this.envelope;
    const { extensionsAt, contentAt } = this.layout;
    let all = "";
    let base = 0;
    let isAligned = false;
    for (let at = extensionsAt, end = 0; at < contentAt; at = end) {
      const start = at + 4;
      end = start + envelope[at + 2]! + 256 * envelope[at + 3]!;
      if (isHttp && (envelope[start + 4] !== HYPHEN || envelope[start + 3] !== LETTER_P)) continue;
      if (envelope[at] !== TAG_HEADER) continue;
      if (base === 0) {
        all = this.decode((base = start), contentAt);
        // No byte gives more than one UTF-16 unit, even an invalid one. So if the lengths are equal, each byte gave exactly one.
        isAligned = all.length === contentAt - base;
      }
      const zero = isAligned ? base + all.indexOf("\0", start - base) : envelope.indexOf(0, start);
      if (zero < start || zero >= end) continue;
      headers.getOrInsert(
        isAligned ? all.slice(start - base, zero - base) : this.decode(start, zero),
        isAligned ? all.slice(zero + 1 - base, end - base) : this.decode(zero + 1, end),
      );
    }
    return headers;
  }

  get errorCode(): string | undefined {
    return this.extension(TAG_ERROR_CODE);
  }

  private named(at: number, names: readonly string[], tag: number): string {
    const code = this.layout.view.getUint8(at);
    return (code === OTHER ? this.extension(tag) : names[code]) ?? "";
  }

  private extension(tag: number): string | undefined {
    const at = this.find(tag);
    return at === undefined ? undefined : this.decode(at + 4, this.endOf(at));
  }

  /** Returns the offset of the first extension with this tag. Its value begins after four bytes. */
  private find(tag: number): number | undefined {
    const { extensionsAt, contentAt } = this.layout;
    for (let at = extensionsAt; at < contentAt; at = this.endOf(at))
      if (this.envelope[at] === tag) return at;
    return undefined;
  }

  private endOf(at: number): number {
    return at + 4 + this.envelope[at + 2]! + 256 * this.envelope[at + 3]!;
  }

  private decode(from: number, to: number): string {
    return host.decode(this.envelope.subarray(from, to));
  }
}
