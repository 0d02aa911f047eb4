/** Creates and parses W3C trace contexts. A request continues the trace of its caller, or starts a new trace. */
import { randomText } from "../random-text.ts";

const TRACE_ID_BYTES = 16;
const SPAN_ID_BYTES = 8;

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
  return randomText(TRACE_ID_BYTES, "hex");
}

export function newSpanId(): string {
  return randomText(SPAN_ID_BYTES, "hex");
}

/** Later versions may add fields. Their length is limited, because the header becomes part of each message. */
const TRACEPARENT = /^(?!ff)[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(-.{0,456})?$/;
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
