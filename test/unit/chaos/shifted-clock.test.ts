import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { shiftedClock } from "../../support/shifted-clock.ts";

const YEAR_MS = 365 * 24 * 3_600_000;

test("shifts the clock in the main thread and in worker threads", () => {
  const print = "console.log(Date.now(), new Date().getTime());";
  const worker = `new URL(${JSON.stringify(`data:text/javascript,${print}`)})`;
  const code = `${print} new worker_threads.Worker(${worker}, { execArgv: [] });`;
  const output = execFileSync(process.execPath, ["-e", code], {
    env: shiftedClock(YEAR_MS),
    encoding: "utf8",
  });
  const times = output.trim().split(/\s/).map(Number);
  expect(times.map((ms) => Math.round((ms - Date.now()) / YEAR_MS))).toEqual([1, 1, 1, 1]);
});
