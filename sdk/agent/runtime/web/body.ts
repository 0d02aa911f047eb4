/** The content that requests and responses have in common. */
import { openCharacterBytes } from "../../../../src/actors/message/http-parts.ts";
import { runFor } from "../cancellation.ts";
import { chain, chainHandler, isInTurn } from "../handlers.ts";
import { host } from "../host.ts";
import {
  Blob,
  FormData,
  bytesOf,
  contentOf,
  joined,
  newStream,
  streamOf,
  withoutBom,
} from "./blob.ts";
import { type ChunkReader, untilClean } from "./chunk-reader.ts";
import { Headers, valuesOf } from "./headers.ts";
import { type Bytes, chunkBytes, type Client, LongBody, whole } from "./http-call.ts";
import { formOf, multipart, parametersOf } from "./multipart.ts";
import { READABLE } from "./streams/keys.ts";
import type { Readable } from "./streams/readable.ts";
import { URLSearchParams } from "./url-search-params.ts";

type Stream = ReadableStream<Uint8Array>;

export const TEXT_TYPE = "text/plain;charset=UTF-8";
export const JSON_TYPE = "application/json";
const FORM = "application/x-www-form-urlencoded";

/** Bytes that nothing changes any more. A body takes them without a copy, because an upload may be large. */
export class OwnBytes {
  readonly bytes: Bytes;

  constructor(bytes: Bytes) {
    this.bytes = bytes;
  }
}

/** Uses up a body. Returns its bytes if they are all there, and otherwise a reader that passes on each chunk at once. */
export let takeContent: (body: Body) => Uint8Array | ChunkReader;

/** Signals of requests and responses. Each read rejects after an abort, also if the content has arrived. */
export const signals = new WeakMap<Body, AbortSignal>();

const iterableStreams = new WeakSet<Stream>();

/** The content of a request or response. It can be read only once. */
export class Body {
  readonly headers: Headers;
  #content: Bytes | Blob | LongBody | Stream | undefined;
  #stream: Stream | undefined;
  #isUsed = false;

  constructor(source: unknown, headers: unknown) {
    this.headers = new Headers(headers ?? undefined);
    if (source === undefined || source === null) return;
    if (typeof source === "string") {
      const values = valuesOf(this.headers);
      if (!values.has("content-type")) values.set("content-type", [TEXT_TYPE]);
      this.#content = host.encode(source) as Bytes;
      return;
    }
    if (source instanceof OwnBytes) {
      this.#content = source.bytes;
      return;
    }
    const content = source instanceof FormData ? multipart(source) : source;
    const type = typeOf(content);
    if (type !== "" && !this.headers.has("content-type")) this.headers.set("content-type", type);
    if (content instanceof Blob || content instanceof LongBody) this.#content = content;
    else if (typeof content !== "object") this.#content = bytesOf(content);
    else if ("getReader" in content) this.#content = content as Stream;
    else if (Symbol.asyncIterator in content)
      this.#content = streamFrom(content as AsyncIterable<Bytes>);
    else this.#content = bytesOf(content);
  }

  get body(): Stream | null {
    const content = this.#content;
    if (content === undefined) return null;
    if (this.#stream !== undefined) return this.#stream;
    // A reader may transfer the chunk's buffer, so the chunk must not share it with the message of a request.
    if (content instanceof Uint8Array)
      this.#stream = abortableStream(whole([content]), signals.get(this));
    else this.#stream = "getReader" in content ? content : content.stream();
    // A second reader would take what is left for the whole content.
    if (this.#isUsed && !this.#stream.locked) this.#stream.getReader();
    return this.#stream;
  }

  get bodyUsed(): boolean {
    const content = this.#stream ?? this.#content;
    if (this.#isUsed || content === undefined || content instanceof Uint8Array) return this.#isUsed;
    // A package may bring its own streams, which are usually those of web-streams-polyfill.
    const stream = content as { locked?: boolean; _disturbed?: boolean; [READABLE]?: Readable };
    return stream.locked === true || (stream[READABLE]?.isDisturbed ?? stream._disturbed) === true;
  }

  /** Reads the content. A body that is still arriving comes in parts. */
  parts(client?: Client): readonly Bytes[] | AsyncGenerator<Bytes> {
    if (this.bodyUsed) throw new TypeError("Body is unusable: Body has already been read");
    const content = this.#stream ?? this.#content;
    if (content === undefined) return [];
    this.#isUsed = true;
    const signal = signals.get(this);
    signal?.throwIfAborted();
    if (content instanceof Uint8Array) return [content];
    return content instanceof LongBody ? content.parts(client) : partsOf(content, signal);
  }

  bytes(): Promise<Bytes> {
    // Copies a stream's chunk, because its source or a clone may still hold it.
    return this.#read(this.#content !== undefined && "getReader" in this.#content ? joined : whole);
  }

  async #read(join: typeof whole, client?: Client): Promise<Bytes> {
    const source = this.parts(client);
    return join(Array.isArray(source) ? source : await collected(source));
  }

  /** Implements `pipe` of the context. */
  async piped(client: Client): Promise<string> {
    if (this.#content instanceof LongBody && this.#stream === undefined)
      return host.decode(await this.#read(viewOf, client));
    const texts: string[] = [];
    const write = (bytes: Bytes): void => {
      if (bytes.length === 0) return;
      texts.push(host.decode(bytes));
      client.write(texts.at(-1)!);
    };
    let open = new Uint8Array();
    // The program's own streams may cut a character.
    for await (const part of this.parts()) {
      const bytes = joined([open, part]);
      const end = bytes.length - openCharacterBytes(bytes);
      write(bytes.subarray(0, end));
      open = bytes.slice(end);
    }
    write(open);
    return texts.join("");
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return (await this.bytes()).buffer;
  }

  async blob(): Promise<Blob> {
    return new Blob([await this.bytes()], { type: this.headers.get("content-type") ?? "" });
  }

  async text(): Promise<string> {
    const source = this.parts();
    return textOf(Array.isArray(source) ? source : await collected(source));
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }

  async formData(): Promise<FormData> {
    const type = this.headers.get("content-type") ?? "";
    const essence = type.split(";", 1)[0]!.trim().toLowerCase();
    const boundary = parametersOf(type).get("boundary");
    if (essence === "multipart/form-data" && boundary !== undefined)
      return formOf(await this.bytes(), boundary);
    if (essence !== FORM) throw new TypeError(`A form of type "${type}" can't be read`);
    const form = new FormData();
    for (const [name, value] of new URLSearchParams(await this.text())) form.append(name, value);
    return form;
  }

  /**
   * Returns the content for a second body. Throws if the content was already read. Except for a clone, both bodies share an async
   * iterable, and the first reader gets it: an unread branch would keep all chunks, and keep a generator from ending.
   * Other streams are teed, unlike in Node.js, because released programs may send such a request again.
   */
  protected copy(isClone: boolean): unknown {
    if (this.bodyUsed) throw new TypeError("Body is unusable: Body has already been read");
    const source = this.#stream ?? this.#content;
    if (source === undefined || source instanceof Uint8Array || source instanceof Blob)
      return source;
    const stream = this.body!;
    if (!isClone && iterableStreams.has(stream)) return stream;
    const [mine, other] = stream.tee();
    this.#content = this.#stream = mine;
    return other;
  }

  static {
    takeContent = (body) => {
      if (body.bodyUsed) throw new TypeError("the body of the Response has already been read");
      const content = body.#stream ?? body.#content;
      if (content === undefined) return new Uint8Array();
      body.#isUsed = true;
      if (content instanceof Uint8Array) return content;
      if (content instanceof Blob) return contentOf(content);
      return content instanceof LongBody ? content.reader() : readerOf(content);
    };
  }
}

/** Gives bytes that nothing else references, as Node.js does, because a generator may refill its buffer. */
function streamFrom(source: AsyncIterable<unknown>): Stream {
  const steps = source[Symbol.asyncIterator]();
  let isCancelled = false;
  const stream = newStream({
    // `then` restores the owner. The runtime's own `await` would not.
    pull: (controller) =>
      Promise.resolve(steps.next()).then(({ done, value }: IteratorResult<unknown, unknown>) => {
        if (isCancelled) return;
        if (done) controller.close();
        else controller.enqueue(ownChunk(value) as Bytes);
      }),
    async cancel(reason) {
      isCancelled = true;
      await steps.return?.(reason);
    },
  });
  iterableStreams.add(stream);
  return stream;
}

/** Leaves a bad chunk to the reader, which then ends the source. */
function ownChunk(chunk: unknown): unknown {
  if (chunk instanceof Uint8Array) return new Uint8Array(chunk);
  return typeof chunk === "string" ? host.encode(chunk) : chunk;
}

/** Locks the stream. Its source is cancelled for the owner of the code that calls `cancel`. */
function readerOf(stream: Stream): ChunkReader {
  const reader = stream.getReader();
  const isOfIterable = iterableStreams.has(stream);
  return {
    lendsChunks: !isOfIterable,
    read: reader.read.bind(reader),
    cancel: (reason) => {
      // This empty job restores the owner. A paused generator begins its `finally` in the next job.
      void Promise.resolve().then(() => undefined);
      const cleanup = reader.cancel(reason).catch(() => undefined);
      // Other streams may never finish: the branch of a tee waits for the other branch.
      return isOfIterable ? cleanup : undefined;
    },
  };
}

async function collected(source: Iterable<Bytes> | AsyncIterable<Bytes>): Promise<Bytes[]> {
  const parts: Bytes[] = [];
  for await (const part of source) parts.push(part);
  return parts;
}

function textOf(parts: readonly Bytes[]): string {
  return withoutBom(host.decode(viewOf(parts)));
}

/** Unlike `whole`, returns a single part without a copy also if its buffer has other data, as that of a request has. */
function viewOf(parts: readonly Bytes[]): Bytes {
  return parts.length === 1 ? parts[0]! : joined(parts);
}

function abortableStream(content: Bytes, signal: AbortSignal | undefined): Stream {
  if (signal === undefined || content.length === 0) return streamOf(content);
  const pull = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    signal.throwIfAborted();
    controller.enqueue(content);
    controller.close();
  };
  return newStream({ pull });
}

async function* partsOf(
  content: Blob | Stream,
  signal: AbortSignal | undefined,
): AsyncGenerator<Bytes> {
  if (content instanceof Blob) {
    yield await content.bytes();
    return;
  }
  const reader = readerOf(content);
  // The runtime's own `await` restores no owner, and a read may run the stream's source.
  const { owner } = chain;
  const handler = isInTurn() ? chainHandler() : undefined;
  let state: "reading" | "paused" | "ended" = "reading";
  let cleanup: Promise<void> | undefined;
  // Also ends a read for which the stream has nothing yet. Another handler may call it, by an abort.
  const cancel = (): void => {
    if (state === "ended") return;
    const caller = chain.owner;
    runFor(owner);
    const cancelled = reader.cancel(signal?.reason);
    chain.owner = caller;
    if (state === "paused") cleanup = cancelled;
    state = "ended";
  };
  signal?.addEventListener("abort", cancel);
  try {
    for (;;) {
      signal?.throwIfAborted();
      runFor(owner);
      state = "reading";
      const { done, value } = await reader.read();
      signal?.throwIfAborted();
      state = done ? "ended" : "paused";
      if (done) return;
      yield chunkBytes(value);
    }
  } finally {
    signal?.removeEventListener("abort", cancel);
    // Lets the source clean up after a bad chunk, or a failed upload.
    cancel();
    if (cleanup !== undefined && handler !== undefined) await untilClean(handler, cleanup);
  }
}

function typeOf(content: unknown): string {
  if (content instanceof URLSearchParams) return `${FORM};charset=UTF-8`;
  return content instanceof Blob ? content.type : "";
}
