/** Makes a message of a JSON line. The fields and the rules for the content are those of REST. */
import { isUtf8 } from "node:buffer";
import { CaxtonError, ensureError, shorten } from "../../src/base/errors.ts";
import { memberText } from "../../src/base/exact-json.ts";
import { isObject } from "../../src/base/json-object.ts";
import type { OutgoingMessage } from "../../src/gen/caxton/v1/message.ts";
import { type Line, LINE_BYTES_MAX } from "./read-lines.ts";

/** The fields that the options give to all lines. With a receiver, a line is only a content. */
export type Defaults = Omit<OutgoingMessage, "content">;

const TEXT_FIELDS = [
  "receiver",
  "id",
  "performative",
  "contentType",
  "contentBase64",
  "conversationId",
  "replyWith",
  "inReplyTo",
  "ontology",
  "language",
  "protocol",
  "client",
];
const JSON_TYPE = /^[^;]*[/+]json\s*(;|$)/i;
const NAME_LENGTH_MAX = 60;

/** Throws INVALID_LINE. */
export function messageOf({ number, bytes }: Line, defaults: Defaults): OutgoingMessage {
  const invalid = (reason: string): CaxtonError =>
    new CaxtonError("INVALID_LINE", `Line ${number} ${reason}.`);
  if (bytes.length > LINE_BYTES_MAX) throw invalid(`has more than ${LINE_BYTES_MAX} bytes`);
  // UTF-16 without a byte-order mark can be valid UTF-8, but has zeros.
  if (!isUtf8(bytes) || bytes.includes(0))
    throw invalid("is not UTF-8. Save the file with this encoding");
  const json = bytes.toString();
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (error) {
    if (json.includes("\r")) throw invalid("has a CR without an LF. End the lines with LF or CRLF");
    throw invalid(`is not one JSON value: ${ensureError(error).message}`);
  }
  if (defaults.receiver !== "") return withContent(defaults, json);
  const given = isObject(value) ? withoutNulls(value) : value;
  const problem = problemOf(given);
  if (problem !== undefined) throw invalid(problem);
  const { contentBase64, headers, ...fields } = given as Partial<Defaults> & {
    contentBase64?: string;
  };
  const message = { ...defaults, ...fields, headers: { ...defaults.headers, ...headers } };
  const content = memberText(json, "content");
  if (content !== undefined) return withContent(message, content);
  return { ...message, content: Buffer.from(contentBase64 ?? "", "base64") };
}

/** Throws INVALID_LINE if a valid line without a line feed may be the start of a longer one. In JSON, only a number can. */
export function requireEnd({ number, bytes }: Line): void {
  if (!/\d/.test(String.fromCharCode(bytes.at(-1)!))) return;
  const text = `Line ${number} is a number without a line feed, so more digits may follow. End it with a line feed.`;
  throw new CaxtonError("INVALID_LINE", text);
}

/** A field that is null is absent. A content that is null is this JSON value. */
function withoutNulls(fields: object): object {
  const isAbsent = ([name, value]: [string, unknown]): boolean =>
    value === null && (name === "headers" || TEXT_FIELDS.includes(name));
  return Object.fromEntries(Object.entries(fields).filter((field) => !isAbsent(field)));
}

/** Uses the text of the JSON value, so that large numbers keep their digits. */
function withContent(message: Defaults, json: string): OutgoingMessage {
  const isText = json.startsWith('"') && !JSON_TYPE.test(message.contentType);
  return {
    ...message,
    contentType: message.contentType || (isText ? "text/plain" : "application/json"),
    content: Buffer.from(isText ? (JSON.parse(json) as string) : json),
  };
}

function problemOf(value: unknown): string | undefined {
  if (!isObject(value) || !("receiver" in value)) {
    return 'is not an object with a "receiver". If the lines are contents, name their receiver with --to';
  }
  for (const [name, field] of Object.entries(value)) {
    if (name === "content") continue;
    if (name === "headers") {
      if (!isObject(field) || !Object.values(field).every(isText))
        return 'has "headers" that are not an object of texts';
    } else if (!TEXT_FIELDS.includes(name)) {
      return `has the unknown field "${shorten(name, NAME_LENGTH_MAX)}". The fields are ${TEXT_FIELDS.join(", ")}, headers and content`;
    } else if (!isText(field)) return `has a "${name}" that is not a text`;
  }
  const { contentBase64 } = value;
  if (!isText(contentBase64)) return undefined;
  if ("content" in value) return 'has both "content" and "contentBase64"';
  const isBase64 =
    /^[\w+/-]*={0,2}$/.test(contentBase64) && contentBase64.replaceAll("=", "").length % 4 !== 1;
  return isBase64 ? undefined : 'has a "contentBase64" that is not base64';
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value.isWellFormed();
}
