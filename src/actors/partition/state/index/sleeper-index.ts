/**
 * A sorted map in blobs: a log-structured merge tree.
 *
 * Owns the list of runs, and the keys that were deleted since the newest run was written. A checkpoint stores both.
 * 1. Of the entries with the same key, the one in the newest run counts.
 * 2. The runs may change while a reading waits for bytes. Readings then start again, so a result is true at the moment when it is returned.
 */
import { partitionPoint } from "../../../../base/collections/binary-search.ts";
import type { Pack } from "../image-packs.ts";
import { filterHashOf, mayContain } from "./bloom-filter.ts";
import { IndexCache } from "./index-cache.ts";
import { blockIndexOf, IndexCursor, type KeyRange, type IndexRun } from "./index-cursor.ts";
import type { IndexPart } from "./index-part.ts";
import { type BlobReading, Unreadable } from "./reading.ts";

/** Size of the cache of a state that no worker has given its own. */
const CACHE_BYTES = 4 * 1024 * 1024;

export interface IndexPage {
  /** The entries that exist, which may be none even if the range has more. */
  readonly entries: readonly { readonly key: string; readonly value: Buffer }[];
  /** Where the next page begins. Undefined at the end of the range. */
  readonly next: string | undefined;
}

export class SleeperIndex {
  /** The newest run first. Each change replaces the list. */
  runs: readonly IndexRun[] = [];
  readonly deleted = new Set<string>();
  /** Stored parts of a run that is not complete yet. */
  readonly unfinished = new Set<Pack>();
  cache = new IndexCache(CACHE_BYTES);

  get parts(): IndexPart[] {
    return this.runs.flat();
  }

  /** `key` must be in the order by key, because the filters have no others. */
  get(key: string): BlobReading<Buffer | undefined> {
    return this.#current(() => this.#find(key));
  }

  *#find(key: string): BlobReading<Buffer | undefined> {
    if (this.deleted.has(key)) return undefined;
    const hash = filterHashOf(key);
    for (const run of this.runs) {
      const part = run[partitionPoint(run.length, (i) => run[i]!.lastKey < key)];
      if (part === undefined || key < part.firstKey) continue;
      const { filter, blocks } = yield* this.cache.footer(part);
      if (!mayContain(filter, hash)) continue;
      const entries = yield* this.cache.block(blocks[blockIndexOf(blocks, key)]!);
      const entry = entries[partitionPoint(entries.length, (i) => entries[i]!.key < key)];
      if (entry?.key === key) return this.deleted.has(key) ? undefined : entry.value;
    }
    return undefined;
  }

  /** Scans at most `keysMax` keys, including the deleted ones, so that the work of one call is bounded. */
  page(range: KeyRange, keysMax: number): BlobReading<IndexPage> {
    return this.#current(() => this.#page(range, keysMax));
  }

  *#page(range: KeyRange, keysMax: number): BlobReading<IndexPage> {
    const taken = yield* new IndexCursor(this.runs, range, this.cache).take(keysMax);
    const entries = taken.flatMap(({ key, value }) =>
      value === undefined || this.deleted.has(key) ? [] : { key, value },
    );
    return { entries, next: taken.length < keysMax ? undefined : `${taken.at(-1)!.key}\0` };
  }

  /** Returns the entries at the end of the range, in ascending order. `next` is the key before which the preceding page ends. */
  lastPage(range: Required<Pick<KeyRange, "from" | "to">>): BlobReading<IndexPage> {
    return this.#current(() => this.#lastPage(range));
  }

  *#lastPage({ from, to }: Required<Pick<KeyRange, "from" | "to">>): BlobReading<IndexPage> {
    // Begins so late that the page has at most one block of each run.
    let start = from;
    for (const run of this.runs) {
      const part = run.findLast(({ firstKey }) => firstKey < to);
      if (part === undefined || part.lastKey < from) continue;
      const { blocks } = yield* this.cache.footer(part);
      const { firstKey } = blocks.findLast((block) => block.firstKey < to)!;
      if (firstKey > start) start = firstKey;
    }
    const { entries } = yield* this.#page({ from: start, to }, Infinity);
    return { entries, next: start === from ? undefined : start };
  }

  /** Repeats a reading until the runs have not changed during it. Replaced parts may be deleted, which would look like damage. */
  *#current<T>(read: () => BlobReading<T>): BlobReading<T> {
    for (;;) {
      const { runs } = this;
      try {
        const result = yield* read();
        if (runs === this.runs) return result;
      } catch (error) {
        if (runs === this.runs || !(error instanceof Unreadable)) throw error;
      }
    }
  }
}
