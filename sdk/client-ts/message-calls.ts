/**
 * Makes the sends and asks of a client: a lone one as a single call, and those that overlap on a stream. The comment of
 * ExchangeMessages in message.proto has the rules.
 *
 * Owns each call until it is settled. A call is in the queue, held back, or in flight.
 * 1. Calls leave the queue in the order in which they were made, also when they are repeated.
 * 2. The calls to a receiver are held back while one of them waits for its repeat, or while a send to it is in flight
 *    outside the present stream. An ask in flight holds nothing back, because its reply may depend on a later call.
 */
import { type ServiceError, status } from "@grpc/grpc-js";
import {
  type AskResponse,
  type MessageAnswer,
  MessageServiceService,
  type OutgoingMessage,
  type SendMessageResponse,
} from "../../src/gen/caxton/v1/message.ts";
import { CallQueue } from "./call-queue.ts";
import { CaxtonError, statusError } from "./caxton-error.ts";
import { ATTEMPT_MS_MAX, type Channel, endOf, lastError, type Route } from "./channel.ts";
import { Exchange } from "./exchange.ts";
import { IdSeries, type Series } from "./id-series.ts";

/** Time after its timeout in which the server can still answer that an ask has timed out. */
const ASK_GRACE_MS = 5000;
/** Time for which the client makes single calls after it has found no stream. */
const UNSUPPORTED_MS = 60_000;
/** Size at which a request takes no further call. */
const BATCH_BYTES = 256 * 1024;
/** Bounds for what a call, and each of its headers, has besides its texts and its content. */
const CALL_BYTES = 160;
const HEADER_BYTES = 16;
export const RETRY_AGE_MS_MAX = 0xffffffff;

type Answer = SendMessageResponse | AskResponse;

interface Call {
  readonly number: number;
  readonly message: OutgoingMessage;
  readonly isAsk: boolean;
  readonly endMs: number;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: unknown) => void;
  attempts: number;
  /** Start of the attempt in flight, on the wall clock, which also runs while the machine sleeps. */
  attemptMs: number | undefined;
  /** Start of the first attempt that may have been accepted. */
  uncertainSinceMs: number | undefined;
  /** Undefined if the caller has chosen the id, and before the first attempt. */
  series: Series | undefined;
  /** Undefined during a single call, which has a deadline of its own. */
  timer: NodeJS.Timeout | undefined;
  /** The error of the last attempt, while the call waits for the next one. */
  error: CaxtonError | undefined;
  holdsBack: boolean;
  isSettled: boolean;
}

/** The calls to a receiver that are held back. */
interface Held {
  readonly calls: Call[];
  /** Number of sends in flight that hold them back. */
  sends: number;
  /** Set until the delay before a repeat has passed. */
  delay: NodeJS.Timeout | undefined;
}

export class MessageCalls {
  readonly #channel: Channel;
  readonly #ids = new IdSeries();
  readonly #queue = new CallQueue<Call>();
  readonly #held = new Map<string, Held>();
  /** Endpoints that were called since the last success. */
  readonly #tried = new Set<string>();
  #exchange: Exchange<Call> | undefined;
  #unsupportedUntilMs = 0;
  #unsettled = 0;
  #lastNumber = 0;
  #isWriting = false;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /** Gives the message an id if it has none, because a message without one can't be sent again safely. */
  make(message: OutgoingMessage, isAsk: false, timeoutMs: number): Promise<SendMessageResponse>;
  make(message: OutgoingMessage, isAsk: true, timeoutMs: number): Promise<AskResponse>;
  make(message: OutgoingMessage, isAsk: boolean, timeoutMs: number): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const call: Call = {
        number: ++this.#lastNumber,
        message,
        isAsk,
        endMs: endOf(timeoutMs),
        resolve,
        reject,
        attempts: 0,
        attemptMs: undefined,
        uncertainSinceMs: undefined,
        series: undefined,
        timer: undefined,
        error: undefined,
        holdsBack: false,
        isSettled: false,
      };
      this.#unsettled++;
      this.#startTimer(call, timeoutMs);
      this.#queue.add(call);
      this.#wake();
    });
  }

  /** Called after the channel was closed, which fails the calls in flight. */
  close(): void {
    for (const [receiver, held] of this.#held) {
      clearTimeout(held.delay);
      held.delay = undefined;
      this.#release(receiver, held);
    }
  }

  #startTimer(call: Call, leftMs: number): void {
    const ms = Math.min(ATTEMPT_MS_MAX, leftMs + (call.isAsk ? ASK_GRACE_MS : 0));
    call.timer = setTimeout(this.#timeOut, ms, call);
  }

  readonly #timeOut = (call: Call): void => {
    const late = statusError(status.DEADLINE_EXCEEDED, "Deadline exceeded");
    const endpoint = this.#channel.endpoint;
    this.#reject(call, call.error ?? new CaxtonError(late, endpoint, [...this.#tried]));
  };

  /** Writes the queue when the present task has made all its calls. */
  #wake(): void {
    if (this.#isWriting || this.#queue.size === 0) return;
    this.#isWriting = true;
    process.nextTick(() => void this.#writeQueue());
  }

  async #writeQueue(): Promise<void> {
    try {
      const isLone = this.#unsettled === 1 && this.#exchange?.isClosed !== false;
      if (isLone || Date.now() < this.#unsupportedUntilMs) {
        for (let call; (call = this.#next()) !== undefined;) void this.#single(call, isLone);
      } else if (this.#queue.size > 0) {
        const route = await this.#channel.route(this.#queue.peek()!.endMs, this.#tried);
        this.#writeTo(this.#exchangeFor(route));
      }
    } catch (error) {
      if (error instanceof CaxtonError && error.status === "DEADLINE_EXCEEDED")
        this.#failExpired(error);
      else this.#failQueue(error);
    } finally {
      this.#isWriting = false;
    }
  }

  /** Called when the token has not come in the time of the first call. The others get another try. */
  #failExpired(error: CaxtonError): void {
    for (let call; (call = this.#queue.peek()) !== undefined && call.endMs <= Date.now();) {
      this.#failed(this.#queue.take()!, error);
    }
    process.nextTick(() => this.#wake());
  }

  #failQueue(error: unknown): void {
    for (let call; (call = this.#next()) !== undefined;) {
      call.attempts++;
      this.#failed(call, error);
    }
  }

  /** Takes the next call that may leave from the queue. */
  #next(): Call | undefined {
    for (;;) {
      const call = this.#queue.take();
      if (call === undefined) return undefined;
      if (call.isSettled) continue;
      const held = this.#held.size === 0 ? undefined : this.#held.get(call.message.receiver);
      if (held === undefined) return call;
      held.calls.push(call);
    }
  }

  #exchangeFor(route: Route): Exchange<Call> {
    const last = this.#exchange;
    if (last?.serves(route) === true) return last;
    last?.close();
    for (const call of last?.unanswered ?? []) this.#holdBack(call);
    const exchange: Exchange<Call> = new Exchange(this.#channel, route, {
      answered: (call, result) => this.#answered(call, result, route),
      hasSpace: () => this.#wake(),
      ended: (cause, calls) => this.#ended(exchange, cause, calls),
      unsupported: () => {
        this.#unsupportedUntilMs = Date.now() + UNSUPPORTED_MS;
        this.#wake();
      },
    });
    return (this.#exchange = exchange);
  }

  #writeTo(exchange: Exchange<Call>): void {
    if (exchange.limits === undefined) return;
    const { batchCallsMax, batchBytesMax } = exchange.limits;
    const bytesMax = Math.min(BATCH_BYTES, batchBytesMax);
    const nowMs = Date.now();
    let [calls, bytes] = [0, 0];
    for (let call; exchange.hasSpace && (call = this.#next()) !== undefined;) {
      const { message, isAsk, endMs } = call;
      const added = bytesAtMost(message);
      if (nowMs > endMs) this.#timeOut(call);
      else if (added > batchBytesMax) void this.#single(call, true);
      else if (calls === batchCallsMax || (calls > 0 && bytes + added > bytesMax)) {
        // Lets this request leave, so that the node works while the client encodes the next one.
        this.#queue.putBack(call);
        setImmediate(() => this.#wake());
        break;
      } else {
        this.#beginAttempt(call);
        stamp(call, nowMs);
        const timeoutMs = isAsk ? Math.max(1, Math.ceil(endMs - nowMs)) : 0;
        exchange.add(call, { callId: 0, message, ask: isAsk, timeoutMs, traceparent: "" });
        calls++;
        bytes += added;
      }
    }
    exchange.write();
  }

  #beginAttempt(call: Call): void {
    call.attempts++;
    call.error = undefined;
    if (call.message.id !== "") return;
    call.series = this.#ids.take(call.message.receiver);
    call.message.id = call.series.prefix + call.series.last;
  }

  /** Without a stream nothing is held back, or the sends to one receiver would each wait for a commit. */
  async #single(call: Call, holdsBack: boolean): Promise<void> {
    const { message, endMs } = call;
    const channel = this.#channel;
    clearTimeout(call.timer);
    call.timer = undefined;
    this.#beginAttempt(call);
    if (holdsBack) this.#holdBack(call);
    try {
      const route = await channel.route(endMs, this.#tried);
      stamp(call, Date.now());
      const timeoutMs = Math.max(1, Math.ceil(endMs - Date.now()));
      const { ask, sendMessage } = MessageServiceService;
      const answer = call.isAsk
        ? await channel.once(ask, { message, timeoutMs }, endMs + ASK_GRACE_MS, route)
        : await channel.once(sendMessage, { message }, endMs, route);
      this.#resolve(call, answer);
    } catch (error) {
      this.#failed(call, error);
    }
  }

  #answered(call: Call, result: NonNullable<MessageAnswer["result"]>, route: Route): void {
    if (result.$case !== "failure") {
      this.#resolve(call, result.value);
      return;
    }
    const { grpcStatus, error } = result.value;
    const cause = statusError(grpcStatus, error?.message ?? "");
    this.#failed(call, this.#channel.failure(cause, route, error));
  }

  #ended(exchange: Exchange<Call>, cause: ServiceError, calls: readonly Call[]): void {
    // The queued calls have waited for this stream, so they have had their attempt.
    const wasAwaited = exchange === this.#exchange && exchange.limits === undefined;
    if (wasAwaited || calls.some(({ isSettled }) => !isSettled)) {
      const error = this.#channel.failure(cause, exchange.route);
      for (const call of calls) this.#failed(call, error);
      if (wasAwaited) this.#failQueue(error);
    }
    this.#wake();
  }

  #failed(call: Call, error: unknown): void {
    if (call.isSettled) return;
    const isRefused = error instanceof CaxtonError && error.noEffect;
    if (!isRefused) call.uncertainSinceMs ??= call.attemptMs;
    call.attemptMs = undefined;
    const delayMs = this.#channel.delayBeforeRepeat(error, call.attempts, call.endMs);
    if (delayMs === undefined) {
      this.#reject(call, error);
      return;
    }
    const { receiver } = call.message;
    const held = this.#heldFor(receiver);
    call.error = error as CaxtonError;
    if (call.timer === undefined) this.#startTimer(call, call.endMs - Date.now());
    held.calls.push(call);
    // Calls that fail together are repeated together.
    held.delay ??= setTimeout(() => {
      held.delay = undefined;
      this.#release(receiver, held);
    }, delayMs);
    this.#stopHoldingBack(call);
  }

  #resolve(call: Call, answer: Answer): void {
    if (!this.#settle(call)) return;
    if (call.series !== undefined) this.#ids.putBack(call.series);
    if (this.#tried.size > 0) this.#tried.clear();
    call.resolve(answer);
  }

  #reject(call: Call, error: unknown): void {
    if (this.#settle(call)) call.reject(lastError(error, call.uncertainSinceMs !== undefined));
  }

  /** Returns false if the call was settled before. */
  #settle(call: Call): boolean {
    if (call.isSettled) return false;
    call.isSettled = true;
    this.#unsettled--;
    clearTimeout(call.timer);
    this.#stopHoldingBack(call);
    return true;
  }

  #heldFor(receiver: string): Held {
    const held = this.#held.get(receiver) ?? { calls: [], sends: 0, delay: undefined };
    this.#held.set(receiver, held);
    return held;
  }

  #holdBack(call: Call): void {
    if (call.isAsk || call.isSettled) return;
    call.holdsBack = true;
    this.#heldFor(call.message.receiver).sends++;
  }

  #stopHoldingBack(call: Call): void {
    if (!call.holdsBack) return;
    call.holdsBack = false;
    const held = this.#heldFor(call.message.receiver);
    held.sends--;
    this.#release(call.message.receiver, held);
  }

  #release(receiver: string, held: Held): void {
    if (held.sends > 0 || held.delay !== undefined) return;
    this.#held.delete(receiver);
    for (const call of held.calls) this.#queue.putBack(call);
    this.#wake();
  }
}

/** Called just before an attempt is written. `OutgoingMessage.retry_age_ms` says why. */
function stamp(call: Call, nowMs: number): void {
  call.attemptMs = nowMs;
  if (call.uncertainSinceMs === undefined) return;
  call.message.retryAgeMs = Math.min(Math.max(0, nowMs - call.uncertainSinceMs), RETRY_AGE_MS_MAX);
}

/** A character of a JavaScript string has at most three bytes in UTF-8. */
function bytesAtMost(message: OutgoingMessage): number {
  const { receiver, id, performative, contentType, conversationId, replyWith } = message;
  const { inReplyTo, ontology, language, protocol, client, headers } = message;
  let length = receiver.length + id.length + performative.length + contentType.length;
  length += conversationId.length + replyWith.length + inReplyTo.length + ontology.length;
  length += language.length + protocol.length + client.length;
  length += message.subscriptionToken?.length ?? 0;
  for (const key in headers) length += HEADER_BYTES + key.length + headers[key]!.length;
  return CALL_BYTES + 3 * length + message.content.length;
}
