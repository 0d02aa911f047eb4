/**
 * Follows partitions that other nodes own, so that this node can take them over quickly.
 *
 * A standby is a recovery that has not ended. Its worker applies the frames that the owner writes, but runs no actors.
 *
 *   follow ─→ follow ─→ follow ─→ take     (this node takes the partition over)
 *      └─────────┴─────────┴────→ drop     (the partition must be read from scratch, or is followed elsewhere)
 */
import { CaxtonError } from "../../base/errors.ts";
import { PartitionReader, type ReaderPorts } from "../log/partition-reader.ts";
import { PartitionContended, RestartRecovery, WorkerCrashed } from "../log/restart-recovery.ts";
import type { Workers } from "./worker-pool.ts";
import type { WorkerSlot } from "./worker-slot.ts";
import type { RecoveryFailed } from "../worker/worker-protocol.ts";

export interface StandbyPorts extends Omit<ReaderPorts, "give"> {
  post: Workers["post"];
  /** Discards the data that the worker has of a partition. */
  close(slot: WorkerSlot, partition: number): Promise<void>;
}

interface Standby {
  readonly slot: WorkerSlot;
  readonly thread: WorkerSlot["thread"];
  readonly reader: PartitionReader;
}

export class StandbyPartitions {
  private readonly ports: StandbyPorts;
  private readonly standbys = new Map<number, Standby>();

  constructor(ports: StandbyPorts) {
    this.ports = ports;
  }

  /** Returns the worker that follows the partition. */
  slotOf(partition: number): WorkerSlot | undefined {
    return this.standbys.get(partition)?.slot;
  }

  /** Returns how many partitions the worker follows. */
  countOn(slot: WorkerSlot): number {
    return [...this.standbys.values()].filter((standby) => standby.slot === slot).length;
  }

  /**
   * Reads the partition's log to its end. Resolves to false if the partition must be read from scratch. The next call
   * does that.
   */
  async follow(slot: WorkerSlot, partition: number): Promise<boolean> {
    const standby = this.standbys.get(partition) ?? this.begin(slot, partition);
    try {
      if (standby.slot.thread !== standby.thread) throw new WorkerCrashed(slot.index);
      await standby.reader.readOn();
      return true;
    } catch (error) {
      if (this.standbys.get(partition) === standby) await this.drop(partition);
      if (error instanceof RestartRecovery) return false;
      throw error;
    }
  }

  private begin(slot: WorkerSlot, partition: number): Standby {
    const reader = this.createReader(slot, partition, true);
    const standby = { slot, thread: slot.thread, reader };
    this.standbys.set(partition, standby);
    return standby;
  }

  /** Returns a reader that recovers the partition. If the worker follows the partition, only the rest is left to read. */
  take(slot: WorkerSlot, partition: number): PartitionReader {
    const standby = this.standbys.get(partition);
    this.standbys.delete(partition);
    if (standby?.slot === slot && standby.thread === slot.thread) return standby.reader;
    return this.createReader(slot, partition, false);
  }

  private createReader(slot: WorkerSlot, partition: number, isStandby: boolean): PartitionReader {
    const { storage, refreshAgents, clocksAheadMs, post } = this.ports;
    const { thread } = slot;
    return new PartitionReader(partition, isStandby, {
      storage,
      refreshAgents,
      clocksAheadMs,
      give: (message, transfer) => {
        if (slot.thread !== thread) throw new WorkerCrashed(slot.index);
        post(slot.index, message, transfer);
      },
    });
  }

  /** Called when the worker can't apply the data of a partition. */
  failed({ partition, code, reason }: RecoveryFailed): void {
    this.standbys.get(partition)?.reader.stop(new CaxtonError(code, reason));
  }

  /** Stops following a partition. Resolves when the worker has no data of it any more. */
  async drop(partition: number): Promise<void> {
    const standby = this.standbys.get(partition);
    if (standby === undefined) return;
    this.standbys.delete(partition);
    standby.reader.stop(new PartitionContended(partition));
    await this.ports.close(standby.slot, partition);
  }
}
