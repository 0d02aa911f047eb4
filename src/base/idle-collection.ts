/**
 * Collects the garbage of a thread when the thread becomes idle after work. V8 collects only while memory is allocated, so an
 * idle thread would keep the garbage of a burst, often 100 MB, and the memory of dropped WebAssembly instances.
 */
import { performance } from "node:perf_hooks";

const CHECK_MS = 1000;
/** Share of a core that a thread must use to count as working. On a crowded machine, the elapsed time would count its waits for a core too. */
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
  let last = process.threadCpuUsage();
  let left = 0;
  let nextMs = 0;
  setInterval(() => {
    const { user, system } = process.threadCpuUsage(last);
    if ((user + system) / 1000 >= WORK_MIN * CHECK_MS) left = COLLECTIONS;
    else if (left > 0 && performance.now() >= nextMs) {
      left--;
      const startMs = performance.now();
      gc();
      nextMs = performance.now() + PAUSE_FACTOR * (performance.now() - startMs);
    }
    // Does not count the collection itself as work.
    last = process.threadCpuUsage();
  }, CHECK_MS).unref();
}
