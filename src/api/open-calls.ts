/**
 * Owns the open calls of gRPC and REST, so that the node can end them. A call is removed when it is answered or ended,
 * so no call is ended twice.
 */
import type { CaxtonError } from "../base/errors.ts";
import { nodeIsStopping } from "./request.ts";

export interface OpenCall {
  /** True for a stream, which lasts until one side ends it. Other calls end with their answer. */
  readonly isStream: boolean;
  /** Answers the call with an error. */
  end(error: CaxtonError): void;
}

export class OpenCalls {
  readonly #calls = new Set<OpenCall>();
  #isDraining = false;
  #drained = (): void => undefined;

  /** True from the moment the node stops. */
  get isDraining(): boolean {
    return this.#isDraining;
  }

  add(call: OpenCall): void {
    this.#calls.add(call);
  }

  remove(call: OpenCall): void {
    this.#calls.delete(call);
    if (this.#calls.size === 0) this.#drained();
  }

  /** Resolves with the answer to a call. Rejects if the node stops and the answer takes too long. */
  untilStopped<T>(answer: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const call = { isStream: false, end: reject };
      this.add(call);
      answer.then(resolve, reject).finally(() => this.remove(call));
    });
  }

  /** Ends streams at once, and other calls after `afterMs`. Resolves when no call is open. */
  drain(afterMs: number): Promise<void> {
    this.#isDraining = true;
    for (const call of this.#calls) if (call.isStream) this.#end(call, nodeIsStopping());
    setTimeout(() => {
      for (const call of this.#calls) this.#end(call, nodeIsStopping());
    }, afterMs).unref();
    if (this.#calls.size === 0) return Promise.resolve();
    return new Promise((resolve) => (this.#drained = resolve));
  }

  #end(call: OpenCall, error: CaxtonError): void {
    this.remove(call);
    call.end(error);
  }
}
