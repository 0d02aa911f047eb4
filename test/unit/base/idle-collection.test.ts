import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { collectWhenIdle } from "../../../src/base/idle-collection.ts";

const gc = vi.fn<() => void>();
let cpuUs = 0;

beforeEach(() => {
  gc.mockClear();
  vi.useFakeTimers({ toFake: ["setInterval"] });
  vi.stubGlobal("gc", gc);
  vi.spyOn(process, "threadCpuUsage").mockImplementation(() => ({ user: cpuUs, system: 0 }));
  // The collections take no time, so no pause follows them.
  vi.spyOn(performance, "now").mockReturnValue(0);
  collectWhenIdle();
});

afterEach(() => void vi.clearAllTimers());

/** Works for a second, and returns the number of collections so far after a rest. */
function workAndRest(seconds: number): number {
  cpuUs += 500_000;
  vi.advanceTimersByTime(1000 * (1 + seconds));
  return gc.mock.calls.length;
}

test("a thread with little garbage is collected only after a long rest, and then left alone", () => {
  expect([workAndRest(5), workAndRest(5), workAndRest(60)]).toEqual([0, 0, 2]);
});

test("a thread that has grown is collected as soon as it rests, and not while it works", () => {
  const burst = new ArrayBuffer(1024 ** 3);
  expect([workAndRest(0), workAndRest(2), workAndRest(2)]).toEqual([0, 2, 2]);
  expect(burst.detached).toBe(false);
});
