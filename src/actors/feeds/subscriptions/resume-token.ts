/**
 * Encodes a subscriber's position in the logs as a token, with which it continues after reconnecting.
 * Format, in base64url: the version (u8), the incarnation of the logs (u32), then `partition`, `messages` and `frames` as varints.
 */
import { CaxtonError } from "../../../base/errors.ts";

const VERSION = 1;
const HEADER_BYTES = 5;

export interface LogCursor {
  /** For each partition, the number of the newest frame that the subscriber has read completely. */
  readonly frames: number[];
  /** Partition of the message that the subscriber has read last. */
  partition: number;
  /** Messages already read from the next, partly read frame of `partition`, including those that the filter rejected. */
  messages: number;
}

export function encodeResumeToken(cursor: LogCursor, incarnation: number): string {
  const bytes = [VERSION, ...uint32Bytes(incarnation)];
  for (const number of [cursor.partition, cursor.messages, ...cursor.frames]) {
    let rest = number;
    for (; rest > 0x7f; rest = Math.floor(rest / 0x80)) bytes.push(0x80 | (rest % 0x80));
    bytes.push(rest);
  }
  return Buffer.from(bytes).toString("base64url");
}

/** Decodes a token. Throws INVALID_ARGUMENT if the token does not belong to this node's logs. */
export function decodeResumeToken(
  token: string,
  partitions: number,
  incarnation: number,
): LogCursor {
  const bytes = Buffer.from(token, "base64url");
  const [partition, messages, ...frames] = varints(bytes);
  const isOwn =
    bytes.length > HEADER_BYTES &&
    bytes[0] === VERSION &&
    bytes.readUInt32LE(1) === incarnation &&
    partition! < frames.length;
  const isBeforeSplit = frames.length < partitions && partitions % frames.length === 0;
  if (isOwn && isBeforeSplit) throw new CaxtonError("RESUME_TOKEN_EXPIRED");
  if (isOwn && frames.length === partitions)
    return { frames, partition: partition!, messages: messages! };
  const text = "The resume token was not issued by this server, or is from before its restore.";
  throw new CaxtonError("INVALID_ARGUMENT", text);
}

function uint32Bytes(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

function varints(bytes: Buffer): number[] {
  const numbers: number[] = [];
  let [number, scale] = [0, 1];
  for (const byte of bytes.subarray(HEADER_BYTES)) {
    number += (byte & 0x7f) * scale;
    scale *= 0x80;
    if (byte > 0x7f) continue;
    numbers.push(number);
    [number, scale] = [0, 1];
  }
  return numbers;
}
