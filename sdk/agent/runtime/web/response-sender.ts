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
import { onCancel } from "../cancellation.ts";
import { draftOf } from "../draft.ts";
import {
  ask,
  atTurnEnd,
  chain,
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
import type { ChunkReader } from "./http-call.ts";

export interface Head {
  readonly contentType: string;
  readonly headers: Readonly<Record<string, string | readonly string[]>>;
}

const PART_BYTES_MAX = 64 * 1024;
/** Estimate of a part's envelope. It counts when many responses send little. */
const ENVELOPE_BYTES = 512;
/** Chunks in one turn. A word in a UI message stream of the AI SDK costs several million fuel, of 5 billion by default. */
const TURN_CHUNKS_MAX = 50;
/** Time for a body whose caller can't get parts. No route waits longer. */
const WHOLE_MS_MAX = 600_000;

const spent = { bytes: 0, chunks: 0 };

function resetBudget(): void {
  spent.bytes = spent.chunks = 0;
}

export class ResponseSender {
  readonly #handler: Handler;
  readonly #head: Head;
  readonly #controller: AbortController | undefined;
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
  #wake: (() => void) | undefined;

  constructor(handler: Handler, head: Head, controller: AbortController | undefined) {
    this.#handler = handler;
    this.#head = head;
    this.#controller = controller;
    this.#streamMs = nodeHeader(handler.message, "http-stream-ms");
    this.#turnBytesMax = Number(
      nodeHeader(handler.message, PART_BYTES_HEADER) ?? PART_BYTES_DEFAULT,
    );
  }

  /** Resolves when the handler has replied. */
  async send(content: Uint8Array | ChunkReader): Promise<void> {
    const isBytes = content instanceof Uint8Array;
    if (isBytes && content.length <= this.#turnBytesMax - spent.bytes) {
      atTurnEnd.add(resetBudget);
      spent.bytes += content.length;
      this.#reply(content, this.#head);
    } else if (nodeHeader(this.#handler.message, "http-method") === "HEAD") {
      if (!isBytes) content.cancel();
      this.#reply("", this.#head);
    } else await this.#stream(content);
  }

  async #stream(content: Uint8Array | ChunkReader): Promise<void> {
    const isBytes = content instanceof Uint8Array;
    // A Response that a handler returns after its cancellation is its answer to that.
    if (this.#handler.cancellation === undefined)
      onCancel(this.#handler, (error) => this.#end({ error }));
    try {
      await (isBytes ? this.#add(content) : this.#read(content));
    } catch (error) {
      this.#end({ error });
    }
    const ending = this.#ending;
    if (ending !== undefined) {
      this.#controller?.abort(ending.error);
      if (!isBytes) content.cancel(ending.error);
    }
    this.#end({});
    if (this.#hasHead) this.#flush();
    if (this.#leftAsk !== undefined) tellNode(this.#handler, `DELETE ${CALL_URL}/${this.#leftAsk}`);
    if (ending !== undefined && "error" in ending) {
      if (this.#hasHead && this.#handler.cancellation !== undefined) {
        const options = { performative: PART, headers: { "http-stream-cancelled": "yes" } };
        write(this.#handler, draftOf("", INFORM, options));
      } else if (this.#hasHead) await nextTurn(this.#handler);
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
    while (this.#ending === undefined) {
      if (spent.chunks >= TURN_CHUNKS_MAX) {
        await this.#pause();
        continue;
      }
      atTurnEnd.add(this.#endTurn);
      // The source of a stream may call `fetch`, which works for this handler.
      chain.owner = this.#handler;
      const chunk = await new Promise<unknown>((resolve, reject) => {
        this.#wake = () => resolve(undefined);
        reader.read().then(resolve, reject);
      });
      if (chunk === undefined) return;
      atTurnEnd.add(resetBudget);
      spent.chunks++;
      await this.#add(typeof chunk === "string" ? host.encode(chunk) : chunk);
    }
  }

  async #add(chunk: unknown): Promise<void> {
    if (!(chunk instanceof Uint8Array))
      throw new TypeError("the body of a Response has a chunk that is no Uint8Array");
    if (this.#streamMs === undefined) return void this.#chunks.push(chunk);
    for (let rest = chunk; rest.length > 0 && this.#ending === undefined;) {
      const free = this.#turnBytesMax - spent.bytes;
      if (free <= 0) {
        await this.#pause();
        continue;
      }
      const piece = rest.subarray(0, free);
      spent.bytes += piece.length + (this.#chunks.length === 0 ? ENVELOPE_BYTES : 0);
      this.#chunks.push(piece);
      atTurnEnd.add(resetBudget).add(this.#endTurn);
      rest = rest.subarray(free);
    }
  }

  #pause(): Promise<void> {
    atTurnEnd.add(this.#endTurn);
    return nextTurn(this.#handler);
  }

  readonly #endTurn = (): void => {
    const handler = this.#handler;
    if (this.#ending !== undefined || handler.outcome.kind !== "pending") return;
    const limitMs = Number(this.#streamMs ?? WHOLE_MS_MAX);
    this.#deadline ??= new Wait(handler, limitMs, false, (error) => {
      if (this.#ending !== undefined) return;
      if (error !== undefined) this.#end({ error });
      else if (this.#streamMs !== undefined) this.#end({});
      else this.#end({ error: new Error(`the body of the Response took more than ${limitMs} ms`) });
    });
    try {
      if (this.#streamMs !== undefined) this.#flush();
    } catch (error) {
      // The turn may belong to another handler, which must not fail.
      this.#end({ error });
    }
  };

  #end(ending: { readonly error?: unknown }): void {
    this.#ending ??= ending;
    this.#deadline?.end();
    this.#wake?.();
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
    this.#chunks = [];
    for (let at = 0; at < bytes.length || !this.#hasHead; at += PART_BYTES_MAX) {
      const options = { performative: PART, ...(!this.#hasHead && this.#headOfStream()) };
      write(this.#handler, draftOf(bytes.subarray(at, at + PART_BYTES_MAX), INFORM, options));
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
