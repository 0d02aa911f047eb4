/**
 * Decodes requests from JSON. Reports all findings with their location, up to FINDINGS_MAX.
 *
 * Fields have the names of proto3 JSON. Enum values are short names in lower case. A bytes field such as `value`
 * contains text. To send it as base64, a client uses the name `valueBase64`.
 */
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { type Finding, FINDINGS_MAX } from "../../base/errors.ts";
import { didYouMean } from "../../base/config/nearest.ts";
import { checkBatchCalls } from "../http/request-size.ts";
import { isJsonType, refuse } from "../service/validate.ts";
import { itemTexts, memberText } from "../../base/exact-json.ts";
import { BASE64, enumName, isBytes } from "./json-fields.ts";

type Json = Readonly<Record<string, unknown>>;
/** A request as an object with the field names of the generated code. */
export type RequestMessage = Record<string, unknown>;

/** The path of a value in the request, and its original JSON. */
interface Source {
  readonly at: string;
  readonly text: string;
}

const DEFAULT_JSON_TYPE = "application/json";
const DEFAULT_TEXT_TYPE = "text/plain; charset=utf-8";

/** Returns a message with default values. */
export function emptyMessage(desc: DescMessage): RequestMessage {
  const message: RequestMessage = {};
  for (const field of desc.fields) message[keyOf(field)] = emptyValue(field);
  return message;
}

function keyOf(field: DescField): string {
  return (field.oneof ?? field).localName;
}

function emptyValue(field: DescField): unknown {
  if (field.oneof !== undefined || field.proto.proto3Optional) return undefined;
  switch (field.fieldKind) {
    case "list":
      return [];
    case "map":
      return {};
    case "message":
      return undefined;
    case "enum":
      return field.enum.values[0]!.name;
    case "scalar":
      return emptyScalar(field.scalar);
  }
}

function emptyScalar(type: ScalarType): unknown {
  if (type === ScalarType.STRING) return "";
  if (type === ScalarType.BYTES) return new Uint8Array(0);
  return type === ScalarType.BOOL ? false : 0;
}

/**
 * Decodes a JSON value to a message. Adds invalid values to `findings`, and then the result must not be used. `text` is
 * the original JSON of the message, which only a message with a content needs.
 */
export function decodeJsonMessage(
  desc: DescMessage,
  json: unknown,
  at: string,
  findings: Finding[],
  text = "",
): RequestMessage {
  const message = emptyMessage(desc);
  if (typeof json !== "object" || json === null || Array.isArray(json)) {
    complain(findings, { at: at === "" ? "body" : at, message: "must be an object" });
    return message;
  }
  const fields = fieldsByName(desc);
  const hasContent = takeContent(desc, json as Json, { text, at }, message, findings);
  for (const [name, value] of Object.entries(json)) {
    const path = inside(at, name);
    const field = fields.get(name);
    if (field === undefined) {
      const hint = didYouMean(name, fields.keys());
      complain(findings, {
        at: path,
        message: "is not a field",
        ...(hint !== undefined && { hint }),
      });
    } else if (value !== null && !(hasContent && field.name === "content")) {
      const source = carriesContent(field.message) ? (memberText(text, name) ?? "") : "";
      put(message, field, decodeField(field, name, value, { text: source, at: path }, findings));
    }
  }
  return message;
}

/** Whether a message is one to an actor, or a call of a batch, which has one. */
function carriesContent(desc: DescMessage | undefined): boolean {
  return desc?.name === "OutgoingMessage" || desc?.name === "MessageCall";
}

/** Adds a finding. Throws all findings when there are FINDINGS_MAX of them. */
export function complain(findings: Finding[], finding: Finding): void {
  findings.push(finding);
  if (findings.length === FINDINGS_MAX) refuse(findings);
}

export function put(message: RequestMessage, field: DescField, value: unknown): void {
  message[keyOf(field)] = field.oneof ? { $case: field.localName, value } : value;
}

/** Returns the path of the field `name` inside the value at the path `at`. */
function inside(at: string, name: string): string {
  return at === "" ? name : `${at}.${name}`;
}

function fieldsByName(desc: DescMessage): Map<string, DescField> {
  const fields = new Map<string, DescField>();
  for (const field of desc.fields) {
    fields.set(field.jsonName, field);
    if (isBytes(field)) fields.set(field.jsonName + BASE64, field);
  }
  return fields;
}

/**
 * Sets the content of a message, depending on its content type: text, or a JSON value in its original spelling. Returns
 * false if the message has no content.
 */
function takeContent(
  desc: DescMessage,
  json: Json,
  { text, at: path }: Source,
  message: RequestMessage,
  findings: Finding[],
): boolean {
  const at = inside(path, "content");
  const hasType = desc.fields.some(({ name }) => name === "content_type");
  const { content, contentType } = json;
  if (!hasType || content === undefined) return false;
  if (json[`content${BASE64}`] !== undefined) {
    complain(findings, { at, message: `is given twice, also as content${BASE64}` });
  }
  const byDefault = typeof content === "string" ? DEFAULT_TEXT_TYPE : DEFAULT_JSON_TYPE;
  const type = typeof contentType === "string" && contentType !== "" ? contentType : byDefault;
  const isText = typeof content === "string" && !isJsonType(type);
  const source = isText ? decodeString(content, at, findings) : memberText(text, "content");
  message["content"] = Buffer.from(source ?? "");
  message["contentType"] = type;
  if (!isText && !isJsonType(type)) {
    complain(findings, { at, message: `must be a string when contentType is ${type}` });
  }
  return true;
}

function decodeField(
  field: DescField,
  name: string,
  value: unknown,
  { at, text }: Source,
  findings: Finding[],
): unknown {
  switch (field.fieldKind) {
    case "list":
      return decodeList(field, value, { at, text }, findings);
    case "map":
      return decodeMap(field, value, at, findings);
    case "message":
      return decodeJsonMessage(field.message, value, at, findings, text);
    case "enum":
      return decodeEnum(field, value, at, findings);
    case "scalar":
      if (isBytes(field)) {
        return decodeBytes(value, name.endsWith(BASE64), at, findings);
      }
      return decodeScalar(field.scalar, value, at, findings);
  }
}

function decodeList(
  field: Extract<DescField, { fieldKind: "list" }>,
  value: unknown,
  { at, text }: Source,
  findings: Finding[],
): unknown {
  if (!Array.isArray(value)) {
    complain(findings, { at, message: "must be a list" });
    return [];
  }
  // An empty call has 3 bytes, and its decoded form a hundred times as many.
  if (field.message?.name === "MessageCall") checkBatchCalls(value.length);
  const texts = itemTexts(text);
  return value.map((item, i) => {
    const place = `${at}[${i}]`;
    if (field.listKind === "message")
      return decodeJsonMessage(field.message, item, place, findings, texts[i]);
    if (field.listKind === "enum") return decodeEnum(field, item, place, findings);
    return decodeScalar(field.scalar, item, place, findings);
  });
}

function decodeMap(
  field: Extract<DescField, { fieldKind: "map" }>,
  value: unknown,
  at: string,
  findings: Finding[],
): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    complain(findings, { at, message: "must be an object" });
    return {};
  }
  const type = field.mapKind === "scalar" ? field.scalar : ScalarType.STRING;
  const entries = Object.entries(value).map(([key, item]) => {
    return [key, decodeScalar(type, item, `${at}.${key}`, findings)];
  });
  return Object.fromEntries(entries);
}

function decodeEnum(
  field: DescField & { readonly enum: NonNullable<DescField["enum"]> },
  value: unknown,
  at: string,
  findings: Finding[],
): unknown {
  const [none, ...known] = field.enum.values;
  if (value === "") return none!.name;
  const found = known.find((each) => enumName(each) === value);
  // A deprecated name stands for the first value with its number.
  if (found !== undefined) return known.find(({ number }) => number === found.number)!.name;
  const names = known.filter(({ deprecated }) => !deprecated).map(enumName);
  complain(findings, { at, message: `must be one of ${names.join(", ")}` });
  return none!.name;
}

function decodeBytes(
  value: unknown,
  isBase64: boolean,
  at: string,
  findings: Finding[],
): Uint8Array {
  if (!isBase64) return Buffer.from(decodeString(value, at, findings));
  const bytes = typeof value === "string" ? fromBase64(value) : undefined;
  if (bytes !== undefined) return bytes;
  complain(findings, { at, message: "must be base64" });
  return new Uint8Array(0);
}

function decodeString(value: unknown, at: string, findings: Finding[]): string {
  if (typeof value === "string" && value.isWellFormed()) return value;
  // UTF-8 would replace the half, so that different keys would become the same actor.
  const isHalf = typeof value === "string";
  complain(findings, { at, message: isHalf ? "has half of a surrogate pair" : "must be a string" });
  return "";
}

/** Decodes base64. Returns undefined if the text is invalid. Node.js itself would skip invalid characters. */
function fromBase64(text: string): Buffer | undefined {
  const bytes = Buffer.from(text, "base64");
  const padding = text.endsWith("==") ? 2 : text.endsWith("=") ? 1 : 0;
  const isPadded = padding === 0 || text.length % 4 === 0;
  const characters = text.length - padding;
  const isWhole = characters % 4 !== 1 && bytes.length === Math.floor((characters * 3) / 4);
  return isPadded && isWhole ? bytes : undefined;
}

const INT32: readonly [number, number] = [-0x80000000, 0x7fffffff];
const RANGES: ReadonlyMap<ScalarType, readonly [number, number]> = new Map([
  [ScalarType.INT32, INT32],
  [ScalarType.UINT32, [0, 0xffffffff]],
  [ScalarType.INT64, [Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER]],
]);

function decodeScalar(type: ScalarType, value: unknown, at: string, findings: Finding[]): unknown {
  const expect = (isGood: boolean, what: string): unknown => {
    if (isGood) return value;
    complain(findings, { at, message: `must be ${what}` });
    return emptyScalar(type);
  };
  if (type === ScalarType.STRING) return decodeString(value, at, findings);
  if (type === ScalarType.BOOL) return expect(typeof value === "boolean", "true or false");
  const range = RANGES.get(type);
  if (range === undefined) return expect(typeof value === "number", "a number");
  const isWhole = typeof value === "number" && Number.isInteger(value);
  const [min, max] = range;
  return expect(isWhole && value >= min && value <= max, `a whole number from ${min} to ${max}`);
}

/** Decodes a value from a path or a query, where all values are text. */
export function decodeText(
  field: DescField,
  texts: readonly string[],
  at: string,
  findings: Finding[],
): unknown {
  if (field.fieldKind === "list") {
    return texts.map((text, i) => parsed(field.scalar, text, `${at}[${i}]`, findings));
  }
  if (texts.length > 1) complain(findings, { at, message: "is given more than once" });
  const text = texts[0]!;
  if (field.fieldKind === "enum") return decodeEnum(field, text, at, findings);
  return parsed(field.scalar, text, at, findings);
}

function parsed(
  type: ScalarType | undefined,
  text: string,
  at: string,
  findings: Finding[],
): unknown {
  if (type === undefined || type === ScalarType.STRING) return text;
  if (type === ScalarType.BYTES) return decodeBytes(text, at.endsWith(BASE64), at, findings);
  const value = text === "true" ? true : text === "false" ? false : Number(text || "none");
  return decodeScalar(type, value, at, findings);
}
