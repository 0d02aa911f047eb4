/**
 * Collects the garbage of a thread when the thread becomes idle after work. V8 collects only while memory is allocated, so an
 * idle thread would keep the garbage of a burst, often 100 MB, and the memory of dropped WebAssembly instances.
 */
import { performance } from "node:perf_hooks";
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

/** Starts to watch the current thread. Does nothing if the process was started without `--expose-gc`. */
export function collectWhenIdle(): void {
  const { gc } = globalThis;
  if (gc === undefined) return;
  let lastCpuMs = threadCpuMs();
  let left = 0;
  let nextMs = 0;
  setInterval(() => {
    if (threadCpuMs() - lastCpuMs >= WORK_MIN * CHECK_MS) left = COLLECTIONS;
    else if (left > 0 && performance.now() >= nextMs) {
      left--;
      const startMs = performance.now();
      gc();
      nextMs = performance.now() + PAUSE_FACTOR * (performance.now() - startMs);
    }
    // Does not count the collection itself as work.
    lastCpuMs = threadCpuMs();
  }, CHECK_MS).unref();
}
