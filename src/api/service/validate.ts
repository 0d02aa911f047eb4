/** Validates the fields of requests. An error lists all findings. */
import { isUtf8 } from "node:buffer";
import type { AgentFilter, RunSend } from "../../actors/contract/index.ts";
import { escapeAddress, TEXT_FIELDS } from "../../actors/message/index.ts";
import { asBuffer } from "../../base/bytes.ts";
import { pushAll } from "../../base/collections/long-lists.ts";
import { CaxtonError, type Finding } from "../../base/errors.ts";
import type { CancelMessageRequest, OutgoingMessage } from "../../gen/caxton/v1/message.ts";

export const ID_PATTERN = /^[\x21-\x7e]{1,128}$/;
export const NAME_PATTERN = /^[a-z0-9-]{1,63}$/;
const CLIENT_PATTERN = /^[^/\p{Cc}]{1,128}$/u;
const ID_RULE = "must be 1 to 128 printable ASCII characters";
const CLIENT_RULE = "must be 1 to 128 characters without a slash";
const PERFORMATIVE_PATTERN = /^[a-z][a-z0-9-]{0,63}$/;
const MEDIA_TYPE_PATTERN = /^[\w.+-]{1,63}\/[\w.+-]{1,63}(;[\x20-\x7e]{0,63})?$/;
const TEXT_FIELD_LENGTH_MAX = 256;
const HEADERS_MAX = 64;
const HEADERS_LENGTH_MAX = 8192;
const PAGE_SIZE_DEFAULT = 100;
const PAGE_SIZE_MAX = 1000;

/** Throws `INVALID_ARGUMENT` if there are findings. */
export function refuse(findings: readonly Finding[]): void {
  if (findings.length > 0) throw new CaxtonError("INVALID_ARGUMENT", undefined, { findings });
}

export function refusal(...findings: readonly Finding[]): CaxtonError {
  return new CaxtonError("INVALID_ARGUMENT", undefined, { findings });
}

export function checkAgentName(request: { namespace: string; name: string }): void {
  refuse([...nameFindings("namespace", request.namespace), ...nameFindings("name", request.name)]);
}

/** Returns the filter for the agents that a request selects. Leaves out names that are empty in the request. */
export function agentFilter(request: { namespace: string; agent: string }): AgentFilter {
  const { namespace, agent } = request;
  const filter = { ...(namespace !== "" && { namespace }), ...(agent !== "" && { agent }) };
  refuse(Object.entries(filter).flatMap(([field, name]) => nameFindings(field, name)));
  return filter;
}

export function nameFindings(at: string, name: string): Finding[] {
  if (NAME_PATTERN.test(name)) return [];
  return [{ at, message: name === "" ? "is required" : "must be 1 to 63 of a-z, 0-9 and -" }];
}

export function checkRequired(at: string, value: string): void {
  if (value === "") refuse([{ at, message: "is required" }]);
}

/** `sizeField` is the name of the field with the page size. */
export function pageRequest(
  request: { pageSize: number; pageToken: string },
  sizeField = "page_size",
): { pageSize: number; pageToken?: string } {
  if (request.pageSize > PAGE_SIZE_MAX) {
    refuse([{ at: sizeField, message: `must be at most ${PAGE_SIZE_MAX}` }]);
  }
  const pageSize = request.pageSize === 0 ? PAGE_SIZE_DEFAULT : request.pageSize;
  return request.pageToken === "" ? { pageSize } : { pageSize, pageToken: request.pageToken };
}

/** Validates a message. Leaves the address to the kernel, unless another field is invalid: the findings must be complete. */
export function checkMessage(
  message: OutgoingMessage,
  messageBytesMax: number,
  limit = "limits.messageBytesMax",
): void {
  checkSize(message.content.length, messageBytesMax, limit);
  const findings = messageFindings(message);
  if (findings.length > 0) refuse([...addressFindings(message.receiver), ...findings]);
  checkContent(message);
}

type TypedContent = Pick<OutgoingMessage, "content" | "contentType">;

/** Validates a content that is no message's. `limit` names `bytesMax`. */
export function checkTypedContent(typed: TypedContent, bytesMax: number, limit: string): void {
  checkSize(typed.content.length, bytesMax, limit);
  if (typed.contentType !== "" && !MEDIA_TYPE_PATTERN.test(typed.contentType))
    throw refusal({ at: "content_type", message: "must be a media type" });
  checkContent(typed);
}

/** Validates the contents of a run of sends, as `checkMessage` does for one. */
export function checkContents(
  contentType: string,
  bytes: Buffer,
  sends: readonly RunSend[],
  messageBytesMax: number,
): void {
  const isText = isTextType(contentType);
  for (const { contentFrom, contentTo } of sends) {
    checkSize(contentTo - contentFrom, messageBytesMax, "limits.messageBytesMax");
    if (isText) checkContent({ contentType, content: bytes.subarray(contentFrom, contentTo) });
  }
}

function checkSize(bytes: number, bytesMax: number, limit: string): void {
  if (bytes <= bytesMax) return;
  const text = `The content has ${bytes} bytes; ${limit} is ${bytesMax}.`;
  throw new CaxtonError("MESSAGE_TOO_LARGE", text);
}

export function idFindings(at: string, id: string): Finding[] {
  return ID_PATTERN.test(id) ? [] : [{ at, message: ID_RULE }];
}

export function checkCancellation({ receiver, id, client, sender }: CancelMessageRequest): void {
  checkRequired("receiver", receiver);
  const findings = idFindings("id", id);
  const [at, name] = sender === "" ? ["client", client] : ["sender", sender];
  const isActor = sender.includes("/");
  if (name !== "" && !isActor && !CLIENT_PATTERN.test(name))
    findings.push({ at, message: CLIENT_RULE });
  if (client !== "" && sender !== "")
    findings.push({ at, message: "can't be combined with client" });
  refuse(findings);
}

function messageFindings(message: OutgoingMessage): Finding[] {
  const findings: Finding[] = [];
  const expect = (field: string, value: string, pattern: RegExp, text: string): void => {
    if (value !== "" && !pattern.test(value)) {
      findings.push({ at: `message.${field}`, message: text });
    }
  };
  if (message.receiver === "") {
    findings.push({ at: "message.receiver", message: "is required" });
  }
  expect("id", message.id, ID_PATTERN, ID_RULE);
  expect(
    "performative",
    message.performative,
    PERFORMATIVE_PATTERN,
    "must be 1 to 64 of a-z, 0-9 and -, a letter first",
  );
  expect("content_type", message.contentType, MEDIA_TYPE_PATTERN, "must be a media type");
  expect("client", message.client, CLIENT_PATTERN, CLIENT_RULE);
  for (const name of TEXT_FIELDS) {
    if (message[name].length > TEXT_FIELD_LENGTH_MAX) {
      const field = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
      const text = `must have at most ${TEXT_FIELD_LENGTH_MAX} characters`;
      findings.push({ at: `message.${field}`, message: text });
    }
  }
  pushAll(findings, headerFindings(message.headers));
  return findings;
}

/** Returns true for the headers by which agents know end users and WebSockets. No client can set them. */
export function isNodeHeader(name: string): boolean {
  return /^http-(user$|socket)/i.test(name);
}

function headerFindings(headers: Readonly<Record<string, string>>): Finding[] {
  const at = "message.headers";
  const entries = Object.entries(headers);
  if (entries.length > HEADERS_MAX) return [{ at, message: `at most ${HEADERS_MAX} are allowed` }];
  let length = 0;
  for (const [key, value] of entries) {
    if (key === "" || key.includes("\0")) {
      return [{ at, message: "a key must not be empty nor hold a zero byte" }];
    }
    if (isNodeHeader(key)) return [{ at, message: `only the node can set ${key.slice(0, 100)}` }];
    length += key.length + value.length;
  }
  if (length <= HEADERS_LENGTH_MAX) return [];
  return [{ at, message: `keys and values must have at most ${HEADERS_LENGTH_MAX} characters` }];
}

function addressFindings(receiver: string): Finding[] {
  if (receiver === "") return [];
  try {
    escapeAddress(receiver);
    return [];
  } catch (error) {
    return [{ at: "message.receiver", message: (error as CaxtonError).message }];
  }
}

const JSON_TYPE = /^application\/([\w.-]+\+)?json *(;|$)/i;

export function isJsonType(contentType: string): boolean {
  return JSON_TYPE.test(contentType);
}

function isTextType(contentType: string): boolean {
  return contentType.startsWith("text/") || isJsonType(contentType);
}

function checkContent({ contentType, content }: TypedContent): void {
  if (!isTextType(contentType)) return;
  if (!isUtf8(content)) throw badContent(contentType, "it is not UTF-8");
  if (!isJsonType(contentType)) return;
  try {
    JSON.parse(asBuffer(content).toString());
  } catch (error) {
    throw badContent(contentType, (error as Error).message);
  }
}

function badContent(contentType: string, why: string): CaxtonError {
  return new CaxtonError("INVALID_CONTENT", `The content is not ${contentType}: ${why}.`);
}
