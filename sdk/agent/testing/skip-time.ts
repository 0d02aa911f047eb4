/** Moves the clock of a test's agents ahead, from one piece of work to the next. */
import { setTimeout as delay } from "node:timers/promises";
import type { RunningServer } from "../../../src/node/server.ts";

export type NextWork = Awaited<ReturnType<RunningServer["nextWork"]>>;

/** Real time for which the clock waits at one moment. */
const BUSY_MS_MAX = 30_000;
/** A skip stops this long before the next work, so that idle actors expire first. */
const STOP_AHEAD_MS = 1000;

export interface SkipPorts {
  nextWork(): Promise<NextWork>;
  skip(ms: number): void;
  errorOf(code: string, text: string): Error;
}

export async function skipTime(ports: SkipPorts, ms: number): Promise<void> {
  if (!(Number.isFinite(ms) && ms >= 0))
    throw ports.errorOf("INVALID_ARGUMENT", `advance needs a number of milliseconds, not ${ms}.`);
  for (let leftMs = Math.ceil(ms); ;) {
    const inMs = await untilIdle(ports);
    if (leftMs === 0) return;
    const stepMs = Math.min(
      leftMs,
      Math.ceil(inMs > 2 * STOP_AHEAD_MS ? inMs - STOP_AHEAD_MS : inMs),
    );
    ports.skip(stepMs);
    leftMs -= stepMs;
  }
}

/** Resolves with the time until the next work. Asks twice, because a message can pass to a partition that has already answered. */
async function untilIdle(ports: SkipPorts): Promise<number> {
  const endMs = performance.now() + BUSY_MS_MAX;
  for (let idleAt: number | undefined; ;) {
    const { busy, inMs, turns } = await ports.nextWork();
    if (busy === undefined && turns === idleAt) return inMs;
    idleAt = busy === undefined ? turns : undefined;
    if (performance.now() > endMs) {
      const text = `The clock has waited ${BUSY_MS_MAX} ms for ${busy ?? "turns"}. It advances only while no turn, HTTP call or task runs.`;
      throw ports.errorOf("DEADLINE_EXCEEDED", text);
    }
    if (busy !== undefined) await delay(1);
  }
}
