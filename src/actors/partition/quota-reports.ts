/** The queries with which one node collects the use of all workers, and hands out their parts of the quotas. */
import type { Quota } from "../agent/quota.ts";
import type { MailGrant } from "./state/mail-credits.ts";
import type { Grant } from "./state/meter.ts";

/** Concerns the whole worker that has the partition, and changes nothing that is logged. */
export interface QuotaGrants {
  /** Another worker ignores the grants. */
  readonly worker: number;
  readonly grants: readonly NamedGrant[];
  /** Earlier releases send none. */
  readonly mail?: MailGrant;
}

export interface NamedGrant extends Grant {
  readonly name: string;
  /** The `fuel` and the `quota` of the report from which the grant was computed. */
  readonly reportedFuel: number;
  readonly quota: Quota;
}

export interface WorkerReport {
  /** Random number that the worker has for its life. */
  readonly worker: number;
  /** The worker's partitions. The lists in `uses` have a number for each. */
  readonly partitions: readonly number[];
  readonly uses: readonly ReportedUse[];
  /** The mailboxes that are not empty, and those with credits. Earlier releases report none. */
  readonly backlogs?: readonly Backlog[];
  /** The agents that may be waiting for others, for a reply or for credit. Undefined while the worker has no credits. */
  readonly waits?: readonly (readonly [sender: string, receiver: string])[];
}

/** The unhandled messages of an agent in a partition. */
export interface Backlog {
  readonly agent: string;
  readonly partition: number;
  readonly bytes: number;
  readonly bytesMax: number;
}

/** The use of an agent or a namespace. Fuel, times and shortages are totals since the worker started. */
export interface ReportedUse {
  readonly name: string;
  readonly quota: Quota;
  readonly fuel: number;
  /** Average of the last seconds. */
  readonly fuelPerSecond: number;
  readonly memoryBytes: number;
  readonly memoryShortages: number;
  readonly waitedForFuelMs: number;
  readonly waitedForMemoryMs: number;
  readonly actors: readonly number[];
  readonly storedBytes: readonly number[];
  readonly dataBytes: readonly number[];
  /** Nodes of earlier releases lack this field. */
  readonly heldBytes?: readonly number[];
}
