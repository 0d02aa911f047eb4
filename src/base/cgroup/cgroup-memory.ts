/** Reads the memory limits of the process's cgroup and of its ancestors. `process.constrainedMemory` overlooks the latter. */
import { totalmem } from "node:os";
import { minOf } from "../collections/long-lists.ts";
import { bytesMaxOf, ownFolders, textIn, valueOf } from "./cgroup-files.ts";

const LIMIT_FILES = ["memory.max", "memory.high", "memory.limit_in_bytes"];
/** A group is nearly full when less than this share of its limit is left, and less than RESERVE_BYTES. */
const RESERVE_SHARE = 1 / 16;
const RESERVE_BYTES = 128 * 1024 * 1024;

/** Returns the memory of the machine, or the lowest limit. `root` is the folder that has `proc` and `sys`. */
export function usableBytes(root = "/", machineBytes = totalmem()): number {
  const folders = ownFolders("memory", root);
  const limits = folders.flatMap((folder) =>
    LIMIT_FILES.map((file) => bytesMaxOf(textIn(folder, file))),
  );
  // A soft limit applies only under pressure. That of the own group counts, as in libuv.
  const own = folders.at(-1);
  if (own !== undefined) limits.push(bytesMaxOf(textIn(own, "memory.soft_limit_in_bytes")));
  return minOf(
    limits.filter((limit) => limit > 0),
    machineBytes,
  );
}

/** Returns the limit of a group of cgroup v2 in which the kernel is about to kill a process. Otherwise undefined. */
export function nearlyReachedLimit(folder: string, root = "/"): number | undefined {
  const limit = bytesMaxOf(textIn(folder, "memory.max"));
  if (limit === Infinity) return undefined;
  const stat = textIn(folder, "memory.stat");
  const reclaimable = ["active_file", "inactive_file", "slab_reclaimable"].reduce(
    (sum, key) => sum + valueOf(stat, key),
    0,
  );
  const left = limit - Number(textIn(folder, "memory.current")) + reclaimable;
  const reserve = Math.min(RESERVE_BYTES, limit * RESERVE_SHARE);
  return left < reserve && left + swapLeft(folder, root) < reserve ? limit : undefined;
}

function swapLeft(folder: string, root: string): number {
  const allowed =
    bytesMaxOf(textIn(folder, "memory.swap.max")) - Number(textIn(folder, "memory.swap.current"));
  const freeKib = /^SwapFree:\s*(\d+)/m.exec(textIn(root, "proc/meminfo"))?.[1] ?? 0;
  return Math.min(allowed, Number(freeKib) * 1024);
}
