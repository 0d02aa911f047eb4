/** Parsers for options that take a duration or a time, also for the commands that need no node. */
import { InvalidArgumentError } from "commander";
import { readDuration, type Reading } from "./quantities/amounts.ts";
import { readTime } from "./quantities/times.ts";

export function durationMs(text: string): number {
  return accepted(readDuration(text));
}

export function timeMs(text: string): number {
  return accepted(readTime(text, Date.now()));
}

function accepted(reading: Reading): number {
  if (typeof reading === "number") return reading;
  const { reason, hint } = reading;
  throw new InvalidArgumentError(`${reason[0]!.toUpperCase()}${reason.slice(1)}. ${hint}`);
}
