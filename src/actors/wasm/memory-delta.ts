/**
 * Computes, applies and encodes the difference between two states of an instance's memory. docs/internals/storage-format.md
 * describes the encoding.
 */
import { asBuffer } from "../../base/bytes.ts";
import { CaxtonError } from "../../base/errors.ts";

/**
 * The value of a WebAssembly global: a number for i32 and f32, or a bigint for i64 and f64. A float is stored as its
 * bits, so that a NaN keeps its exact bits.
 */
export type GlobalValue = number | bigint;

/** Memory and mutable globals of an instance between two turns. */
export interface MemoryImage {
  readonly pages: Buffer;
  readonly globals: readonly GlobalValue[];
}

export interface MemoryDelta {
  /** Size of the memory after the delta is applied. */
  readonly memoryBytes: number;
  /** Offset and length of each changed range, alternating, in ascending order. */
  readonly ranges: Uint32Array;
  /** Content of all ranges, concatenated. */
  readonly content: Uint8Array;
  /** Values of all mutable globals, changed or not. */
  readonly globals: readonly GlobalValue[];
}

/**
 * Two memories are compared in blocks first. Only different blocks are compared in pages, and only different pages in
 * words, because most of a memory does not change.
 */
const BLOCK_BYTES = 65_536;
export const DELTA_PAGE_BYTES = 4096;
const ZEROS = Buffer.alloc(BLOCK_BYTES);
const WORD_BYTES = 4;
/**
 * Maximum gap between two changed ranges that are merged into one range. Each separate range would cost 8 bytes and a
 * separate copy.
 */
const GAP_BYTES_MAX = 32;
const GAP_WORDS = GAP_BYTES_MAX / WORD_BYTES;
/** Most ranges are a few words. Up to this size, a loop copies them faster than a call. */
const SHORT_BYTES_MAX = 256;

const MAGIC = 0x444d5843;
const VERSION = 2;
const HASH_BYTES = 32;
const AT_BASE = 8;
const AT_MEMORY_BYTES = AT_BASE + HASH_BYTES;
const AT_GLOBALS = AT_MEMORY_BYTES + 4;
const AT_RANGES = AT_GLOBALS + 4;
const HEADER_BYTES = AT_RANGES + 4;
const GLOBAL_BYTES = 12;

/** Returns the delta from `base` to `memory`. If the base is shorter, its missing bytes are treated as zeros. */
export function deltaOf(
  base: Buffer,
  memory: Buffer,
  globals: readonly GlobalValue[],
): MemoryDelta {
  const ranges = changedRanges(base, memory, changedPages(base, memory));
  const content = Buffer.alloc(contentBytes(ranges));
  copyRanges(ranges, memory, content, 0);
  return { memoryBytes: memory.length, ranges: ranges.slice(), content, globals };
}

/** Reused for each comparison, because a memory can have so many ranges that arrays of them would fill V8's heap. */
let rangeList = new Uint32Array(1024);

/**
 * Returns the ranges of these pages in which a memory differs from its base, as alternating offsets and lengths. Each range
 * consists of whole words. The result is valid until the next call.
 */
function changedRanges(base: Buffer, memory: Buffer, pages: readonly number[]): Uint32Array {
  let count = 0;
  const add = (from: number, to: number): void => {
    if (to <= from) return;
    if (count === rangeList.length) {
      const grown = new Uint32Array(2 * count);
      grown.set(rangeList);
      rangeList = grown;
    }
    rangeList[count++] = from;
    rangeList[count++] = to - from;
  };
  const words = wordsOf(memory);
  const [baseWords, zeroWords] = [wordsOf(base), wordsOf(ZEROS)];
  let from = 0;
  let to = -2 * GAP_BYTES_MAX;
  for (const page of pages) {
    const first = page / WORD_BYTES;
    const known = page < base.length ? baseWords : zeroWords;
    const shift = page < base.length ? 0 : first;
    const end = first + DELTA_PAGE_BYTES / WORD_BYTES;
    for (let i = first; (i = nextChange(words, known, shift, i, end)) < end; i++) {
      const at = i * WORD_BYTES;
      if (at - to > GAP_BYTES_MAX) {
        add(from, to);
        from = at;
      }
      // Skips words that would be merged into the range anyway. Large contents change nearly all words.
      while (i + GAP_WORDS < end && words[i + GAP_WORDS] !== known[i + GAP_WORDS - shift]) {
        i += GAP_WORDS;
      }
      to = (i + 1) * WORD_BYTES;
    }
  }
  add(from, to);
  return rangeList.subarray(0, count);
}

/** Returns the first index `i`, starting at `from`, at which `words[i]` differs from `known[i - shift]`. Returns `end` if there is none. */
function nextChange(
  words: Int32Array,
  known: Int32Array,
  shift: number,
  from: number,
  end: number,
): number {
  let i = from | 0;
  let k = (from - shift) | 0;
  // Compares four words per iteration, which takes a third of the time of comparing them one by one.
  for (; i + 4 <= end; i += 4, k += 4) {
    const low = (words[i]! ^ known[k]!) | (words[i + 1]! ^ known[k + 1]!);
    if ((low | (words[i + 2]! ^ known[k + 2]!) | (words[i + 3]! ^ known[k + 3]!)) !== 0) break;
  }
  while (i < end && words[i] === known[k++]) i++;
  return i;
}

/** Returns the offsets of the pages in which a memory differs from its base. */
export function changedPages(base: Buffer, memory: Buffer): number[] {
  const pages: number[] = [];
  for (let block = 0; block < memory.length; block += BLOCK_BYTES) {
    const known = block < base.length ? base.subarray(block, block + BLOCK_BYTES) : ZEROS;
    if (memory.compare(known, 0, BLOCK_BYTES, block, block + BLOCK_BYTES) === 0) continue;
    for (let at = 0; at < BLOCK_BYTES; at += DELTA_PAGE_BYTES) {
      const from = block + at;
      const end = at + DELTA_PAGE_BYTES;
      if (memory.compare(known, at, end, from, from + DELTA_PAGE_BYTES) !== 0) pages.push(from);
    }
  }
  return pages;
}

/** Returns those of the given pages in which a memory differs from its base. */
export function changedAmong(base: Buffer, memory: Buffer, pages: readonly number[]): number[] {
  return pages.filter((page) => {
    const [known, at] = page < base.length ? [base, page] : [ZEROS, 0];
    return memory.compare(known, at, at + DELTA_PAGE_BYTES, page, page + DELTA_PAGE_BYTES) !== 0;
  });
}

/** Merges adjacent pages into ranges, and returns them as alternating offsets and lengths. */
function rangesOf(pages: readonly number[]): Uint32Array {
  const ranges: number[] = [];
  for (const page of pages) {
    const last = ranges.length - 1;
    if (last > 0 && ranges[last - 1]! + ranges[last]! === page) ranges[last]! += DELTA_PAGE_BYTES;
    else ranges.push(page, DELTA_PAGE_BYTES);
  }
  return Uint32Array.from(ranges);
}

/** Returns a delta with these whole pages of a memory. Its content overwrites `spare` if that is large enough. */
export function deltaOfPages(
  memory: Buffer,
  pages: readonly number[],
  globals: readonly GlobalValue[],
  spare?: ArrayBufferLike,
): MemoryDelta {
  const ranges = rangesOf(pages);
  const bytes = pages.length * DELTA_PAGE_BYTES;
  const fits = spare !== undefined && spare.byteLength >= bytes;
  const content = fits ? Buffer.from(spare, 0, bytes) : Buffer.allocUnsafeSlow(bytes);
  copyRanges(ranges, memory, content, 0);
  return { memoryBytes: memory.length, ranges, content, globals };
}

/** Makes these pages of a memory equal to the base. */
export function resetPages(base: Buffer, memory: Buffer, pages: readonly number[]): void {
  for (const page of pages) {
    if (page < base.length) base.copy(memory, page, page, page + DELTA_PAGE_BYTES);
    else ZEROS.copy(memory, page, 0, DELTA_PAGE_BYTES);
  }
}

/**
 * Returns a memory as words, without a copy. This is possible because a memory starts at the beginning of its buffer
 * and consists of whole pages.
 */
function wordsOf({ buffer, byteOffset, length }: Buffer): Int32Array {
  return new Int32Array(buffer, byteOffset, length / WORD_BYTES);
}

function contentBytes(ranges: Uint32Array): number {
  let bytes = 0;
  for (let i = 1; i < ranges.length; i += 2) bytes += ranges[i]!;
  return bytes;
}

/** Copies ranges of a memory to `out`, one directly after the other. `at` is the offset of the first one in `out`. */
function copyRanges(ranges: Uint32Array, memory: Buffer, out: Buffer, at: number): void {
  const [source, target] = [viewOf(memory), viewOf(out)];
  for (let i = 0, to = at; i < ranges.length; i += 2) {
    const from = ranges[i]!;
    const bytes = ranges[i + 1]!;
    if (isShort(bytes)) copyWords(source, from, target, to, bytes);
    else memory.copy(out, to, from, from + bytes);
    to += bytes;
  }
}

function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}

function isShort(bytes: number): boolean {
  return bytes <= SHORT_BYTES_MAX && bytes % WORD_BYTES === 0;
}

function copyWords(
  source: DataView,
  from: number,
  target: DataView,
  to: number,
  bytes: number,
): void {
  for (let at = 0; at < bytes; at += WORD_BYTES) {
    target.setInt32(to + at, source.getInt32(from + at, true), true);
  }
}

/** Makes a memory equal to `source`, which has the same length. Writes only the pages that differ. */
export function copyChanges(source: Buffer, memory: Buffer): void {
  resetPages(source, memory, changedPages(source, memory));
}

/** Applies a delta to a memory. The memory must be equal to the delta's base and long enough. */
export function writeDelta({ ranges, content }: MemoryDelta, memory: Buffer): void {
  const [source, target] = [viewOf(content), viewOf(memory)];
  for (let i = 0, at = 0; i < ranges.length; i += 2) {
    const bytes = ranges[i + 1]!;
    if (isShort(bytes)) copyWords(source, at, target, ranges[i]!, bytes);
    else memory.set(content.subarray(at, at + bytes), ranges[i]);
    at += bytes;
  }
}

/** Encodes a delta. `base` is the SHA-256 hash, in hex, of the blob to which the delta applies. */
export function encodeDelta(delta: MemoryDelta, base: string): Buffer {
  const { globals, ranges, content } = delta;
  const out = Buffer.alloc(headBytes(globals.length, ranges.length) + content.length);
  out.set(content, writeHead(out, delta.memoryBytes, globals, ranges, base));
  return out;
}

/**
 * Encodes deltas of live memories in one reused buffer. New buffers would cost more, because V8 collects its whole heap
 * each time some 64 MB of buffers were allocated and dropped.
 */
export class DeltaEncoder {
  private out = Buffer.alloc(BLOCK_BYTES);

  /**
   * Encodes the delta from `base` to `memory` like `encodeDelta`. `pages` has all pages that differ. The result is valid
   * until the next call.
   */
  encode(
    base: Buffer,
    memory: Buffer,
    pages: readonly number[],
    globals: readonly GlobalValue[],
    baseSha256: string,
  ): Uint8Array {
    const ranges = changedRanges(base, memory, pages);
    const bytes = headBytes(globals.length, ranges.length) + contentBytes(ranges);
    if (bytes > this.out.length) this.out = Buffer.alloc(Math.max(bytes, 2 * this.out.length));
    const at = writeHead(this.out, memory.length, globals, ranges, baseSha256);
    copyRanges(ranges, memory, this.out, at);
    return this.out.subarray(0, bytes);
  }
}

function headBytes(globals: number, rangeNumbers: number): number {
  return HEADER_BYTES + globals * GLOBAL_BYTES + rangeNumbers * 4;
}

/** Writes the part of an encoded delta that comes before the content. Returns the offset of the content. */
function writeHead(
  out: Buffer,
  memoryBytes: number,
  globals: readonly GlobalValue[],
  ranges: Uint32Array,
  base: string,
): number {
  const tableAt = headBytes(globals.length, 0);
  out.writeUInt32LE(MAGIC, 0);
  out.writeUInt32LE(VERSION, 4);
  out.write(base, AT_BASE, "hex");
  out.writeUInt32LE(memoryBytes, AT_MEMORY_BYTES);
  out.writeUInt32LE(globals.length, AT_GLOBALS);
  out.writeUInt32LE(ranges.length / 2, AT_RANGES);
  globals.forEach((value, i) => {
    const at = HEADER_BYTES + i * GLOBAL_BYTES;
    out.writeUInt32LE(typeof value === "bigint" ? 8 : 4, at);
    out.writeBigInt64LE(BigInt.asIntN(64, BigInt(value)), at + 4);
  });
  for (let i = 0; i < ranges.length; i++) out.writeUInt32LE(ranges[i]!, tableAt + 4 * i);
  return tableAt + 4 * ranges.length;
}

/** Decodes a delta. Throws STORAGE_CORRUPT if the bytes are not a delta for this base. */
export function decodeDelta(bytes: Uint8Array, base: string): MemoryDelta {
  const input = asBuffer(bytes);
  const isDelta =
    input.length >= HEADER_BYTES &&
    input.readUInt32LE(0) === MAGIC &&
    input.readUInt32LE(4) === VERSION &&
    input.toString("hex", AT_BASE, AT_MEMORY_BYTES) === base;
  if (!isDelta) throw damaged(base);
  const globalCount = input.readUInt32LE(AT_GLOBALS);
  const numbers = 2 * input.readUInt32LE(AT_RANGES);
  const tableAt = headBytes(globalCount, 0);
  const contentAt = headBytes(globalCount, numbers);
  if (input.length < contentAt) throw damaged(base);
  const ranges = new Uint32Array(numbers);
  for (let i = 0; i < numbers; i++) ranges[i] = input.readUInt32LE(tableAt + 4 * i);
  if (input.length !== contentAt + contentBytes(ranges)) throw damaged(base);
  const globals = Array.from({ length: globalCount }, (_, i) => {
    const at = HEADER_BYTES + i * GLOBAL_BYTES;
    const value = input.readBigInt64LE(at + 4);
    return input.readUInt32LE(at) === 8 ? value : Number(value);
  });
  return {
    memoryBytes: input.readUInt32LE(AT_MEMORY_BYTES),
    ranges,
    content: bytes.subarray(contentAt),
    globals,
  };
}

function damaged(base: string): CaxtonError {
  return new CaxtonError("STORAGE_CORRUPT", `A blob is no memory image that belongs to ${base}.`);
}
