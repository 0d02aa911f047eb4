/**
 * Lets the timers of a nats-server fire slightly late. Whenever a Go program wakes, its runtime polls with sleeps of a few
 * microseconds until all work is done. The heartbeats of a cluster wake each server about a hundred times a second, so these
 * polls are much of an idle server's CPU time. With longer sleeps, there are fewer of them.
 */
import { readFileSync, writeFileSync } from "node:fs";

/** The default of Linux is 50 µs. Far more would delay the runtime when it replaces a thread that waits for the disk. */
const SLACK_NS = 250_000;
const FILE = "/proc/self/timerslack_ns";

/** Calls `spawn`, whose child process inherits the slack. Only a privileged process could set the slack of another one. */
export function withTimerSlack<T>(spawn: () => T): T {
  const ownNs = changeSlack((ns) => Math.max(ns, SLACK_NS));
  try {
    return spawn();
  } finally {
    if (ownNs !== undefined) changeSlack(() => ownNs);
  }
}

/** Returns the earlier slack of this process, or undefined if it can't be changed. */
function changeSlack(change: (ns: number) => number): number | undefined {
  try {
    const earlierNs = Number(readFileSync(FILE, "latin1"));
    writeFileSync(FILE, String(change(earlierNs)));
    return earlierNs;
  } catch {
    // Only Linux has this file, and the server also works with the default.
    return undefined;
  }
}
