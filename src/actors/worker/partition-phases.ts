/** Takes a worker's partitions through their phases (see hosted-partition.ts), from recovered to closed. */
import { invariant } from "../../base/assert.ts";
import { FIRST_CLUSTER_VERSION } from "../../base/cluster-version.ts";
import {
  type HostedPartition,
  hostPartition,
  type HostPorts,
  recoveredOf,
} from "./hosted-partition.ts";
import { IDLE } from "../partition/state/actor.ts";
import type { PartitionRecovery } from "../partition/checkpoint/recovery.ts";
import { onOwnClock } from "../partition/state/partition-clock.ts";
import type { DeliveredTimes } from "../contract/ingress.ts";
import type { GrowthRefusals } from "../partition/state/growth-refusals.ts";
import type { PartitionProcessor } from "../partition/processor.ts";
import type { FinalCounts } from "./from-worker.ts";
import type { Post } from "./shard-output.ts";
import type { WorkerStart } from "./worker-protocol.ts";
import type { OpenPartition } from "./to-worker.ts";

export interface PartitionPhasesPorts extends HostPorts {
  /** The worker's partitions. Only this class adds and removes them. */
  readonly partitions: Map<number, HostedPartition>;
  readonly post: Post;
}

export class PartitionPhases {
  private readonly start: WorkerStart;
  private readonly ports: PartitionPhasesPorts;
  /** Partitions that are closing. Their memory is freed when their replays in flight have ended. */
  private readonly closing = new Map<number, HostedPartition>();
  private clusterVersion = FIRST_CLUSTER_VERSION;
  private growthRefusals: GrowthRefusals = {};
  private delivered: DeliveredTimes | undefined;

  constructor(start: WorkerStart, ports: PartitionPhasesPorts) {
    this.start = start;
    this.ports = ports;
  }

  setClusterVersion(version: number): void {
    this.clusterVersion = version;
    for (const partition of this.ports.partitions.values()) this.raiseClusterVersion(partition);
  }

  setGrowthRefusals(refusals: GrowthRefusals): void {
    this.growthRefusals = refusals;
    for (const { processor, upkeep } of this.ports.partitions.values()) {
      processor.state.local.growthRefusals = refusals;
      upkeep.expiry.refusalsChanged();
    }
  }

  setDelivered(times: DeliveredTimes): void {
    this.delivered = times;
    for (const { upkeep } of this.ports.partitions.values()) upkeep.expiry.delivered = times;
  }

  finishRecovery(recovery: PartitionRecovery, clocksAheadMs: readonly number[]): void {
    const { id, time } = recovery.state;
    time.wallMs = onOwnClock(time.wallMs, clocksAheadMs, this.ports.partitionPorts.clock.wallMs());
    const hosted = hostPartition(recovery, this.start, this.ports);
    recovery.state.local.growthRefusals = this.growthRefusals;
    hosted.upkeep.expiry.delivered = this.delivered;
    this.ports.partitions.set(id, hosted);
    this.ports.post(recoveredOf(hosted, recovery), []);
  }

  /** Starts this owner's epoch. The partition starts to work when its epoch frame is durable. */
  open(partition: HostedPartition, { wasClean, isLogFull, skip, unfinished }: OpenPartition): void {
    invariant(partition.phase === "recovered", "a partition is opened once");
    partition.phase = "opening";
    partition.wasClean = wasClean;
    // Needs no cluster version check: `skip` is set only after this release has rebuilt the storage, so no node of an older release reads the entry.
    if (skip !== undefined) partition.processor.control(skip);
    partition.processor.mail.parts.abortLost(unfinished ?? []);
    partition.processor.frames.startEpoch(() => {
      // Posts "opened" before `startWork`, because the main thread accepts a partition's requests only once it knows the partition is open.
      this.ports.post({ kind: "opened", partition: partition.processor.id }, []);
      if (isLogFull) {
        partition.phase = "making-space";
        partition.checkpointer.request();
      } else this.startWork(partition);
    });
  }

  pause(partition: HostedPartition): void {
    if (partition.phase !== "open") return;
    partition.phase = "paused";
    partition.processor.turns.deferred.dropForFullLog();
  }

  resume(partition: HostedPartition): void {
    if (partition.phase === "making-space") this.startWork(partition);
    else if (partition.phase === "paused") {
      partition.phase = "open";
      partition.upkeep.expiry.resumed();
    }
    this.raiseClusterVersion(partition);
  }

  private raiseClusterVersion({ processor, phase }: HostedPartition): void {
    const version = this.clusterVersion;
    if (phase !== "open" || processor.state.clusterVersion >= version) return;
    processor.control({ kind: "cluster-version", version });
  }

  /** Stops all sends and writes of a partition. Its actors become idle, so that their replays in flight end. */
  close(id: number): void {
    const partition = this.ports.partitions.get(id);
    if (partition === undefined) {
      // Drops the frames of a recovery that was abandoned.
      this.ports.replayer.frames.forget(id);
      this.ports.post({ kind: "closed", partition: id }, []);
      return;
    }
    this.ports.partitions.delete(id);
    this.closing.set(id, partition);
    partition.catchUp.close();
    partition.processor.waker.readings.close();
    partition.upkeep.rewriter.close();
    partition.processor.turns.deferred.close();
    for (const written of partition.processor.frames.unsaved)
      this.ports.partitionPorts.shares.saved(written);
    for (const actor of partition.processor.state.actors.withSaved()) actor.phase = IDLE;
    this.ports.replayer.close(id);
  }

  finishClosing(): void {
    for (const [id, { processor, phase }] of this.closing) {
      if (this.ports.replayer.isUsing(id)) continue;
      this.closing.delete(id);
      for (const actor of processor.state.actors.withSaved())
        this.ports.partitionPorts.executor.drop(actor);
      this.ports.partitionPorts.suspects.release(id);
      this.ports.partitionPorts.mailboxLevels.clear(id);
      if (phase !== "recovered") this.ports.post(finalCountsOf(processor), []);
      this.ports.post({ kind: "closed", partition: id }, []);
    }
  }

  private startWork(partition: HostedPartition): void {
    const { processor, catchUp, wasClean } = partition;
    partition.phase = "open";
    processor.resume(wasClean);
    this.raiseClusterVersion(partition);
    for (const destination of processor.state.outboxes.keys()) {
      catchUp.resendFrom(destination, processor.state.outbox(destination).firstN);
    }
    const behind = [...processor.state.actors].filter((actor) => actor.turns.length > 0);
    this.ports.replayer.addBackground(partition, behind);
  }
}

function finalCountsOf({ id, counts, state }: PartitionProcessor): FinalCounts {
  const shares = [...state.agents.values()];
  const agents = shares.map(({ name, metrics }) => ({ name, turnMetrics: metrics?.values }));
  return { kind: "final-counts", partition: id, sinceOpened: counts, agents };
}
