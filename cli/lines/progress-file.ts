/**
 * Records which lines of an input were sent, so that a later run sends only the others. The file is a database of SQLite,
 * which gives atomic writes, and a lock that ends with its process.
 *
 * 1. A line is saved as `inFlight`, with its message id, before it is sent.
 * 2. `digest` covers the lines that are settled or in flight, and no others. So a refused line can be corrected.
 */
import { hash } from "node:crypto";
import { rmSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { maxOf } from "../../src/base/collections/long-lists.ts";
import { CaxtonError, ensureError } from "../../src/base/errors.ts";
import { UsageError } from "../usage-error.ts";
import type { Defaults } from "./line-message.ts";
import type { Line } from "./read-lines.ts";

const SQLITE_BUSY = 5;

interface Saved {
  /** All lines up to this number are settled: accepted, skipped or blank. */
  readonly upTo: number;
  /** The settled lines after `upTo`. */
  readonly ahead: number[];
  readonly inFlight: [number, string][];
  readonly inFlightSinceMs: number;
  readonly digest: string;
  readonly accepted: number;
  readonly skipped: number;
}

export class ProgressFile {
  readonly path: string;
  /** Message ids of the lines that the server may have accepted, by line number. */
  readonly inFlight: Map<number, string>;
  /** Time before which none of these lines was sent. */
  inFlightSinceMs: number;
  accepted: number;
  skipped: number;
  readonly #database: DatabaseSync;
  /** The options by which the server tells a repeat from a new message. They count as a part of each line. */
  readonly #options: string;
  readonly #ahead: Set<number>;
  #upTo: number;
  #digest: bigint;

  constructor(path: string, { receiver, client, performative, contentType }: Defaults) {
    this.path = path;
    this.#options = JSON.stringify([receiver, client, performative, contentType]);
    this.#database = this.#using(() => new DatabaseSync(path));
    const row = this.#using(() => {
      this.#database.exec(`PRAGMA fullfsync = ON; PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE;
        CREATE TABLE IF NOT EXISTS sent_lines (id INTEGER PRIMARY KEY, json TEXT); COMMIT`);
      return this.#database.prepare("SELECT json FROM sent_lines").get();
    });
    const saved = row && (JSON.parse(row["json"] as string) as Saved);
    this.#upTo = saved?.upTo ?? 0;
    this.#ahead = new Set(saved?.ahead);
    this.inFlight = new Map(saved?.inFlight);
    this.inFlightSinceMs = saved?.inFlightSinceMs ?? 0;
    this.#digest = BigInt(saved?.digest ?? 0);
    this.accepted = saved?.accepted ?? 0;
    this.skipped = saved?.skipped ?? 0;
  }

  /** Whether no line has been sent or skipped. */
  get isEmpty(): boolean {
    return this.accepted + this.skipped + this.inFlight.size === 0;
  }

  /** Leaves out the settled lines. Yields nothing before the input has turned out to be that of the earlier runs. */
  async *unsettled(
    input: AsyncIterable<Line[]>,
    checked: (lines: number) => void,
  ): AsyncGenerator<Line[]> {
    const last = maxOf([this.#upTo, ...this.#ahead, ...this.inFlight.keys()]);
    let isChecked = last === 0;
    let digest = 0n;
    const kept: Line[] = [];
    for await (const lines of input) {
      if (isChecked) {
        yield lines;
        continue;
      }
      for (const line of lines) {
        const isSettled = line.number <= this.#upTo || this.#ahead.has(line.number);
        if (isSettled || this.inFlight.has(line.number)) digest ^= this.#hashOf(line);
        if (!isSettled) kept.push(line);
      }
      const number = lines.at(-1)?.number;
      if (number === undefined) continue;
      if (number < last) {
        checked(number);
        continue;
      }
      if (digest !== this.#digest) break;
      isChecked = true;
      yield kept.splice(0);
    }
    if (isChecked) return;
    const text = `The first ${last} lines, or the options of their messages, are not those that ${this.path} has recorded.`;
    throw new CaxtonError("INPUT_CHANGED", text);
  }

  sending(line: Line, id: string): void {
    if (this.inFlight.has(line.number)) return;
    if (this.inFlight.size === 0) this.inFlightSinceMs = Date.now();
    this.inFlight.set(line.number, id);
    this.#digest ^= this.#hashOf(line);
  }

  /** Called for a line in flight if the server certainly does not have it. */
  refused(line: Line): void {
    this.inFlight.delete(line.number);
    this.#digest ^= this.#hashOf(line);
  }

  settle(line: Line, outcome: "accepted" | "skipped"): void {
    if (!this.inFlight.delete(line.number)) this.#digest ^= this.#hashOf(line);
    this.#ahead.add(line.number);
    this[outcome]++;
  }

  /** Returns when the progress is durable. `firstUnsettled` is missing if all lines that were read are settled. */
  save(firstUnsettled: number | undefined): void {
    for (const number of this.#ahead) {
      if (firstUnsettled !== undefined && number > firstUnsettled) continue;
      this.#ahead.delete(number);
      this.#upTo = Math.max(this.#upTo, number);
    }
    const { inFlightSinceMs, accepted, skipped } = this;
    const saved: Saved = {
      upTo: this.#upTo,
      ahead: [...this.#ahead],
      inFlight: [...this.inFlight],
      inFlightSinceMs,
      digest: String(this.#digest),
      accepted,
      skipped,
    };
    this.#using(() =>
      this.#database.prepare("REPLACE INTO sent_lines VALUES (1, ?)").run(JSON.stringify(saved)),
    );
  }

  close({ isKept }: { readonly isKept: boolean }): void {
    // Deletes the file while it is locked, so that no other run continues with it.
    if (!isKept) rmSync(this.path, { force: true });
    this.#database.close();
  }

  #hashOf({ number, bytes }: Line): bigint {
    const hashed = Buffer.concat([Buffer.from(`${number} ${this.#options}\n`), bytes]);
    return BigInt(`0x${hash("sha256", hashed).slice(0, 32)}`);
  }

  #using<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      if ((error as { errcode?: number }).errcode === SQLITE_BUSY) {
        throw new UsageError(`Another command uses ${this.path}.`, "Wait until it has ended.");
      }
      const text = `Can't keep the progress in ${this.path}: ${ensureError(error).message}.`;
      throw new UsageError(
        text,
        "Name a new file in a folder that you may write, with --progress.",
      );
    }
  }
}
