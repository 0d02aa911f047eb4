/** Metrics that say how near the node is to the limits of its storage and memory. */
import type { NodeStatus } from "../../actors/contract/index.ts";
import type { ReadMetric } from "./read-metric.ts";

export const CAPACITY_METRICS: readonly ReadMetric<NodeStatus>[] = [
  {
    name: "caxton_storage_total_bytes",
    help: "Size of one copy of the log, the snapshots, the checkpoints, the code and the records.",
    read: (s) => s.storage.totalBytes,
  },
  {
    name: "caxton_storage_total_bytes_max",
    help: "caxton_storage_total_bytes plus the free space of the disk, the NATS account or the stream of blobs. +Inf if the node knows none of them.",
    read: (s) => (s.storage.totalBytesMax === 0 ? Infinity : s.storage.totalBytesMax),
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
