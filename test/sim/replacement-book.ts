/** Reads the reverts and forks in the log of one partition, for the ledger. */
import { zstdDecompressSync } from "node:zlib";
import { ReplacementParts } from "../../src/actors/partition/replacement/replacement.ts";
import type { UpgradeFields } from "../../src/storage/frame-codec.ts";
import type { Coverage } from "./coverage.ts";
import type { Memory } from "./script.ts";
import type { TimeBook } from "./time-book.ts";

export class ReplacementBook {
  readonly #times: TimeBook;
  readonly #coverage: Coverage;
  readonly #parts = new ReplacementParts();
  /** Tokens of the timers that replacements have set again. */
  readonly #timers = new Set<string>();
  #isWhole = true;

  constructor(times: TimeBook, coverage: Coverage) {
    this.#times = times;
    this.#coverage = coverage;
  }

  /** Returns the counters with which the actor must continue, if this part is the last one. */
  add(
    fields: UpgradeFields,
    address: string,
    part: Buffer,
  ): { turns: number; count: number } | undefined {
    if (fields.offset === 0 && !this.#isWhole) this.#coverage.hit("revert or fork cut short");
    const replacement = this.#parts.add(fields, part);
    this.#isWhole = replacement !== undefined;
    if (replacement === undefined) return undefined;
    const { origin, timers, state, memory } = replacement;
    this.#coverage.hit(origin.kind === "fork" ? "actor forked" : "actor reverted");
    for (const { id, dueMs, payload } of timers) {
      this.#times.timerSet(address, id, dueMs);
      this.#timers.add((JSON.parse(payload.toString()) as { token: string }).token);
    }
    const { turns } = JSON.parse(zstdDecompressSync(memory.bytes).toString()) as Memory;
    return { turns, count: Number(state.get("count")?.toString() ?? 0) };
  }

  /** Whether the message comes from a timer that may fire a second time. */
  mayRecur(token: string): boolean {
    return this.#timers.values().some((timer) => token === timer || token.startsWith(`${timer}+`));
  }
}
