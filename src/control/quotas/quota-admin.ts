import { systemClock } from "../../base/clock.ts";
import { systemScheduler } from "../../base/scheduler.ts";
import { coalesce } from "../../base/coalesce.ts";
import type { QuotaOperations, QuotaUse } from "../../actors/contract/index.ts";
import type { PartitionAccess, PartitionCalls, WorkerPool } from "../../actors/pool/index.ts";
import { sum } from "../../base/collections/long-lists.ts";
import type { QuotaBook } from "./quota-book.ts";
import { QuotaKeeper, type QuotaKeeperPorts } from "./quota-keeper.ts";
import { type CollectorPorts, UseCollector } from "./use-collector.ts";

const WAIT_MS = 2000;

type UseReader = () => Promise<ReadonlyMap<string, QuotaUse>>;

export interface QuotaAdminPorts extends Pick<QuotaKeeperPorts, "logGrowth"> {
  readonly partitions: PartitionAccess;
  readonly own: PartitionCalls;
  readonly pool: Pick<WorkerPool, "open">;
  readonly isDriver: () => boolean;
}

export class QuotaAdmin implements QuotaOperations {
  readonly keeper: QuotaKeeper;
  readonly #ports: QuotaAdminPorts;
  readonly #inCluster: UseReader;
  /** Reads this node's usage. The reader is replaced when the node's partitions change, because it would keep counting those that moved away. */
  #onNode: { readonly partitions: string; readonly read: UseReader } | undefined;

  constructor(ports: QuotaAdminPorts) {
    const { partitions, isDriver, logGrowth } = (this.#ports = ports);
    const cluster = through(partitions);
    this.keeper = new QuotaKeeper({
      ...cluster,
      partitions: partitions.ids,
      clock: systemClock,
      isDriver,
      logGrowth,
    });
    this.#inCluster = readerOf(cluster, partitions.ids);
  }

  useInCluster(): Promise<ReadonlyMap<string, QuotaUse>> {
    return this.#inCluster();
  }

  useOnNode(): Promise<ReadonlyMap<string, QuotaUse>> {
    const { own, pool } = this.#ports;
    const partitions = pool.open.join();
    if (this.#onNode?.partitions !== partitions) {
      this.#onNode = { partitions, read: readerOf(through(own), pool.open) };
    }
    return this.#onNode.read();
  }
}

function through(calls: Pick<PartitionCalls, "query">): CollectorPorts {
  return { query: (query) => calls.query(query), scheduler: systemScheduler };
}

function readerOf(ports: CollectorPorts, partitions: readonly number[]): UseReader {
  const collector = new UseCollector(ports, { isAll: true, waitMs: WAIT_MS });
  const collect = coalesce(() => collector.collect(partitions));
  return () => collect().then(() => usesOf(collector.book));
}

function usesOf(book: QuotaBook): Map<string, QuotaUse> {
  const uses = new Map<string, QuotaUse>();
  for (const [name, parts] of book.parts()) {
    const total = (key: Exclude<keyof QuotaUse, "quota" | "actors" | "storedBytes">): number =>
      Math.round(sum(parts.map(({ use }) => use[key])));
    uses.set(name, {
      quota: parts[0]!.use.quota,
      fuelPerSecond: total("fuelPerSecond"),
      memoryBytes: total("memoryBytes"),
      actors: sum(book.byPartition(name, "actors")),
      storedBytes: sum(book.byPartition(name, "storedBytes")),
      waitedForFuelMs: total("waitedForFuelMs"),
      waitedForMemoryMs: total("waitedForMemoryMs"),
    });
  }
  return uses;
}
