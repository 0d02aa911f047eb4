/**
 * Serves a stream of ExchangeMessages. message.proto has the protocol.
 *
 * Owns the unanswered calls of one stream, and its answers until they have left.
 * 1. Calls reach the kernel in the order of the stream.
 * 2. The stream is not read while it has too many calls, too many bytes of sends, or too many unread answers. Bytes that
 *    have arrived meanwhile count against limits.receivingBytesMax.
 * 3. Replies that clients do not read take at most limits.inflightBytesMax, and UNREAD_BYTES_MAX more for each stream.
 *    A further reply is replaced by a failure. Large replies are counted apart and have more space, because a single one
 *    can exceed these limits while the client reads it.
 * 4. When the node gives up on one of the sends, the stream refuses further calls and ends. Its calls that wait for an owner are
 *    dropped, as after any end. So nothing overtakes the client's retries, which it makes in order.
 */
import type { ServerDuplexStream } from "@grpc/grpc-js";
import { afterEffect, CaxtonError } from "../../base/errors.ts";
import {
  type ExchangeLimits,
  ExchangeMessagesResponse,
  type MessageAnswer,
  type MessageCall,
} from "../../gen/caxton/v1/message.ts";
import { BATCH_CALLS_MAX, batchBytesMax } from "../http/request-size.ts";
import type { OpenCall } from "../open-calls.ts";
import { type ApiContext, type IncomingCall, nodeIsStopping } from "../request.ts";
import { encodeFailure } from "../service/encode-failure.ts";
import { makeCall } from "../service/message-batches.ts";
import { LOGIN } from "../pipeline.ts";
import { callsOf, makeRun, type RunBatch, type SentAnswer } from "../service/send-runs.ts";
import { AnswerWriter } from "./answer-writer.ts";
import type { BatchRequest } from "./read-batch.ts";
import { RequestStream } from "./request-stream.ts";

/** Size at which a response takes no further answer. Clients of gRPC accept 4 MiB by default. */
const RESPONSE_BYTES = 1024 * 1024;
const YIELD_CALLS = 100;
const UNREAD_BYTES_MAX = 1024 * 1024;
/** Additional space of a node for large replies, as a multiple of limits.messageBytesMax. */
const LARGE_REPLIES = 2;
/** Share of limits.inflightBytesMax for the sends of one stream, so that it waits before the kernel refuses them. */
const SEND_BYTES_SHARE = 1 / 4;
/** Approximate sizes without content. */
const CALL_BYTES = 128;
const ANSWER_BYTES = 64;
const REPLY_BYTES = 512;
const FAILURE_BYTES = 1024;
const RETRY_AFTER_MS = 1000;
/** Time for the calls in flight after the node has given up on a send. A client with one endpoint gets a new stream only when this one has ended. */
const LAST_ANSWERS_MS = 5000;
const DROPPED = "The call waited for an owner of its partition when its stream ended.";

export type ExchangeStream = ServerDuplexStream<BatchRequest | CaxtonError, Uint8Array>;

/** Sizes of answers. An answer is large if it exceeds UNREAD_BYTES_MAX. */
type AnswerBytes = Record<"small" | "large", number>;

export interface ExchangePorts {
  readonly api: ApiContext;
  /** Size of the answers that have not left, of all streams. */
  readonly unread: AnswerBytes;
  /** Returns the facts of the stream's call at this moment. */
  incoming(): IncomingCall;
  /** Sends the status. Only its first call has an effect. */
  end(error: CaxtonError | undefined): void;
}

export class Exchange {
  readonly #stream: ExchangeStream;
  readonly #ports: ExchangePorts;
  readonly #limits: ExchangeLimits;
  readonly #requests: RequestStream;
  readonly #leave: () => void;
  readonly #attempts = new AbortController();
  #unanswered = 0;
  #sendBytes = 0;
  readonly #unread: AnswerBytes = { small: 0, large: 0 };
  /** Answers for the next response. */
  readonly #answers = new AnswerWriter();
  #answerBytes: AnswerBytes = { small: 0, large: 0 };
  #isYielding = false;
  #hasTakenCalls = false;
  #hasAllRequests = false;
  /** The error of all further calls, and then of the stream. */
  #refusal: CaxtonError | undefined;
  #isEnded = false;

  constructor(stream: ExchangeStream, ports: ExchangePorts) {
    const { config, receiving, openCalls, pipeline } = ports.api;
    this.#stream = stream;
    this.#ports = ports;
    this.#limits = {
      callsMax: config.current.api.grpc.streamsMax,
      batchCallsMax: BATCH_CALLS_MAX,
      batchBytesMax: batchBytesMax(config.current.limits),
    };
    this.#requests = new RequestStream(stream, receiving, (error) => this.#end(error));
    // When the node stops, the first of these is ended at once, and the second after api.drainMs.
    const taking: OpenCall = { isStream: true, end: (error) => this.#refuse(error) };
    const answering: OpenCall = { isStream: false, end: (error) => this.#end(error) };
    openCalls.add(taking);
    openCalls.add(answering);
    const unwatch = pipeline.watch(LOGIN, ports.incoming(), (error) => this.#refuse(error));
    const { signal } = this.#attempts;
    signal.addEventListener("abort", () => this.#giveUp(signal.reason as CaxtonError));
    this.#leave = () => {
      this.#attempts.abort(new CaxtonError("PARTITION_UNAVAILABLE", DROPPED));
      this.#requests.end();
      unwatch();
      openCalls.remove(taking);
      openCalls.remove(answering);
    };
  }

  start(): void {
    const stream = this.#stream;
    stream.once("close", () => {
      this.#end(undefined);
      this.#release(this.#unread);
    });
    if (this.#ports.api.openCalls.isDraining) {
      this.#end(nodeIsStopping());
      return;
    }
    stream.write(ExchangeMessagesResponse.encode({ answers: [], limits: this.#limits }).finish());
    stream.on("data", (request: BatchRequest | CaxtonError) => this.#take(request));
    stream.once("end", () => {
      this.#hasAllRequests = true;
      this.#endIfDone();
    });
  }

  #take(request: BatchRequest | CaxtonError): void {
    if (this.#isEnded) return;
    if (request instanceof CaxtonError) {
      this.#end(request);
      return;
    }
    this.#hasTakenCalls = true;
    const { api } = this.#ports;
    this.#requests.taken(request);
    const incoming = this.#ports.incoming();
    const refusal = (this.#refusal ??= api.gate.refusalOf(incoming.caller));
    const batch: RunBatch = {
      api,
      incoming,
      refusal,
      attempts: this.#attempts,
      tagOf: sendBytesOf,
      answered: this.#answered.bind(this),
      sent: this.#sent.bind(this),
    };
    this.#unanswered += request.calls;
    for (const part of request.parts) {
      if (!("sends" in part)) this.#make(batch, part);
      else if (!makeRun(batch, part)) for (const call of callsOf(part)) this.#make(batch, call);
      else
        for (const send of part.sends)
          this.#sendBytes += sendBytesOf(send.contentTo - send.contentFrom);
    }
    this.#yield(request.calls);
    this.#regulate();
    this.#endIfDone();
  }

  #make(batch: RunBatch, call: MessageCall): void {
    // An ask may wait for a later call, so its bytes must not stop the stream.
    const bytes = call.ask ? 0 : sendBytesOf(call.message?.content.length ?? 0);
    this.#sendBytes += bytes;
    makeCall(batch, call, bytes);
  }

  /** Lets a large batch go to the workers before the next is read. Otherwise the node and the client would take turns being idle. */
  #yield(calls: number): void {
    if (calls < YIELD_CALLS) return;
    this.#isYielding = true;
    setImmediate(() => {
      this.#isYielding = false;
      this.#regulate();
    });
  }

  #answered(made: MessageAnswer, sendBytes: number): void {
    this.#unanswered--;
    this.#sendBytes -= sendBytes;
    if (this.#isEnded) return;
    const answer = made.result?.$case === "replied" ? this.#unlessUnread(made) : made;
    this.#answers.add(answer);
    this.#added(bytesOf(answer));
  }

  #sent(answer: SentAnswer, duplicate: boolean, partition: number, frame: number): void {
    this.#unanswered--;
    this.#sendBytes -= sendBytesOf(answer.contentBytes);
    if (this.#isEnded) return;
    this.#answers.addSent(answer, duplicate, partition, frame);
    this.#added(ANSWER_BYTES);
  }

  #added(bytes: number): void {
    // The results of one commit arrive in one chain of microtasks, which a tick follows.
    if (totalOf(this.#answerBytes) === 0) process.nextTick(() => this.#flush());
    const size = sizeOf(bytes);
    this.#ports.unread[size] += bytes;
    this.#unread[size] += bytes;
    this.#answerBytes[size] += bytes;
    if (totalOf(this.#answerBytes) >= RESPONSE_BYTES) this.#flush();
  }

  #unlessUnread(answer: MessageAnswer): MessageAnswer {
    const { api, unread } = this.#ports;
    const { inflightBytesMax: max, messageBytesMax } = api.config.current.limits;
    const size = sizeOf(bytesOf(answer));
    const space = size === "large" ? max + LARGE_REPLIES * messageBytesMax : max;
    if (this.#unread[size] < UNREAD_BYTES_MAX || unread[size] < space) return answer;
    const more = size === "large" ? ` plus ${LARGE_REPLIES} times limits.messageBytesMax` : "";
    const text = `The ask was handled, but its reply is dropped: the client has not read ${totalOf(this.#unread)} bytes of answers, and limits.inflightBytesMax${more} leaves ${space} for such replies.`;
    const error = new CaxtonError("OVERLOADED", text, { retryAfterMs: RETRY_AFTER_MS });
    const value = encodeFailure(error, this.#ports.incoming().origin.traceId);
    return { callId: answer.callId, result: { $case: "failure", value } };
  }

  #flush(): void {
    if (this.#isEnded) return;
    this.#write();
    this.#regulate();
    this.#endIfDone();
  }

  #write(): void {
    const bytes = this.#answerBytes;
    if (totalOf(bytes) === 0) return;
    this.#answerBytes = { small: 0, large: 0 };
    this.#stream.write(this.#answers.finish(), () => {
      // The handler of "close" subtracts all that is left.
      if (this.#stream.destroyed) return;
      this.#release(bytes);
      this.#regulate();
    });
  }

  #release({ small, large }: AnswerBytes): void {
    for (const unread of [this.#unread, this.#ports.unread]) {
      unread.small -= small;
      unread.large -= large;
    }
  }

  #regulate(): void {
    const { inflightBytesMax } = this.#ports.api.config.current.limits;
    const isFull =
      this.#isYielding ||
      this.#unanswered >= this.#limits.callsMax ||
      this.#sendBytes >= inflightBytesMax * SEND_BYTES_SHARE ||
      totalOf(this.#unread) >= UNREAD_BYTES_MAX;
    if (isFull) this.#stream.pause();
    else this.#stream.resume();
  }

  #giveUp(error: CaxtonError): void {
    if (this.#isEnded) return;
    this.#refuse(error);
    setTimeout(() => this.#end(error), LAST_ANSWERS_MS).unref();
  }

  #refuse(error: CaxtonError): void {
    this.#refusal ??= error;
    this.#endIfDone();
  }

  #endIfDone(): void {
    if (this.#unanswered > 0) return;
    if (this.#hasAllRequests) this.#end(undefined);
    else if (this.#refusal !== undefined) this.#end(this.#refusal);
  }

  #end(error: CaxtonError | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    if (!this.#stream.destroyed) this.#write();
    // The error counts for all calls whose answers the client lacks.
    this.#ports.end(error && this.#hasTakenCalls ? afterEffect(error) : error);
    this.#leave();
  }
}

const sendBytesOf = (contentBytes: number): number => CALL_BYTES + contentBytes;
const sizeOf = (bytes: number): keyof AnswerBytes => (bytes > UNREAD_BYTES_MAX ? "large" : "small");
const totalOf = ({ small, large }: AnswerBytes): number => small + large;

function bytesOf({ result }: MessageAnswer): number {
  if (result?.$case === "replied") return REPLY_BYTES + result.value.reply!.content.length;
  return result?.$case === "sent" ? ANSWER_BYTES : FAILURE_BYTES;
}
