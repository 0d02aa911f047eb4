/**
 * Sends the body of a Response: as a plain reply if it is complete at once and fits, otherwise in parts.
 *
 * Owns the chunks that the running turn has read.
 * 1. Chunks leave at the end of the turn in which they appear, joined to few parts. The first part has the head.
 * 2. All responses of an actor share the turn's budget. A response that finds it used up continues in a turn of its own.
 * 3. After the head, a failure is thrown in a turn that does nothing else. That turn is not retried, and undoes nothing.
 * 4. A cancellation ends the body with a part that says so, for readers that resume later. Its turn takes effect although it throws.
 */
import { INFORM, REQUEST } from "../../../../src/actors/message/envelope-codes.ts";
import {
  PART_BYTES_DEFAULT,
  PART_BYTES_HEADER,
} from "../../../../src/actors/message/large-bodies.ts";
import { CALL_URL } from "../../../../src/actors/message/http-parts.ts";
import { controllerOf, onCancel, runFor } from "../cancellation.ts";
import { type Draft, draftOf } from "../draft.ts";
import {
  ask,
  atTurnEnd,
  type Handler,
  PART,
  reply,
  tellNode,
  waitTimer,
  write,
} from "../handlers.ts";
import { host } from "../host.ts";
import { nodeHeader } from "../requests.ts";
import { Wait } from "../waits.ts";
import { joined } from "./blob.ts";
import { type ChunkReader, untilClean } from "./chunk-reader.ts";
import { chunkBytes } from "./http-call.ts";
import { callbacks } from "./streams/keys.ts";

export interface Head {
  readonly contentType: string;
  readonly headers: Readonly<Record<string, string | readonly string[]>>;
  /** A reply with this head and empty bytes. Only the most common heads have one. */
  readonly draft?: Draft;
}

const PART_BYTES_MAX = 64 * 1024;
/** Estimate of a part's envelope. It counts when many responses send little. */
const ENVELOPE_BYTES = 512;
/** Chunks that all responses read in one turn. A body with this many or more is streamed. */
const TURN_CHUNKS_MAX = 50;
/**
 * Calls of `pull` and `transform` in one turn, after its first chunk. A word of the AI SDK takes about twenty calls and two million fuel. Without
 * this limit, a backlog of words would make a long turn, which restarts on another thread (LONG_TURN_FUEL in src/actors/partition/turns/turn-batch.ts).
 * If the caller can get parts, the limit applies only after the head is sent, so that a body that is complete at once stays a plain reply.
 */
const TURN_CALLBACKS_MAX = 120;
/** Time for a body whose caller can't get parts. No route waits longer. */
const WHOLE_MS_MAX = 600_000;

const PART_DRAFT = draftOf(new Uint8Array(), INFORM, { performative: PART });

const spent = { bytes: 0, chunks: 0 };

function resetBudget(): void {
  spent.bytes = spent.chunks = 0;
}

const controllers = new WeakMap<Handler, AbortController>();

/** Returns the controller of `request.signal`, which also aborts if the response ends early. The program must have AbortController. */
export function requestController(handler: Handler): AbortController {
  return controllerOf(handler, controllers);
}

function turnBytesMaxOf({ message }: Handler): number {
  return Number(nodeHeader(message, PART_BYTES_HEADER) ?? PART_BYTES_DEFAULT);
}

function withContent({ codes, extensions }: Draft, content: Uint8Array): Draft {
  return { codes, content, extensions };
}

/** Returns true if the handler has replied at once, and otherwise a promise that resolves when it has. */
export function sendResponse(
  handler: Handler,
  head: Head,
  content: Uint8Array | ChunkReader,
): Promise<void> | true {
  if (!(content instanceof Uint8Array) || content.length > turnBytesMaxOf(handler) - spent.bytes)
    return new ResponseSender(handler, head).send(content);
  atTurnEnd.add(resetBudget);
  spent.bytes += content.length;
  try {
    reply(handler, head.draft ? withContent(head.draft, content) : draftOf(content, INFORM, head));
    return true;
  } catch (error) {
    // The handler fails, also if `ctx.reply` has sent the response.
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- passes on what was thrown
    return Promise.reject(error);
  }
}

class ResponseSender {
  readonly #handler: Handler;
  readonly #head: Head;
  /** Undefined if the caller can only get a whole reply. */
  readonly #streamMs: string | undefined;
  readonly #turnBytesMax: number;
  #chunks: Uint8Array[] = [];
  #hasHead = false;
  #deadline: Wait | undefined;
  /** Number of the open ask that the node answers when the caller has left. */
  #leftAsk: number | undefined;
  /** Set when the body is not read any further. `error` fails the handler. */
  #ending: { readonly error?: unknown } | undefined;
  /** Ends the wait for the body. It is called only during a read, which may never end. */
  #wake: (() => void) | undefined;
  #isReading = false;

  constructor(handler: Handler, head: Head) {
    this.#handler = handler;
    this.#head = head;
    this.#streamMs = nodeHeader(handler.message, "http-stream-ms");
    this.#turnBytesMax = turnBytesMaxOf(handler);
  }

  /** Resolves when the handler has replied. */
  async send(content: Uint8Array | ChunkReader): Promise<void> {
    if (nodeHeader(this.#handler.message, "http-method") === "HEAD") {
      if (!(content instanceof Uint8Array)) void content.cancel();
      this.#reply("", this.#head);
    } else await this.#stream(content);
  }

  async #stream(content: Uint8Array | ChunkReader): Promise<void> {
    const isBytes = content instanceof Uint8Array;
    // A Response that a handler returns after its cancellation is its answer to that.
    if (this.#handler.cancellation === undefined)
      onCancel(this.#handler, (error) => this.#end({ error }));
    try {
      await new Promise<void>((resolve, reject) => {
        this.#wake = resolve;
        (isBytes ? this.#addLong(content, false) : this.#read(content)).then(resolve, reject);
      });
    } catch (error) {
      this.#end({ error });
    }
    const ending = this.#ending;
    let cleanup: Promise<void> | undefined;
    if (ending !== undefined) {
      // The turn may belong to another handler.
      runFor(this.#handler);
      if (typeof AbortController === "function")
        requestController(this.#handler).abort(ending.error);
      if (!isBytes) cleanup = content.cancel(ending.error);
    }
    this.#end({});
    if (this.#hasHead) this.#flush();
    if (this.#leftAsk !== undefined) tellNode(this.#handler, `DELETE ${CALL_URL}/${this.#leftAsk}`);
    if (ending !== undefined && "error" in ending) {
      if (this.#hasHead && this.#handler.cancellation !== undefined) {
        const options = { performative: PART, headers: { "http-stream-cancelled": "yes" } };
        write(this.#handler, draftOf("", INFORM, options));
      } else {
        // The failure would cut the cleanup off. After any other ending, the cleanup continues.
        if (cleanup !== undefined && !this.#isReading) await untilClean(this.#handler, cleanup);
        if (this.#hasHead) await nextTurn(this.#handler);
      }
      throw ending.error;
    }
    if (!this.#hasHead) this.#reply(joined(this.#chunks), this.#head);
    else {
      const expired = ending !== undefined && { "http-stream-ms": this.#streamMs! };
      const status = this.#head.headers["http-status"]!;
      const failed = Number(status) >= 400 && { "http-stream-status": status };
      const headers = { "http-resume": this.#handler.message!.replyWith!, ...expired, ...failed };
      this.#reply("", { headers });
    }
  }

  async #read(reader: ChunkReader): Promise<void> {
    const { lendsChunks = false } = reader;
    while (this.#ending === undefined) {
      const { chunks } = spent;
      const isCostly = callbacks.count >= TURN_CALLBACKS_MAX && chunks > 0;
      if (
        chunks >= TURN_CHUNKS_MAX ||
        (isCostly && (this.#hasHead || this.#streamMs === undefined))
      ) {
        await this.#pause();
        continue;
      }
      atTurnEnd.add(this.#endTurn);
      // The source of a stream may call `fetch`, which works for this handler.
      runFor(this.#handler);
      this.#isReading = true;
      const { done, value } = await reader.read();
      this.#isReading = false;
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- the body may have ended during the read
      if (done || this.#ending !== undefined) return;
      if (spent.chunks++ === 0) {
        callbacks.count = 0;
        atTurnEnd.add(resetBudget);
      }
      const isBytes = value instanceof Uint8Array;
      const chunk = isBytes ? value : chunkBytes(value);
      const isLent = isBytes && lendsChunks;
      if (chunk.length <= this.#turnBytesMax - spent.bytes) this.#add(chunk, isLent);
      else await this.#addLong(chunk, isLent);
    }
  }

  /** Adds a chunk in pieces that fit into their turns. */
  async #addLong(chunk: Uint8Array, isLent: boolean): Promise<void> {
    for (let rest = chunk; rest.length > 0 && this.#ending === undefined;) {
      const free = this.#streamMs === undefined ? Infinity : this.#turnBytesMax - spent.bytes;
      if (free <= 0) await this.#pause();
      else {
        this.#add(rest.subarray(0, free), isLent);
        atTurnEnd.add(resetBudget).add(this.#endTurn);
        rest = rest.subarray(free);
      }
    }
  }

  #add(chunk: Uint8Array, isLent: boolean): void {
    const isFirst = this.#chunks.push(isLent ? new Uint8Array(chunk) : chunk) === 1;
    if (this.#streamMs !== undefined) spent.bytes += chunk.length + (isFirst ? ENVELOPE_BYTES : 0);
  }

  #pause(): Promise<void> {
    atTurnEnd.add(this.#endTurn);
    return nextTurn(this.#handler);
  }

  readonly #endTurn = (): void => {
    const handler = this.#handler;
    if (this.#ending !== undefined || handler.outcome.kind !== "pending") return;
    this.#deadline ??= this.#startDeadline();
    try {
      if (this.#streamMs !== undefined) this.#flush();
    } catch (error) {
      // The turn may belong to another handler, which must not fail.
      this.#end({ error });
    }
  };

  #startDeadline(): Wait {
    const limitMs = Number(this.#streamMs ?? WHOLE_MS_MAX);
    return new Wait(this.#handler, limitMs, false, (error) => {
      if (this.#ending !== undefined) return;
      if (error !== undefined) this.#end({ error });
      else if (this.#streamMs !== undefined) this.#end({});
      else this.#end({ error: new Error(`the body of the Response took more than ${limitMs} ms`) });
    });
  }

  #end(ending: { readonly error?: unknown }): void {
    this.#ending ??= ending;
    this.#deadline?.end();
    if (this.#isReading) this.#wake!();
  }

  /** If the route says so, adds the path of an event by which the node ends the body. */
  #headOfStream(): Head {
    const handler = this.#handler;
    if (nodeHeader(handler.message, "http-stream-stop") === undefined) return this.#head;
    const left = ask(handler, "caxton/event/caller-left", draftOf("", REQUEST), Infinity);
    this.#leftAsk = left.number;
    const ended = (): void => {
      this.#leftAsk = undefined;
      this.#end({});
    };
    left.reply.then(ended, () => undefined);
    const headers = { ...this.#head.headers, "http-stream-stop": host.eventPath(left.number) };
    return { ...this.#head, headers };
  }

  #flush(): void {
    const bytes = this.#chunks.length === 1 ? this.#chunks[0]! : joined(this.#chunks);
    const { length } = bytes;
    this.#chunks = [];
    for (let at = 0; at < length || !this.#hasHead; at += PART_BYTES_MAX) {
      const part = length > PART_BYTES_MAX ? bytes.subarray(at, at + PART_BYTES_MAX) : bytes;
      const draft = this.#hasHead
        ? withContent(PART_DRAFT, part)
        : draftOf(part, INFORM, { performative: PART, ...this.#headOfStream() });
      write(this.#handler, draft);
      this.#hasHead = true;
    }
  }

  #reply(content: string | Uint8Array, head: Partial<Head>): void {
    reply(this.#handler, draftOf(content, INFORM, head));
  }
}

/** Resolves in a later turn of the handler, also if its message is cancelled meanwhile. */
export function nextTurn(handler: Handler): Promise<void> {
  return new Promise((resolve, reject) => {
    waitTimer(handler, 0, false, (error) => (error ? reject(error) : resolve()));
  });
}
