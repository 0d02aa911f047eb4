/** Methods of the API as functions, independent of gRPC and REST. */
import type { Subscriber } from "../../actors/contract/index.ts";
import type { ApiContext, CallInfo } from "../request.ts";
import { SubscriptionShares } from "./subscription-shares.ts";

export type UnaryMethod<Q, A> = (request: Q, call: CallInfo) => Promise<A>;

/** Sends answers of a stream to its client. The stream method calls these functions. */
export interface StreamSink<A> {
  /** Sends an answer. Calls `sent` when the answer has left the send buffer. */
  write(answer: A, sent: () => void): void;
  /** Ends the stream. `error` is undefined if the stream is complete. */
  ended(error: Error | undefined): void;
}

export interface OpenStream<A> {
  /** Earlier events, which are sent before new events. */
  readonly earlier: readonly A[];
  /** Ends the subscription. Undefined if the stream has only earlier events. */
  readonly leave: (() => void) | undefined;
  /** Position at which the subscription starts. The client needs it if the connection breaks before the first event. */
  readonly resumeToken?: string | undefined;
}

export type StreamMethod<Q, A> = (
  request: Q,
  reader: StreamSink<A>,
  call: CallInfo,
) => OpenStream<A>;

export type RequestOf<M> = M extends { requestDeserialize: (bytes: Buffer) => infer Q } ? Q : never;
export type ResponseOf<M> = M extends { responseDeserialize: (bytes: Buffer) => infer A }
  ? A
  : never;

/** Names of the methods that pass the pipeline as a whole. The others pass it with each call of a batch, or with the first request of a stream. */
export type GuardedName<D> = Exclude<keyof D, "batchMessages" | "exchangeMessages" | "serveTasks">;

/** Functions for the methods of a generated service definition. */
export type Methods<D> = {
  readonly [Name in GuardedName<D>]: D[Name] extends { responseStream: true }
    ? StreamMethod<RequestOf<D[Name]>, ResponseOf<D[Name]>>
    : UnaryMethod<RequestOf<D[Name]>, ResponseOf<D[Name]>>;
};

/** A source of events for a stream method. Requests Q become filters F, and events E become answers A. */
export interface StreamSource<Q, A, F, E> {
  filterOf(request: Q, call: CallInfo): F;
  /** Returns earlier events, which are sent before new events. */
  earlier(filter: F, request: Q): readonly E[];
  /** Starts a subscription. Returns a function that ends it, or undefined if the request wants no new events. */
  subscribe(subscriber: Subscriber<F, E>, request: Q): (() => void) | undefined;
  /**
   * Returns the position of a subscription that starts now. Missing if subscriptions of this source can't be resumed.
   */
  resumeToken?(request: Q): string;
  encode(event: E): A;
  bytesOf(event: E): number;
}

export function streamOf<Q, A, F, E>(
  source: StreamSource<Q, A, F, E>,
  api: ApiContext,
): StreamMethod<Q, A> {
  const shares = new SubscriptionShares(api);
  const encode = rememberLast((event: E) => source.encode(event));
  return (request, reader, call) => {
    const { subscriberBytesMax } = api.config.current.limits;
    const holder = shares.admit(call.caller);
    const filter = source.filterOf(request, call);
    const earlier = source.earlier(filter, request).map((event) => source.encode(event));
    const ports = { filter, encode, bytesOf: (event: E) => source.bytesOf(event) };
    const subscriber = new BoundedSubscriber(reader, ports, subscriberBytesMax);
    const resumeToken = source.resumeToken?.(request);
    const leave = source.subscribe(subscriber, request);
    if (leave === undefined) return { earlier, leave };
    shares.count(holder, 1);
    const leaveOnce = (): void => {
      shares.count(holder, -1);
      leave();
    };
    return { earlier, leave: () => subscriber.left(leaveOnce), resumeToken };
  };
}

/**
 * Returns a function that remembers its last result. Useful if callers often convert the same value several times in a
 * row.
 */
export function rememberLast<T, V>(make: (of: T) => V): (of: T) => V {
  let last: { readonly of: T; readonly made: V } | undefined;
  return (of) => {
    if (last?.of !== of) last = { of, made: make(of) };
    return last.made;
  };
}

interface EventPorts<F, A, E> {
  readonly filter: F;
  encode(event: E): A;
  bytesOf(event: E): number;
}

/**
 * Delivers events to one client. A client that reads too slowly is disconnected.
 *
 * Owns the number of bytes that are not sent yet, and the callers that wait until all bytes are sent. The number of
 * unsent bytes is limited, except for a single event and for earlier events. If a new event would exceed the limit, the
 * client is disconnected.
 */
class BoundedSubscriber<F, A, E> implements Subscriber<F, E> {
  readonly filter: F;
  readonly #reader: StreamSink<A>;
  readonly #events: EventPorts<F, A, E>;
  readonly #bytesMax: number;
  #unsentBytes = 0;
  #hasLeft = false;
  #waiting: (() => void)[] = [];

  constructor(reader: StreamSink<A>, events: EventPorts<F, A, E>, subscriberBytesMax: number) {
    this.filter = events.filter;
    this.#reader = reader;
    this.#events = events;
    this.#bytesMax = subscriberBytesMax;
  }

  deliver(event: E): boolean {
    const bytes = this.#events.bytesOf(event);
    if (this.#unsentBytes > 0 && this.#unsentBytes + bytes > this.#bytesMax) return false;
    this.#unsentBytes += bytes;
    this.#reader.write(this.#events.encode(event), () => {
      this.#unsentBytes -= bytes;
      this.#wake();
    });
    return true;
  }

  drained(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#wake();
    });
  }

  /** Ends the subscription. Only the first call has an effect. */
  left(leave: () => void): void {
    if (this.#hasLeft) return;
    this.#hasLeft = true;
    leave();
    this.#wake();
  }

  #wake(): void {
    if (this.#unsentBytes > 0 && !this.#hasLeft) return;
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  closed(error: Error | undefined): void {
    this.#reader.ended(error);
  }
}
