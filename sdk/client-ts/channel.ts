/**
 * The calls to a server or to the nodes of a cluster.
 *
 * Owns the calls in flight.
 * 1. A call is retried only if making it twice has the same effect as making it once, or if it was never sent. After
 *    some errors it is unknown whether the call took effect.
 * 2. When a node fails, the other nodes are tried without a delay.
 * 3. No attempt starts after the deadline of the call.
 * 4. After close(), calls in flight fail and no call is retried.
 */
import {
  type ClientDuplexStream,
  type ClientReadableStream,
  type Metadata,
  status,
} from "@grpc/grpc-js";
import type { ServiceError } from "@grpc/grpc-js";
import { setTimeout as delay } from "node:timers/promises";
import { ErrorDetail } from "../../src/gen/caxton/v1/error.ts";
import { CaxtonError, isCutOff, statusError, withFacts } from "./caxton-error.ts";
import { changingHeaders, headersOf, type Token } from "./headers.ts";
import { type Node, Nodes, type NodesOptions } from "./nodes.ts";

const BACKOFF_FIRST_MS = 50;
const BACKOFF_MAX_MS = 2000;
/**
 * Maximum random extension of a retry delay, as a fraction of the delay. Prevents many clients from retrying at once.
 */
const JITTER = 0.5;

const CHANNEL_OPTIONS = {
  "grpc.max_receive_message_length": -1,
  "grpc.initial_reconnect_backoff_ms": BACKOFF_FIRST_MS,
  "grpc.max_reconnect_backoff_ms": BACKOFF_MAX_MS,
  // A restarted container may have another address. By default gRPC would look for it after 30 s.
  "grpc.dns_min_time_between_resolutions_ms": 1000,
  // While a call waits for its answer, the client checks whether the node is still there.
  "grpc.keepalive_time_ms": 5000,
  "grpc.keepalive_timeout_ms": 10_000,
  // With the default of 64 KiB, few replies would arrive in each round trip.
  "grpc-node.flow_control_window": 1024 * 1024,
};

/** The parts of a generated gRPC method definition that a client needs. */
export interface Method<Q, A> {
  readonly path: string;
  readonly responseStream: boolean;
  readonly requestSerialize: (request: Q) => Buffer;
  readonly requestDeserialize: (bytes: Buffer) => Q;
  readonly responseDeserialize: (bytes: Buffer) => A;
}

export interface ChannelOptions extends NodesOptions {
  readonly timeoutMs: number;
  readonly attemptsMax: number;
  readonly token?: Token;
}

/** Name of the response header with the position at which a subscription started. */
const RESUME_TOKEN = "caxton-resume-token";

interface Call {
  cancel(): void;
}

export interface CallPlan<Q> {
  readonly timeoutMs: number;
  /** True if making the call twice has the same effect as making it once. */
  readonly repeatable: boolean;
  readonly request: Partial<Q>;
}

/** The way of an attempt. */
export interface Route {
  readonly node: Node;
  /** The same object as long as the token is the same. */
  readonly headers: Metadata;
  /** Endpoints that an error names. */
  readonly tried: Set<string>;
}

export interface EventStream<E> extends AsyncIterable<E> {
  /** Resolves when the server has started the stream. Rejects if the call fails before. */
  readonly opened: Promise<void>;
  /** Token of the position at which the stream started. Empty until `opened` has resolved. */
  readonly resumeToken: string;
  /** Ends the stream. A loop over the events then fails. */
  close(): void;
}

interface StartedStream<E> {
  readonly events: ClientReadableStream<E>;
  /** Headers of the node's answer. Never resolves if the call fails before. */
  readonly headers: Promise<Metadata>;
  /** Rejects if the call fails. */
  readonly ended: Promise<void>;
  readonly cancel: () => void;
}

/** Longest timeout that a request can contain: 49 days. */
const TIMEOUT_MS_MAX = 0xffffffff;
/** Longest time of an attempt: 24 days. The server reads the milliseconds of a deadline as a signed 32-bit number. */
export const ATTEMPT_MS_MAX = 24 * 86_400_000;

export class Channel {
  readonly timeoutMs: number;
  readonly #attemptsMax: number;
  readonly #nodes: Nodes;
  /** Headers of every call. */
  readonly #headers: Metadata | (() => Promise<Metadata>);
  readonly #closing = new AbortController();
  readonly #inFlight = new Set<Call>();

  constructor({ timeoutMs, attemptsMax, token, ...nodes }: ChannelOptions) {
    this.timeoutMs = timeoutMs;
    this.#attemptsMax = attemptsMax;
    this.#headers = typeof token === "function" ? changingHeaders(token) : headersOf(token);
    this.#nodes = new Nodes(nodes, CHANNEL_OPTIONS);
  }

  /** True if a later call may have another token. */
  get renewsToken(): boolean {
    return typeof this.#headers === "function";
  }

  /** The endpoint of the node that is called. */
  get endpoint(): string {
    return this.#nodes.current.endpoint;
  }

  async call<Q, A>(method: Method<Q, A>, plan: CallPlan<Q>): Promise<A> {
    const endMs = endOf(plan.timeoutMs);
    const request = completed(method, plan.request);
    const tried = new Set<string>();
    let mayHaveEffect = false;
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.once(method, request, endMs, await this.route(endMs, tried));
      } catch (error) {
        const isSafe = plan.repeatable || (error instanceof CaxtonError && !error.isSent);
        mayHaveEffect ||= error instanceof CaxtonError && !error.noEffect;
        if (isSafe && (await this.mayRepeat(error, attempt, endMs))) continue;
        throw lastError(error, mayHaveEffect);
      }
    }
  }

  /** Chooses the node and the token of an attempt. Adds the endpoints that it tries to `tried`. */
  async route(endMs: number, tried: Set<string>): Promise<Route> {
    const headers =
      typeof this.#headers === "function"
        ? await this.#inTime(this.#headers(), endMs)
        : this.#headers;
    const { signal } = this.#closing;
    const node =
      this.#nodes.ready ?? (signal.aborted ? undefined : await this.#nodes.connect(endMs, tried));
    if (node !== undefined && !signal.aborted) return { node, headers, tried };
    const error = signal.aborted
      ? statusError(status.CANCELLED, "The client is closed.")
      : statusError(status.UNAVAILABLE, "No connection established in time");
    throw new CaxtonError(error, [...tried].at(-1) ?? this.endpoint, [...tried]);
  }

  /** Ends the wait for the program's token function at the deadline, and when the client is closed. */
  #inTime(headers: Promise<Metadata>, endMs: number): Promise<Metadata> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#inFlight.delete(wait);
      };
      const fail = (code: status, message: string): void => {
        end();
        const detail = ErrorDetail.create({ code: status[code], message, noEffect: true });
        const error = new CaxtonError(statusError(code, message), this.endpoint, [], detail);
        reject(Object.assign(error, { isAnswer: false, isSent: false }));
      };
      const late = "The token function has not returned in time.";
      const leftMs = Math.min(Math.max(0, endMs - Date.now()), ATTEMPT_MS_MAX);
      const timer = setTimeout(fail, leftMs, status.DEADLINE_EXCEEDED, late);
      const wait = { cancel: () => fail(status.CANCELLED, "The client is closed.") };
      this.#inFlight.add(wait);
      headers.finally(end).then(resolve, reject);
    });
  }

  /** Makes one attempt. */
  once<Q, A>(method: Method<Q, A>, request: Q, deadline: number, route: Route): Promise<A> {
    const { path, requestSerialize, responseDeserialize } = method;
    return new Promise((resolve, reject) => {
      const call = route.node.client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        route.headers.clone(),
        { deadline: Math.min(deadline, Date.now() + ATTEMPT_MS_MAX) },
        (error, answer) => {
          this.#inFlight.delete(call);
          if (error === null) resolve(answer!);
          else if (error.code !== status.INTERNAL || canEncode(method, request))
            reject(this.failure(error, route));
          else reject(new CaxtonError(error, route.node.endpoint, []));
        },
      );
      this.#inFlight.add(call);
    });
  }

  duplex<Q, A>(method: Method<Q, A>, { node, headers }: Route): ClientDuplexStream<Q, A> {
    const { path, requestSerialize, responseDeserialize } = method;
    const stream = node.client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      headers.clone(),
    );
    this.#inFlight.add(stream);
    stream.once("status", () => this.#inFlight.delete(stream));
    return stream;
  }

  /** Returns the error of an attempt. After UNAVAILABLE, the next attempt goes to another node. */
  failure(error: ServiceError, { node, tried }: Route, answer?: ErrorDetail): CaxtonError {
    if (error.code === status.UNAVAILABLE) this.#nodes.leave(node);
    const failure = new CaxtonError(error, node.endpoint, [...tried.add(node.endpoint)], answer);
    const isLost = isCutOff(failure) && !this.#closing.signal.aborted;
    return isLost ? withFacts(failure, { retryable: true }) : failure;
  }

  stream<Q, E>(method: Method<Q, E>, request: Partial<Q>): EventStream<E> {
    const started = this.#start(method, completed(method, request));
    let resumeToken = "";
    const opened = started.then(async ({ headers, ended }) => {
      const metadata = await Promise.race([headers, ended]);
      resumeToken = String(metadata?.get(RESUME_TOKEN)[0] ?? "");
    });
    // Prevents an unhandled rejection if the caller does not await `opened`.
    opened.catch(() => undefined);
    return {
      opened,
      get resumeToken() {
        return resumeToken;
      },
      close: () => {
        started.then(
          ({ cancel }) => cancel(),
          () => undefined,
        );
      },
      [Symbol.asyncIterator]: () => eventsOf(started),
    };
  }

  /** Waits for the delay before the next attempt and returns true. Returns false if the call must not be retried. */
  async mayRepeat(error: unknown, attempt: number, endMs: number): Promise<boolean> {
    const delayMs = this.delayBeforeRepeat(error, attempt, endMs);
    const { signal } = this.#closing;
    return delayMs !== undefined && delay(delayMs, true, { signal }).catch(() => false);
  }

  /**
   * Returns undefined if the call must not be retried. If a node has failed, there is one attempt for each of the other
   * nodes, without a delay.
   */
  delayBeforeRepeat(error: unknown, attempt: number, endMs: number): number | undefined {
    if (!(error instanceof CaxtonError) || this.#closing.signal.aborted) return undefined;
    const nodes = error.status === "UNAVAILABLE" ? this.#nodes.count : 1;
    const isLastNode = attempt % nodes === 0;
    if (isLastNode && (!error.retryable || attempt >= this.#attemptsMax * nodes)) return undefined;
    const delayMs = isLastNode ? backoffMs(error, attempt / nodes) : 0;
    return Date.now() + delayMs < endMs ? delayMs : undefined;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  close(): void {
    this.#closing.abort();
    for (const call of this.#inFlight) call.cancel();
    this.#nodes.close();
  }

  async #start<Q, E>(method: Method<Q, E>, request: Q): Promise<StartedStream<E>> {
    const route = await this.route(Date.now() + this.timeoutMs, new Set());
    const { path, requestSerialize, responseDeserialize } = method;
    const events = route.node.client.makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      route.headers.clone(),
    );
    this.#inFlight.add(events);
    events.once("status", () => this.#inFlight.delete(events));
    let isCancelled = false;
    const cancel = (): void => {
      isCancelled = true;
      events.cancel();
    };
    const ended = new Promise<void>((resolve, reject) => {
      events.on("error", (error) => {
        const failure = this.failure(error as ServiceError, route);
        const isOwn = isCutOff(failure) && (isCancelled || !canEncode(method, request));
        reject(isOwn ? withFacts(failure, { retryable: false }) : failure);
      });
      // Comes after the error, if there is one.
      events.once("status", () => resolve());
    });
    ended.catch(() => undefined);
    const headers = new Promise<Metadata>((resolve) => {
      events.once("metadata", (metadata) => {
        if (isFromNode(metadata)) resolve(metadata);
      });
    });
    return { events, headers, ended, cancel };
  }
}

/** Returns the deadline of a call. Refuses or shortens timeouts with which grpc-js throws an exception that nobody can catch. */
export function endOf(timeoutMs: number): number {
  if (timeoutMs >= 0) return Date.now() + Math.min(timeoutMs, TIMEOUT_MS_MAX);
  throw new RangeError(`timeoutMs must be 0 or more milliseconds, found ${timeoutMs}`);
}

/** Returns the error that ends a call. `mayHaveEffect` covers all its attempts. */
export function lastError(error: unknown, mayHaveEffect: boolean): unknown {
  const isCorrected = mayHaveEffect && error instanceof CaxtonError && error.noEffect;
  return isCorrected ? withFacts(error, { noEffect: false }) : error;
}

/** grpc-js reports a request that it can't encode with the same status as a call that a proxy has ended. */
function canEncode<Q>(method: Method<Q, unknown>, request: Q): boolean {
  try {
    method.requestSerialize(request);
    return true;
  } catch {
    return false;
  }
}

/** Returns false for the error page of a proxy that can't reach a node. grpc-js reports the headers of such a page too. */
function isFromNode(metadata: Metadata): boolean {
  return String(metadata.get("content-type")[0]).startsWith("application/grpc");
}

async function* eventsOf<E>(started: Promise<StartedStream<E>>): AsyncGenerator<E> {
  const { events, ended } = await started;
  try {
    yield* events as AsyncIterable<E>;
  } catch {
    // `ended` has the error, also if it came before this iteration.
  } finally {
    events.cancel();
  }
  await ended;
}

/** Fills the omitted fields of a request with their default values. */
function completed<Q>(method: Method<Q, unknown>, request: Partial<Q>): Q {
  return { ...method.requestDeserialize(Buffer.alloc(0)), ...request };
}

function backoffMs({ retryAfterMs }: CaxtonError, attempt: number): number {
  const ownMs = Math.min(BACKOFF_MAX_MS, BACKOFF_FIRST_MS * 2 ** (attempt - 1));
  return (retryAfterMs || ownMs) * (1 + Math.random() * JITTER);
}
