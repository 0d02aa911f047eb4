/**
 * Limits the memory of the results whose pieces are arriving at this node.
 *
 * Owns the order of these results. When they fill limits.receivingBytesMax, all but the oldest wait. Refusing the largest instead, as
 * for requests, would restart the result that is nearest to its end, and none might ever arrive.
 */
import type { LiveConfig } from "../../base/config/live-config.ts";
import { overloaded } from "../../base/errors.ts";

/** Multiple of the limit at which no further result may begin. Each waiting result holds at least one piece. */
const REFUSING_FACTOR = 2;

/** A stream that holds the pieces of one result. */
export interface ResultHolder {
  /** Called when `mustWait` may have become false. */
  spaceFreed(): void;
}

export class ResultSpace {
  readonly #config: LiveConfig;
  /** Bytes by holder, oldest first. */
  readonly #held = new Map<ResultHolder, number>();
  #bytes = 0;

  constructor(config: LiveConfig) {
    this.#config = config;
  }

  /** Throws OVERLOADED for a first piece if too many results wait. */
  add(holder: ResultHolder, bytes: number): void {
    const before = this.#held.get(holder);
    const isCrowded = this.#isContended() && this.#bytes >= REFUSING_FACTOR * this.#bytesMax;
    if (before === undefined && isCrowded)
      throw overloaded("Too many results of tasks wait for space (limits.receivingBytesMax).");
    this.#held.set(holder, (before ?? 0) + bytes);
    this.#bytes += bytes;
  }

  free(holder: ResultHolder): void {
    this.#bytes -= this.#held.get(holder) ?? 0;
    if (this.#held.delete(holder)) for (const other of [...this.#held.keys()]) other.spaceFreed();
  }

  mustWait(holder: ResultHolder): boolean {
    return this.#isContended() && this.#held.has(holder) && !this.isAwaited(holder);
  }

  /** Whether other results wait for this one. */
  isAwaited(holder: ResultHolder): boolean {
    return this.#isContended() && this.#held.keys().next().value === holder;
  }

  #isContended(): boolean {
    return this.#held.size > 1 && this.#bytes >= this.#bytesMax;
  }

  get #bytesMax(): number {
    return this.#config.current.limits.receivingBytesMax;
  }
}
