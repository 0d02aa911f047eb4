/** A clock that jumps changes nothing but the time that programs read, which never goes back. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { PartitionClock } from "../../../../src/actors/partition/state/partition-clock.ts";
import { MinHeap } from "../../../../src/base/collections/heap.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";

const module = (name: string) =>
  readFileSync(join(import.meta.dirname, "../../../agents/fixtures", name, "agent.wasm"));
const adder = { name: "adder", wasm: module("adder") };
const asker = { name: "asker", wasm: module("asker") };
const ticker = { name: "ticker", wasm: module("ticker") };

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
const JUMPS = [
  ["an hour back", -HOUR_MS],
  ["an hour ahead", HOUR_MS],
  ["seventy years ahead", 70 * YEAR_MS],
  ["to 1970", -56 * YEAR_MS],
] as const;

/** Returns the answer to the request after some time. */
function after(driver: ShardDriver, passedMs: number, requestId: number) {
  driver.nowMs += passedMs;
  driver.tick();
  return driver.told.find((one) => one.requestId === requestId);
}

/** Begins to wait, and has a clock that jumps meanwhile. */
function waiting(agents: ConstructorParameters<typeof ShardDriver>[0], to: string, text: string) {
  const driver = new ShardDriver(agents);
  driver.nowMs = 60 * YEAR_MS;
  const requestId = driver.submit(to, text, { wantsReply: true });
  driver.settle();
  return { driver, requestId };
}

describe.each(JUMPS)("while the clock jumps %s", (_what, jumpMs) => {
  test("a timer fires when its delay has passed", () => {
    const { driver, requestId } = waiting([ticker], "default/ticker/1", "wait 1 2000");
    driver.clockAheadMs = jumpMs;
    expect(after(driver, 1999, requestId)).toBeUndefined();
    expect(after(driver, 2, requestId)).toMatchObject({ kind: "reply" });
    const next = driver.submit("default/ticker/1", "wait 2 2000", { wantsReply: true });
    driver.settle();
    driver.clockAheadMs = 0;
    expect(after(driver, 1999, next)).toBeUndefined();
    expect(after(driver, 2, next)).toMatchObject({ kind: "reply" });
  });

  test("an ask ends at its deadline", () => {
    const text = "default/ticker/1 2000 wait 1 900000";
    const { driver, requestId } = waiting([asker, ticker], "default/asker/1", text);
    driver.clockAheadMs = jumpMs;
    expect(after(driver, 1999, requestId)).toBeUndefined();
    expect(after(driver, 2, requestId)?.text).toMatch(/^ASK_TIMEOUT: /);
  });

  test("a message id is remembered for its window, also over a restart", () => {
    const driver = new ShardDriver([adder], 1, { dedupWindowMs: 60_000 });
    driver.nowMs = 60 * YEAR_MS;
    driver.ask("default/adder/1", "5", "id");
    driver.clockAheadMs = jumpMs;
    driver.nowMs += 50_000;
    expect(driver.ask("default/adder/1", "5", "id")).toMatchObject({ duplicate: true });
    driver.restart();
    driver.nowMs += 9000;
    expect(driver.ask("default/adder/1", "5", "id")).toMatchObject({ duplicate: true });
    driver.clockAheadMs = 0;
    driver.nowMs += 60_000;
    driver.ask("default/adder/1", "6", "another");
    expect(driver.ask("default/adder/1", "5", "id")).toMatchObject({ duplicate: false });
  });
});

describe("time without a node", () => {
  test("counts for a timer", () => {
    const { driver, requestId } = waiting([ticker], "default/ticker/1", `set 1 ${HOUR_MS} x`);
    expect(after(driver, 0, requestId)).toMatchObject({ kind: "reply" });
    driver.nowMs += HOUR_MS + 1;
    driver.restart();
    driver.tick();
    expect(driver.ask("default/ticker/1", "log")?.text).toBe("1:x");
  });

  test("does not count against the deadline of an ask", () => {
    const text = `default/ticker/1 2000 wait 1 ${2 * HOUR_MS}`;
    const { driver } = waiting([asker, ticker], "default/asker/1", text);
    const asker1 = () => driver.query({ kind: "actor", partition: 0, address: "default/asker/1" });
    driver.nowMs += HOUR_MS;
    driver.restart();
    driver.nowMs += 1900;
    driver.tick();
    expect(asker1()).toMatchObject({ status: "open" });
    driver.nowMs += 101;
    driver.tick();
    expect(asker1()).toMatchObject({ status: "idle" });
  });
});

describe.each(JUMPS)("on another node, whose clock differs: %s", (_what, differenceMs) => {
  test.each([1, 2])("a timer fires when its delay has passed, after %i recoveries", (times) => {
    const { driver } = waiting([ticker], "default/ticker/1", "set 1 2000 x");
    driver.nowMs += 1000;
    driver.clockAheadMs = differenceMs;
    driver.othersAheadMs = [-differenceMs, 5 * HOUR_MS];
    // The second recovery finds the epoch frame of the first one, which has the time of this node.
    for (let i = 0; i < times; i++) driver.restart();
    after(driver, 999, 0);
    expect(driver.ask("default/ticker/1", "log")?.text).toBe("");
    after(driver, 2, 0);
    expect(driver.ask("default/ticker/1", "log")?.text).toBe("1:x");
  });
});

test.for([60_000, HOUR_MS])(
  "a restart after a quiet time does not extend a deadline of %i ms by that time",
  (deadlineMs) => {
    const text = `default/ticker/1 ${deadlineMs} wait 1 ${2 * deadlineMs}`;
    const { driver } = waiting([asker, ticker], "default/asker/1", text);
    const statusAfter = (passedMs: number): unknown => {
      for (let ms = 0; ms < passedMs; ms += deadlineMs / 60) {
        driver.nowMs += deadlineMs / 60;
        driver.tick();
        driver.settle();
      }
      return driver.query({ kind: "actor", partition: 0, address: "default/asker/1" });
    };
    expect(statusAfter(0.9 * deadlineMs)).toMatchObject({ status: "open" });
    driver.restart();
    expect(statusAfter(0.2 * deadlineMs)).toMatchObject({ status: "idle" });
  },
);

test("the time that programs read never goes back, and does not stand still", () => {
  let [wallMs, monotonicMs] = [1000 + HOUR_MS, 0];
  const logged = { lastNowMs: 0, entryMs: 0, elapsedMs: 0, wallMs: 0, pausedMs: 0 };
  const clock = new PartitionClock(
    { wallMs: () => wallMs, monotonicMs: () => monotonicMs },
    logged,
  );
  const read = (passedMs: number): number => {
    wallMs += passedMs;
    monotonicMs += passedMs;
    return clock.nowMs() - 1000;
  };
  expect(read(0)).toBe(HOUR_MS);
  wallMs -= HOUR_MS;
  expect([read(0), read(10), read(10)]).toEqual([HOUR_MS, HOUR_MS + 5, HOUR_MS + 10]);
  expect(read(3 * HOUR_MS)).toBe(3 * HOUR_MS + 20);
});

test("items of a heap with equal keys come out in the order they came in", () => {
  const heap = new MinHeap<number>();
  for (let i = 0; i < 100; i++) heap.push(i % 3, i);
  heap.keep((item) => item % 5 !== 0);
  heap.push(0, 100);
  const out: number[] = [];
  for (let item = heap.pop(); item !== undefined; item = heap.pop()) out.push(item);
  const expected = [0, 1, 2].flatMap((key) =>
    Array.from({ length: 100 }, (_, i) => i).filter((i) => i % 3 === key && i % 5 !== 0),
  );
  expected.splice(expected.indexOf(1), 0, 100);
  expect(out).toEqual(expected);
});
