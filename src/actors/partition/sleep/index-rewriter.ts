/**
 * Rewrites a partition's index in the background. Merges runs, so that look-ups stay short and old entries free their space, and
 * removes the entries of deleted actors for an erasure. Nothing here is durable until a checkpoint has the new runs.
 *
 * 1. A merge replaces neighbouring runs. Newer runs may be added meanwhile.
 * 2. No run may be added during an erasure, which decides by the runs and the deleted keys at its start.
 */
import { pushAll, sum } from "../../../base/collections/long-lists.ts";
import type { ErasedSnapshot } from "../state/sleepers.ts";
import { Job, orDamage, type Steps } from "./job.ts";
import { IndexCursor, type IndexRun } from "../state/index/index-cursor.ts";
import { addressIn, agentNumberIn, rangeOf } from "../state/index/index-keys.ts";
import type { IndexEntry, IndexPart } from "../state/index/index-part.ts";
import { type Readings, Unreadable } from "../state/index/reading.ts";
import { type RunPorts, RunWriter, STEP_ENTRIES } from "./run-writer.ts";
import { ownerHashOf } from "../state/pack-owners.ts";

const MERGED_RUNS_MIN = 4;
/** A sleeper has two or three entries. All runs are merged when they have this many for each sleeper, plus `SPARE_ENTRIES`. */
const ENTRIES_PER_SLEEPER_MAX = 5;
const SPARE_ENTRIES = 2048;
/** Time for which merges leave out the runs that existed when one has seen damage. */
const RETRY_MS = 600_000;

/** Lets one partition of a worker rewrite at a time, which bounds the memory and the extra disk space. */
export interface RewriteSlot {
  holder: object | undefined;
}

export interface RewriterPorts extends RunPorts {
  readonly readings: Readings;
  readonly slot: RewriteSlot;
  readonly nowMs: () => number;
  /** Whether a checkpoint is writing a run. */
  readonly isRunAdded: () => boolean;
  readonly sleepers: () => number;
  /** Returns the names of the deployed agents by their numbers. The entries of all other agents are garbage. */
  readonly agents: () => ReadonlyMap<number, string>;
  damaged(damage: Unreadable): void;
}

interface Erasure {
  readonly erased: ErasedSnapshot;
  readonly done: (damage: Unreadable | undefined) => void;
}

export class IndexRewriter {
  /** Set when the runs have changed. Cleared by the next checkpoint, which frees the old parts. */
  hasChanged = false;
  /** No run may be added while this is set. */
  isErasing = false;
  readonly #ports: RewriterPorts;
  #job: Job | undefined;
  readonly #writers: RunWriter[] = [];
  #erasure: Erasure | undefined;
  #damaged: { readonly runs: readonly IndexRun[]; readonly untilMs: number } | undefined;
  /** The runs for which no merge was due. */
  #settled: readonly IndexRun[] | undefined;

  constructor(ports: RewriterPorts) {
    this.#ports = ports;
  }

  get hasWork(): boolean {
    if (this.#job !== undefined) return this.#job.hasWork;
    const { slot, index, isRunAdded } = this.#ports;
    if (slot.holder !== undefined) return false;
    return this.#erasure === undefined ? index.runs !== this.#settled : !isRunAdded();
  }

  /** Removes the tombstones and hidden entries of the erased addresses, and all entries of deleted agents. Replaces an earlier request. */
  erase(erased: ErasedSnapshot, done: Erasure["done"]): void {
    this.#erasure = { erased, done };
  }

  /** Called when an agent was deleted, so that its entries are garbage. */
  review(): void {
    this.#settled = undefined;
  }

  /** Does a bounded amount of work. */
  step(): void {
    const { slot, readings } = this.#ports;
    this.#job?.step();
    if (this.#job?.isDone === true) this.close();
    const steps = slot.holder === undefined ? this.#nextSteps() : undefined;
    if (steps === undefined) return;
    slot.holder = this;
    this.#job = new Job(steps, readings);
  }

  close(): void {
    const { slot } = this.#ports;
    if (slot.holder === this) slot.holder = undefined;
    this.#job = undefined;
  }

  #nextSteps(): Steps | undefined {
    const { index, nowMs, sleepers, isRunAdded } = this.#ports;
    if (this.#erasure !== undefined) {
      this.isErasing = !isRunAdded();
      return this.isErasing ? this.#erasing(this.#erasure) : undefined;
    }
    if (this.#damaged !== undefined && this.#damaged.untilMs <= nowMs())
      this.#damaged = this.#settled = undefined;
    if (index.runs === this.#settled) return undefined;
    const intact = index.runs.filter((run) => this.#damaged?.runs.includes(run) !== true);
    // Counts the deleted keys that no run has yet, because a merge can't remove their entries.
    const entriesMax = sleepers() * ENTRIES_PER_SLEEPER_MAX + index.deleted.size + SPARE_ENTRIES;
    const isBloated = this.#damaged === undefined && entriesOf(index.parts) > entriesMax;
    const runs = isBloated ? intact : similarRuns(intact);
    if (runs.length > 0) return this.#merging(runs);
    this.#settled = index.runs;
    return undefined;
  }

  *#merging(runs: readonly IndexRun[]): Steps {
    const { index, nowMs } = this.#ports;
    const damage = yield* this.#rewriting(this.#merge(runs, new Set()));
    if (damage !== undefined) this.#damaged = { runs: index.runs, untilMs: nowMs() + RETRY_MS };
  }

  *#erasing(erasure: Erasure): Steps {
    const { index } = this.#ports;
    const { erased } = erasure;
    const deployed = this.#ports.agents();
    const isErased = (key: string): boolean => {
      const agent = deployed.get(agentNumberIn(key));
      return agent === undefined || erased.has(ownerHashOf(addressIn(key, agent)));
    };
    const deleted = new Set([...index.deleted].filter(isErased));
    // If any address may be erased, a merge needs less memory.
    const steps = erased.isAll ? this.#merge(index.runs, deleted) : this.#remove(isErased, deleted);
    const damage = yield* this.#rewriting(steps);
    if (damage === undefined) for (const key of deleted) index.deleted.delete(key);
    this.isErasing = false;
    if (this.#erasure !== erasure) return;
    this.#erasure = undefined;
    erasure.done(damage);
  }

  /** Runs steps that replace the runs when they end. Returns the damage that has kept them from that. */
  *#rewriting(steps: Steps): Steps<Unreadable | undefined> {
    const result = yield* orDamage(steps);
    const damage = result instanceof Unreadable ? result : undefined;
    if (damage !== undefined) {
      this.#ports.damaged(damage);
      yield () => this.#writers.every(({ isStoring }) => !isStoring);
    }
    // Only a checkpoint deletes the parts of a failed rewrite.
    for (const writer of this.#writers.splice(0))
      this.hasChanged = writer.release() || this.hasChanged;
    return damage;
  }

  #newWriter(): RunWriter {
    const writer = new RunWriter(this.#ports);
    this.#writers.push(writer);
    return writer;
  }

  /** Visits each entry of the runs that no newer one among them hides. Reads only the ranges of deployed agents, so a deletion gets rid of damaged blocks. */
  *#visiting(runs: readonly IndexRun[], visit: (entry: IndexEntry) => void): Steps {
    const { index, agents } = this.#ports;
    const parts = runs.flat();
    for (const number of [...agents().keys()].sort((a, b) => a - b)) {
      const range = rangeOf(number);
      if (parts.every(({ firstKey, lastKey }) => lastKey < range.from || firstKey >= range.to))
        continue;
      const cursor = new IndexCursor(runs, range, index.cache);
      for (let count = STEP_ENTRIES; count === STEP_ENTRIES;) {
        const entries = yield* cursor.take(STEP_ENTRIES);
        for (const entry of entries) visit(entry);
        count = entries.length;
        yield () => this.#writers.at(-1)?.isStoring !== true;
      }
    }
  }

  *#merge(runs: readonly IndexRun[], leftOut: ReadonlySet<string>): Steps {
    const { index } = this.#ports;
    const writer = this.#newWriter();
    const hasOldest = runs.at(-1) === index.runs.at(-1);
    yield* this.#visiting(runs, (entry) => {
      if ((entry.value !== undefined || !hasOldest) && !leftOut.has(entry.key)) writer.add(entry);
    });
    const merged = yield* writer.write([]);
    this.#replace(index.runs.toSpliced(index.runs.indexOf(runs[0]!), runs.length, merged));
  }

  *#remove(isErased: (key: string) => boolean, deleted: ReadonlySet<string>): Steps {
    // The erased keys that a deletion or a newer run has decided. The first entry of a key stays if it exists: its actor was created again.
    const decided = new Set(deleted);
    const runs: IndexRun[] = [];
    for (const run of this.#ports.index.runs) {
      const parts: IndexPart[] = [];
      for (const part of run) {
        const kept: IndexEntry[] = [];
        yield* this.#visiting([[part]], (entry) => {
          const { key, value } = entry;
          if (decided.has(key)) return;
          if (isErased(key)) decided.add(key);
          if (value !== undefined || !decided.has(key)) kept.push(entry);
        });
        pushAll(
          parts,
          kept.length === part.entries ? [part] : yield* this.#newWriter().write(kept),
        );
      }
      runs.push(parts);
    }
    this.#replace(runs);
  }

  #replace(runs: readonly IndexRun[]): void {
    const { index } = this.#ports;
    index.cache.forget(new Set(index.parts).difference(new Set(runs.flat())));
    index.runs = runs.filter((run) => run.length > 0);
    this.hasChanged = true;
  }
}

function entriesOf(parts: readonly IndexPart[]): number {
  return sum(parts.map(({ entries }) => entries));
}

/**
 * Returns the newest runs that are worth merging, or none: at least MERGED_RUNS_MIN neighbours, of which each is at most twice as large as the newer
 * ones together. So the number of runs, and of the merges of an entry, grows with the logarithm of the index's size.
 */
function similarRuns(runs: readonly IndexRun[]): readonly IndexRun[] {
  for (let first = 0; first + MERGED_RUNS_MIN <= runs.length; first++) {
    let [end, entries] = [first + 1, entriesOf(runs[first]!)];
    for (; end < runs.length && entriesOf(runs[end]!) <= 2 * entries; end++)
      entries += entriesOf(runs[end]!);
    if (end - first >= MERGED_RUNS_MIN) return runs.slice(first, end);
  }
  return [];
}
