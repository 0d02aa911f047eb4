/**
 * Wraps the Linux system calls that share and move pages of memory. They need Linux 5.13, and a readable /proc/self/pagemap.
 *
 * No part of a WebAssembly memory may be unmapped, even for a moment, because another thread could map something into the gap. So moving pages out
 * leaves their old range mapped. Also, callers may move only a range that was mapped by a single call in this file: on older kernels, moving a range
 * that spans several mappings fails only after the target has been unmapped.
 */
import { closeSync, openSync, readSync, writeFileSync } from "node:fs";
import { invariant } from "../../../base/assert.ts";
import { ffi, openLibc } from "../../../base/libc.ts";

const READ_WRITE = 0x3;
const MAP_PRIVATE_FIXED_NORESERVE = 0x2 | 0x10 | 0x4000;
const MAP_ANONYMOUS = 0x20;
const MAP_FAILED = 2n ** 64n - 1n;
const MREMAP_MAYMOVE = 0x1;
const MREMAP_FIXED = 0x2;
const MREMAP_DONTUNMAP = 0x4;
const MADV_DONTNEED = 4;
const MADV_DONTFORK = 10;
const MFD_CLOEXEC = 0x1;
const RUSAGE_THREAD = 1;
/** Size of `struct rusage` in words of 32 bits, and the index of the lower half of `ru_minflt`. */
const USAGE_WORDS = 36;
const USAGE_AT_FAULTS = 16;

/** Size of an entry of pagemap, and the flags in its last byte. */
const ENTRY_BYTES = 8;
const PRESENT = 0x80;
const SWAPPED = 0x40;
const OF_FILE = 0x20;

const SIGNATURES = {
  getpagesize: { arguments: [], return: "i32" },
  getrusage: { arguments: ["i32", "pointer"], return: "i32" },
  memfd_create: { arguments: ["string", "u32"], return: "i32" },
  mmap: { arguments: ["pointer", "u64", "i32", "i32", "i32", "i64"], return: "pointer" },
  mremap: { arguments: ["pointer", "u64", "u64", "i32", "pointer"], return: "pointer" },
  munmap: { arguments: ["pointer", "u64"], return: "i32" },
  madvise: { arguments: ["pointer", "u64", "i32"], return: "i32" },
} as const;

interface Libc {
  getpagesize(): number;
  getrusage(who: number, usage: bigint): number;
  memfd_create(name: string, flags: number): number;
  mmap(at: bigint, bytes: bigint, access: number, flags: number, fd: number, from: bigint): bigint;
  mremap(from: bigint, bytes: bigint, newBytes: bigint, flags: number, to: bigint): bigint;
  munmap(at: bigint, bytes: bigint): number;
  madvise(at: bigint, bytes: bigint, advice: number): number;
}

/** Each method throws if the system refuses the call. Addresses and sizes are multiples of the system's page size. */
export class SystemCalls {
  readonly #ffi = ffi();
  readonly #libc = openLibc(SIGNATURES) as Libc;
  readonly #pageBytes = this.#libc.getpagesize();
  readonly #pagemap = openSync("/proc/self/pagemap", "r");
  readonly #usage = new Int32Array(new ArrayBuffer(4 * USAGE_WORDS));
  readonly #usageAt = this.#ffi.getRawPointer(this.#usage.buffer);
  #entries = Buffer.alloc(0);

  /** Returns this thread's page faults since the last call, in units of 4 KiB. Each first write to a page of the system is a fault. */
  newFaults(): number {
    const before = this.#usage[USAGE_AT_FAULTS]!;
    this.#libc.getrusage(RUSAGE_THREAD, this.#usageAt);
    return ((this.#usage[USAGE_AT_FAULTS]! - before) >>> 0) * (this.#pageBytes / 4096);
  }

  addressOf(memory: Buffer): bigint {
    return this.#ffi.getRawPointer(memory.buffer) + BigInt(memory.byteOffset);
  }

  /** Puts `content` into a file in memory, and maps it copy-on-write at each address. The file is freed with its last mapping. */
  mapContent(content: Buffer, addresses: readonly bigint[]): void {
    const file = this.#libc.memfd_create("caxton-template", MFD_CLOEXEC);
    if (file < 0) throw new Error("the system has refused memfd_create");
    try {
      writeFileSync(file, content);
      for (const at of addresses) this.#map(at, content.length, 0, file);
    } finally {
      closeSync(file);
    }
  }

  mapZeros(at: bigint, bytes: number): void {
    this.#map(at, bytes, MAP_ANONYMOUS, -1);
  }

  #map(at: bigint, bytes: number, flags: number, file: number): void {
    const all = MAP_PRIVATE_FIXED_NORESERVE | flags;
    checked("mmap", this.#libc.mmap(at, BigInt(bytes), READ_WRITE, all, file, 0n));
    // Otherwise each start of a child process would copy the page tables.
    this.#libc.madvise(at, BigInt(bytes), MADV_DONTFORK);
  }

  /**
   * Moves a mapping with its pages to `to`, or to a free address, and returns the new address. The source range stays mapped, and
   * reverts to the content that it had before the first write.
   */
  moveOut(from: bigint, bytes: number, to?: bigint): bigint {
    const flags = MREMAP_MAYMOVE | MREMAP_DONTUNMAP | (to === undefined ? 0 : MREMAP_FIXED);
    const size = BigInt(bytes);
    return checked("mremap", this.#libc.mremap(from, size, size, flags, to ?? 0n));
  }

  /** Moves a mapping that `moveOut` has put at a free address to `to`, and extends it with zeros to `newBytes`. Frees the mapping if the move fails. */
  moveIn(from: bigint, bytes: number, to: bigint, newBytes = bytes): void {
    const flags = MREMAP_MAYMOVE | MREMAP_FIXED;
    const moved = this.#libc.mremap(from, BigInt(bytes), BigInt(newBytes), flags, to);
    if (moved === MAP_FAILED) this.unmap(from, bytes);
    checked("mremap", moved);
  }

  /** Frees a mapping that `moveOut` has put at a free address. */
  unmap(at: bigint, bytes: number): void {
    this.#libc.munmap(at, BigInt(bytes));
  }

  /** Frees the pages that were written to. */
  discard(at: bigint, bytes: number): void {
    this.#libc.madvise(at, BigInt(bytes), MADV_DONTNEED);
  }

  /**
   * Returns the offsets, in steps of `stepBytes`, of the allocated pages that no file backs, which include all written pages. All
   * other pages still have the content that they had when they were mapped.
   */
  ownPages(at: bigint, bytes: number, stepBytes: number): number[] {
    const pageBytes = this.#pageBytes;
    const length = (bytes / pageBytes) * ENTRY_BYTES;
    if (length > this.#entries.length) this.#entries = Buffer.alloc(2 * length);
    const entries = this.#entries;
    const position = (at / BigInt(pageBytes)) * BigInt(ENTRY_BYTES);
    const read = readSync(this.#pagemap, entries, 0, length, position);
    invariant(read === length, "pagemap has an entry for each page");
    const pages: number[] = [];
    for (let page = 0, last = ENTRY_BYTES - 1; page < bytes; page += pageBytes) {
      const flags = entries[last]!;
      last += ENTRY_BYTES;
      if ((flags & (PRESENT | SWAPPED)) === 0 || (flags & OF_FILE) !== 0) continue;
      for (let step = 0; step < pageBytes; step += stepBytes) pages.push(page + step);
    }
    return pages;
  }
}

function checked(call: string, address: bigint): bigint {
  if (address === MAP_FAILED) throw new Error(`the system has refused ${call}`);
  return address;
}

let calls: SystemCalls | undefined;

/** Returns this thread's SystemCalls object. Throws if the operating system does not offer these calls. */
export function systemCalls(): SystemCalls {
  return (calls ??= new SystemCalls());
}
