import { performance } from "node:perf_hooks";

/** Time source. It is an interface, so that the simulation can control the time. */
export interface Clock {
  /** Returns the time of the wall clock in milliseconds since 1970. This time can jump. */
  wallMs(): number;
  /** Returns a time in milliseconds that never decreases. */
  monotonicMs(): number;
}

export const systemClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
};

/** Returns the CPU time that this thread has used. Unlike the time for which it is busy, that leaves out its waits for a core. */
export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/** Returns a clock that is ahead by the first number of `skippedMs`. Threads share that number, and tests of agents raise it. */
export function skipping(clock: Clock, skippedMs: Float64Array | undefined): Clock {
  if (skippedMs === undefined) return clock;
  return {
    wallMs: () => clock.wallMs() + skippedMs[0]!,
    monotonicMs: () => clock.monotonicMs() + skippedMs[0]!,
  };
}
