/** The parts of an outgoing message. The host assembles the message, because this is faster than in the program. */
import type { Content, MessageOptions } from "caxton";
import {
  CONTENT_TYPES,
  JSON_TEXT,
  OCTETS,
  OTHER,
  PLAIN_TEXT,
  PERFORMATIVES,
  TAG_CONTENT_TYPE,
  TAG_CONVERSATION_ID,
  TAG_HEADER,
  TAG_LANGUAGE,
  TAG_ONTOLOGY,
  TAG_PERFORMATIVE,
  TAG_PROTOCOL,
  TAG_REPLY_WITH,
} from "../../../src/actors/message/envelope-codes.ts";
import { binaryOf, type BlobLike, classes, jsonOf, refusal } from "../../content/encode.ts";
import { host } from "./host.ts";
import { web } from "./requests.ts";
import { offerOf, shapes } from "./variables/classes.ts";
import { wellFormed } from "./well-formed.ts";

export interface Draft {
  /**
   * Bits 0 to 7 are the code of the performative, bits 8 to 15 the code of the content type. Bit 16 is set if the
   * content is bytes.
   */
  readonly codes: number;
  readonly content: string | Uint8Array;
  readonly extensions: Uint8Array | undefined;
}

/** Tags and values in turn. */
type Extensions = (number | string)[];

const TYPE_SHIFT = 8;
const IS_BYTES = 1 << 16;
const EXTENSION_GAP = "\0\0\0\0";
const EXTENSION_BYTES_MAX = 0xffff;

classes.mayHavePrivateFields = (Class) => {
  const shape = shapes.get(Class)?.();
  if (shape !== undefined) return shape.privates.length > 0;
  // Nothing is known of a class that a package has minified or made in a function. Only `class` gives a read-only prototype.
  const isClass = Object.getOwnPropertyDescriptor(Class, "prototype")?.writable === false;
  return offerOf(Class)?.isClosed ?? isClass;
};

/** Creates a draft. `performative` is the code of the performative that is used if the options contain none. */
export function draftOf(content: Content, performative: number, options?: MessageOptions): Draft {
  let body: string | Uint8Array;
  let type: number;
  let given = options;
  if (typeof content === "string") {
    body = content;
    type = PLAIN_TEXT;
  } else {
    const binary = binaryOf(content);
    if (binary === undefined) {
      body = jsonOf(content);
      type = JSON_TEXT;
    } else {
      body = read(binary);
      type = OCTETS | (IS_BYTES >> TYPE_SHIFT);
      if (!(binary instanceof Uint8Array) && binary.type !== "")
        given = { ...options, contentType: options?.contentType ?? binary.type };
    }
  }
  const codes = performative | (type << TYPE_SHIFT);
  const draft = { codes, content: body, extensions: undefined };
  return given === undefined ? draft : withOptions(draft, given);
}

/** Returns the bytes of a content, without its type. */
export function bytesOf(content: Content): Uint8Array {
  if (typeof content === "string") return host.encode(content);
  const binary = binaryOf(content);
  return binary === undefined ? host.encode(jsonOf(content)) : read(binary);
}

function read(binary: Uint8Array | BlobLike): Uint8Array {
  const bytes = binary instanceof Uint8Array ? binary : web.blobBytes?.(binary);
  if (bytes !== undefined) return bytes;
  throw refusal("a Blob of a package", "Send the result of its method arrayBuffer.");
}

/** Adds the extensions in the order of their tags, because the host accepts no other. */
function withOptions(draft: Draft, options: MessageOptions): Draft {
  const { performative, contentType, headers } = options;
  let { codes } = draft;
  const extensions: Extensions = [];
  add(extensions, TAG_CONVERSATION_ID, options.conversationId);
  add(extensions, TAG_REPLY_WITH, options.replyWith);
  add(extensions, TAG_ONTOLOGY, options.ontology);
  add(extensions, TAG_LANGUAGE, options.language);
  add(extensions, TAG_PROTOCOL, options.protocol);
  if (performative !== undefined) {
    const code = codeOf(PERFORMATIVES, performative);
    codes = (codes & ~0xff) | code;
    if (code === OTHER) add(extensions, TAG_PERFORMATIVE, performative);
  }
  if (contentType !== undefined) {
    const code = codeOf(CONTENT_TYPES, contentType);
    codes = (codes & ~0xff00) | (code << TYPE_SHIFT);
    if (code === OTHER) add(extensions, TAG_CONTENT_TYPE, contentType);
  }
  if (headers !== undefined) {
    for (const key of Object.keys(headers)) {
      if (key === "" || key.includes("\0")) {
        throw new TypeError("the name of a header must not be empty nor hold a zero byte");
      }
      // A value identifies nothing, and may be a text that was cut anywhere.
      add(extensions, TAG_HEADER, `${key}\0${headerText(key, headers[key]!).toWellFormed()}`);
    }
  }
  return { codes, content: draft.content, extensions: encoded(extensions) };
}

function add(extensions: Extensions, tag: number, value: string | undefined): void {
  if (value === undefined) return;
  // Programs in JavaScript may pass any value.
  const given: unknown = value;
  extensions.push(tag, wellFormed(String(given), "a header or field of the message"));
}

const RECEIVED_COOKIES_MAX = 256;
/** Joined cookies of the messages whose headers were read last, oldest first. A program may pass them on. */
const receivedCookies = new Set<string>();

export function rememberCookies(joined: string | undefined): void {
  if (joined?.includes("\n") !== true) return;
  receivedCookies.delete(joined);
  receivedCookies.add(joined);
  if (receivedCookies.size > RECEIVED_COOKIES_MAX) {
    receivedCookies.delete(receivedCookies.values().next().value!);
  }
}

function headerText(name: string, value: string | readonly string[]): string {
  if (typeof value === "string" && name.length !== "set-cookie".length) return value;
  const values: readonly string[] = Array.isArray(value) ? value : [String(value)];
  if (name.toLowerCase() !== "set-cookie") return values.join(", ");
  // Cookies can have commas, so line breaks separate them.
  if (values.some((cookie) => /[\n\r]/.test(cookie) && !receivedCookies.has(cookie))) {
    throw new TypeError(
      "a value of set-cookie must not hold a line break: percent-encode it, and give several cookies as a list",
    );
  }
  return values.join("\n");
}

function codeOf(names: readonly string[], name: string): number {
  const code = names.indexOf(name);
  return code < 0 ? OTHER : code;
}

/** Encodes all values with a single call of the host, with gaps for their tags and lengths. */
function encoded(extensions: Extensions): Uint8Array | undefined {
  if (extensions.length === 0) return undefined;
  let all = "";
  for (let i = 1; i < extensions.length; i += 2) all += EXTENSION_GAP + (extensions[i] as string);
  const bytes = host.encode(all);
  const isAscii = bytes.length === all.length;
  for (let i = 0, at = 0; i < extensions.length; i += 2) {
    const value = extensions[i + 1] as string;
    const length = isAscii ? value.length : host.encode(value).length;
    if (length > EXTENSION_BYTES_MAX) {
      const text = `a header or field of the message has ${length} bytes`;
      throw new RangeError(`${text}, more than ${EXTENSION_BYTES_MAX}`);
    }
    bytes[at] = extensions[i] as number;
    bytes[at + 2] = length & 0xff;
    bytes[at + 3] = length >> 8;
    at += EXTENSION_GAP.length + length;
  }
  return bytes;
}
