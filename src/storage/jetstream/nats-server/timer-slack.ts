/**
 * Lets the timers of a nats-server fire slightly late. Whenever a Go program wakes, its runtime polls with sleeps of a few
 * microseconds until all work is done. The heartbeats of a cluster wake each server about a hundred times a second, so these
 * polls are much of an idle server's CPU time. With longer sleeps, there are fewer of them.
 */
import { writeFileSync } from "node:fs";

/** The default of Linux is 50 µs. Far more would delay the runtime when it replaces a thread that waits for the disk. */
const SLACK_NS = 250_000;
/** Stands for the slack with which this process has started. */
const OWN_SLACK_NS = 0;

/** Calls `spawn`, whose child process inherits the slack. Only a privileged process could set the slack of another one. */
export function withTimerSlack<T>(spawn: () => T): T {
  setSlack(SLACK_NS);
  try {
    return spawn();
  } finally {
    setSlack(OWN_SLACK_NS);
  }
}

function setSlack(ns: number): void {
  try {
    writeFileSync("/proc/self/timerslack_ns", String(ns), { flag: "r+" });
  } catch {
    // Only Linux has this file, and the server also works with the default.
  }
}
