/**
 * Returns freed memory to the system. glibc does that by itself only at the end of a heap, so after a burst of small buffers it can keep half
 * of a small node's memory. That memory would count against `limits.memoryBytesMax` for good.
 */
import { performance } from "node:perf_hooks";
import { openLibc } from "./libc.ts";

/** Minimum time between two trims, as a multiple of the duration of the earlier one. A trim stops the thread for some milliseconds. */
const PAUSE_FACTOR = 20;
const SIGNATURES = { malloc_trim: { arguments: ["u64"], return: "i32" } } as const;

interface Libc {
  malloc_trim(keptBytes: bigint): number;
}

let libc: Libc | undefined;
let nextMs = 0;

/** Trims the heaps of all threads. Does nothing without glibc, as on macOS. */
export function trimHeap(): void {
  const startMs = performance.now();
  if (startMs < nextMs) return;
  (libc ??= openGlibc()).malloc_trim(0n);
  nextMs = performance.now() + PAUSE_FACTOR * (performance.now() - startMs);
}

function openGlibc(): Libc {
  try {
    return openLibc(SIGNATURES) as Libc;
  } catch {
    return { malloc_trim: () => 0 };
  }
}
