/**
 * Limits the size of requests and the number of their values, for each method. A larger request is refused before it is
 * decoded, because decoding millions of small values takes many seconds.
 */
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { asBuffer } from "../../base/bytes.ts";
import { SMALL_MESSAGE_BYTES_MAX } from "../../base/config/limit-bounds.ts";
import type { NodeLimits } from "../../base/config/config-schema.ts";
import { CaxtonError, type ErrorCode } from "../../base/errors.ts";
import type { LiveConfig } from "../../base/config/live-config.ts";
import { KIB } from "../../base/quantities/units.ts";

/** Maximum size of a request that contains only names, filters and reasons. */
const SMALL_BYTES = 64 * KIB;
/** Space allowed in a request for all fields except the module or the content of a message. */
const FIELDS_BYTES = 1024 * KIB;
/** Factor by which a deployment can grow in JSON, because of base64 and other fields. */
const JSON_MODULE_SHARE = 1.5;
/** Maximum number of values in a request except those in the content of a message. A source bundle has the most. */
const FIELDS_MAX = 10_000;
export const BATCH_CALLS_MAX = 1000;
/** A valid call has fewer than 100 fields, with its headers. */
const BATCH_FIELDS_MAX = 100 * BATCH_CALLS_MAX;
const BATCHES: ReadonlySet<string> = new Set(["BatchMessages", "ExchangeMessages"]);
const WITH_CODE: ReadonlySet<string> = new Set(["DeployAgent", "RehearseAgent"]);
/** Numbers of the nested fields that contain all other fields of a request, by method. */
const OUTER_FIELDS = new Map<string, readonly number[]>([
  ...Array.from(WITH_CODE, (method) => [method, [3]] as const),
  ["SendMessage", [1]],
  ["Ask", [1]],
  ["ServeTasks", [9]],
  ...Array.from(BATCHES, (method) => [method, [1, 2]] as const),
]);
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
/** Bytes before the values of JSON lists and objects: `,`, `[` and `{`. */
const BEFORE_VALUES: ReadonlySet<number> = new Set([0x2c, 0x5b, 0x7b]);
/** Factor by which text can grow in JSON, which can escape one character with six. */
const JSON_TEXT_SHARE = 6;
/** The same for a large content, which must be sent as base64 if it has many such characters. */
const LARGE_JSON_TEXT_SHARE = 2;
/** Maximum number of values in a content that is written as JSON. Parsing them takes some tenths of a second, during which no other call is served. */
const CONTENT_VALUES_MAX = 2_000_000;

export type Encoding = "protobuf" | "json";

interface SizeLimit {
  readonly bytesMax: number;
  readonly code: ErrorCode;
}

/** Returns the maximum size of a protobuf request over all methods. */
export function largestRequestBytes({ moduleBytesMax, messageBytesMax }: NodeLimits): number {
  return Math.max(moduleBytesMax, messageBytesMax) + FIELDS_BYTES;
}

/** Returns the maximum size of a batch in protobuf. It has space for the largest message. */
export function batchBytesMax({ messageBytesMax }: NodeLimits): number {
  return messageBytesMax + FIELDS_BYTES;
}

export function checkBatchCalls(calls: number): void {
  if (calls <= BATCH_CALLS_MAX) return;
  const text = `A batch can have ${BATCH_CALLS_MAX} calls, and this one has more. Split it.`;
  throw new CaxtonError("REQUEST_TOO_LARGE", text);
}

/** Throws if a request is larger than its method allows. */
export function checkRequestBytes(
  method: string,
  encoding: Encoding,
  bytes: number,
  config: LiveConfig,
): void {
  const { code, bytesMax } = limitOf(method, encoding, config.current.limits);
  if (bytes <= bytesMax) return;
  throw new CaxtonError(code, `The request has more than ${bytesMax} bytes.`);
}

/** Throws if a JSON request has more values than its method allows. Does not validate the JSON. */
export function checkJsonValues(method: string, json: Uint8Array, config: LiveConfig): void {
  const { limits } = config.current;
  // Each value in the content of a message needs two bytes or more.
  const contentValuesMax = Math.min(limits.messageBytesMax / 2, CONTENT_VALUES_MAX);
  const valuesMax = FIELDS_MAX + (WITH_CODE.has(method) ? 0 : contentValuesMax);
  if (json.length <= valuesMax) return;
  let values = 0;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at]!;
    if (byte === QUOTE) at = endOfString(asBuffer(json), at);
    else if (BEFORE_VALUES.has(byte) && ++values > valuesMax) {
      throw tooManyValues(method, valuesMax, limits);
    }
  }
}

/** Returns the offset of the quote that ends the string which begins at `from`, or the length of `json`. */
function endOfString(json: Buffer, from: number): number {
  for (let at = json.indexOf(QUOTE, from + 1); at >= 0; at = json.indexOf(QUOTE, at + 1)) {
    let backslashes = 0;
    while (json[at - 1 - backslashes] === BACKSLASH) backslashes++;
    if (backslashes % 2 === 0) return at;
  }
  return json.length;
}

function jsonContentBytesMax({ messageBytesMax }: NodeLimits): number {
  const small = Math.min(messageBytesMax, SMALL_MESSAGE_BYTES_MAX);
  return Math.max(small * JSON_TEXT_SHARE, messageBytesMax * LARGE_JSON_TEXT_SHARE);
}

/** Throws if a protobuf request has more fields than any valid request. Also throws if it is malformed. */
export function checkFields(method: string, request: Uint8Array, config: LiveConfig): void {
  const fieldsMax = BATCHES.has(method) || method === "ServeTasks" ? BATCH_FIELDS_MAX : FIELDS_MAX;
  if (BATCHES.has(method)) checkBatchCalls(callsIn(request));
  // A field has two bytes or more.
  if (request.length < 2 * fieldsMax) return;
  const reader = new BinaryReader(request);
  const left = fieldsLeft(reader, request.length, OUTER_FIELDS.get(method) ?? [], fieldsMax);
  if (left === 0) throw tooManyValues(method, fieldsMax, config.current.limits);
}

/** Counts the fields of a batch, up to one more than it may have. */
function callsIn(request: Uint8Array): number {
  const most = BATCH_CALLS_MAX + 1;
  return most - fieldsLeft(new BinaryReader(request), request.length, [], most);
}

/** Reads fields up to the position `end`. Stops after `left` fields. Returns how many of them are left. */
function fieldsLeft(
  reader: BinaryReader,
  end: number,
  [outer, ...inner]: readonly number[],
  left: number,
): number {
  let rest = left;
  while (reader.pos < end && rest > 0) {
    const [field, type] = reader.tag();
    rest--;
    if (type === WireType.LengthDelimited) {
      const length = reader.uint32();
      if (field === outer) rest = fieldsLeft(reader, reader.pos + length, inner, rest);
      // `skip` would make a view of the bytes. The decoder finds a length that is too large.
      else reader.pos += length;
    } else reader.skip(type, field);
  }
  return rest;
}

function tooManyValues(method: string, valuesMax: number, limits: NodeLimits): CaxtonError {
  const { code } = limitOf(method, "json", limits);
  return new CaxtonError(code, `The request has more than ${valuesMax} values.`);
}

function limitOf(method: string, encoding: Encoding, limits: NodeLimits): SizeLimit {
  const isJson = encoding === "json";
  if (WITH_CODE.has(method)) {
    const bytes = largestRequestBytes(limits);
    const bytesMax = isJson ? Math.ceil(bytes * JSON_MODULE_SHARE) : bytes;
    return { bytesMax, code: "REQUEST_TOO_LARGE" };
  }
  switch (method) {
    case "SendMessage":
    case "Ask": {
      const bytesMax = isJson
        ? jsonContentBytesMax(limits) + SMALL_BYTES
        : limits.messageBytesMax + FIELDS_BYTES;
      return { bytesMax, code: "MESSAGE_TOO_LARGE" };
    }
    case "BatchMessages":
    case "ServeTasks":
    case "ExchangeMessages": {
      const bytesMax = isJson ? jsonContentBytesMax(limits) + FIELDS_BYTES : batchBytesMax(limits);
      return { bytesMax, code: "REQUEST_TOO_LARGE" };
    }
    default:
      return { bytesMax: SMALL_BYTES, code: "REQUEST_TOO_LARGE" };
  }
}
