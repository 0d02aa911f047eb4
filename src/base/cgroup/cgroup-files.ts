/** Reads and parses the files of cgroup v2. The kernel answers from memory, so the reads are synchronous. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const CGROUP_MOUNT = "/sys/fs/cgroup";

/** Returns the text of a file. It is empty if the cgroup or the kernel lacks the file. */
export function textIn(folder: string, file: string): string {
  try {
    return readFileSync(join(folder, file), "utf8");
  } catch {
    return "";
  }
}

/**
 * Returns the folders of a group and of its ancestors, whose limits apply too. In a container, the group itself may be
 * mounted at the top.
 */
export function upFrom(mount: string, group: string): string[] {
  const names = group.split("/");
  return names.map((_, depth) => join(mount, names.slice(0, depth + 1).join("/")));
}

/** Returns the folders whose limits apply to this process, from the top, in cgroup v1 or v2. `root` has `proc` and `sys`. */
export function ownFolders(controller: "cpu" | "memory", root = "/"): string[] {
  return textIn(root, "proc/self/cgroup")
    .split("\n")
    .flatMap((line) => {
      const [, controllers, group = ""] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
      if (controllers === "") return upFrom(join(root, CGROUP_MOUNT), group);
      if (controllers?.split(",").includes(controller) !== true) return [];
      return upFrom(join(root, CGROUP_MOUNT, controller), group);
    });
}

export function childrenOf(folder: string): string[] {
  const entries = readdirSync(folder, { withFileTypes: true });
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
}

export function wordsOf(text: string): string[] {
  return text.match(/\S+/g) ?? [];
}

/** Returns a value of a file with lines such as `oom_kill 2`. A missing line counts as 0. */
export function valueOf(text: string, key: string): number {
  const line = text.split("\n").find((each) => each.startsWith(`${key} `));
  return Number(line?.slice(key.length) ?? 0);
}

/** Parses memory.max. Infinity stands for no limit. */
export function bytesMaxOf(text: string): number {
  return /^\d/.test(text) ? Number(text) : Infinity;
}

/** Parses cpu.max. Infinity stands for no limit. */
export function coresMaxOf(text: string): number {
  const [quota, period] = wordsOf(text);
  return /^\d/.test(text) ? Number(quota) / Number(period) : Infinity;
}

const PERIOD_US = 100_000;
/** The kernel refuses a lower quota. */
const QUOTA_US_MIN = 1000;

/** Returns the text for cpu.max. */
export function cpuMaxText(cores: number): string {
  const quota = cores === Infinity ? "max" : Math.max(QUOTA_US_MIN, Math.round(cores * PERIOD_US));
  return `${String(quota)} ${String(PERIOD_US)}`;
}

/** Time in which at least one thread of a cgroup has waited for a resource. */
export interface Pressure {
  readonly resource: string;
  /** Share of the last minute, from 0 to 1. */
  readonly share: number;
  /** Total since the cgroup was created. */
  readonly seconds: number;
}

/** Parses a file such as memory.pressure. Returns undefined if the kernel does not measure pressure. */
export function pressureOf(resource: string, text: string): Pressure | undefined {
  const found = /^some .*\bavg60=(\S+) .*\btotal=(\d+)/m.exec(text);
  if (found === null) return undefined;
  return { resource, share: Number(found[1]) / 100, seconds: Number(found[2]) / 1e6 };
}
