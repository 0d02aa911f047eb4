import type { Quota } from "../agent/quota.ts";

/** Resource usage of an agent or a namespace. Wait times are summed over all workers, since each worker started. */
export interface QuotaUse {
  readonly quota: Quota;
  /** Average of the last three to six seconds. */
  readonly fuelPerSecond: number;
  readonly memoryBytes: number;
  readonly actors: number;
  readonly storedBytes: number;
  readonly waitedForFuelMs: number;
  readonly waitedForMemoryMs: number;
}

/** Both methods return the usage keyed by `namespace/name` for agents, and by `namespace` for namespaces. */
export interface QuotaOperations {
  /** For a worker that doesn't answer in time, its previous answer is used. */
  useInCluster(): Promise<ReadonlyMap<string, QuotaUse>>;
  useOnNode(): Promise<ReadonlyMap<string, QuotaUse>>;
}
