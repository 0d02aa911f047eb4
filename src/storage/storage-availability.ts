/**
 * Tracks whether the storage servers are reachable, and rejects requests during long outages.
 *
 * Owns the start time of the current outage. Outages are reported by the NATS connection, and by a log whose appends
 * get no answer.
 * 1. Requests wait during the first `longMs` of an outage. After that, waiting and new requests are rejected.
 * 2. When the servers are reachable again, requests are accepted at once.
 */
import { CaxtonError } from "../base/errors.ts";

/** Time after which an outage counts as long, and waiting requests are rejected. */
const LONG_MS = 5000;
/** Time until a long outage of replicated streams. Their servers need up to 12 s to elect leaders, and callers wait for that. */
export const REPLICATED_LONG_MS = 15_000;
const RETRY_AFTER_MS = 1000;

export class StorageAvailability {
  readonly #longMs: number;
  readonly #listeners: ((refusal: CaxtonError) => void)[] = [];
  readonly #reporters = new Set<string>();
  #since: number | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** True from the node's start until its own nats-server has caught up. Requests are accepted, but the node is not ready. */
  isCopyIncomplete = false;

  constructor(longMs = LONG_MS) {
    this.#longMs = longMs;
  }

  /** Adds a listener, which is called once in each outage that lasts for `longMs`. */
  onLongOutage(listener: (refusal: CaxtonError) => void): void {
    this.#listeners.push(listener);
  }

  markUnreachable(reporter: string): void {
    this.#reporters.add(reporter);
    if (this.#since !== undefined) return;
    this.#since = performance.now();
    this.#timer = setTimeout(() => {
      const refusal = this.#refusal();
      for (const listener of this.#listeners) listener(refusal);
    }, this.#longMs).unref();
  }

  markReachable(reporter: string): void {
    this.#reporters.delete(reporter);
    if (this.#reporters.size > 0) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#since = undefined;
  }

  /** Describes the outage for the node's status. Undefined while the servers are reachable. */
  get reason(): string | undefined {
    return this.#since === undefined ? undefined : `nats unreachable for ${this.#unreachableS()} s`;
  }

  /** Error for new requests during a long outage. Undefined at all other times. */
  get refusal(): CaxtonError | undefined {
    if (this.#since === undefined) return undefined;
    return performance.now() - this.#since < this.#longMs ? undefined : this.#refusal();
  }

  #refusal(): CaxtonError {
    const text = `The NATS servers have been unreachable for ${this.#unreachableS()} s. Messages sent since then may or may not have been accepted.`;
    return new CaxtonError("STORAGE_UNAVAILABLE", text, { retryAfterMs: RETRY_AFTER_MS });
  }

  #unreachableS(): number {
    return Math.floor((performance.now() - (this.#since ?? performance.now())) / 1000);
  }
}
