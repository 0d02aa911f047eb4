import type { PartitionAccess } from "../../actors/pool/index.ts";
import type { Clock } from "../../base/clock.ts";
import type { Scheduler } from "../../base/scheduler.ts";

export interface QueuePorts {
  readonly partitions: Pick<PartitionAccess, "count" | "ids" | "query">;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
}

/** Delay before a failed query is repeated. */
export const RETRY_MS = 250;
