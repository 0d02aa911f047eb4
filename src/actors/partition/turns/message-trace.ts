/**
 * Reads and writes the trace contexts of messages, which are in the header `traceparent`. The messages that a turn
 * sends continue the trace of the message that the turn handles.
 */
import {
  formatTraceparent,
  parseTraceparent,
  type TraceContext,
} from "../../../base/tracing/trace.ts";
import type { Handler } from "../state/actor.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import { TAG_HEADER } from "../../message/envelope-codes.ts";
import { envelopeParts, extension } from "../../message/envelope.ts";

const NAME = Buffer.from("traceparent\0");

/** Returns the value of the header `traceparent` from a message's extensions. */
export function traceparentIn(bytes: Buffer, from: number, to: number): string | undefined {
  for (let at = from; at + 4 <= to;) {
    const end = at + 4 + bytes.readUInt16LE(at + 2);
    const value = at + 4 + NAME.length;
    if (bytes[at] === TAG_HEADER && value <= end && NAME.compare(bytes, at + 4, value) === 0) {
      return bytes.toString("latin1", value, end);
    }
    at = end;
  }
  return undefined;
}

/**
 * Returns the trace context of the message that a turn handles. Timers and failures have no trace context, so they use
 * the context of the message that began their handler.
 */
export function traceOf(
  { bytes, offset }: Pick<PendingMessage, "bytes" | "offset">,
  handler: Handler | undefined,
): TraceContext | undefined {
  const traceparent =
    traceparentOf(bytes, offset) ??
    (handler === undefined ? undefined : traceparentOf(handler.root.envelope, 0));
  return traceparent === undefined ? undefined : parseTraceparent(traceparent);
}

function traceparentOf(bytes: Buffer, offset: number): string | undefined {
  const { extensions, content } = envelopeParts(bytes, offset);
  return traceparentIn(bytes, extensions, content);
}

/** Encodes the trace context for the messages that a turn sends. */
export function traceExtension(trace: TraceContext, spanId: string): Buffer {
  const value = Buffer.from(formatTraceparent({ ...trace, spanId }), "latin1");
  return extension(TAG_HEADER, Buffer.concat([NAME, value]));
}

/**
 * Computes a turn's span id from the message id and the turn's seed, so that a replay gives the same id. The seed makes
 * the span ids of repeated attempts at a message different.
 */
export function turnSpanId(
  { bytes, offset }: Pick<PendingMessage, "bytes" | "offset">,
  seed: number,
): string {
  const { id, sender } = envelopeParts(bytes, offset);
  let high = seed | 0;
  let low = ~seed;
  for (let at = id; at < sender; at++) {
    high = Math.imul(high ^ bytes[at]!, 0x01000193);
    low = Math.imul(low ^ bytes[at]!, 0x85ebca6b);
    low ^= low >>> 13;
  }
  high = Math.imul(high ^ (high >>> 15), 0x2c1b3c6d) ^ low;
  // Sets the lowest bit of the first half, because a span id with only zeros is invalid.
  return hex(high | 1) + hex(low);
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, "0");
}
