/** Reads the entries of several runs of the index in the order of their keys. */
import { partitionPoint } from "../../../../base/collections/binary-search.ts";
import type { IndexCache } from "./index-cache.ts";
import { type IndexBlock, decodeBlock, type IndexEntry, type IndexPart } from "./index-part.ts";
import { type BlobReading, Unreadable } from "./reading.ts";

/** A long scan reads up to this many blocks at once, and past the cache, which it would empty. */
const READ_AHEAD_BLOCKS_MAX = 64;

/** Sorted parts whose keys don't overlap. */
export type IndexRun = readonly IndexPart[];

export interface KeyRange {
  readonly from: string;
  /** The first key after the range. By default, the range has no end. */
  readonly to?: string;
  /** If set, damaged blocks are reported and skipped. The scan then misses entries, and may return ones that the damaged blocks would hide. */
  readonly skipDamage?: ((damage: Unreadable) => void) | undefined;
}

class RunCursor {
  readonly #cache: IndexCache;
  readonly #range: KeyRange;
  /** The parts and blocks that are left, the next one last. */
  readonly #parts: IndexPart[];
  #blocks: IndexBlock[] = [];
  /** Bytes of the blob from `offset` on, which include the next blocks. */
  #ahead: { readonly offset: number; readonly bytes: Buffer } | undefined;
  #blocksRead = 0;
  #entries: readonly IndexEntry[] = [];
  #at = 0;

  constructor(run: IndexRun, range: KeyRange, cache: IndexCache) {
    this.#cache = cache;
    this.#range = range;
    this.#parts = run.filter((part) => part.lastKey >= range.from && this.#isIn(part)).reverse();
  }

  #isIn({ firstKey }: IndexBlock | IndexPart): boolean {
    return this.#range.to === undefined || firstKey < this.#range.to;
  }

  /** The next entry. Undefined at the end, and if `fill` must be called. */
  get entry(): IndexEntry | undefined {
    return this.#entries[this.#at];
  }

  get mustFill(): boolean {
    return this.#at === this.#entries.length && this.#blocks.length + this.#parts.length > 0;
  }

  advance(): void {
    this.#at++;
  }

  *fill(): BlobReading<void> {
    const { from, skipDamage } = this.#range;
    while (this.mustFill) {
      try {
        if (this.#blocks.length === 0) yield* this.#openPart(this.#parts.pop()!);
        const entries = yield* this.#read(this.#blocks.pop()!);
        this.#entries = entries;
        this.#at = partitionPoint(entries.length, (i) => entries[i]!.key < from);
      } catch (error) {
        if (!(error instanceof Unreadable) || skipDamage === undefined) throw error;
        skipDamage(error);
      }
    }
  }

  *#openPart(part: IndexPart): BlobReading<void> {
    const { blocks } = yield* this.#cache.footer(part);
    const first = Math.max(0, blockIndexOf(blocks, this.#range.from));
    this.#blocks = blocks
      .filter((block, i) => i === first || (i > first && this.#isIn(block)))
      .reverse();
    this.#ahead = undefined;
  }

  *#read(block: IndexBlock): BlobReading<readonly IndexEntry[]> {
    if (++this.#blocksRead > 2 && this.#bytesOf(block) === undefined) {
      const count = Math.min(this.#blocksRead, READ_AHEAD_BLOCKS_MAX, this.#blocks.length);
      const last = count === 0 ? block : this.#blocks.at(-count)!;
      const { sha256, offset } = block;
      const bytes = yield { sha256, offset, length: last.offset + last.length - offset };
      this.#ahead = bytes && { offset, bytes };
    }
    const bytes = this.#bytesOf(block);
    return (bytes && decodeBlock(block, bytes)) ?? (yield* this.#cache.block(block));
  }

  #bytesOf({ offset, length }: IndexBlock): Buffer | undefined {
    if (this.#ahead === undefined) return undefined;
    const from = offset - this.#ahead.offset;
    const { bytes } = this.#ahead;
    return from + length <= bytes.length ? bytes.subarray(from, from + length) : undefined;
  }
}

/** Returns the index of the only block that can have the key, or -1. */
export function blockIndexOf(blocks: readonly IndexBlock[], key: string): number {
  return partitionPoint(blocks.length, (i) => blocks[i]!.firstKey <= key) - 1;
}

export class IndexCursor {
  readonly #cursors: readonly RunCursor[];
  readonly #to: string | undefined;

  /** `runs` has the newest run first. */
  constructor(runs: readonly IndexRun[], range: KeyRange, cache: IndexCache) {
    this.#cursors = runs.map((run) => new RunCursor(run, range, cache));
    this.#to = range.to;
  }

  /** Returns the newest entry of each of the next `max` keys, also if it is a tombstone. Returns fewer only at the end. */
  *take(max: number): BlobReading<IndexEntry[]> {
    const taken: IndexEntry[] = [];
    while (taken.length < max) {
      let next: IndexEntry | undefined;
      for (const cursor of this.#cursors) {
        if (cursor.mustFill) yield* cursor.fill();
        const { entry } = cursor;
        if (entry !== undefined && (next === undefined || entry.key < next.key)) next = entry;
      }
      if (next === undefined || (this.#to !== undefined && next.key >= this.#to)) break;
      taken.push(next);
      for (const cursor of this.#cursors) if (cursor.entry?.key === next.key) cursor.advance();
    }
    return taken;
  }
}
