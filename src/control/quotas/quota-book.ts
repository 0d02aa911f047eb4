/**
 * Divides the quotas among the cluster's workers, based on their usage reports. No worker has a fixed share: the
 * workers that need a quota get all of it. Does no I/O.
 *
 * Owns the newest report about each partition, and the fuel balance of each quota.
 */
import { sum } from "../../base/collections/long-lists.ts";
import type { Quota } from "../../actors/agent/index.ts";
import {
  type NamedGrant,
  type ReportedUse,
  SAVED_FUEL_SECONDS,
  type WorkerReport,
} from "../../actors/partition/index.ts";

interface Part {
  readonly report: WorkerReport;
  readonly use: ReportedUse;
  /** The usage at the previous `divide`, if known. */
  readonly before: ReportedUse | undefined;
}

interface Covering {
  readonly report: WorkerReport;
  readonly uses: ReadonlyMap<string, ReportedUse>;
  /** Index of the partition in the per-partition arrays of `uses`. */
  readonly index: number;
}

export class QuotaBook {
  /** For each partition, the newest report that includes it. Never expires, so a partition's usage still counts while it moves or its worker is silent. */
  private readonly covering = new Map<number, Covering>();
  private readonly workers = new Map<number, WorkerReport>();
  /** The usage at the last call of `divide`, by worker and quota name. */
  private divided = new Map<number, Map<string, ReportedUse>>();
  private balances = new Map<string, number>();
  private dividedAtMs = 0;

  take(report: WorkerReport): void {
    const { worker, partitions } = report;
    const uses = byName(report);
    for (const [index, partition] of partitions.entries()) {
      this.covering.set(partition, { report, uses, index });
    }
    this.workers.set(worker, report);
    const present = new Set(this.covering.values().map((each) => each.report.worker));
    for (const known of this.workers.keys()) if (!present.has(known)) this.workers.delete(known);
  }

  get reports(): WorkerReport[] {
    return [...this.workers.values()];
  }

  get reportsByPartition(): Map<number, WorkerReport> {
    return new Map(this.covering.entries().map(([partition, { report }]) => [partition, report]));
  }

  /** Returns a partition that the report's worker owns, according to the newest reports. Queries go to partitions, so it serves to reach the worker. */
  contactOf({ worker, partitions }: WorkerReport): number | undefined {
    return partitions.find((partition) => this.covering.get(partition)!.report.worker === worker);
  }

  parts(): Map<string, Part[]> {
    const all = this.reports.flatMap((report) =>
      report.uses.map((use) => ({
        report,
        use,
        before: this.divided.get(report.worker)?.get(use.name),
      })),
    );
    return Map.groupBy(all, ({ use }) => use.name);
  }

  /** Returns one per-partition counter of a quota, indexed by partition. */
  byPartition(name: string, key: "actors" | "storedBytes" | "dataBytes" | "heldBytes"): number[] {
    const values: number[] = [];
    for (const [partition, { uses, index }] of this.covering) {
      values[partition] = uses.get(name)?.[key]?.[index] ?? 0;
    }
    return Array.from(values, (value: number | undefined) => value ?? 0);
  }

  /** Charges the fuel used since the last call, and returns each worker's grants: the part of each quota that it may use. */
  divide(nowMs: number): Map<WorkerReport, NamedGrant[]> {
    const grants = new Map(this.reports.map((report) => [report, [] as NamedGrant[]]));
    const balances = new Map<string, number>();
    for (const [name, parts] of this.parts()) {
      // While a quota is being changed, workers report different limits, so a fresh report decides. A worker with other limits ignores the grant.
      const { quota } = parts.reduce((a, b) => (isChanged(b) ? b : a)).use;
      const balance = balanceOf(quota, this.balances.get(name), parts, nowMs - this.dividedAtMs);
      balances.set(name, balance);
      const common = {
        name,
        quota,
        ...fuelShare(quota, balance, parts),
        actors: quota.actorsMax === undefined ? [] : this.byPartition(name, "actors"),
        storedBytes: sum(this.byPartition(name, "storedBytes")),
        dataBytes: sum(this.byPartition(name, "dataBytes")),
        heldBytes: sum(this.byPartition(name, "heldBytes")),
      };
      const memory = memoryShares(quota, parts);
      for (const [i, { report, use }] of parts.entries()) {
        grants.get(report)!.push({ ...common, memoryBytes: memory[i]!, reportedFuel: use.fuel });
      }
    }
    this.divided = new Map(this.reports.map((report) => [report.worker, byName(report)]));
    this.balances = balances;
    this.dividedAtMs = nowMs;
    return grants;
  }
}

function byName({ uses }: WorkerReport): Map<string, ReportedUse> {
  return new Map(uses.map((use) => [use.name, use]));
}

/** Whether the usage is from a report that has arrived since the previous `divide`. */
function isChanged({ use, before }: Part): boolean {
  return use !== before;
}

/** Token bucket: returns the fuel that is saved up. The result is negative if the quota was exceeded. */
function balanceOf(
  { fuelPerSecond = Infinity }: Quota,
  before: number | undefined,
  parts: readonly Part[],
  passedMs: number,
): number {
  const savedMax = fuelPerSecond * SAVED_FUEL_SECONDS;
  if (savedMax === Infinity) return savedMax;
  const used = sum(parts.map(unchargedFuel));
  if (before === undefined) return savedMax - used;
  return Math.min(savedMax, Math.min(savedMax, before) + (fuelPerSecond * passedMs) / 1000 - used);
}

/** A worker's first report has no total to compare with, but each worker starts with all the saved fuel. */
function unchargedFuel({ use, before }: Part): number {
  return before === undefined ? (use.ungrantedFuel ?? 0) : use.fuel - before.fuel;
}

/**
 * Returns the fuel grant that every worker gets: the balance and the rate, each divided by the number of workers that waited for fuel. The grants may add up to
 * more than the quota, but excess use lowers the next balance. If no worker waited, a positive balance is divided among all workers.
 */
function fuelShare({ fuelPerSecond = Infinity }: Quota, balance: number, parts: readonly Part[]) {
  const { length: waiting } = parts.filter(
    ({ use, before = use }) => use.waitedForFuelMs > before.waitedForFuelMs,
  );
  const takers = Math.max(1, waiting);
  const fuel = balance / (waiting === 0 && balance > 0 ? parts.length : takers);
  return { fuel, fuelPerSecond: fuelPerSecond / takers };
}

/**
 * Divides the memory quota by max-min fairness. A worker that ran short of memory has an unlimited demand, and any other worker demands what it uses now. No
 * worker is granted memory that another worker has not freed yet.
 */
function memoryShares({ memoryBytesMax }: Quota, parts: readonly Part[]): number[] {
  if (memoryBytesMax === undefined) return parts.map(() => Infinity);
  const wants = parts.map(({ use, before = use }) =>
    use.memoryShortages > before.memoryShortages ? Infinity : use.memoryBytes,
  );
  let left = memoryBytesMax;
  const fair = wants.map(() => 0);
  const smallestFirst = [...wants.keys()].sort((a, b) => wants[a]! - wants[b]! || 0);
  for (const [served, i] of smallestFirst.entries()) {
    fair[i] = Math.min(wants[i]!, left / (wants.length - served));
    left -= fair[i];
  }
  const free = Math.max(0, memoryBytesMax - sum(parts.map(({ use }) => use.memoryBytes)));
  return parts.map(({ use }, i) =>
    Math.min(fair[i]! + left / parts.length, use.memoryBytes + free),
  );
}
