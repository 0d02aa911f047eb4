/**
 * Writes and reads one blob of the index, called a part: sorted entries in compressed blocks, and a footer with the blocks' first keys and a
 * Bloom filter. docs/internals/storage-format.md has the format.
 */
import { constants, crc32, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { invariant } from "../../../../base/assert.ts";
import { ownCopyOf } from "../../../../base/bytes.ts";
import type { BlobPart } from "../blob-ports.ts";
import { BinaryReader, BinaryWriter } from "../../../message/binary.ts";
import type { Pack } from "../image-packs.ts";
import { filterHashOf, filterOf } from "./bloom-filter.ts";
import { isByKey } from "./index-keys.ts";

/** A part begins and ends with this number. */
export const PART_MAGIC = 0x31495843; // "CXI1"
/** A look-up decodes one block. */
const BLOCK_BYTES = 8 * 1024;
/** A part ends at either limit. An erasure rewrites whole parts, and a look-up needs a part's whole footer. */
const PART_BYTES = 2 * 1024 * 1024;
const PART_ENTRIES = 65_536;
const ZSTD = {
  params: { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_checksumFlag]: 1 },
};

export interface IndexEntry {
  readonly key: string;
  /** Undefined in a tombstone, which hides the entries of older runs. */
  readonly value: Buffer | undefined;
}

export interface IndexPart {
  /** The part's blob. It is listed among the partition's packs, so it is kept, archived and deleted like them. */
  readonly pack: Pack;
  readonly footerOffset: number;
  readonly firstKey: string;
  readonly lastKey: string;
  readonly entries: number;
}

export interface IndexBlock extends BlobPart {
  readonly firstKey: string;
}

export interface Footer {
  readonly blocks: readonly IndexBlock[];
  /** Has the keys that are in the order by key. No other key is looked up. */
  readonly filter: Buffer;
}

export class PartBuilder {
  readonly #blob = new BinaryWriter();
  readonly #block = new BinaryWriter(2 * BLOCK_BYTES);
  readonly #blocks: { readonly firstKey: string; length: number }[] = [];
  readonly #hashes: number[] = [];
  readonly #blocksOffset: number;
  #lastKey = "";
  #entries = 0;

  /** `identity` makes the part's content unique, because blobs have no reference counts. */
  constructor(identity: readonly number[]) {
    for (const number of [PART_MAGIC, ...identity]) this.#blob.u32(number);
    this.#blocksOffset = this.#blob.length;
  }

  get isFull(): boolean {
    return this.#blob.length >= PART_BYTES || this.#entries >= PART_ENTRIES;
  }

  /** Entries must be added in the order of their keys. */
  add({ key, value }: IndexEntry): void {
    invariant(key > this.#lastKey, "the entries of a part are sorted");
    const block = this.#block;
    if (block.length === 0) this.#blocks.push({ firstKey: key, length: 0 });
    block.latin1(key);
    block.option(value, (bytes) => block.block(bytes));
    if (isByKey(key)) this.#hashes.push(filterHashOf(key));
    this.#lastKey = key;
    this.#entries++;
    if (block.length >= BLOCK_BYTES) this.#endBlock();
  }

  #endBlock(): void {
    const block = this.#block;
    const compressed = zstdCompressSync(block.view(0, block.length), ZSTD);
    this.#blob.raw(compressed);
    this.#blocks.at(-1)!.length = compressed.length;
    block.truncate(0);
  }

  /** Called after at least one `add`. */
  finish(): Omit<IndexPart, "pack"> & { readonly content: Buffer } {
    if (this.#block.length > 0) this.#endBlock();
    const blob = this.#blob;
    const footerOffset = blob.length;
    const setChecksum = blob.reserveUint32();
    blob.u32(this.#blocksOffset);
    blob.list(this.#blocks, ({ firstKey, length }) => {
      blob.latin1(firstKey);
      blob.u32(length);
    });
    blob.block(filterOf(this.#hashes));
    blob.u32(PART_MAGIC);
    setChecksum(crc32(blob.view(footerOffset + 4, blob.length)));
    const keys = { firstKey: this.#blocks[0]!.firstKey, lastKey: this.#lastKey };
    return { content: blob.finish(), footerOffset, ...keys, entries: this.#entries };
  }
}

export function footerPlaceOf({ pack, footerOffset }: IndexPart): BlobPart {
  return { sha256: pack.sha256!, offset: footerOffset, length: pack.length - footerOffset };
}

/** Returns undefined if the bytes are damaged. */
export function decodeFooter(sha256: string, bytes: Buffer): Footer | undefined {
  if (bytes.readUInt32LE(0) !== crc32(bytes.subarray(4))) return undefined;
  const reader = new BinaryReader(bytes, 4);
  let end = reader.u32();
  const blocks = reader.list((): IndexBlock => {
    const [firstKey, length, offset] = [reader.latin1(), reader.u32(), end];
    end += length;
    return { firstKey, sha256, offset, length };
  });
  return { blocks, filter: reader.block() };
}

/** Returns undefined if the bytes are damaged. */
export function decodeBlock({ firstKey }: IndexBlock, bytes: Buffer): IndexEntry[] | undefined {
  const entries: IndexEntry[] = [];
  try {
    const content = zstdDecompressSync(bytes);
    // The result is a view of 64 KB, which a cached value would keep in memory, however small its block is.
    const reader = new BinaryReader(ownCopyOf(content, 0, content.length));
    while (!reader.isAtEnd)
      entries.push({ key: reader.latin1(), value: reader.option(() => reader.block()) });
  } catch {
    return undefined;
  }
  // A frame without a checksum, or a skippable one, decodes too. An empty result must not make the block's actors look new.
  return entries[0]?.key === firstKey ? entries : undefined;
}
