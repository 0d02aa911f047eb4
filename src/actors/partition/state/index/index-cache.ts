/** Reads the footers and blocks of index parts, and keeps the most recently used ones. All partitions of a worker share one cache. */
import { sum } from "../../../../base/collections/long-lists.ts";
import { LruCache } from "../../../../base/collections/lru-cache.ts";
import {
  type IndexBlock,
  decodeBlock,
  decodeFooter,
  type Footer,
  footerPlaceOf,
  type IndexEntry,
  type IndexPart,
} from "./index-part.ts";
import { readChecked, type BlobReading } from "./reading.ts";

/** Estimated memory of a decoded entry or of a block's place, without the bytes of the key and the value. */
const ITEM_BYTES = 160;

export class IndexCache {
  readonly #cached: LruCache<IndexPart | IndexBlock, Footer | IndexEntry[]>;

  constructor(bytesMax: number) {
    this.#cached = new LruCache(bytesMax);
  }

  *footer(part: IndexPart): BlobReading<Footer> {
    const known = this.#cached.get(part);
    if (known !== undefined) return known as Footer;
    const place = footerPlaceOf(part);
    // Checks the cache again, because other readings may have waited for the same bytes.
    return yield* readChecked(place, (bytes) => {
      const footer =
        (this.#cached.get(part) as Footer | undefined) ?? decodeFooter(place.sha256, bytes);
      if (footer) this.#cached.set(part, footer, bytes.length + footer.blocks.length * ITEM_BYTES);
      return footer;
    });
  }

  *block(block: IndexBlock): BlobReading<IndexEntry[]> {
    const known = this.#cached.get(block);
    if (known !== undefined) return known as IndexEntry[];
    return yield* readChecked(block, (bytes) => {
      const entries =
        (this.#cached.get(block) as IndexEntry[] | undefined) ?? decodeBlock(block, bytes);
      if (entries) this.#cached.set(block, entries, bytesOf(entries));
      return entries;
    });
  }

  /** Called when a rewrite has replaced these parts. Otherwise they would stay until the cache is full, however small the index is. */
  forget(parts: Iterable<IndexPart>): void {
    const hashes = new Set(Array.from(parts, ({ pack }) => pack.sha256));
    for (const key of this.#cached.keys())
      if (hashes.has(("pack" in key ? key.pack : key).sha256)) this.#cached.delete(key);
  }
}

function bytesOf(entries: readonly IndexEntry[]): number {
  return sum(entries.map(({ key, value }) => ITEM_BYTES + 2 * key.length + (value?.length ?? 0)));
}
