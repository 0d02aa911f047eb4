/**
 * Collects the garbage of a thread when the thread becomes idle after work. V8 collects only while memory is allocated, so an
 * idle thread would keep the garbage of a burst, often 100 MB, and the memory of dropped WebAssembly instances.
 */
import { performance } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import { threadCpuMs } from "./clock.ts";

const CHECK_MS = 1000;
/** Share of a core that a thread must use to count as working. */
const WORK_MIN = 0.05;
/** V8 returns a part of the memory to the system only after a second collection. */
const COLLECTIONS = 2;
/**
 * Minimum time between two collections, as a multiple of the duration of the first one. A collection stops the thread for
 * almost a millisecond for each MB of its heap.
 */
const PAUSE_FACTOR = 30;
/** A thread that has grown by less than this since its last collection must be idle for `LONG_IDLE_CHECKS`. Its next request may be near. */
const GROWTH_BYTES_MIN = 32 * 1024 * 1024;
const LONG_IDLE_CHECKS = 8;

function heldBytes(): number {
  const heap = getHeapStatistics();
  return heap.total_heap_size + heap.external_memory;
}

/** Starts to watch the current thread. Does nothing if the process was started without `--expose-gc`. */
export function collectWhenIdle(): void {
  const { gc } = globalThis;
  if (gc === undefined) return;
  let lastCpuMs = threadCpuMs();
  let left = 0;
  let nextMs = 0;
  let idleChecks = 0;
  let collectedBytes = heldBytes();
  const isDue = (): boolean =>
    left < COLLECTIONS ||
    idleChecks >= LONG_IDLE_CHECKS ||
    heldBytes() - collectedBytes >= GROWTH_BYTES_MIN;
  setInterval(() => {
    const hasWorked = threadCpuMs() - lastCpuMs >= WORK_MIN * CHECK_MS;
    idleChecks = hasWorked ? 0 : idleChecks + 1;
    if (hasWorked) left = COLLECTIONS;
    else if (left > 0 && performance.now() >= nextMs && isDue()) {
      left--;
      const startMs = performance.now();
      gc();
      nextMs = performance.now() + PAUSE_FACTOR * (performance.now() - startMs);
      collectedBytes = heldBytes();
    }
    // Does not count the collection itself as work.
    lastCpuMs = threadCpuMs();
  }, CHECK_MS).unref();
}
