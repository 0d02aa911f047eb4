/**
 * Makes the calls of a batch. Each passes the pipeline, and has its record, as if it were a single call.
 *
 * Thousands of calls wait for a commit, and the garbage collector copies all that they reference. So a call is one object and
 * one promise here, and lets go of its request.
 */
import type { AskResult, SendResult } from "../../actors/contract/index.ts";
import { asCaxtonError, type CaxtonError } from "../../base/errors.ts";
import type {
  BatchMessagesRequest,
  BatchMessagesResponse,
  MessageAnswer,
  MessageCall,
} from "../../gen/caxton/v1/message.ts";
import type { CallOrigin } from "../audit/port.ts";
import type { Caller } from "../auth/caller.ts";
import type { Grant } from "../auth/rights.ts";
import { type Access, isRefusal, type Passage } from "../pipeline.ts";
import { type ApiContext, type IncomingCall, RequestRecord } from "../request.ts";
import { sendingTo } from "./access-rules.ts";
import { encodeFailure } from "./encode-failure.ts";
import {
  askInput,
  type ConversationAsk,
  conversationAskOf,
  encodeAsked,
  resultOf,
  sendInput,
} from "./message-service.ts";

export const SEND_METHOD = "SendMessage";

/** The request or the stream that carries calls. */
export interface Batch {
  readonly api: ApiContext;
  readonly incoming: IncomingCall;
  /** See `SendInput.attempts`. */
  readonly attempts: AbortController;
  /** If set, each call fails with it. */
  readonly refusal?: CaxtonError | undefined;
  /** Called once for each call, and never before `makeCall` has returned. `tag` is the one that `makeCall` got. */
  answered(answer: MessageAnswer, tag: number): void;
}

/** An allowed message reaches the kernel in the same step, so the calls keep their order. */
export function makeCall(batch: Batch, call: MessageCall, tag: number): void {
  const traceparent = call.traceparent || batch.incoming.traceparent;
  const record = new RequestRecord(batch.api, call.ask ? "Ask" : SEND_METHOD, traceparent, true);
  new BatchedCall(batch, call.message?.receiver ?? "", call.callId, record, tag).start(call);
}

export function batchMessages(
  api: ApiContext,
  { calls }: BatchMessagesRequest,
  incoming: IncomingCall,
): Promise<BatchMessagesResponse> {
  return new Promise((resolve) => {
    const answers = Array<MessageAnswer>(calls.length);
    let left = calls.length;
    const answered = (answer: MessageAnswer, index: number): void => {
      answers[index] = answer;
      if (--left === 0) resolve({ answers });
    };
    if (left === 0) resolve({ answers });
    const batch: Batch = { api, incoming, answered, attempts: new AbortController() };
    calls.forEach((call, index) => makeCall(batch, call, index));
  });
}

export class BatchedCall implements Passage, CallOrigin {
  readonly access: Access;
  grant: Grant | undefined;
  version = 0;
  readonly #batch: Batch;
  readonly #callId: number;
  readonly #tag: number;
  readonly #record: RequestRecord;
  #ask: ConversationAsk | undefined;

  constructor(batch: Batch, receiver: string, callId: number, record: RequestRecord, tag: number) {
    this.access = sendingTo(receiver);
    this.#batch = batch;
    this.#callId = callId;
    this.#tag = tag;
    this.#record = record;
  }

  get method(): string {
    return this.#record.method;
  }

  get caller(): Caller {
    return this.#batch.incoming.caller;
  }

  get origin(): CallOrigin {
    return this;
  }

  get protocol(): CallOrigin["protocol"] {
    return this.#batch.incoming.origin.protocol;
  }

  get address(): string {
    return this.#batch.incoming.origin.address;
  }

  get traceId(): string {
    return this.#record.traceId;
  }

  start(call: MessageCall): void {
    const { api, refusal, incoming, attempts } = this.#batch;
    if (refusal !== undefined) {
      this.#answerWith(
        isRefusal(refusal) ? api.pipeline.turnAway(this, refusal) : Promise.reject(refusal),
      );
      return;
    }
    try {
      api.pipeline.enter(this);
      const { caller, remainingMs } = incoming;
      const info = { caller, remainingMs, traceparent: this.#record.traceparent };
      const input = call.ask
        ? askInput(api, call, info)
        : sendInput(api, call.message, "inform", info);
      input.waitsForMailbox = true;
      input.attempts = attempts;
      const { messages } = api.kernel;
      const result = call.ask ? messages.ask(input) : messages.send(input);
      this.#await(resultOf<SendResult | AskResult>(input, result));
      if (call.ask) this.#ask = conversationAskOf(api, call.message!);
    } catch (error) {
      this.failed(error);
    }
  }

  #await(result: Promise<SendResult | AskResult>): void {
    result.then(this.succeeded.bind(this), this.failed.bind(this));
  }

  succeeded(result: SendResult | AskResult): void {
    const { api } = this.#batch;
    if (!result.duplicate) api.metrics.messageAccepted();
    try {
      api.pipeline.leave(this);
    } catch (error) {
      this.failed(error);
      return;
    }
    this.#record.succeeded();
    this.#answer(
      "reply" in result
        ? { $case: "replied", value: encodeAsked(api, this.#ask, result) }
        : { $case: "sent", value: result },
    );
  }

  failed(thrown: unknown): void {
    this.#answerWith(this.#batch.api.pipeline.fail(this, thrown));
  }

  #answerWith(failing: Promise<never>): void {
    failing.catch((thrown: unknown) => {
      const error = asCaxtonError(thrown);
      this.#record.failed(error);
      this.#answer({ $case: "failure", value: encodeFailure(error, this.traceId) });
    });
  }

  #answer(result: MessageAnswer["result"]): void {
    this.#batch.answered({ callId: this.#callId, result }, this.#tag);
  }
}
