/** The queries with which one node collects the use of all workers, and hands out their parts of the quotas. */
import type { Quota } from "../agent/quota.ts";
import type { MailGrant } from "./state/mail-credits.ts";
import type { Grant } from "./state/meter.ts";

/** Quota grants for a whole worker. The query's partition serves only to reach that worker. Grants change nothing that is logged. */
export interface QuotaGrants {
  /** The `worker` of the report that the grants answer. If the query reaches a different worker, that worker ignores the grants. */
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
  /** Random number that identifies the worker for as long as it runs. */
  readonly worker: number;
  /** The worker's partitions. Each list of numbers in `uses` has one number per partition, in this order. */
  readonly partitions: readonly number[];
  readonly uses: readonly ReportedUse[];
  /** The backlog of each agent that has unhandled messages or mail credits, per partition. Earlier releases report none. */
  readonly backlogs?: readonly Backlog[];
  /** Pairs of agents in which the sender may be waiting for the receiver's reply or mail credit. Undefined while the worker has no credits. */
  readonly waits?: readonly (readonly [sender: string, receiver: string])[];
}

/** The unhandled messages of an agent in a partition. */
export interface Backlog {
  readonly agent: string;
  readonly partition: number;
  readonly bytes: number;
  readonly bytesMax: number;
}

/** The resource usage of an agent or a namespace. Fuel, waiting times and shortages are totals since the worker started. */
export interface ReportedUse {
  readonly name: string;
  readonly quota: Quota;
  readonly fuel: number;
  /** Average of the last seconds. */
  readonly fuelPerSecond: number;
  /** The part of its saved fuel that a worker has spent while it had no grant yet. Nodes of earlier releases lack this field. */
  readonly ungrantedFuel?: number;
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
