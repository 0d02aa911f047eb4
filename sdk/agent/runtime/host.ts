/**
 * The functions that the host offers to the runtime. The host adds them to the global object before the program runs.
 * This file removes them from the global object, so that agents can use the host only through their context.
 */
export interface HostFunctions {
  /** Sends a message. `codes` has the format of `Draft.codes`. */
  send(to: string, codes: number, content: string | Uint8Array, extensions?: Uint8Array): void;
  /** Sends a message that wants a reply. Returns the number of the ask. */
  ask(
    to: string,
    codes: number,
    content: string | Uint8Array,
    extensions: Uint8Array | undefined,
    timeoutMs: number,
  ): number;
  /**
   * Replies to the handler's message. Returns the reason if the reply is refused, otherwise undefined. If a reply of
   * the turn's own handler is refused, the turn fails.
   */
  reply(
    to: "",
    codes: number,
    content: string | Uint8Array,
    extensions?: Uint8Array,
  ): string | undefined;
  stateGet(key: string): Uint8Array | undefined;
  statePut(key: string, value: Uint8Array): void;
  stateDelete(key: string): void;
  /** Returns the keys with this prefix. The result contains the length of each key as a u16, followed by the key. */
  stateList(prefix: string): Uint8Array;
  emit(topic: string, content: Uint8Array): void;
  /**
   * Sets a timer. `everyMs` is 0 if the timer fires once. `isOfActor` is 1 if the timer continues after the handler
   * that set it has ended.
   */
  timerSet(id: number, delayMs: number, everyMs: number, isOfActor: 0 | 1): void;
  timerCancel(id: number): void;
  destroy(): void;
  log(level: number, text: string): void;
  now(): number;
  random(): number;
  config(name: string): string | undefined;
  /** Returns 1 if the flag is true, 0 if it is false, and -1 if the flag does not exist. */
  flag(name: string): number;
  self(): string;
  encode(text: string): Uint8Array;
  decode(utf8: Uint8Array): string;
  /** Fails the turn with this error. */
  fail(error: unknown): never;
  /** Returns the number of the handler that the turn belongs to. */
  ownHandler(): number;
  /**
   * Assigns the next effects to this handler, which is the turn's own or another open handler. Returns 0 if the handler
   * is not open.
   */
  actFor(handler: number): 0 | 1;
  /** Sends a part of the handler's reply. */
  write(to: "", codes: number, content: string | Uint8Array, extensions?: Uint8Array): void;
  /** Returns the path of the URL at which somebody outside can reply to an ask. */
  eventPath(ask: number): string;
  /** Ends an open handler that is not the turn's own. The handler has failed if there is a second argument. */
  endHandler(handler: number, error?: unknown): void;
  /** Returns the next part of the state that is being imported. It is empty at the end. */
  carried(): Uint8Array;
  /** Returns 0 for a pending promise, 1 for a fulfilled one, and 2 for a rejected one. */
  promiseState(promise: Promise<unknown>): number;
  promiseResult(promise: Promise<unknown>): unknown;
  /** Runs a part of the runtime, which is given as compressed bytecode in Base64, and returns its value. */
  evaluate(code: string): unknown;
  /** Frees objects that only reference each other, before the next object is created. Nodes have it from cluster version 5. */
  collectGarbage(): void;
  /** Registers the functions that the host calls. */
  serve(
    deliver: (message: Uint8Array) => void,
    settle: () => number,
    exportState: (request?: Uint8Array) => Uint8Array | undefined,
    importState: (bytes: Uint8Array) => boolean | Uint8Array,
    rejected: (promise: unknown, ...reason: unknown[]) => void,
  ): void;
  /**
   * Returns the parts of a URL, one per line, in the order that web/url.ts defines. Returns undefined if the URL is
   * invalid. `base` is "" if there is no base URL.
   */
  parseUrl(url: string, base: string): string | undefined;
  /** Sets one part of a URL. Returns all parts of the new URL, in the format of `parseUrl`. */
  changeUrl(url: string, part: string, value: string): string;
  /** Returns the digest of the data. `algorithm` is a name such as SHA-256. */
  digest(algorithm: string, data: Uint8Array): Uint8Array<ArrayBuffer>;
  /**
   * Compares two texts for sorting. `rules` has the language, the sensitivity and flags: see web/intl/collator.ts.
   * Without `rules`, the order of `localeCompare` without arguments applies.
   */
  compare(a: string, b: string, rules?: string): number;
  /** Fills `results` like the host call of this name, and has its result. Nodes have it from cluster version 7. */
  nearest(
    query: Float32Array,
    vectors: Float32Array | readonly Float32Array[],
    results: Uint8Array,
    dimensions: number,
    count: number,
    metric: number,
  ): number;
}

const NAME = "__caxtonHost";

export const host = Reflect.get(globalThis, NAME) as HostFunctions;
Reflect.deleteProperty(globalThis, NAME);
