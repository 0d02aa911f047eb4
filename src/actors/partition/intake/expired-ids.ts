/**
 * Keeps the message ids that expire while a partition is behind with the send stream. A repeat that the stream has stored in time
 * may be read much later. Nothing here is logged, so it is lost when the partition is closed.
 */
import type { ClientMessage } from "../state/client-message.ts";

interface ExpiredId extends ClientMessage {
  /** Seconds since 1970. */
  readonly expiredS: number;
}

/** The newest ids are kept: at least this many, and at most twice as many. */
const GENERATION_IDS_MAX = 100_000;

export class ExpiredIds {
  #newer = new Map<string, ExpiredId>();
  #older = new Map<string, ExpiredId>();

  add({ key, digest, wantsReply }: ClientMessage, nowMs: number): void {
    if (this.#newer.size >= GENERATION_IDS_MAX) {
      this.#older = this.#newer;
      this.#newer = new Map();
    }
    this.#newer.set(key, { key, digest, wantsReply, expiredS: nowMs / 1000 });
  }

  /** Returns the earlier message with this key, if its id had not expired when the stream stored the later one. */
  get(key: string, storedS: number): ClientMessage | undefined {
    if (this.#newer.size === 0) return undefined;
    const found = this.#newer.get(key) ?? this.#older.get(key);
    return found !== undefined && storedS <= found.expiredS ? found : undefined;
  }

  clear(): void {
    if (this.#newer.size === 0) return;
    this.#older.clear();
    this.#newer.clear();
  }
}
