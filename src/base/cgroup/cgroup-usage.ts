/** What the kernel reports about a cgroup, and which of it an operator should hear of. */
import { type Pressure, pressureOf, textIn, valueOf } from "./cgroup-files.ts";
import type { CgroupPart, HardLimits } from "./cgroup-limits.ts";

export interface CgroupUsage {
  /** `total` is the delegated cgroup, which includes the others. */
  readonly part: CgroupPart | "total";
  /** Includes the page cache, which the kernel frees before it kills. */
  readonly memoryBytes: number;
  readonly memoryBytesMax: number;
  readonly cpuSeconds: number;
  /** 0 stands for no limit. */
  readonly coresMax: number;
  readonly throttledSeconds: number;
  /** Kills for lack of memory. The kernel counts the kill of a build more than once. */
  readonly oomKills: number;
  readonly pressure: Pressure[];
}

/** Shares of the last minute from which pressure is logged. Short waits for processor and disk are normal under load. */
const PRESSURE_SHARES: Readonly<Record<string, number>> = { memory: 0.1, cpu: 0.5, io: 0.5 };
const THROTTLED_SHARE = 0.25;

export function readUsage(
  part: CgroupUsage["part"],
  folder: string,
  { bytes, cores }: HardLimits,
): CgroupUsage {
  const cpu = textIn(folder, "cpu.stat");
  return {
    part,
    memoryBytes: Number(textIn(folder, "memory.current")),
    memoryBytesMax: bytes,
    cpuSeconds: valueOf(cpu, "usage_usec") / 1e6,
    coresMax: cores === Infinity ? 0 : cores,
    throttledSeconds: valueOf(cpu, "throttled_usec") / 1e6,
    oomKills: oomKillsIn(folder),
    pressure: Object.keys(PRESSURE_SHARES).flatMap(
      (resource) => pressureOf(resource, textIn(folder, `${resource}.pressure`)) ?? [],
    ),
  };
}

export function oomKillsIn(folder: string): number {
  return valueOf(textIn(folder, "memory.events"), "oom_kill");
}

/** A line for the log. */
export interface Trouble {
  readonly message: string;
  readonly facts: Readonly<Record<string, string | number>>;
  /** True for a condition that the next reading probably shows again. */
  readonly isLasting: boolean;
}

/** Compares two readings of a cgroup that are `seconds` apart. */
export function troublesBetween(
  before: CgroupUsage,
  after: CgroupUsage,
  seconds: number,
): Trouble[] {
  const { part, memoryBytesMax, coresMax } = after;
  const troubles: Trouble[] = [];
  const kills = after.oomKills - before.oomKills;
  if (kills > 0 && part !== "total") {
    const message = "detected processes killed for lack of memory";
    troubles.push({ message, facts: { part, kills, memoryBytesMax }, isLasting: false });
  }
  // Builds are meant to wait.
  if (part === "builds") return troubles;
  const throttledSeconds = after.throttledSeconds - before.throttledSeconds;
  if (throttledSeconds >= THROTTLED_SHARE * seconds) {
    const facts = { part, throttledSeconds, seconds, coresMax };
    troubles.push({ message: "detected CPU throttling", facts, isLasting: true });
  }
  for (const { resource, share } of part === "total" ? [] : after.pressure) {
    if (share < PRESSURE_SHARES[resource]!) continue;
    const message = `detected ${resource} pressure`;
    troubles.push({ message, facts: { part, share }, isLasting: true });
  }
  return troubles;
}
