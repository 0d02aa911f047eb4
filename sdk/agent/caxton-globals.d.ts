/**
 * Global functions and classes that agents can use in addition to those of the language. They return the same values
 * when a turn is replayed.
 */
interface Console {
  debug(...values: unknown[]): void;
  log(...values: unknown[]): void;
  info(...values: unknown[]): void;
  warn(...values: unknown[]): void;
  error(...values: unknown[]): void;
  trace(...values: unknown[]): void;
  dir(value: unknown): void;
  table(data: unknown, columns?: readonly string[]): void;
  group(...values: unknown[]): void;
  groupCollapsed(...values: unknown[]): void;
  groupEnd(): void;
  time(label?: string): void;
  timeLog(label?: string, ...values: unknown[]): void;
  timeEnd(label?: string): void;
  count(label?: string): void;
  countReset(label?: string): void;
  assert(condition?: unknown, ...values: unknown[]): void;
}
declare const console: Console;

/** Sets a durable timer, which fires even if the server crashes in the meantime. */
declare function setTimeout<A extends unknown[]>(
  run: (...args: A) => void,
  ms?: number,
  ...args: A
): number;
declare function setTimeout(run: (_: void) => void, ms?: number): number;
declare function clearTimeout(timer: number | undefined): void;
declare function setInterval<A extends unknown[]>(
  run: (...args: A) => void,
  ms?: number,
  ...args: A
): number;
declare function setInterval(run: (_: void) => void, ms?: number): number;
declare function clearInterval(timer: number | undefined): void;
declare function setImmediate<A extends unknown[]>(run: (...args: A) => void, ...args: A): number;
declare function clearImmediate(timer: number | undefined): void;
declare function queueMicrotask(run: () => void): void;

declare function structuredClone<T>(
  value: T,
  options?: { readonly transfer?: readonly ArrayBuffer[] },
): T;
declare function atob(base64: string): string;
declare function btoa(latin1: string): string;

/** Bytes in an ArrayBuffer or in a view of an ArrayBuffer. */
type BufferSource = ArrayBuffer | ArrayBufferView;

declare class TextEncoder {
  readonly encoding: string;
  encode(text?: string): Uint8Array<ArrayBuffer>;
  encodeInto(text: string, target: Uint8Array): { read: number; written: number };
}
/** Decodes UTF-8, UTF-16 and latin1. */
declare class TextDecoder {
  constructor(label?: string, options?: { fatal?: boolean; ignoreBOM?: boolean });
  readonly encoding: string;
  decode(bytes?: BufferSource, options?: { stream?: boolean }): string;
}

declare class URL {
  constructor(url: string | URL, base?: string | URL);
  static canParse(url: string | URL, base?: string | URL): boolean;
  static parse(url: string | URL, base?: string | URL): URL | null;
  href: string;
  protocol: string;
  username: string;
  password: string;
  host: string;
  hostname: string;
  port: string;
  pathname: string;
  search: string;
  hash: string;
  readonly origin: string;
  readonly searchParams: URLSearchParams;
  toJSON(): string;
}
declare class URLSearchParams implements Iterable<[string, string]> {
  constructor(
    init?: string | URLSearchParams | Readonly<Record<string, string>> | Iterable<[string, string]>,
  );
  readonly size: number;
  append(name: string, value: string): void;
  delete(name: string, value?: string): void;
  get(name: string): string | null;
  getAll(name: string): string[];
  has(name: string, value?: string): boolean;
  set(name: string, value: string): void;
  sort(): void;
  forEach(visit: (value: string, name: string) => void): void;
  entries(): IterableIterator<[string, string]>;
  keys(): IterableIterator<string>;
  values(): IterableIterator<string>;
  [Symbol.iterator](): IterableIterator<[string, string]>;
}

declare class DOMException extends Error {
  constructor(message?: string, name?: string);
  readonly code: number;
}

declare class Event {
  constructor(type: string, options?: { bubbles?: boolean; cancelable?: boolean });
  readonly type: string;
  readonly target: EventTarget | null;
  readonly currentTarget: EventTarget | null;
  readonly defaultPrevented: boolean;
  preventDefault(): void;
  stopImmediatePropagation(): void;
}
declare class CustomEvent<T = unknown> extends Event {
  constructor(type: string, options?: { cancelable?: boolean; detail?: T });
  readonly detail: T;
}
type EventListener = ((event: Event) => void) | { handleEvent(event: Event): void };
interface ListenerOptions {
  readonly capture?: boolean;
  readonly once?: boolean;
  readonly signal?: AbortSignal;
}
declare class EventTarget {
  addEventListener(type: string, run: EventListener, options?: ListenerOptions | boolean): void;
  removeEventListener(type: string, run: EventListener, options?: ListenerOptions | boolean): void;
  /** Calls the listeners. Returns false if a listener called `preventDefault`. */
  dispatchEvent(event: Event): boolean;
}

declare class AbortSignal extends EventTarget {
  private constructor();
  static abort(reason?: unknown): AbortSignal;
  /** Returns a signal that aborts after the delay. The timer is durable. */
  static timeout(ms: number): AbortSignal;
  static any(signals: Iterable<AbortSignal>): AbortSignal;
  readonly aborted: boolean;
  readonly reason: any;
  onabort: ((event: Event) => void) | null;
  throwIfAborted(): void;
}
declare class AbortController {
  readonly signal: AbortSignal;
  abort(reason?: unknown): void;
}

/** A secret key for HMAC. */
declare class CryptoKey {
  private constructor();
  readonly algorithm: object;
  readonly extractable: boolean;
  readonly usages: readonly string[];
}
interface HmacAlgorithm {
  readonly name: "HMAC";
  readonly hash: string | { readonly name: string };
}
declare const crypto: {
  randomUUID(): string;
  getRandomValues<T extends ArrayBufferView>(array: T): T;
  /** Functions for digests (SHA-1, SHA-256, SHA-384, SHA-512) and HMAC. */
  readonly subtle: {
    digest(algorithm: string | { readonly name: string }, data: BufferSource): Promise<ArrayBuffer>;
    importKey(
      format: "raw" | "jwk",
      key: BufferSource | object,
      algorithm: HmacAlgorithm,
      extractable: boolean,
      usages: readonly ("sign" | "verify")[],
    ): Promise<CryptoKey>;
    sign(
      algorithm: "HMAC" | HmacAlgorithm,
      key: CryptoKey,
      data: BufferSource,
    ): Promise<ArrayBuffer>;
    verify(
      algorithm: "HMAC" | HmacAlgorithm,
      key: CryptoKey,
      signature: BufferSource,
      data: BufferSource,
    ): Promise<boolean>;
  };
};

/** A clock in milliseconds. Like `Date`, it does not advance within a turn. */
declare const performance: { now(): number };
declare const navigator: { readonly userAgent: string; readonly language: string };

declare class Headers implements Iterable<[string, string]> {
  constructor(init?: Headers | Readonly<Record<string, string>> | Iterable<[string, string]>);
  append(name: string, value: string): void;
  delete(name: string): void;
  get(name: string): string | null;
  getSetCookie(): string[];
  has(name: string): boolean;
  set(name: string, value: string): void;
  forEach(visit: (value: string, name: string) => void): void;
  [Symbol.iterator](): IterableIterator<[string, string]>;
}
interface Body {
  readonly headers: Headers;
  readonly body: ReadableStream<Uint8Array> | null;
  readonly bodyUsed: boolean;
  arrayBuffer(): Promise<ArrayBuffer>;
  blob(): Promise<Blob>;
  bytes(): Promise<Uint8Array<ArrayBuffer>>;
  formData(): Promise<FormData>;
  json(): Promise<any>;
  text(): Promise<string>;
}
type BodyInit =
  | string
  | BufferSource
  | Blob
  | URLSearchParams
  | ReadableStream<Uint8Array>
  | AsyncIterable<Uint8Array | string>;
type HeadersInit = ConstructorParameters<typeof Headers>[0];
interface RequestInit {
  readonly method?: string;
  readonly headers?: HeadersInit;
  readonly body?: BodyInit | null;
  readonly signal?: AbortSignal | null;
  /** With `manual`, the response is the redirect itself. Default: `follow`. */
  readonly redirect?: "follow" | "manual" | "error";
}
interface Request extends Body {
  readonly url: string;
  readonly method: string;
  /** In a request that the agent gets, it is aborted when the time for a streamed response is over. */
  readonly signal: AbortSignal;
  readonly redirect: "follow" | "manual" | "error";
  clone(): Request;
}
declare const Request: new (input: string | URL | Request, init?: RequestInit) => Request;
interface ResponseInit {
  readonly status?: number;
  readonly statusText?: string;
  readonly headers?: HeadersInit;
}
interface Response extends Body {
  /** URL after redirects. */
  readonly url: string;
  readonly redirected: boolean;
  readonly status: number;
  readonly statusText: string;
  readonly ok: boolean;
  clone(): Response;
}
/**
 * Calls an HTTP server. The manifest must allow the URL in `spec.egress`. The call survives a crash of the node. If it is
 * unknown whether the server has handled a request, rejects with an error whose `code` is `OUTCOME_UNKNOWN`.
 */
declare function fetch(input: string | URL | Request, init?: RequestInit): Promise<Response>;

declare const Response: {
  new (body?: BodyInit | null, init?: ResponseInit): Response;
  json(data: unknown, init?: ResponseInit): Response;
  redirect(url: string | URL, status?: number): Response;
};

declare class Blob {
  constructor(parts?: Iterable<string | BufferSource | Blob>, options?: { type?: string });
  readonly size: number;
  readonly type: string;
  arrayBuffer(): Promise<ArrayBuffer>;
  bytes(): Promise<Uint8Array<ArrayBuffer>>;
  slice(start?: number, end?: number, type?: string): Blob;
  stream(): ReadableStream<Uint8Array>;
  text(): Promise<string>;
}
declare class File extends Blob {
  constructor(
    parts: Iterable<string | BufferSource | Blob>,
    name: string,
    options?: { type?: string; lastModified?: number },
  );
  readonly name: string;
  readonly lastModified: number;
}
declare class FormData implements Iterable<[string, string | File]> {
  append(name: string, value: string | Blob, fileName?: string): void;
  delete(name: string): void;
  get(name: string): string | File | null;
  getAll(name: string): (string | File)[];
  has(name: string): boolean;
  set(name: string, value: string | Blob, fileName?: string): void;
  [Symbol.iterator](): IterableIterator<[string, string | File]>;
}

interface ReadableStreamController<T> {
  enqueue(chunk: T): void;
  close(): void;
  error(reason?: unknown): void;
}
declare class ReadableStream<T = any> implements AsyncIterable<T> {
  constructor(source?: {
    start?(controller: ReadableStreamController<T>): void | PromiseLike<void>;
    pull?(controller: ReadableStreamController<T>): void | PromiseLike<void>;
    cancel?(reason?: unknown): void | PromiseLike<void>;
  });
  readonly locked: boolean;
  cancel(reason?: unknown): Promise<void>;
  getReader(): {
    read(): Promise<{ done: false; value: T } | { done: true; value?: undefined }>;
    cancel(reason?: unknown): Promise<void>;
    releaseLock(): void;
  };
  pipeThrough<U>(pair: {
    readable: ReadableStream<U>;
    writable: WritableStream<T>;
  }): ReadableStream<U>;
  pipeTo(target: WritableStream<T>): Promise<void>;
  tee(): [ReadableStream<T>, ReadableStream<T>];
  [Symbol.asyncIterator](): AsyncIterableIterator<T>;
}
declare class WritableStream<T = any> {
  constructor(sink?: {
    write?(chunk: T): void | PromiseLike<void>;
    close?(): void | PromiseLike<void>;
    abort?(reason?: unknown): void | PromiseLike<void>;
  });
  readonly locked: boolean;
  abort(reason?: unknown): Promise<void>;
  close(): Promise<void>;
  getWriter(): { write(chunk: T): Promise<void>; close(): Promise<void>; releaseLock(): void };
}
declare class TransformStream<I = any, O = any> {
  constructor(transformer?: {
    transform?(chunk: I, controller: { enqueue(chunk: O): void }): void | PromiseLike<void>;
    flush?(controller: { enqueue(chunk: O): void }): void | PromiseLike<void>;
  });
  readonly readable: ReadableStream<O>;
  readonly writable: WritableStream<I>;
}
declare class TextEncoderStream extends TransformStream<string, Uint8Array> {}
declare class TextDecoderStream extends TransformStream<Uint8Array, string> {
  constructor(label?: string, options?: { fatal?: boolean; ignoreBOM?: boolean });
}
