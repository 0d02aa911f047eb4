/**
 * Sends spans to an OpenTelemetry collector: OTLP over HTTP, as JSON.
 *
 * Owns the spans that wait to be sent.
 * 1. At most WAITING_MAX spans wait. Further spans are dropped and counted, so that the node never waits for the
 *    collector.
 * 2. One request is in flight at a time. It is repeated if the collector is busy or unreachable, unless the node
 *    stops. Spans that the collector does not accept in the end are dropped and counted.
 */
import { setTimeout as delay } from "node:timers/promises";
import { type Dispatcher, fetch } from "undici";
import { backoff } from "../backoff.ts";
import { ensureError, shorten } from "../errors.ts";
import { withoutUrlKeys } from "../hidden-keys.ts";
import type { Logger } from "../log/log.ts";
import { openDispatcher } from "../network/dispatcher.ts";
import type { NetworkSettings } from "../network/network-settings.ts";
import { Throttle } from "../throttle.ts";
import { retryAfterMs } from "../retry-after.ts";
import type { Span, SpanSink } from "./trace.ts";
import { VERSION } from "../version.ts";

const WAITING_MAX = 8192;
const REQUEST_SPANS_MAX = 512;
const SEND_AFTER_MS = 1000;
const REQUEST_TIMEOUT_MS = 5000;
const LOG_INTERVAL_MS = 60_000;
const ATTEMPTS_MAX = 5;
const RETRY_MS_MIN = 250;
const RETRY_MS_MAX = 30_000;
/** Statuses after which OTLP allows a repeat. */
const BUSY_STATUSES = new Set([429, 502, 503, 504]);

interface Failure {
  readonly why: string;
  /** Number of spans that the collector has rejected, if it has accepted the others. */
  readonly rejected?: number;
  /** Minimum delay before a repeat. Undefined if the request must not be repeated. */
  readonly retryMs?: number;
}

export interface SpanExporterOptions {
  /** Base URL of the collector. Spans are sent to `/v1/traces` below its path, with its query. */
  readonly endpoint: string;
  /** Variables with headers for the collector. They are no settings, because they hold keys. Default: `process.env`. */
  readonly env?: NodeJS.ProcessEnv;
  readonly network: NetworkSettings;
  readonly nodeId: string;
  readonly log: Logger;
  /** Called with the number of spans that were exported or dropped. */
  counted(outcome: "exported" | "dropped", spans: number): void;
}

export class SpanExporter implements SpanSink {
  readonly #options: SpanExporterOptions;
  readonly #url: string;
  readonly #headers: Headers;
  readonly #dispatcher: Dispatcher;
  readonly #stopped = new AbortController();
  #waiting: Span[] = [];
  #timer: NodeJS.Timeout | undefined;
  #sending: Promise<void> | undefined;
  readonly #logLimiter = new Throttle(LOG_INTERVAL_MS);

  constructor(options: SpanExporterOptions) {
    this.#options = options;
    const url = new URL(options.endpoint);
    url.pathname = `${url.pathname.replace(/\/+$/, "")}/v1/traces`;
    this.#url = url.href;
    this.#headers = headersOf(options.env ?? process.env, options.log);
    this.#dispatcher = openDispatcher(options.network, REQUEST_TIMEOUT_MS);
  }

  add(span: Span): void {
    if (this.#waiting.length >= WAITING_MAX) {
      this.#options.counted("dropped", 1);
      return;
    }
    this.#waiting.push(span);
    if (this.#waiting.length >= REQUEST_SPANS_MAX) void this.#send();
    else this.#timer ??= setTimeout(() => void this.#send(), SEND_AFTER_MS).unref();
  }

  /** Sends the waiting spans. Resolves when they are sent or dropped. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#sending;
    await this.#send();
    await this.#dispatcher.destroy();
  }

  #send(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#sending ??= this.#sendAll().finally(() => (this.#sending = undefined));
    return this.#sending;
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const spans = this.#waiting.slice(0, REQUEST_SPANS_MAX);
      this.#waiting = this.#waiting.slice(REQUEST_SPANS_MAX);
      const failure = await this.#deliver(JSON.stringify(this.#request(spans)));
      const dropped =
        failure === undefined ? 0 : Math.min(spans.length, failure.rejected ?? Infinity);
      if (dropped < spans.length) this.#options.counted("exported", spans.length - dropped);
      if (failure === undefined) continue;
      this.#options.counted("dropped", dropped);
      this.#logFailure(failure.why);
    }
  }

  /** Returns the last failure. Undefined if the collector has accepted all spans. */
  async #deliver(body: string): Promise<Failure | undefined> {
    const { signal } = this.#stopped;
    for (let attempt = 1; ; attempt++) {
      const failure = await this.#post(body);
      if (failure?.retryMs === undefined || attempt === ATTEMPTS_MAX) return failure;
      const backoffMs = backoff(attempt - 1, RETRY_MS_MIN) * (1 + Math.random());
      const waitMs = Math.max(failure.retryMs, backoffMs);
      if (waitMs > RETRY_MS_MAX) return failure;
      await delay(waitMs, undefined, { signal, ref: false }).catch(() => undefined);
      if (signal.aborted) return failure;
    }
  }

  async #post(body: string): Promise<Failure | undefined> {
    try {
      const response = await fetch(this.#url, {
        dispatcher: this.#dispatcher,
        method: "POST",
        headers: [...this.#headers, ["content-type", "application/json"]],
        body,
        // A redirect would take the keys in the headers to another server.
        redirect: [...this.#headers].length > 0 ? "manual" : "follow",
        signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      });
      const text = await response.text();
      if (response.ok) return rejectionIn(text);
      const why = `HTTP ${response.status}`;
      if (!BUSY_STATUSES.has(response.status)) return { why };
      return { why, retryMs: retryAfterMs(response.headers.get("retry-after")) };
    } catch (thrown) {
      const { message, cause } = ensureError(thrown);
      return { why: cause instanceof Error ? `${message}: ${cause.message}` : message, retryMs: 0 };
    }
  }

  #logFailure(why: string): void {
    if (!this.#logLimiter.isDue(performance.now())) return;
    this.#options.log.warn(
      { url: withoutUrlKeys(this.#url), why },
      "dropped spans: the export failed",
    );
  }

  #request(spans: readonly Span[]) {
    const resource = attributesOf({
      "service.name": "caxton",
      "service.version": VERSION,
      "service.instance.id": this.#options.nodeId,
    });
    const scope = { name: "caxton", version: VERSION };
    const scopeSpans = [{ scope, spans: spans.map(encodeSpan) }];
    return { resourceSpans: [{ resource: { attributes: resource }, scopeSpans }] };
  }
}

/** Reads `name=value,name=value` with percent-encoded values. The variable for traces replaces the general one. */
function headersOf(env: NodeJS.ProcessEnv, log: Logger): Headers {
  const names = ["OTEL_EXPORTER_OTLP_TRACES_HEADERS", "OTEL_EXPORTER_OTLP_HEADERS"];
  const variable = names.find((name) => (env[name] ?? "") !== "");
  const headers = new Headers();
  if (variable === undefined) return headers;
  for (const [i, pair] of env[variable]!.split(",").entries()) {
    if (pair.trim() === "") continue;
    const [, name = "", value = ""] = /^([^=]*)=(.*)$/s.exec(pair) ?? [];
    try {
      headers.set(name.trim(), decodeURIComponent(value.trim()));
    } catch {
      // Logs neither the entry nor the error, which quotes it.
      log.warn(
        { variable, entry: i + 1 },
        "ignored a header for the collector: it is not name=value",
      );
    }
  }
  headers.delete("content-type");
  return headers;
}

/** Reads the answer to an accepted request. Returns undefined unless it reports rejected spans. */
function rejectionIn(text: string): Failure | undefined {
  try {
    const { partialSuccess: { rejectedSpans, errorMessage = "no reason given" } = {} } = JSON.parse(
      text,
    ) as {
      partialSuccess?: { rejectedSpans?: string | number; errorMessage?: string };
    };
    const rejected = Math.floor(Number(rejectedSpans));
    return rejected > 0 ? { why: `rejected: ${shorten(errorMessage)}`, rejected } : undefined;
  } catch {
    return undefined;
  }
}

/** Values of the enum SpanKind in OTLP. */
const KINDS = { internal: 1, server: 2, client: 3, consumer: 5 } as const;
const STATUS_ERROR = 2;

function encodeSpan(span: Span) {
  const { traceId, spanId, parentId, name, error } = span;
  return {
    traceId,
    spanId,
    ...(parentId === undefined ? {} : { parentSpanId: parentId }),
    name,
    kind: KINDS[span.kind],
    startTimeUnixNano: nanoseconds(span.startMs),
    endTimeUnixNano: nanoseconds(span.endMs),
    attributes: attributesOf(span.attributes),
    status: error === undefined ? {} : { code: STATUS_ERROR, message: error },
  };
}

function attributesOf(attributes: Span["attributes"]) {
  return Object.entries(attributes).map(([key, value]) => {
    if (typeof value === "bigint") return { key, value: { intValue: String(value) } };
    return {
      key,
      value: typeof value === "number" ? { doubleValue: value } : { stringValue: value },
    };
  });
}

/** Converts milliseconds to nanoseconds. Returns text, because the value exceeds the safe integers of JavaScript. */
function nanoseconds(ms: number): string {
  return String(BigInt(Math.round(ms * 1000)) * 1000n);
}
