/** Reads the heap of dlmalloc, the allocator of the C library with which the interpreters are built. */
import { PAGE_BYTES } from "../../../base/quantities/units.ts";

/** A chunk begins this far before its block. Its second word has its size, and flags in the lowest three bits. */
const HEADER_BYTES = 8;
const AT_SIZE = 4;
const FLAGS = 7;
const IN_USE = 2;
/** Smaller sizes mark the end of the heap. */
const CHUNK_BYTES_MIN = 16;
/** The start of a free chunk links it to the other free ones. */
const LINKS_BYTES = 32;

/** Yields the ranges of whole pages that are free after `block`, an address that `malloc` has returned. No guest code may be running. */
export function* freePages(memory: Buffer, block: number): Generator<[from: number, to: number]> {
  for (let at = block - HEADER_BYTES; at >= 0 && at + HEADER_BYTES <= memory.length;) {
    const head = memory.readUInt32LE(at + AT_SIZE);
    const end = at + head - (head & FLAGS);
    if (end < at + CHUNK_BYTES_MIN || end > memory.length) return;
    const from = Math.ceil((at + LINKS_BYTES) / PAGE_BYTES) * PAGE_BYTES;
    const to = end - (end % PAGE_BYTES);
    if ((head & IN_USE) === 0 && from < to) yield [from, to];
    at = end;
  }
}
