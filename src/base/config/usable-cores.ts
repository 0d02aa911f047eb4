/**
 * Counts the cores that the node can keep busy. `availableParallelism` alone overlooks a CPU limit of less than one core,
 * and most limits of cgroup v1.
 */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { minOf } from "../collections/long-lists.ts";

let atStart: number | undefined;

/** Returns the usable cores of the first call. A reload must not see the child cgroup into which the node has moved. */
export function coresAtStart(): number {
  return (atStart ??= usableCores());
}

/** Rounds a limit up to whole cores. `root` is the folder that has `proc` and `sys`. */
export function usableCores(root = "/", cores = availableParallelism()): number {
  const limits = textOf(join(root, "proc/self/cgroup"))
    .split("\n")
    .flatMap((line) => {
      const [, controllers, group = ""] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
      if (controllers === "") return upFrom(join(root, "sys/fs/cgroup"), group).map(limitInV2);
      if (controllers?.split(",").includes("cpu") !== true) return [];
      return upFrom(join(root, "sys/fs/cgroup/cpu"), group).map(limitInV1);
    });
  // A group without a limit has the quota "max" or -1.
  return Math.ceil(
    minOf(
      limits.filter((limit) => limit > 0),
      cores,
    ),
  );
}

/**
 * Returns the folders of a group and of its ancestors, whose limits apply too. In a container, the group itself may be
 * mounted at the top.
 */
function upFrom(mount: string, group: string): string[] {
  const names = group.split("/");
  return names.map((_, depth) => join(mount, names.slice(0, depth + 1).join("/")));
}

function limitInV2(folder: string): number {
  const [quota, period] = textOf(join(folder, "cpu.max")).split(" ");
  return Number(quota) / Number(period);
}

function limitInV1(folder: string): number {
  const microseconds = (name: string): number => Number(textOf(join(folder, `cpu.cfs_${name}_us`)));
  return microseconds("quota") / microseconds("period");
}

function textOf(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}
