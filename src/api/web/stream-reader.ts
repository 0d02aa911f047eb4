/**
 * Reads one streamed response from the outputs of its actor: the head, the parts of the body, and the end.
 *
 * The log is the buffer. While the client lags, the reader stops following, and later goes on from its position. A failure of the
 * handler is not in the log's outputs. The reader learns of it from the ask, or finds that the handler is no longer open.
 */
import { crc32 } from "node:zlib";
import type { Following, Output, OutputOperations } from "../../actors/contract/index.ts";
import {
  CANCELLED_HEADER,
  INTERRUPTED_HEADER,
  type Message,
  RESUME_HEADER,
  STATUS_HEADER,
  STREAM_MS_HEADER,
} from "../../actors/message/index.ts";
import { asCaxtonError, CaxtonError, ERRORS } from "../../base/errors.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import type { ResponseOffset } from "./stream-id.ts";

/** Time without a part after which a reader that has no ask checks that the handler is still open. */
const CHECK_MS = 2000;
/** Estimated memory of a waiting part besides its bytes. */
const PART_BYTES = 256;
const EVENT_START = /^(data|event|id|retry)?:/;
const EVENT_START_BYTES = 6;
const EVENTS_HEAD: StreamHead = { contentType: "text/event-stream", headers: {} };

export type StreamHead = Pick<Message, "contentType" | "headers">;

export interface StreamReaderOptions {
  readonly outputs: OutputOperations;
  readonly actor: string;
  readonly from: ResponseOffset;
  /** Bytes that may wait for the client. */
  readonly bytesMax: number;
  /** Whether parts that are server-sent events begin a response without a head. So `ctx.write` alone can stream. */
  readonly takesBareEvents?: boolean;
}

export class StreamReader {
  readonly from: ResponseOffset;
  readonly #options: StreamReaderOptions;
  readonly #parts: Uint8Array[] = [];
  #waitingBytes = 0;
  #following: Following | undefined;
  #position: string;
  #head: StreamHead | undefined;
  #takesBareEvents: boolean;
  /** Length and checksum of the body so far. */
  readonly #body = { bytes: 0, crc: 0 };
  #isAsking = false;
  #isComplete = false;
  #isInterrupted = false;
  /** How the handler has ended. Parts that it has written may still be on their way. */
  #outcome: { readonly reply: Uint8Array } | { readonly error: Error } | undefined;
  /** Set when no further part will come. */
  #end: { readonly error: Error | undefined } | undefined;
  /** The error for a handler that has ended without the end of its stream. Without a head, it had no stream. */
  #incomplete: Error | undefined;
  #wake = (): void => undefined;

  /** Throws INVALID_ARGUMENT if the stream's position is not of this actor. */
  constructor(options: StreamReaderOptions) {
    this.#options = options;
    this.from = options.from;
    this.#position = options.from.position;
    this.#takesBareEvents = options.takesBareEvents ?? false;
    this.#follow();
  }

  /** Whether a later reader finds the head and the end in the log. */
  get isResumable(): boolean {
    return this.#head !== EVENTS_HEAD;
  }

  /** Whether the end of the stream was read from the log. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Whether the log says that the node has ended the handler, such as for a deployment or a reset. */
  get isInterrupted(): boolean {
    return this.#isInterrupted;
  }

  /** Lets the ask of the request say how the handler ends. */
  watch(asking: Promise<Message>): void {
    this.#isAsking = true;
    const ended = (reply: Message): void => {
      // Otherwise no part can matter, and the reply need not wait for a request to the partition.
      const mayHaveParts = this.#head !== undefined || this.#takesBareEvents;
      const isOwnEnd = reply.headers[RESUME_HEADER] === this.from.stream;
      if (mayHaveParts || isOwnEnd) this.#outcome = { reply: reply.content };
      else this.#finish(undefined);
    };
    const failed = (thrown: unknown): void => {
      const error = asCaxtonError(thrown);
      // The failure of a handler can overtake its head. A refusal has none to wait for.
      if (this.#head === undefined && !isOfHandler(error)) this.#finish(error);
      else if (!isLost(error) || !this.isResumable) this.#outcome = { error };
      this.#isAsking = false;
    };
    void asking.then(ended, failed).then(() => this.#wake());
  }

  /** Resolves with undefined if the handler has replied without a stream. Rejects if it has failed, or if the log lacks the stream. */
  async head(): Promise<StreamHead | undefined> {
    if (!this.#isAsking) await this.#check();
    while (this.#head === undefined && this.#end === undefined) await this.#advance();
    const error = this.#head === undefined ? this.#end?.error : undefined;
    if (error !== undefined && error !== this.#incomplete) throw error;
    return this.#head;
  }

  /** Returns true if the stream is complete and has no bytes after the reader's offset. Rejects if it has failed there. */
  async isAtEnd(): Promise<boolean> {
    while (this.#outcome !== undefined && this.#parts.length === 0 && this.#end === undefined) {
      await this.#advance();
    }
    if (this.#parts.length > 0 || this.#end === undefined) return false;
    return (await this.next()) === undefined;
  }

  /** Resolves with the next bytes, or with undefined at the end. Rejects after the last part if the stream has failed. */
  async next(): Promise<Uint8Array | undefined> {
    while (this.#parts.length === 0 && this.#end === undefined) await this.#advance();
    const parts = this.#parts.splice(0);
    this.#waitingBytes = 0;
    if (parts.length > 0) return parts.length === 1 ? parts[0] : Buffer.concat(parts);
    if (this.#end?.error !== undefined) throw this.#end.error;
    return undefined;
  }

  /** Drops the waiting parts. `head` and `next` then reject with the error, if there is one. */
  close(error?: Error): void {
    this.#parts.length = 0;
    this.#end = undefined;
    this.#finish(error);
  }

  /** Waits for a change. Called only while no part waits. */
  async #advance(): Promise<void> {
    if (this.#following === undefined) this.#follow();
    const changed = new Promise<true>((resolve) => (this.#wake = () => resolve(true)));
    if (this.#outcome !== undefined) await Promise.race([changed, this.#conclude()]);
    else if (this.#isAsking) await changed;
    else if ((await withTimeout(CHECK_MS, changed)) === undefined) await this.#check();
  }

  /** Ends the stream by the handler's outcome, unless its last parts end it. */
  async #conclude(): Promise<void> {
    const following = this.#following!;
    const outcome = this.#outcome!;
    try {
      await following.sync();
    } catch (error) {
      // Without a head, the ask's failure says more than that of the log.
      const isKnown = !this.#head && "error" in outcome && outcome.error !== this.#incomplete;
      this.#finish(isKnown ? outcome.error : asCaxtonError(error));
    }
    if (following !== this.#following) return;
    if ("reply" in outcome && this.#head !== undefined) this.#add(this.#unsent(outcome.reply));
    this.#finish("error" in outcome ? outcome.error : undefined);
  }

  async #check(): Promise<void> {
    const { outputs, actor } = this.#options;
    // A partition without an owner has not ended the handler.
    if (await outputs.isStreaming(actor, this.from.stream).catch(() => true)) return;
    this.#incomplete ??= new CaxtonError("AGENT_FAILED");
    this.#outcome ??= { error: this.#incomplete };
  }

  #follow(): void {
    this.#following = this.#options.outputs.follow(this.#options.actor, this.#position, {
      deliver: (output) => this.#deliver(output),
      failed: (error) => this.#finish(error),
    });
  }

  #deliver(output: Output): void {
    const { message } = output;
    if (message.inReplyTo !== this.from.stream) return;
    if (message.performative !== "part") {
      this.#isComplete = true;
      const isExpired = message.headers[STREAM_MS_HEADER] !== undefined;
      this.#finish(isExpired ? new CaxtonError("STREAM_EXPIRED") : undefined);
      return;
    }
    if (message.headers[CANCELLED_HEADER] !== undefined) {
      this.#finish(new CaxtonError("MESSAGE_CANCELLED"));
      return;
    }
    if (message.headers[INTERRUPTED_HEADER] !== undefined) {
      this.#isInterrupted = true;
      return;
    }
    this.#head ??= this.#headIn(message);
    if (this.#head === undefined) return;
    this.#add(message.content);
    if (this.#waitingBytes > this.#options.bytesMax) {
      this.#position = output.position;
      this.#leave();
    }
    this.#wake();
  }

  #headIn(part: Message): StreamHead | undefined {
    if (part.headers[STATUS_HEADER] !== undefined) return part;
    const start = Buffer.from(part.content.subarray(0, EVENT_START_BYTES)).toString("latin1");
    this.#takesBareEvents &&= EVENT_START.test(start);
    return this.#takesBareEvents ? EVENTS_HEAD : undefined;
  }

  #add(bytes: Uint8Array): void {
    const body = this.#body;
    const fresh = bytes.subarray(Math.max(0, this.from.bytes - body.bytes));
    body.bytes += bytes.length;
    if (!this.isResumable) body.crc = crc32(bytes, body.crc);
    if (fresh.length === 0) return;
    this.#parts.push(fresh);
    this.#waitingBytes += fresh.length + PART_BYTES;
  }

  /** Returns a reply without the parts that it repeats. Other clients get only the reply, so it usually has them all. */
  #unsent(reply: Uint8Array): Uint8Array {
    const { bytes, crc } = this.#body;
    const repeats = reply.length >= bytes && crc32(reply.subarray(0, bytes)) === crc;
    return repeats ? reply.subarray(bytes) : reply;
  }

  #finish(error: Error | undefined): void {
    this.#end ??= { error };
    this.#leave();
    this.#wake();
  }

  #leave(): void {
    this.#following?.leave();
    this.#following = undefined;
  }
}

/** Returns true if an error says nothing of the handler, which may go on. */
function isLost({ code }: CaxtonError): boolean {
  return ERRORS[code].grpc === "UNAVAILABLE";
}

/** Returns true if the agent's code has run and failed, or may have run before a cancellation. */
function isOfHandler({ code }: CaxtonError): boolean {
  return (
    code === "MESSAGE_CANCELLED" || (ERRORS[code].grpc === "ABORTED" && ERRORS[code].http === 422)
  );
}
