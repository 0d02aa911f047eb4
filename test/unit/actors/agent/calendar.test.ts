import { describe, expect, test } from "vitest";
import { Calendar } from "../../../../src/actors/agent/calendar.ts";

/** Returns the runs in the time from `from` to `to`, forwards, and checks that the way back has the same. */
function runs(cron: string, timezone: string, from: string, to: string): string[] {
  const calendar = new Calendar(cron, timezone);
  const [fromMs, toMs] = [Date.parse(from), Date.parse(to)];
  const found: number[] = [];
  for (let at = calendar.next(fromMs); at <= toMs; at = calendar.next(at)) found.push(at);
  expect(calendar.newest(100, fromMs, toMs)).toEqual(found);
  return found.map((at) => new Date(at).toISOString().slice(8, 16));
}

const BERLIN = "Europe/Berlin";
/** Clocks go from 02:00 to 03:00 at 01:00 UTC. */
const SPRING = ["2026-03-28T12:00Z", "2026-03-30T12:00Z"] as const;
/** Clocks go from 03:00 back to 02:00 at 01:00 UTC. */
const AUTUMN = ["2026-10-24T12:00Z", "2026-10-26T12:00Z"] as const;

describe("when clocks go forward", () => {
  test("a time that does not exist comes right after the gap", () => {
    expect(runs("30 2 * * *", BERLIN, ...SPRING)).toEqual(["29T01:00", "30T00:30"]);
    expect(runs("0 2,4 * * *", BERLIN, ...SPRING)).toEqual([
      ...["29T01:00", "29T02:00"],
      ...["30T00:00", "30T02:00"],
    ]);
  });

  test("a gap that ends at midnight has its run on the next day", () => {
    // Clocks go from 23:00 to 00:00 at 01:00 UTC.
    const nuuk = ["America/Nuuk", "2026-03-27T12:00Z", "2026-03-30T12:00Z"] as const;
    expect(runs("30 23 * * *", ...nuuk)).toEqual(["28T01:30", "29T01:00", "30T00:30"]);
    expect(runs("0,30 23 * * SAT", ...nuuk)).toEqual(["29T01:00"]);
    expect(runs("0 0,23 28,29 * *", ...nuuk)).toEqual(["28T02:00", "29T01:00", "30T00:00"]);
    expect(runs("30 23 * * SUN", ...nuuk)).toEqual(["30T00:30"]);
    expect(runs("*/30 23 * * SAT", ...nuuk)).toEqual([]);
  });

  test("an interval goes on", () => {
    const night = ["2026-03-29T00:10Z", "2026-03-29T02:10Z"] as const;
    expect(runs("*/30 * * * *", BERLIN, ...night)).toEqual([
      ...["29T00:30", "29T01:00", "29T01:30", "29T02:00"],
    ]);
  });
});

describe("when clocks go back", () => {
  test("a time that exists twice comes once", () => {
    expect(runs("30 2 * * *", BERLIN, ...AUTUMN)).toEqual(["25T00:30", "26T01:30"]);
    expect(runs("15,45 2 * * *", BERLIN, ...AUTUMN)).toEqual([
      ...["25T00:15", "25T00:45"],
      ...["26T01:15", "26T01:45"],
    ]);
  });

  test("an interval goes on", () => {
    const night = ["2026-10-25T00:10Z", "2026-10-25T02:10Z"] as const;
    expect(runs("0 * * * *", BERLIN, ...night)).toEqual(["25T01:00", "25T02:00"]);
  });
});
