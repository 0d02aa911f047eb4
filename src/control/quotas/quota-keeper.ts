/**
 * Enforces quotas across the cluster. Every ROUND_MS, the owner of partition 0 collects the usage of all workers. It sends each worker its
 * grants (its part of each quota) and its credits (the bytes that it may send to mailboxes that are filling up). Nothing is stored: a node
 * that takes over starts from fresh reports.
 *
 * Without grants and credits, rounds only look for a reason to send some. A new quota and a durable actor that sends both write frames, so
 * these rounds rest while no log grows.
 */
import type { LogGrowth } from "../../actors/pool/index.ts";
import type { Clock } from "../../base/clock.ts";
import type { Tasks } from "../../base/tasks.ts";
import { CreditBook } from "./credit-book.ts";
import { type CollectorPorts, UseCollector } from "./use-collector.ts";

const ROUND_MS = 100;
/** Interval of the rounds while there are no grants or credits to send. */
const QUIET_ROUND_MS = 200;
/** Time for which rounds continue after a log has grown, because a worker may have missed one. */
const AFTER_FRAMES_MS = 1000;
/** Longest rest between two rounds. */
const REST_MS_MAX = 10_000;
const WAIT_MS = 250;

export interface QuotaKeeperPorts extends CollectorPorts {
  readonly partitions: readonly number[];
  readonly clock: Clock;
  /** Whether this node has partition 0. */
  isDriver(): boolean;
  readonly logGrowth: LogGrowth;
}

export class QuotaKeeper {
  readonly #ports: QuotaKeeperPorts;
  #credits = new CreditBook();
  #collector: UseCollector | undefined;
  #isGranting = false;
  #grownAtMs = -Infinity;
  #collectedAtMs = -Infinity;
  /** Workers that have not acknowledged their grants yet. */
  readonly #granting = new Set<number>();

  constructor(ports: QuotaKeeperPorts) {
    this.#ports = ports;
  }

  start(tasks: Tasks): void {
    const intervalMs = (): number => (this.#isGranting ? ROUND_MS : QUIET_ROUND_MS);
    tasks.every("dividing the quotas", intervalMs, () => this.#round());
  }

  #mayRest(): boolean {
    const nowMs = this.#ports.clock.monotonicMs();
    if (this.#ports.logGrowth.grewSinceLastCall()) this.#grownAtMs = nowMs;
    const isIdle = !this.#isGranting && nowMs - this.#grownAtMs > AFTER_FRAMES_MS;
    return isIdle && nowMs - this.#collectedAtMs < REST_MS_MAX;
  }

  async #round(): Promise<void> {
    const ports = this.#ports;
    if (!ports.isDriver()) {
      if (this.#collector !== undefined) this.#credits = new CreditBook();
      this.#collector = undefined;
      this.#isGranting = false;
      return;
    }
    if (this.#mayRest()) return;
    const collector = (this.#collector ??= new UseCollector(ports, {
      isAll: false,
      waitMs: WAIT_MS,
    }));
    await collector.collect(ports.partitions);
    const { book } = collector;
    const nowMs = (this.#collectedAtMs = ports.clock.monotonicMs());
    const mail = this.#credits.divide(book, nowMs);
    this.#isGranting = false;
    for (const [report, grants] of book.divide(nowMs)) {
      const { worker, waits } = report;
      const hasCredits = waits !== undefined;
      if (grants.length + mail.credits.length === 0 && !hasCredits) continue;
      this.#isGranting = true;
      const partition = book.contactOf(report);
      if (partition === undefined || this.#granting.has(worker)) continue;
      this.#granting.add(worker);
      void ports
        .query({ kind: "quota-grants", partition, worker, grants, mail, allowsStale: true })
        // Ignores a failure, because the next round sends new grants.
        .catch(() => undefined)
        .then(() => this.#granting.delete(worker));
    }
  }
}
