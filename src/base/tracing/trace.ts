/** Creates and parses W3C trace contexts. A request continues the trace of its caller, or starts a new trace. */
import { randomFillSync } from "node:crypto";

const TRACE_ID_BYTES = 16;
const SPAN_ID_BYTES = 8;
const POOL = Buffer.alloc(TRACE_ID_BYTES * 256);
let poolAt = POOL.length;

export interface TraceContext {
  /** Id of the trace, 32 hex digits. */
  readonly traceId: string;
  /** Id of the span, 16 hex digits. */
  readonly spanId: string;
  readonly isSampled: boolean;
}

/** A finished span. */
export interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentId: string | undefined;
  readonly name: string;
  readonly kind: "internal" | "server" | "client" | "consumer";
  /** Start of the span, as wall clock time. */
  readonly startMs: number;
  readonly endMs: number;
  /** A bigint is exported as an integer, and a number as a double. */
  readonly attributes: Readonly<Record<string, string | number | bigint>>;
  /** Reason of the failure. Undefined if the operation succeeded. */
  readonly error: string | undefined;
}

/** Receives finished spans. */
export interface SpanSink {
  add(span: Span): void;
}

export function newTraceId(): string {
  return randomHex(TRACE_ID_BYTES);
}

export function newSpanId(): string {
  return randomHex(SPAN_ID_BYTES);
}

/**
 * Returns random bytes as hex digits. Takes them from a pool that is filled in bulk, because every request needs some.
 */
function randomHex(bytes: number): string {
  if (poolAt + bytes > POOL.length) {
    randomFillSync(POOL);
    poolAt = 0;
  }
  return POOL.toString("hex", poolAt, (poolAt += bytes));
}

const TRACEPARENT = /^(?!ff)[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(-.*)?$/;
const SAMPLED = 1;

/** Parses a `traceparent` header. Returns undefined if it is malformed. */
export function parseTraceparent(traceparent: string): TraceContext | undefined {
  const [, traceId = "", spanId = "", flags = ""] = TRACEPARENT.exec(traceparent) ?? [];
  if (/^0*$/.test(traceId) || /^0*$/.test(spanId)) return undefined;
  return { traceId, spanId, isSampled: (Number.parseInt(flags, 16) & SAMPLED) !== 0 };
}

export function formatTraceparent({ traceId, spanId, isSampled }: TraceContext): string {
  return `00-${traceId}-${spanId}-${isSampled ? "01" : "00"}`;
}
