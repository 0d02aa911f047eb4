/**
 * Bidirectional RPC between two threads. A function returns a promise or an async iterable. Iterables have
 * backpressure: they are read only as fast as the caller asks for items. Errors keep their codes.
 */
import type { MessagePort, Worker } from "node:worker_threads";
import { decodeError, type EncodedError, encodeError, ensureError } from "./errors.ts";

type Request =
  | { readonly kind: "call"; readonly name: string; readonly args: readonly unknown[] }
  /** `of` is the number of the call that has returned the iterable. */
  | { readonly kind: "next" | "end"; readonly of: number };

type Posted = { readonly number: number } & (
  | Request
  | { readonly kind: "value"; readonly value: unknown }
  | { readonly kind: "error"; readonly error: EncodedError; readonly stack: string | undefined }
);

/** Each function gets an AbortSignal as an extra last argument. It aborts when the caller ends the iteration. */
type ThreadFunctions<T> = { readonly [N in keyof T]: (...args: never[]) => unknown };
type ItemOf<F> = F extends (...args: never[]) => AsyncIterable<infer T> ? T : never;

/** `Remote` is the table of functions that the other thread serves, without their signals. */
export class ThreadCalls<
  Remote extends ThreadFunctions<Remote>,
  Port extends MessagePort | Worker = MessagePort,
> {
  readonly port: Port;
  readonly #functions: ThreadFunctions<Record<string, unknown>>;
  readonly #encode: (thrown: unknown) => EncodedError;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  readonly #iterations = new Map<number, { items: AsyncIterator<unknown>; end: AbortController }>();
  #number = 0;
  #failure: Error | undefined;

  /** The other thread calls the methods of `functions`. `encode` serializes the errors that they throw. */
  constructor(port: Port, functions: object, encode = encodeError) {
    this.port = port;
    this.#functions = functions as ThreadFunctions<Record<string, unknown>>;
    this.#encode = encode;
    port.on("message", (message: Posted) => void this.#received(message));
  }

  /** Posts the message synchronously. Transfers ownership of the buffers in `transfer`. */
  call<N extends keyof Remote & string>(
    name: N,
    args: Parameters<Remote[N]>,
    transfer?: readonly ArrayBuffer[],
  ): Promise<Awaited<ReturnType<Remote[N]>>> {
    return this.#request({ kind: "call", name, args }, transfer);
  }

  async *iterate<N extends keyof Remote & string>(
    name: N,
    args: Parameters<Remote[N]>,
    signal?: AbortSignal,
  ): AsyncGenerator<ItemOf<Remote[N]>> {
    signal?.throwIfAborted();
    const started = this.#request({ kind: "call", name, args });
    const of = this.#number;
    await started;
    const end = (): void => void this.#request({ kind: "end", of }).catch(() => undefined);
    signal?.addEventListener("abort", end);
    try {
      for (;;) {
        signal?.throwIfAborted();
        const next = await this.#request<IteratorResult<ItemOf<Remote[N]>>>({ kind: "next", of });
        if (next.done === true) return;
        yield next.value;
      }
    } catch (error) {
      throw signal?.aborted === true ? signal.reason : error;
    } finally {
      signal?.removeEventListener("abort", end);
      end();
    }
  }

  /** Called when the other thread has exited. Rejects all calls to it, and ends the iterations that it had open. */
  fail(error: Error): void {
    this.#failure ??= error;
    for (const { reject } of this.#waiting.values()) reject(error);
    this.#waiting.clear();
    for (const of of this.#iterations.keys()) this.#end(of).catch(() => undefined);
  }

  #request<T>(request: Request, transfer?: readonly ArrayBuffer[]): Promise<T> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const answer = Promise.withResolvers<unknown>();
    this.#post({ ...request, number: ++this.#number }, transfer);
    this.#waiting.set(this.#number, answer);
    return answer.promise as Promise<T>;
  }

  #post(message: Posted, transfer: readonly ArrayBuffer[] = []): void {
    this.port.postMessage(message, [...transfer]);
  }

  async #received(message: Posted): Promise<void> {
    const { number } = message;
    if (message.kind === "value" || message.kind === "error") {
      const answer = this.#waiting.get(number);
      this.#waiting.delete(number);
      if (message.kind === "value") answer?.resolve(message.value);
      else {
        const cause = message.error.code === "INTERNAL" ? new Error(message.stack) : undefined;
        answer?.reject(decodeError(message.error, cause));
      }
      return;
    }
    try {
      this.#post({ kind: "value", number, value: await this.#serve(number, message) });
    } catch (thrown) {
      const error = this.#encode(thrown);
      this.#post({ kind: "error", number, error, stack: ensureError(thrown).stack });
    }
  }

  #serve(number: number, request: Request): unknown {
    if (request.kind === "end") return this.#end(request.of);
    if (request.kind !== "call") return this.#iterations.get(request.of)?.items.next();
    const end = new AbortController();
    // oxlint-disable-next-line caxton/no-list-as-arguments -- the parameters of a function
    const result = this.#functions[request.name]!(...([...request.args, end.signal] as never[]));
    if (!isIterable(result)) return result;
    this.#iterations.set(number, { items: result[Symbol.asyncIterator](), end });
    return undefined;
  }

  async #end(of: number): Promise<void> {
    const iteration = this.#iterations.get(of);
    this.#iterations.delete(of);
    iteration?.end.abort();
    await iteration?.items.return?.();
  }
}

function isIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === "object" && value !== null && Symbol.asyncIterator in value;
}
