/**
 * Keeps the replies to asks whose series has gone on, so that a caller can still repeat them with their ids.
 *
 * Part of ClientIds. The entries use only the space that other ids leave, and no decision about a new message depends on them.
 * When that space is used up, all are dropped and none is kept for a window: a client at that rate should not pay for them.
 */
import { Queue } from "../../../base/collections/queue.ts";
import type { ClientEntry } from "./client-ids.ts";

export class SupersededAsks {
  /** In the order of their numbers within each series. */
  readonly entries = new Map<string, ClientEntry>();
  readonly #order = new Queue<{ key: string; bytes: number; endMs: number }>();
  readonly #windowMs: number;
  #bytes = 0;
  #pausedUntilMs = -Infinity;

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  get(key: string): ClientEntry | undefined {
    return this.entries.size === 0 ? undefined : this.entries.get(key);
  }

  /** Copies the entry, which its series is about to change. */
  keep(entry: ClientEntry, bytes: number, nowMs: number): void {
    if (entry.outcome === undefined || nowMs < this.#pausedUntilMs) return;
    const { key, digest, wantsReply, keptFromMs, frame, outcome } = entry;
    this.entries.set(key, { key, digest, wantsReply, keptFromMs, frame, outcome });
    this.#order.push({ key, bytes, endMs: keptFromMs + this.#windowMs });
    this.#bytes += bytes;
  }

  /** Called with the space that the other ids leave. */
  fit(count: number, bytes: number, nowMs: number): void {
    if (this.#order.length === 0 || (this.#order.length <= count && this.#bytes <= bytes)) return;
    this.entries.clear();
    this.#order.clear();
    this.#bytes = 0;
    this.#pausedUntilMs = nowMs + this.#windowMs;
  }

  expire(nowMs: number): void {
    while ((this.#order.peek()?.endMs ?? Infinity) <= nowMs) {
      const { key, bytes } = this.#order.shift()!;
      this.entries.delete(key);
      this.#bytes -= bytes;
    }
  }

  forgetAll(matches: (key: string) => boolean): void {
    for (const key of this.entries.keys()) if (matches(key)) this.entries.delete(key);
  }
}
