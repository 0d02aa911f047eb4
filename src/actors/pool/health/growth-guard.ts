/**
 * Makes the node's partitions refuse growth while storage or memory is short, so that existing actors can still answer and delete data.
 *
 * Owns the refusals that the workers have.
 */
import type { Config } from "../../../base/config/config-schema.ts";
import type { Logger } from "../../../base/log/log.ts";
import type { Tasks } from "../../../base/tasks.ts";
import type { StorageSpace } from "../../../storage/index.ts";
import type { Shortages } from "../../contract/node.ts";
import type { GrowthRefusal, GrowthRefusals } from "../../partition/state/growth-refusals.ts";
import type { MemoryWatch } from "./memory-watch.ts";
import { type SpacePorts, SpaceWatch } from "./space-watch.ts";

const CHECK_MS = 1000;
const MEASURING = "measuring the storage";

export interface GrowthPorts extends Pick<SpacePorts, "logGrowth"> {
  readonly config: Config;
  readonly log: Logger;
  readonly storage: SpacePorts["storage"];
  readonly memory: Pick<MemoryWatch, "isFull" | "isNearlyFull" | "warning">;
  readonly historyBytes: () => number;
  /** Whether the storage is full or unreachable. */
  refusesChanges(): boolean;
  /** Passes the refusals to all workers, also to those that start later. */
  announce(refusals: GrowthRefusals): void;
}

export class GrowthGuard {
  readonly #ports: GrowthPorts;
  readonly #space: SpaceWatch;
  #refusals: GrowthRefusals = {};

  constructor(ports: GrowthPorts) {
    const { config, storage, historyBytes, logGrowth } = ports;
    const logBytesMax = config.storage.sizeBytesMax;
    this.#ports = ports;
    this.#space = new SpaceWatch({ storage, logBytesMax, historyBytes, logGrowth });
  }

  /** The last measurement. Undefined until the first one has ended. */
  get space(): StorageSpace | undefined {
    return this.#space.measured;
  }

  get shortages(): Shortages {
    const { memory } = this.#ports;
    return {
      isStorageScarce: this.#space.warning !== undefined,
      isMemoryScarce: memory.warning !== undefined,
      isMemoryFull: memory.isFull,
      refusesGrowth: this.#reason !== undefined,
    };
  }

  get warnings(): (string | undefined)[] {
    return [this.#space.warning, this.#ports.memory.warning, this.#reason];
  }

  start(tasks: Tasks): void {
    void tasks.run(MEASURING, () => this.checkStorage());
    tasks.every(MEASURING, CHECK_MS, () => this.checkStorage());
    // A measurement may not end while the storage is unreachable.
    tasks.every("reviewing the refusals", CHECK_MS, () => this.update());
  }

  async checkStorage(): Promise<void> {
    await this.#space.check();
    this.update();
  }

  /** Called every second, and when the memory begins or ceases to be nearly full. */
  update(): void {
    const { log } = this.#ports;
    const [refusals, before] = [this.#decide(), this.#reason];
    if (JSON.stringify(refusals) === JSON.stringify(this.#refusals)) return;
    this.#refusals = refusals;
    this.#ports.announce(refusals);
    if (this.#reason === before) return;
    if (this.#reason === undefined) log.info("allowed growth again");
    else if (before === undefined) log.warn({ reason: this.#reason }, "refused growth");
  }

  get #reason(): string | undefined {
    return (this.#refusals.newDurableActor ?? this.#refusals.newActor)?.reason;
  }

  #decide(): GrowthRefusals {
    const { config, memory } = this.#ports;
    const { refusesNewActors, refusesSends, warning = "" } = this.#space;
    const refusal = (code: GrowthRefusal["code"], what: string, why: string): GrowthRefusal => ({
      code,
      reason: `Node ${config.node.id} refuses ${what}, because ${why}.`,
    });
    const ofMemory = "its memory is nearly full: delete data, or raise limits.memoryBytesMax";
    const what = refusesSends ? "new actors and sends" : "new actors";
    const ofStorage = refusesNewActors ? refusal("STORAGE_FULL", what, warning) : undefined;
    return {
      newActor: memory.isNearlyFull ? refusal("MEMORY_FULL", "new actors", ofMemory) : undefined,
      newDurableActor: ofStorage,
      durableSend: refusesSends ? ofStorage : undefined,
      refusesAll: memory.isFull ? "memory" : this.#ports.refusesChanges() ? "storage" : undefined,
    };
  }
}
