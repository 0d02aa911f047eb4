/**
 * The main thread's side of the partitions: it starts and supervises the worker threads, opens and closes partitions,
 * passes calls to them, and knows why the node refuses work.
 *
 * May use log and the folders below it.
 */
export { HttpRequests } from "./calls/http-requests.ts";
export { IngressRouter } from "./calls/ingress-router.ts";
export { LocalPartitions } from "./calls/local-partitions.ts";
export { type FrameWatcher, MessageFeed, type PartitionFrames } from "./calls/message-feed.ts";
export { OwnershipCheck } from "./calls/ownership-check.ts";
export { addressFilter, PartitionAccess } from "./calls/partition-access.ts";
export { ScheduleRunner } from "./calls/schedule-runner.ts";
export type {
  AgentLogParts,
  BetweenPartitions,
  Cluster,
  HostedPartitions,
  PartitionAnswers,
  PartitionCalls,
  PartitionHost,
  PartitionQuery,
  Role,
} from "./cluster-port.ts";
export { ClockWatch } from "./health/clock-watch.ts";
export { GrowthGuard } from "./health/growth-guard.ts";
export { LogGrowth } from "./health/log-growth.ts";
export { MemoryWatch } from "./health/memory-watch.ts";
export { NodeHealth } from "./health/node-health.ts";
export { peakResidentBytes, residentBytes, sharedTemplateBytes } from "./health/resident-bytes.ts";
export { SingleNode } from "./single-node.ts";
export { WorkerPool, type WorkerPoolOptions } from "./worker-pool.ts";
export { templateSharing } from "./workers/template-sharing.ts";
export { WorkerBlobs } from "./workers/worker-blobs.ts";
export { startWorkerThread } from "./workers/worker-thread.ts";
export { WorkerThreads } from "./workers/worker-threads.ts";
