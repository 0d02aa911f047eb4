/**
 * Shortens long HTTP requests in the log.
 *
 * Each request of a conversation with a model repeats everything that was said before. With whole requests, the log would
 * grow with the square of the conversation. But a replay makes the same requests again, so the log only needs the start
 * of each.
 */
import { ownCopyOf } from "../../base/bytes.ts";
import {
  EFFECT_ASK,
  EFFECT_ASK_HEADER_BYTES,
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_SHORT_REQUEST,
  replaceEffects,
  withEnvelope,
} from "./effects.ts";
import { AT_CONTENT_BYTES, AT_CORRELATION, AT_TOTAL, envelopeParts } from "./envelope.ts";
import { servedByNode } from "./served-by-node.ts";

/** HTTP requests up to this length are logged in full. */
export const WHOLE_REQUEST_BYTES_MAX = 1024;
/** Number of bytes that are logged from the start of a longer request, so that traces can show where the request went. */
const START_BYTES = 256;

export interface ShortenedEffects {
  /** The effects for the log. */
  readonly effects: Buffer;
  /** Copies of the whole envelopes of the shortened requests, by the number of the ask. */
  readonly requests: ReadonlyMap<number, Buffer>;
}

/** Returns undefined if the effects have no long requests. */
export function shortenRequests(
  bytes: Buffer,
  from: number,
  to: number,
): ShortenedEffects | undefined {
  if (to - from <= WHOLE_REQUEST_BYTES_MAX) return undefined;
  const requests = new Map<number, Buffer>();
  const short = new Map<number, Buffer>();
  for (let at = from; at < to; at += bytes.readUInt32LE(at)) {
    if (!isLongRequest(bytes, at)) continue;
    const envelope = at + EFFECT_ASK_HEADER_BYTES;
    const number = Number(bytes.readBigUInt64LE(envelope + AT_CORRELATION));
    requests.set(number, ownCopyOf(bytes, envelope, bytes.readUInt32LE(envelope)));
    short.set(at, shortened(bytes, at));
  }
  if (requests.size === 0) return undefined;
  return { effects: replaceEffects(bytes, short, from, to), requests };
}

function isLongRequest(bytes: Buffer, at: number): boolean {
  if (bytes[at + EFFECT_AT_KIND] !== EFFECT_ASK) return false;
  const envelope = at + EFFECT_ASK_HEADER_BYTES;
  const contentBytes = bytes.readUInt32LE(envelope + AT_CONTENT_BYTES);
  return contentBytes > WHOLE_REQUEST_BYTES_MAX && servedByNode(bytes, envelope) === "http";
}

function shortened(bytes: Buffer, at: number): Buffer {
  const envelope = startOfRequest(bytes, at + EFFECT_ASK_HEADER_BYTES);
  const contentBytes = bytes.readUInt32LE(at + EFFECT_ASK_HEADER_BYTES + AT_CONTENT_BYTES);
  const effect = withEnvelope(bytes, at, envelope);
  effect[EFFECT_AT_KIND] = EFFECT_SHORT_REQUEST;
  effect.writeUInt32LE(contentBytes - START_BYTES, EFFECT_AT_NUMBER);
  return effect;
}

/** Returns the envelope at `offset` with only the first bytes of its content. */
function startOfRequest(bytes: Buffer, offset: number): Buffer {
  const end = envelopeParts(bytes, offset).content + START_BYTES;
  const start = Buffer.from(bytes.subarray(offset, end));
  start.writeUInt32LE(start.length, AT_TOTAL);
  start.writeUInt32LE(START_BYTES, AT_CONTENT_BYTES);
  return start;
}
