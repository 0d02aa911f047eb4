/** Parses durations and times on the command line, also for the commands that need no node. */
import { InvalidArgumentError } from "commander";

const AGO = /^([\d.]+(?:ms|s|m|h|d))(?: ago)?$/;
const DATE = /^\d{4}-\d\d-\d\d(?:$|[T ])/;

const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

export function durationMs(text: string): number {
  const [, amount, unit] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(text) ?? [];
  const factor = unit === undefined ? undefined : UNIT_MS[unit];
  if (factor === undefined) throw new InvalidArgumentError("Write it like 500ms, 30s or 2m.");
  return Math.round(Number(amount) * factor);
}

export function isTime(text: string): boolean {
  return AGO.test(text) || DATE.test(text);
}

/** Parses a date, a time, or a duration before now. A time without a zone is local. */
export function timeMs(text: string): number {
  const [, ago] = AGO.exec(text) ?? [];
  if (ago !== undefined) return Math.max(1, Date.now() - durationMs(ago));
  const ms = DATE.test(text) ? Date.parse(text) : NaN;
  if (ms > 0) return ms;
  throw new InvalidArgumentError("Write it like 30m, 7d, 2026-12-01 or 2026-12-01T10:00Z.");
}
