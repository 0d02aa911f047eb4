/**
 * Makes quotas hold for the whole cluster. In each round, the node with partition 0 collects the use of all workers and
 * sends each its grants. It stores nothing: another node that takes over begins with new reports.
 */
import type { Clock } from "../../../base/clock.ts";
import type { Tasks } from "../../../base/tasks.ts";
import { type CollectorPorts, UseCollector } from "./use-collector.ts";

const ROUND_MS = 100;
/** Time for which a round waits for an answer. */
const WAIT_MS = 250;

export interface QuotaKeeperPorts extends CollectorPorts {
  readonly partitions: readonly number[];
  readonly clock: Clock;
  /** Whether this node has partition 0, and any agent or namespace has a quota. */
  isNeeded(): boolean;
}

export class QuotaKeeper {
  readonly #ports: QuotaKeeperPorts;
  #collector: UseCollector | undefined;
  /** Workers that have not acknowledged their grants yet. */
  readonly #granting = new Set<number>();

  constructor(ports: QuotaKeeperPorts) {
    this.#ports = ports;
  }

  start(tasks: Tasks): void {
    tasks.every("dividing the quotas", ROUND_MS, () => this.#round());
  }

  async #round(): Promise<void> {
    const ports = this.#ports;
    if (!ports.isNeeded()) {
      this.#collector = undefined;
      return;
    }
    const collector = (this.#collector ??= new UseCollector(ports, {
      isAll: false,
      waitMs: WAIT_MS,
    }));
    await collector.collect(ports.partitions);
    const { book } = collector;
    for (const [report, grants] of book.divide(ports.clock.monotonicMs())) {
      const { worker } = report;
      const partition = book.contactOf(report);
      if (partition === undefined || this.#granting.has(worker)) continue;
      this.#granting.add(worker);
      void ports
        .query({ kind: "quota-grants", partition, worker, grants, allowsStale: true })
        // The next round sends new grants.
        .catch(() => undefined)
        .then(() => this.#granting.delete(worker));
    }
  }
}
