/** Creates the trace id, the log line and the metrics of each request over gRPC, REST and NATS. */
import type { NodeKernel } from "../actors/contract/index.ts";
import type { LiveConfig } from "../base/config/live-config.ts";
import { CaxtonError, ERRORS } from "../base/errors.ts";
import type { Logger } from "../base/log/log.ts";
import type { ClusterOperations } from "../cluster/index.ts";
import type { OpenedNats, Storage } from "../storage/index.ts";
import type { RecentLog } from "../base/log/recent-log.ts";
import { Throttle } from "../base/throttle.ts";
import {
  formatTraceparent,
  newSpanId,
  newTraceId,
  parseTraceparent,
  type Span,
  type SpanSink,
} from "../base/tracing/trace.ts";
import type { CallOrigin } from "./audit/port.ts";
import type { AuditReader } from "./audit/reading.ts";
import type { Caller } from "./auth/caller.ts";
import type { Gate } from "./auth/gate.ts";
import type { ApiMetrics } from "./metrics/api-metrics.ts";
import type { OpenCalls } from "./open-calls.ts";
import type { Pipeline } from "./pipeline.ts";
import type { Receiving } from "./http/receiving.ts";
import type { ServerCertificate } from "../base/tls/server-certificate.ts";

export interface ApiContext {
  readonly kernel: NodeKernel;
  /** Undefined if the node has no cluster. */
  readonly cluster: ClusterOperations | undefined;
  /** The servers that store the data. */
  readonly servers: Pick<Storage, "incompleteCopies"> & Pick<OpenedNats, "removeServer">;
  readonly config: LiveConfig;
  readonly log: Logger;
  readonly recentLog: RecentLog;
  readonly metrics: ApiMetrics;
  readonly receiving: Receiving;
  readonly openCalls: OpenCalls;
  readonly gate: Gate;
  readonly pipeline: Pipeline;
  readonly audit: AuditReader;
  /** Undefined if TLS is off. */
  readonly certificate: ServerCertificate | undefined;
  /** Port of the REST listener, which sets it when it listens. */
  restPort?: number;
  /** The same for the console. Undefined if the node has none. */
  consolePort?: number;
  /** Receives finished spans. Undefined if tracing is off. */
  readonly spans: SpanSink | undefined;
}

export interface CallInfo {
  readonly caller: Caller;
  /**
   * Trace context for the messages that the request sends. It contains the span of the request, or that of the caller
   * if the request has no span.
   */
  readonly traceparent: string | undefined;
  /** Milliseconds until the caller's deadline. Infinity if there is no deadline. */
  readonly remainingMs: number;
}

/** A call on its way into the pipeline. */
export interface IncomingCall extends CallInfo {
  readonly origin: CallOrigin;
}

/** Name of the method for requests that an agent answers. Some of these requests need no token. */
export const AGENT_ROUTE = "AgentRoute";
export const SETTLE_EVENT = "SettleEvent";
/** Limits the log lines of failed calls that needed no permission. Otherwise their callers could fill the disk. */
const failedStrangers = new Throttle(1000);
/** Limits the log lines of calls in batches that the client will repeat. A full mailbox can refuse thousands at once. */
const repeatedInBatches = new Throttle(1000);
const HIDDEN_REASON = "The text of this error is left out, because it contains a token.";

/** Measures a request from its arrival to its answer. */
export class RequestRecord {
  readonly traceparent: string | undefined;
  readonly #api: ApiContext;
  readonly method: string;
  readonly #isBatched: boolean;
  #traceId: string | undefined;
  readonly startedAtMs: number;
  /** Span of the request. Undefined if the request is not sampled. */
  readonly #span: Pick<Span, "spanId" | "parentId" | "startMs"> | undefined;

  constructor(
    api: ApiContext,
    method: string,
    traceparent: unknown,
    isBatched = false,
    startedAtMs = performance.now(),
  ) {
    this.startedAtMs = startedAtMs;
    this.#isBatched = isBatched;
    this.#api = api;
    this.method = method;
    const sent = typeof traceparent === "string" ? traceparent : "";
    const caller = sent === "" ? undefined : parseTraceparent(sent);
    this.#traceId = caller?.traceId;
    this.traceparent = caller === undefined ? undefined : sent;
    if (api.spans === undefined) return;
    const isSampled = caller?.isSampled ?? Math.random() < api.config.current.tracing.sampleRatio;
    if (!isSampled) return;
    const spanId = newSpanId();
    this.#span = { spanId, parentId: caller?.spanId, startMs: Date.now() };
    this.traceparent = formatTraceparent({ traceId: this.traceId, spanId, isSampled });
  }

  /** Most calls of batches never need one. */
  get traceId(): string {
    return (this.#traceId ??= newTraceId());
  }

  get durationMs(): number {
    return performance.now() - this.startedAtMs;
  }

  originAt(protocol: CallOrigin["protocol"], address: string): CallOrigin {
    return { protocol, method: this.method, address, traceId: this.traceId };
  }

  succeeded(): void {
    this.#ended("OK", undefined);
  }

  failed(error: CaxtonError): void {
    this.#ended(error.code, error);
  }

  #ended(code: string, error: CaxtonError | undefined): void {
    const { log, metrics, gate } = this.#api;
    // Errors quote parts of the request, such as its path.
    const reason = error && (gate.revealsToken(error.message) ? HIDDEN_REASON : error.message);
    const { durationMs } = this;
    metrics.requestEnded(this.method, code, durationMs / 1000);
    this.#endSpan(code, durationMs, reason);
    if (error === undefined && !log.isLevelEnabled("debug")) return;
    const isStranger =
      code === "UNAUTHENTICATED" ||
      code === "PERMISSION_DENIED" ||
      code === "RATE_EXCEEDED" ||
      (error !== undefined && (this.method === AGENT_ROUTE || this.method === SETTLE_EVENT));
    if (isStranger && !failedStrangers.isDue(performance.now())) return;
    const isRepeated = this.#isBatched && error !== undefined && ERRORS[error.code].retryable;
    if (isRepeated && !repeatedInBatches.isDue(performance.now())) return;
    const line = {
      method: this.method,
      code,
      durationMs: Math.round(durationMs * 1000) / 1000,
      traceId: this.traceId,
    };
    if (error === undefined) log.debug(line, "request");
    else if (code === "INTERNAL") log.error({ ...line, err: error.cause ?? error }, "request");
    else log.info({ ...line, reason }, "request");
  }

  #endSpan(code: string, durationMs: number, reason: string | undefined): void {
    if (this.#span === undefined) return;
    this.#api.spans?.add({
      ...this.#span,
      traceId: this.traceId,
      name: `caxton.api.${this.method.replace(/(?<!^)[A-Z]/g, "_$&").toLowerCase()}`,
      kind: "server",
      endMs: this.#span.startMs + durationMs,
      attributes: { "caxton.code": code },
      error: reason === undefined ? undefined : `${code}: ${reason}`,
    });
  }
}

export function nodeIsStopping(options: { retryAfterMs?: number } = {}): CaxtonError {
  return new CaxtonError("NOT_READY", "The node is stopping.", options);
}
