/**
 * Calls between two threads, in both directions. A function returns a promise or an async iterable. An iterable is read only as
 * fast as its caller asks for items. Errors keep their codes.
 */
import type { MessagePort, Worker } from "node:worker_threads";
import { asCaxtonError, CaxtonError, ensureError } from "./errors.ts";

type Request =
  | { readonly kind: "call"; readonly name: string; readonly args: readonly unknown[] }
  /** `of` is the number of the call that has returned the iterable. */
  | { readonly kind: "next" | "end"; readonly of: number };

type SentError = Pick<CaxtonError, "code" | "message" | "findings" | "hint" | "retryAfterMs"> & {
  readonly stack: string | undefined;
};

type Posted = { readonly number: number } & (
  | Request
  | { readonly kind: "value"; readonly value: unknown }
  | { readonly kind: "error"; readonly error: SentError }
);

/** Each function gets a signal after its arguments, which aborts when the caller ends the iteration. */
export type ThreadFunctions = Readonly<Record<string, (...args: never[]) => unknown>>;

export class ThreadCalls {
  readonly #port: MessagePort | Worker;
  readonly #functions: ThreadFunctions;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  readonly #iterations = new Map<number, { items: AsyncIterator<unknown>; end: AbortController }>();
  #number = 0;
  #failure: Error | undefined;

  constructor(port: MessagePort | Worker, functions: ThreadFunctions) {
    this.#port = port;
    this.#functions = functions;
    port.on("message", (message: Posted) => void this.#received(message));
  }

  call<T>(name: string, ...args: unknown[]): Promise<T> {
    return this.#request({ kind: "call", name, args }) as Promise<T>;
  }

  async *iterate<T>(name: string, args: unknown[], signal?: AbortSignal): AsyncGenerator<T> {
    signal?.throwIfAborted();
    // oxlint-disable-next-line caxton/no-list-as-arguments -- the parameters of a function
    const started = this.call(name, ...args);
    const of = this.#number;
    await started;
    const end = (): void => void this.#request({ kind: "end", of }).catch(() => undefined);
    signal?.addEventListener("abort", end);
    try {
      for (;;) {
        signal?.throwIfAborted();
        const next = (await this.#request({ kind: "next", of })) as IteratorResult<T>;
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

  /** Rejects all calls to the other thread, and ends its iterations here. Called when that thread has ended. */
  fail(error: Error): void {
    this.#failure ??= error;
    for (const { reject } of this.#waiting.values()) reject(error);
    this.#waiting.clear();
    for (const of of this.#iterations.keys()) this.#end(of).catch(() => undefined);
  }

  #request(request: Request): Promise<unknown> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const answer = Promise.withResolvers<unknown>();
    this.#post({ ...request, number: ++this.#number });
    this.#waiting.set(this.#number, answer);
    return answer.promise;
  }

  #post(message: Posted): void {
    this.#port.postMessage(message, []);
  }

  async #received(message: Posted): Promise<void> {
    const { number } = message;
    if (message.kind === "value" || message.kind === "error") {
      const answer = this.#waiting.get(number);
      this.#waiting.delete(number);
      if (message.kind === "value") answer?.resolve(message.value);
      else answer?.reject(receivedError(message.error));
      return;
    }
    try {
      this.#post({ kind: "value", number, value: await this.#serve(number, message) });
    } catch (thrown) {
      const { code, message: text, findings, hint, retryAfterMs } = asCaxtonError(thrown);
      const { stack } = ensureError(thrown);
      const error = { code, message: text, findings, hint, retryAfterMs, stack };
      this.#post({ kind: "error", number, error });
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

function receivedError({ code, message, findings, hint, retryAfterMs, stack }: SentError): Error {
  return new CaxtonError(code, message, {
    findings,
    ...(hint !== undefined && { hint }),
    ...(retryAfterMs !== undefined && { retryAfterMs }),
    ...(code === "INTERNAL" && { cause: new Error(stack) }),
  });
}
