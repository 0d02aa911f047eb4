import { afterEach, describe, expect, test, vi } from "vitest";
import { readDuration, readSize, type Reading } from "../../../src/base/quantities/amounts.ts";
import { readTime } from "../../../src/base/quantities/times.ts";

const [HOUR, DAY] = [3_600_000, 86_400_000];
const said = (reading: Reading) =>
  typeof reading === "number" ? `read as ${reading}` : `${reading.reason} | ${reading.hint}`;

describe("durations", () => {
  test.each([
    ["0s", 0],
    ["500ms", 500],
    ["1.250s", 1250],
    ["1.1h", 3_960_000],
    ["1h30m", 1.5 * HOUR],
    ["1m30s500ms", 90_500],
    [" 2 days 12 hours ", 2.5 * DAY],
    ["5\u00A0min", 300_000],
    ["2w", 14 * DAY],
    ["1y", 365 * DAY],
  ])("%j is %d ms", (text, ms) => {
    expect(readDuration(text)).toBe(ms);
  });

  test.each([
    ...["", "30", "s", "-1s", "1h30", "1,5h", "PT30S", "1h, 2m", "1:30"].map((text) => [
      text,
      "numbers with their units",
    ]),
    ...["1M", "3mo", "1 month"].map((text) => [text, "Write days, such as 30d"]),
    ...["30S", "5us", "1e3s", "1constructor"].map((text) => [text, "unit is unknown"]),
    ["30m1h", "smaller than the one before"],
    ["1m1m", "smaller than the one before"],
    ["30.000ms", "separate thousands"],
    ["999999999y", "too large"],
  ])("%j is refused: %s", (text, expected) => {
    expect(said(readDuration(text))).toContain(expected);
  });
});

describe("sizes", () => {
  test.each([
    ["100B", 100],
    ["64k", 64_000],
    ["64KB", 64_000],
    ["64Ki", 65_536],
    ["512Mi", 2 ** 29],
    ["512 MiB", 2 ** 29],
    ["512M", 512e6],
    ["1.1GB", 1.1e9],
    ["0.125Gi", 2 ** 27],
    ["2Ti", 2 ** 41],
  ])("%j is %d bytes", (text, bytes) => {
    expect(readSize(text)).toBe(Math.round(bytes));
  });

  test.each([
    ["512m", "Write Mi for powers of 1024, or MB"],
    ["1g", "Write Gi for powers of 1024, or GB"],
    ["10Mb", "what Mb means"],
    ["30s", "unit is unknown"],
    ["1Gi512Mi", "one number"],
    ["1,5Gi", "one number"],
    ["-1Mi", "one number"],
    ["1.024KB", "separate thousands"],
    ["99999Ti", "too large"],
  ])("%j is refused: %s", (text, expected) => {
    expect(said(readSize(text))).toContain(expected);
  });
});

describe("times", () => {
  // It is still 30 June in New York.
  const NOW_MS = Date.UTC(2026, 6, 1, 2);
  const read = (text: string, zone = "America/New_York") => {
    vi.stubEnv("TZ", zone);
    return readTime(text, NOW_MS);
  };
  afterEach(() => vi.unstubAllEnvs());

  test.each([
    ["2026-06-01", "2026-06-01T00:00:00.000Z"],
    ["2024-02-29", "2024-02-29T00:00:00.000Z"],
    ["2026-06-01 00:00", "2026-06-01T04:00:00.000Z"],
    ["2026-01-01T9:05", "2026-01-01T14:05:00.000Z"],
    ["2026-06-01T24:00Z", "2026-06-02T00:00:00.000Z"],
    ["2026-06-01 12:30 AM", "2026-06-01T04:30:00.000Z"],
    ["2026-06-01 2:30pm PDT", "2026-06-01T21:30:00.000Z"],
    ["2026-06-01t14:00:05.123987z", "2026-06-01T14:00:05.123Z"],
    ["2026-06-01 14:00:05,5 UTC", "2026-06-01T14:00:05.500Z"],
    ["2026-06-01 14:00 (UTC)", "2026-06-01T14:00:00.000Z"],
    ["2026-06-01 14:00 (UTC+2)", "2026-06-01T12:00:00.000Z"],
    ["2026-06-01T14:00+05:45", "2026-06-01T08:15:00.000Z"],
    ["2026-06-01 14:00:00 -0330", "2026-06-01T17:30:00.000Z"],
    ["2026-06-01 14:00:00 +0200 CEST", "2026-06-01T12:00:00.000Z"],
    ["2026-06-01 14:00 GMT+0200 (Central European Summer Time)", "2026-06-01T12:00:00.000Z"],
    ["2026-06-01 14:00:00 +0400 +04", "2026-06-01T10:00:00.000Z"],
    ["2026-06-01 14:00:00 +0545 +0545", "2026-06-01T08:15:00.000Z"],
    ["2026-06-01 14:00 EDT-0400", "2026-06-01T18:00:00.000Z"],
    ["2026-06-01 14:00:05:250 UTC", "2026-06-01T14:00:05.250Z"],
    ["2026-06-01 UTC", "2026-06-01T00:00:00.000Z"],
    ["2026-03-08 01:59", "2026-03-08T06:59:00.000Z"],
    ["2026-03-08 03:00", "2026-03-08T07:00:00.000Z"],
    ["2026-11-01 01:30-05:00", "2026-11-01T06:30:00.000Z"],
    ["2026-11-01 02:00", "2026-11-01T07:00:00.000Z"],
    ["14:30", "2026-06-30T18:30:00.000Z"],
    ["01:00Z", "2026-07-01T01:00:00.000Z"],
    ["1h30m", "2026-07-01T00:30:00.000Z"],
    ["2 hours ago", "2026-07-01T00:00:00.000Z"],
    ["100y ago", "1970-01-01T00:00:00.001Z"],
  ])("%j in New York is %s", (text, expected) => {
    expect(new Date(read(text) as number).toISOString()).toBe(expected);
  });

  test.each([
    ...["2026-11-31 10:00Z", "2026-02-29", "2026-13-01", "2026-00-10", "2026-01-00"].map((text) => [
      text,
      "no such day",
    ]),
    ...["24:01", "10:60", "23:59:60Z", "13:00 PM"].map((text) => [text, "no such time"]),
    ...["CET", "(Berlin)", "+24:00", "+01:60", "+0200 PM", "Z tomorrow", "()"].map((zone) => [
      `2026-06-01 14:00 ${zone}`,
      "zone is not understood",
    ]),
    ...["", "01/02/2026", "1780000000", "June 1", "yesterday"].map((text) => [text, "no date"]),
    ["2026-06-01T", "time of day is missing"],
    ["1970-01-01", "1970"],
    ["0026-06-01", "1970"],
    ["2 months ago", "months differ"],
    ["2026-03-08 02:30", "does not exist, because the clocks go forward"],
    ["2026-11-01 01:30", "twice, because the clocks go back | Add its offset: -04:00 or -05:00."],
  ])("%j is refused: %s", (text, expected) => {
    expect(said(read(text))).toContain(expected);
  });

  test.each([
    ["Europe/Berlin", "2026-12-01 10:00 (CET)", "2026-12-01T09:00Z"],
    ["Europe/Berlin", "2026-06-01 10:00 (CEST)", "2026-06-01T08:00Z"],
    ["Europe/Berlin", "2026-12-01 10:00 (Central European Standard Time)", "2026-12-01T09:00Z"],
    ["Europe/Berlin", "2026-12-01 10:00 (Europe/Berlin)", "2026-12-01T09:00Z"],
    ["Europe/Berlin", "2026-12-01 10:00 (CST)", "2026-12-01T16:00Z"],
    ["UTC+3", "2026-12-01 10:00 (UTC)", "2026-12-01T10:00Z"],
    ["Asia/Shanghai", "2026-12-01 10:00 (CST)", "2026-12-01T02:00Z"],
  ])("in %s, %j is %s", (zone, text, expected) => {
    expect(read(text, zone)).toBe(Date.parse(expected));
  });

  test.each([
    ["Australia/Lord_Howe", "2026-04-05 01:45", "+11:00 or +10:30"],
    ["America/Santiago", "2026-09-06 00:00", "does not exist"],
    ["Pacific/Apia", "2011-12-30 12:00", "does not exist"],
  ])("%s has no single %s", (zone, text, expected) => {
    expect(said(read(text, zone))).toContain(expected);
  });
});
