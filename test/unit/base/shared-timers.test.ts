import { expect, test } from "vitest";
import { afterShared, pauseShared, sharedDueMs } from "../../../src/base/shared-timers.ts";

test.each([
  ["meets other timers at a multiple of the delay", 1003, 200, 1200],
  ["meets them at a whole second after a long delay", 1700, 60_000, 61_000],
  ["leaves at least half of the delay", 1190, 200, 1290],
  ["does not repeat a run whose timer has fired early", 1199.5, 200, 1400],
])("%s", (_, nowMs, delayMs, dueMs) => {
  expect(sharedDueMs(nowMs, delayMs)).toBe(dueMs);
});

test("cancels one function, and still runs the others of its timer", async () => {
  const ran: string[] = [];
  afterShared(20, () => ran.push("first"));
  afterShared(20, () => ran.push("cancelled"))();
  afterShared(20, () => ran.push("last"));
  await pauseShared(100);
  expect(ran.sort()).toEqual(["first", "last"]);
});
