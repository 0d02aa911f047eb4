/**
 * Counts the cores that the node can keep busy. `availableParallelism` alone overlooks a CPU limit of less than one core,
 * and most limits of cgroup v1.
 */
import { availableParallelism } from "node:os";
import { coresMaxOf, ownFolders, textIn } from "../cgroup/cgroup-files.ts";
import { minOf } from "../collections/long-lists.ts";

let atStart: number | undefined;

/** Returns the usable cores of the first call. A reload must not see the child cgroup into which the node has moved. */
export function coresAtStart(): number {
  return (atStart ??= usableCores());
}

/** Rounds a limit up to whole cores. `root` is the folder that has `proc` and `sys`. */
export function usableCores(root = "/", cores = availableParallelism()): number {
  const limits = ownFolders("cpu", root).flatMap((folder) => [
    coresMaxOf(textIn(folder, "cpu.max")),
    limitInV1(folder),
  ]);
  // In v1, a group without a limit has the quota -1.
  return Math.ceil(
    minOf(
      limits.filter((limit) => limit > 0),
      cores,
    ),
  );
}

function limitInV1(folder: string): number {
  const microseconds = (name: string): number => Number(textIn(folder, `cpu.cfs_${name}_us`));
  return microseconds("quota") / microseconds("period");
}
