/**
 * Makes the node's partitions refuse growth while storage or memory is short, so that existing actors can still answer and delete data.
 *
 * Owns the refusal that the workers have.
 * 1. Scarce memory alone refuses nothing. A healthy node under load can stay near its limit, with garbage, buffers and actors that will sleep.
 *    Growth is refused only if actors that can't sleep hold much of the memory, because only their growth makes the shortage permanent.
 * 2. A shortage is temporary, so messages that are not accepted get a retryable error. A failed turn does not, because a retry
 *    with the same id would only get the stored failure.
 */
import { sum } from "../../../base/collections/long-lists.ts";
import type { Config } from "../../../base/config/config-schema.ts";
import { sleeplessBytesMax } from "../../../base/config/memory-shares.ts";
import type { Logger } from "../../../base/log/log.ts";
import { MIB } from "../../../base/quantities/units.ts";
import type { Tasks } from "../../../base/tasks.ts";
import type { Storage, StorageSpace } from "../../../storage/index.ts";
import type { Shortages } from "../../contract/node.ts";
import type { Footprint } from "../../partition/footprint.ts";
import type { QuotaRefusal } from "../../partition/state/quota-use.ts";
import type { WorkerPool } from "../worker-pool.ts";
import type { MemoryWatch } from "./memory-watch.ts";
import { SpaceWatch } from "./space-watch.ts";

const CHECK_MS = 1000;
const MEASURING = "measuring the storage";

export interface GrowthPorts {
  readonly config: Config;
  readonly log: Logger;
  readonly storage: Pick<Storage, "space">;
  readonly memory: Pick<MemoryWatch, "isFull" | "staysScarce" | "warning">;
  readonly pool: WorkerPool;
}

export class GrowthGuard {
  readonly #ports: GrowthPorts;
  readonly #space: SpaceWatch;
  /** Memory of the actors that can't sleep. 0 unless memory stays scarce. */
  #sleeplessBytes = 0;
  #refusal: QuotaRefusal | undefined;

  constructor(ports: GrowthPorts) {
    const { config, storage } = ports;
    this.#ports = ports;
    this.#space = new SpaceWatch({
      storage,
      logBytesMax: config.storage.sizeBytesMax,
      partitions: config.partitions.count,
      footprints: () => this.#footprints(false),
    });
  }

  /** The last measurement. Undefined until the first one has ended. */
  get space(): StorageSpace | undefined {
    return this.#space.measured;
  }

  /** See `SpaceWatch`. */
  get spareBytes(): number {
    return this.#space.spareBytes;
  }

  get shortages(): Shortages {
    const { memory } = this.#ports;
    return {
      isStorageScarce: this.#space.warning !== undefined,
      isMemoryScarce: memory.warning !== undefined,
      isMemoryFull: memory.isFull,
      refusesGrowth: this.#refusal !== undefined,
    };
  }

  get warnings(): (string | undefined)[] {
    return [this.#space.warning, this.#ports.memory.warning, this.#refusal?.reason];
  }

  /** Storage and memory have separate tasks, because a measurement waits while the storage is unreachable. */
  start(tasks: Tasks): void {
    void tasks.run(MEASURING, () => this.#checkStorage());
    tasks.every(MEASURING, CHECK_MS, () => this.#checkStorage());
    tasks.every("measuring the actors that can't sleep", CHECK_MS, () => this.#checkMemory());
  }

  async #checkStorage(): Promise<void> {
    const { retention } = this.#ports.pool;
    await this.#space.check();
    if (retention.usage.bytes > this.spareBytes) retention.applyInBackground();
    this.#announce();
  }

  async #checkMemory(): Promise<void> {
    const footprints = this.#ports.memory.staysScarce ? await this.#footprints(true) : [];
    this.#sleeplessBytes = sum(footprints.map((each) => each.sleeplessBytes));
    this.#announce();
  }

  /** Leaves out the partitions that close meanwhile. */
  async #footprints(countsSleepless: boolean): Promise<Footprint[]> {
    const { pool } = this.#ports;
    const answers = await Promise.allSettled(
      pool.open.map((partition) =>
        pool.query<Footprint>({ kind: "footprint", partition, countsSleepless }),
      ),
    );
    return answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  }

  #announce(): void {
    const { pool, log } = this.#ports;
    const [before, refusal] = [this.#refusal, this.#decide()];
    if (refusal?.reason === before?.reason) return;
    this.#refusal = refusal;
    pool.threads.set({ kind: "growth-refusal", refusal });
    if (refusal === undefined) log.info("allowed growth again");
    else if (before === undefined) log.warn({ reason: refusal.reason }, "refused growth");
  }

  #decide(): QuotaRefusal | undefined {
    const { node, limits, workers } = this.#ports.config;
    const code = "STORAGE_QUOTA_EXCEEDED";
    if (this.#space.isShort) {
      const reason = `Node ${node.id} refuses growth, because ${this.#space.warning!}.`;
      return { code, retryCode: "STORAGE_FULL", reason, limitsSnapshots: true };
    }
    if (this.#sleeplessBytes < sleeplessBytesMax(limits.memoryBytesMax, workers.count))
      return undefined;
    const held = `actors that can't sleep hold ${Math.round(this.#sleeplessBytes / MIB)} MiB`;
    const reason = `Node ${node.id} refuses growth, because its memory is nearly full and ${held}: delete data, or raise limits.memoryBytesMax.`;
    return { code, retryCode: "MEMORY_FULL", reason };
  }
}
