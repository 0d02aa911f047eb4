/**
 * Returns freed memory to the system. glibc does that by itself only at the end of a heap, so after a burst of small buffers it can keep half
 * of a small node's memory. That memory would count against `limits.memoryBytesMax` for good.
 */
import { performance } from "node:perf_hooks";

/** Minimum time between two trims, as a multiple of the duration of the first one. A trim stops the thread for some milliseconds. */
const PAUSE_FACTOR = 20;
const SIGNATURES = { malloc_trim: { arguments: ["u64"], return: "i32" } } as const;

interface Libc {
  malloc_trim(keptBytes: bigint): number;
}

interface Ffi {
  dlopen(path: null, signatures: typeof SIGNATURES): { readonly functions: Libc };
}

let libc: Libc | undefined;
let nextMs = 0;

/** Trims the heaps of all threads. Does nothing without glibc, as on macOS. */
export function trimHeap(): void {
  const startMs = performance.now();
  if (startMs < nextMs) return;
  (libc ??= openLibc()).malloc_trim(0n);
  nextMs = performance.now() + PAUSE_FACTOR * (performance.now() - startMs);
}

function openLibc(): Libc {
  try {
    const ffi = process.getBuiltinModule("node:ffi") as unknown as Ffi;
    return ffi.dlopen(null, SIGNATURES).functions;
  } catch {
    return { malloc_trim: () => 0 };
  }
}
