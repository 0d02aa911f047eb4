/**
 * Keeps the message ids that expire while a partition is behind with the send stream. A duplicate that the stream has stored in time
 * may be read much later. Nothing here is logged, so it is lost when the partition is closed.
 */
import { type ClientMessage, erasedKeyOf } from "../state/client-message.ts";

interface ExpiredId extends ClientMessage {
  /** End of the window, in seconds since 1970. */
  readonly expiredS: number;
}

/** The newest ids are kept: at least this many, and at most twice as many. */
const GENERATION_IDS_MAX = 100_000;

export class ExpiredIds {
  #newer = new Map<string, ExpiredId>();
  #older = new Map<string, ExpiredId>();

  get isEmpty(): boolean {
    return this.#newer.size === 0;
  }

  add({ key, digest, wantsReply }: ClientMessage, endMs: number): void {
    if (this.#newer.size >= GENERATION_IDS_MAX) {
      this.#older = this.#newer;
      this.#newer = new Map();
    }
    this.#newer.set(key, { key, digest, wantsReply, expiredS: endMs / 1000 });
  }

  /** Returns the earlier message with this key, if its id had not expired when the stream stored the later one. */
  get(key: string, storedS: number): ClientMessage | undefined {
    if (this.isEmpty) return undefined;
    const find = (form: string): ExpiredId | undefined =>
      this.#newer.get(form) ?? this.#older.get(form);
    const found = find(key) ?? find(erasedKeyOf(key));
    return found !== undefined && storedS <= found.expiredS ? found : undefined;
  }

  clear(): void {
    this.#older.clear();
    this.#newer.clear();
  }
}
