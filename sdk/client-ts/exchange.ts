/**
 * One stream of ExchangeMessages, to one node and with one token.
 *
 * Owns the calls that were written to it. Each is reported once: with its answer, or with the error of the stream. The
 * stream closes itself when it is idle, so that the process can exit.
 */
import { type ClientDuplexStream, type ServiceError, status } from "@grpc/grpc-js";
import {
  type ExchangeLimits,
  type ExchangeMessagesRequest,
  type ExchangeMessagesResponse,
  type MessageAnswer,
  type MessageCall,
  MessageServiceService,
} from "../../src/gen/caxton/v1/message.ts";
import { ERROR_TRAILER, statusError } from "./caxton-error.ts";
import type { Channel, Route } from "./channel.ts";
import { isConnected } from "./nodes.ts";

/** Time after which the client assumes that a proxy holds the limits back. */
const LIMITS_MS = 2000;
const IDLE_MS = 100;

export interface WrittenCall {
  /** True if nobody waits for the answer any more. */
  readonly isSettled: boolean;
}

export interface ExchangeListener<C> {
  answered(call: C, result: NonNullable<MessageAnswer["result"]>): void;
  /** Called when the limits or some answers have arrived. */
  hasSpace(): void;
  /** Called when the stream has ended, with the calls that have no answer. */
  ended(error: ServiceError, calls: readonly C[]): void;
  /** Called instead of `ended` if the server or a proxy has no such stream. */
  unsupported(): void;
}

export class Exchange<C extends WrittenCall> {
  readonly route: Route;
  /** Undefined until the node has sent them. */
  limits: ExchangeLimits | undefined;
  /** True when the stream takes no more calls. */
  isClosed = false;
  readonly #stream: ClientDuplexStream<ExchangeMessagesRequest, ExchangeMessagesResponse>;
  readonly #listener: ExchangeListener<C>;
  readonly #unanswered = new Map<number, C>();
  #batch: MessageCall[] = [];
  #lastCallId = 0;
  /** Waits for the limits, and then for the stream to be idle. */
  #timer: NodeJS.Timeout;
  #isEnded = false;

  constructor(channel: Channel, route: Route, listener: ExchangeListener<C>) {
    this.route = route;
    this.#listener = listener;
    this.#stream = channel.duplex(MessageServiceService.exchangeMessages, route);
    this.#stream.on("data", (response: ExchangeMessagesResponse) => this.#received(response));
    this.#stream.on("error", (error) => {
      // The status may overtake the last answers.
      setImmediate(() => this.#end(error as ServiceError));
    });
    this.#stream.on("end", () => {
      setImmediate(() => this.#end(statusError(status.UNAVAILABLE, "The stream has ended.")));
    });
    // Counts in steps, so that a process which was busy meanwhile reads its sockets first.
    let steps = 10;
    this.#timer = setInterval(() => {
      if (--steps === 0) this.#end(undefined);
    }, LIMITS_MS / steps);
  }

  get unanswered(): Iterable<C> {
    return this.#unanswered.values();
  }

  get hasSpace(): boolean {
    return this.#unanswered.size < (this.limits?.callsMax ?? 0);
  }

  /** Whether the stream takes calls that are to go this way. */
  serves({ node, headers }: Route): boolean {
    if (this.isClosed || node !== this.route.node || headers !== this.route.headers) return false;
    return this.limits === undefined || isConnected(node);
  }

  /** Adds a call to the next request, and gives it its id. */
  add(call: C, encoded: MessageCall): void {
    do this.#lastCallId = (this.#lastCallId + 1) & 0x3fffffff;
    while (this.#unanswered.has(this.#lastCallId));
    encoded.callId = this.#lastCallId;
    this.#unanswered.set(encoded.callId, call);
    this.#batch.push(encoded);
  }

  write(): void {
    if (this.#batch.length === 0) return;
    this.#stream.write({ calls: this.#batch });
    this.#batch = [];
    this.#timer.refresh();
  }

  /** Takes no more calls. The answers to earlier calls still arrive. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#stream.end();
  }

  #received({ answers, limits }: ExchangeMessagesResponse): void {
    if (this.#isEnded) return;
    if (limits !== undefined) {
      this.limits = limits;
      clearInterval(this.#timer);
      this.#timer = setInterval(() => this.#closeIfIdle(), IDLE_MS);
    }
    for (const { callId, result } of answers) {
      const call = this.#unanswered.get(callId);
      if (call === undefined || result === undefined) continue;
      this.#unanswered.delete(callId);
      this.#listener.answered(call, result);
    }
    this.#listener.hasSpace();
  }

  #closeIfIdle(): void {
    for (const { isSettled } of this.#unanswered.values()) if (!isSettled) return;
    // The node would not end the stream before it has answered the calls that have timed out.
    if (this.#unanswered.size === 0) this.close();
    else this.#end(statusError(status.UNAVAILABLE, "The node does not answer."));
  }

  /** `error` is undefined if the limits have not arrived in time. */
  #end(error: ServiceError | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.isClosed = true;
    clearInterval(this.#timer);
    this.#stream.cancel();
    const calls = [...this.#unanswered.values()];
    this.#unanswered.clear();
    if (error === undefined || (this.limits === undefined && !isOfNode(error))) {
      this.#listener.unsupported();
    } else this.#listener.ended(error, calls);
  }
}

/** Whether a single call would have failed in the same way. */
function isOfNode({ code, metadata }: ServiceError): boolean {
  return code === status.UNAVAILABLE || metadata.get(ERROR_TRAILER).length > 0;
}
