/**
 * Decides when a chain is written. Callers that arrive during a write share the next one.
 *
 * Owns the timer of the next write and the callers that wait for it.
 * 1. At most one write is in flight. A failed write is repeated until it succeeds.
 * 2. Writes take only a share of the time, because the embedded engine writes records on the main thread, and both engines
 *    use the disk that commits messages.
 */
import { asCaxtonError, type CaxtonError } from "../../base/errors.ts";

/** Idle time that a chain can save up for a burst of writes. */
const SAVED_MS_MAX = 5000;
const RETRY_MS = 250;

export interface Pace {
  readonly timeShare: number;
  readonly delayMsMin: number;
  readonly delayMsMax: number;
}

export class GroupCommit {
  /** Error of the last write. Undefined if it succeeded. */
  failure: CaxtonError | undefined;
  readonly #write: () => Promise<void>;
  readonly #pace: Pace;
  readonly #onFailure: (error: CaxtonError) => void;
  /** Gets the outcome of the write that has not begun yet. */
  #next: PromiseWithResolvers<CaxtonError | undefined> | undefined;
  #running: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #dueAt = -Infinity;
  #isStopped = false;

  /** `onFailure` is called for the first failed write in a row. */
  constructor(write: () => Promise<void>, pace: Pace, onFailure: (error: CaxtonError) => void) {
    this.#write = write;
    this.#pace = pace;
    this.#onFailure = onFailure;
  }

  /** Requests a write that begins after this call. Resolves when it has ended: with its error, if it failed. */
  request(): Promise<CaxtonError | undefined> {
    if (this.#next === undefined) {
      this.#next = Promise.withResolvers();
      if (this.#running === undefined) this.#schedule();
    }
    return this.#next.promise;
  }

  /** Makes the requested write at once, and no more after it. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    await this.#running;
    if (this.#next !== undefined) await this.#run();
  }

  #schedule(): void {
    if (this.#isStopped) return;
    const { delayMsMin, delayMsMax } = this.#pace;
    const pacedMs = Math.min(delayMsMax, this.#dueAt - performance.now());
    const delayMs = Math.max(pacedMs, this.failure === undefined ? delayMsMin : RETRY_MS);
    this.#timer = setTimeout(() => void (this.#running = this.#run()), delayMs).unref();
  }

  async #run(): Promise<void> {
    const { resolve } = this.#next!;
    this.#next = undefined;
    const startedAt = performance.now();
    const failure = await this.#write().then(() => undefined, asCaxtonError);
    const now = performance.now();
    const dueAt =
      Math.max(this.#dueAt, startedAt - SAVED_MS_MAX) + (now - startedAt) / this.#pace.timeShare;
    this.#dueAt = Math.min(dueAt, now + this.#pace.delayMsMax);
    if (failure !== undefined && this.failure === undefined) this.#onFailure(failure);
    this.failure = failure;
    this.#running = undefined;
    if (failure !== undefined) this.#next ??= Promise.withResolvers();
    if (this.#next !== undefined) this.#schedule();
    resolve(failure);
  }
}
