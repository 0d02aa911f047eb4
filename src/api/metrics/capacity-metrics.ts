/** Metrics that say how near the node is to the limits of its storage and memory. */
import type { NodeStatus } from "../../actors/contract/index.ts";
import type { ReadMetric } from "./read-metric.ts";

/** The total is measured less often than the log, so it may lag behind. */
function storedBytesOf({ storage }: NodeStatus): number {
  return Math.max(storage.bytes, storage.totalBytes ?? 0);
}

/** Users' alerts divide by this value, so the quotient must be that of the nearer limit: the log's, or the disk's. */
function storedBytesMaxOf(status: NodeStatus): number {
  const { bytes, bytesMax, totalBytesMax = 0 } = status.storage;
  const byLog = bytes === 0 ? Infinity : Math.round((bytesMax * storedBytesOf(status)) / bytes);
  return Math.min(byLog, totalBytesMax || Infinity);
}

export const CAPACITY_METRICS: readonly ReadMetric<NodeStatus>[] = [
  {
    name: "caxton_storage_bytes",
    help: "Used disk space: one copy of the log, the snapshots, the checkpoints, the code and the records.",
    read: storedBytesOf,
  },
  {
    name: "caxton_storage_bytes_max",
    help: "The value of caxton_storage_bytes at which the log or the disk is full, if all parts grow in proportion. Compare the two by their quotient. May be +Inf.",
    read: storedBytesMaxOf,
  },
  {
    name: "caxton_storage_log_bytes",
    help: "Disk space that the log uses.",
    read: (s) => s.storage.bytes,
  },
  {
    name: "caxton_storage_log_bytes_max",
    help: "Disk space that the log may use: storage.sizeBytesMax, or the free space of the file system if that is less.",
    read: (s) => s.storage.bytesMax,
  },
  {
    name: "caxton_storage_scarce",
    help: "1 while the storage has less than 15 % of its space free, or less than twice the node's reserve.",
    read: (s) => Number(s.shortages?.isStorageScarce === true),
  },
  {
    name: "caxton_memory_scarce",
    help: "1 while memory stays near or at limits.memoryBytesMax, although idle actors are unloaded.",
    read: (s) => Number(s.shortages?.isMemoryScarce === true),
  },
  {
    name: "caxton_memory_full",
    help: "1 while the node refuses new messages with MEMORY_FULL.",
    read: (s) => Number(s.shortages?.isMemoryFull === true),
  },
  {
    name: "caxton_growth_refused",
    help: "1 while the node refuses clients' messages to new actors, because it is short of storage or memory.",
    read: (s) => Number(s.shortages?.refusesGrowth === true),
  },
];
