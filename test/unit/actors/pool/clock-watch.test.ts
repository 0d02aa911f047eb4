import { expect, test } from "vitest";
import { ClockWatch } from "../../../../src/actors/pool/health/clock-watch.ts";
import { createLogger } from "../../../../src/base/log/log.ts";

test("counts a clock that was set in either direction, not one that is kept right by small steps", () => {
  let [wallMs, monotonicMs, jumps] = [1_700_000_000_000, 0, 0];
  const watch = new ClockWatch({
    clock: { wallMs: () => wallMs, monotonicMs: () => monotonicMs },
    log: createLogger({ level: "silent", format: "json" }),
    jumped: () => {
      jumps++;
    },
  });
  const after = (aheadMs: number): number => {
    wallMs += 1000 + aheadMs;
    monotonicMs += 1000;
    watch.check();
    return jumps;
  };
  expect([after(0), after(20), after(-20)]).toEqual([0, 0, 0]);
  expect([after(3_600_000), after(0), after(-3_600_000), after(0)]).toEqual([1, 1, 2, 2]);
});
