/**
 * Records accesses that can come in floods: refusals, reads and messages. Every access is recorded or counted.
 *
 * Owns the allowances of callers, and the counts of the present minute, which are open entries of the chain.
 * 1. The first access of its sort gets a record. Its repeats in the same minute are counted in a second one.
 * 2. Each record takes from the allowance of its caller, and from that of the chain. Beyond either, the accesses of a caller
 *    are counted by result, without method and target.
 * 3. Beyond COUNTS_MAX counts, the accesses of further callers are counted together.
 */
import type { AuditEntry } from "../../base/audit/record.ts";
import { BLANK, type ChainWriter } from "./chain-writer.ts";
import { type AccessFacts, LENGTHS_MAX } from "./entry.ts";

const WINDOW_MS = 60_000;
const CALLER_BURST = 1000;
const CHAIN_BURST = 5000;
/** Bounds the size of the head. Counts of repeats have all fields, and may take only some of the places. */
const COUNTS_MAX = 320;
const REPEAT_COUNTS_MAX = 64;
const ANY = "*";

/** Records in a minute, after the burst. */
export interface Allowances {
  readonly caller: number;
  readonly chain: number;
}

type Count = { -readonly [Field in keyof AuditEntry]: AuditEntry[Field] };

export class Repeats {
  readonly #writer: ChainWriter;
  readonly #allowances: Allowances;
  readonly #entryOf: (facts: AccessFacts, result: string) => AuditEntry;
  /** Sorts of accesses that have a record in this minute. */
  readonly #seen = new Set<string>();
  readonly #counts = new Map<string, Count>();
  readonly #spentByCaller = new Map<string, number>();
  #spent = 0;
  #windowMs: number | undefined;

  constructor(
    writer: ChainWriter,
    allowances: Allowances,
    entryOf: (facts: AccessFacts, result: string) => AuditEntry,
  ) {
    this.#writer = writer;
    this.#allowances = allowances;
    this.#entryOf = entryOf;
  }

  /** Returns false if the access was counted without its method and target. */
  add(facts: AccessFacts, result: string, nowMs: number, count = 1): boolean {
    this.turn(nowMs);
    const { caller, address, protocol, method, target, detail } = facts;
    const source = caller === "" ? address : caller;
    const object = `${target.slice(0, LENGTHS_MAX.target)}\n${detail.slice(0, LENGTHS_MAX.detail)}`;
    const sort = `${caller}\n${address}\n${protocol}\n${method}\n${result}\n${object}`;
    if (this.#countIn(sort, nowMs, count)) return true;
    if (this.#spend(source)) {
      const entry = { ...this.#entryOf(facts, result), count };
      if (this.#seen.has(sort) && this.#counts.size < REPEAT_COUNTS_MAX) {
        this.#open(sort, entry);
        return true;
      }
      this.#seen.add(sort);
      if (this.#writer.append(entry)) return true;
    }
    const own = `${result}\n${source}`;
    if (this.#countIn(own, nowMs, count)) return false;
    const hasPlace = this.#counts.size < COUNTS_MAX;
    if (!hasPlace && this.#countIn(result, nowMs, count)) return false;
    const who = hasPlace ? { caller, address } : { caller: ANY };
    const entry = this.#entryOf({ ...BLANK, ...who, method: ANY, target: ANY }, result);
    this.#open(hasPlace ? own : result, { ...entry, count });
    return false;
  }

  /** Begins the next minute if it is time. */
  turn(nowMs: number): void {
    const minutes = Math.abs(nowMs - (this.#windowMs ??= nowMs)) / WINDOW_MS;
    if (minutes < 1) return;
    this.#windowMs = nowMs;
    this.#seen.clear();
    this.#spent = Math.max(0, this.#spent - minutes * this.#allowances.chain);
    for (const [source, spent] of this.#spentByCaller) {
      const left = spent - minutes * this.#allowances.caller;
      if (left > 0) this.#spentByCaller.set(source, left);
      else this.#spentByCaller.delete(source);
    }
    this.close();
  }

  /** Chains the counts. Returns true if there were any. */
  close(): boolean {
    const counts = [...this.#counts].sort(([, a], [, b]) => a.timeMs - b.timeMs);
    for (const [sort, count] of counts) {
      if (!this.#writer.append(count)) break;
      this.#writer.open.delete(count);
      this.#counts.delete(sort);
    }
    return counts.length > 0;
  }

  #countIn(sort: string, nowMs: number, added: number): boolean {
    const count = this.#counts.get(sort);
    if (count === undefined) return false;
    count.count += added;
    count.timeMs = nowMs;
    return true;
  }

  #open(sort: string, entry: AuditEntry): void {
    this.#counts.set(sort, entry);
    this.#writer.open.add(entry);
  }

  #spend(source: string): boolean {
    const spent = this.#spentByCaller.get(source) ?? 0;
    if (spent + 1 > CALLER_BURST || this.#spent + 1 > CHAIN_BURST) return false;
    this.#spentByCaller.set(source, spent + 1);
    this.#spent++;
    return true;
  }
}
