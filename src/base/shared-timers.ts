/**
 * Timers for periodic work that fire together. Waking a thread costs more than most of that work, and requests that are made in the
 * same wake-up reach a NATS server in one write.
 *
 * Owns one system timer for each time at which work is due. These timers don't keep the process alive.
 */
import { systemClock } from "./clock.ts";

const GRID_MS_MAX = 1000;
/** A system timer may fire this much too early. Work that it has run must not be due again at once. */
const EARLY_MS_MAX = 2;

const timers = new Map<
  number,
  { readonly runs: Set<() => void>; readonly timer: NodeJS.Timeout }
>();

/** Returns the last multiple of the delay, or of a second for longer delays, that comes within the delay. Leaves at least half of the delay. */
export function sharedDueMs(nowMs: number, delayMs: number): number {
  const gridMs = Math.max(1, Math.min(delayMs, GRID_MS_MAX));
  const dueMs = Math.floor((nowMs + EARLY_MS_MAX + delayMs) / gridMs) * gridMs;
  return Math.max(dueMs, nowMs + delayMs / 2);
}

/** Like `Scheduler.after`, but runs the function at `sharedDueMs`. */
export function afterShared(delayMs: number, run: () => void): () => void {
  const nowMs = systemClock.monotonicMs();
  const dueMs = sharedDueMs(nowMs, delayMs);
  const fire = (): void => {
    timers.delete(dueMs);
    for (const each of runs) each();
  };
  const { runs, timer } = timers.getOrInsertComputed(dueMs, () => ({
    runs: new Set(),
    timer: setTimeout(fire, Math.ceil(dueMs - nowMs)).unref(),
  }));
  runs.add(run);
  return () => {
    if (!runs.delete(run) || runs.size > 0) return;
    clearTimeout(timer);
    if (timers.get(dueMs)?.timer === timer) timers.delete(dueMs);
  };
}

export function pauseShared(delayMs: number): Promise<void> {
  return new Promise((resolve) => void afterShared(delayMs, resolve));
}
