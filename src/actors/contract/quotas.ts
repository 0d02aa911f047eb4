/** The kernel's reports on what agents and namespaces use. */
import type { Quota } from "../agent/quota.ts";

/** What an agent or a namespace uses. Times are summed over the workers, since each started. */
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

/** Both methods return the use by `namespace/name` and by `namespace`. */
export interface QuotaOperations {
  /** Workers that don't answer in time count with their last answer. */
  useInCluster(): Promise<ReadonlyMap<string, QuotaUse>>;
  useOnNode(): Promise<ReadonlyMap<string, QuotaUse>>;
}
