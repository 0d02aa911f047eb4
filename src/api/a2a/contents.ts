/** Converts between the parts of A2A messages and the contents of messages. */
import { ContentTypeNotSupportedError, RequestMalformedError } from "@a2a-js/sdk/errors";
import type { Message, OutgoingMessage } from "../../gen/caxton/v1/message.ts";
import { parseExactly } from "../../base/exact-json.ts";
import { isObject, type JsonObject } from "../../base/json-object.ts";
import { jsonTextOf } from "../json/json-encoder.ts";

/**
 * Texts become one text, data becomes JSON, and a file becomes its bytes. All other messages, such as a text with a file,
 * become a JSON list of their parts. Throws an A2AError if there are no parts, or parts of an unknown kind.
 */
export function contentOf(parts: unknown): Pick<OutgoingMessage, "contentType" | "content"> {
  const given = Array.isArray(parts) ? parts.filter(isObject) : [];
  if (given.length === 0) throw new RequestMalformedError("The message has no parts.");
  const texts = given.flatMap(({ text }) => (typeof text === "string" ? [text] : []));
  if (texts.length === given.length) {
    return { contentType: "text/plain", content: Buffer.from(texts.join("\n")) };
  }
  const [{ data, raw, mediaType } = {}] = given;
  if (given.length === 1 && data !== undefined) return json(data);
  if (given.length === 1 && typeof raw === "string") {
    const isTyped = typeof mediaType === "string" && mediaType !== "";
    const contentType = isTyped ? mediaType : "application/octet-stream";
    return { contentType, content: Buffer.from(raw, "base64") };
  }
  if (given.every(isKnown)) return json(given);
  throw new ContentTypeNotSupportedError("Send parts that have text, data, raw bytes or a URL.");
}

function json(value: unknown): Pick<OutgoingMessage, "contentType" | "content"> {
  return { contentType: "application/json", content: Buffer.from(JSON.stringify(value)) };
}

function isKnown({ text, data, raw, url }: JsonObject): boolean {
  return data !== undefined || [text, raw, url].some((value) => typeof value === "string");
}

export function partOf({
  contentType,
  content,
}: Pick<Message, "contentType" | "content">): JsonObject {
  const bytes = Buffer.from(content);
  const mediaType = contentType;
  const json = bytes.length === 0 ? '""' : jsonTextOf(bytes, contentType);
  if (json === undefined) return { raw: bytes.toString("base64"), mediaType };
  const value = parseExactly(json);
  return typeof value === "string" ? { text: value, mediaType } : { data: value, mediaType };
}
