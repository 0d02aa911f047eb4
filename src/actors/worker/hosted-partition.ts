/**
 * A partition that a worker runs: its processor and the parts around the processor. The partition has these phases:
 *
 *   recovered → opening ─→ open ⇄ paused
 *                  └→ making-space ─┘        (if the log was full at the start)
 *
 * - recovered: the state is in memory, and nothing is written.
 * - opening: the epoch frame, which starts this owner's epoch, is being written to the log.
 * - making-space: the partition writes only checkpoints, so that the log can be trimmed, and any entries that must be durable before a checkpoint.
 * - open: the partition accepts messages and runs turns.
 * - paused: the log became full. The partition writes the results of work in progress, but starts no new work.
 */
import type { RewriteSlot } from "../partition/sleep/index-rewriter.ts";
import { SleepUpkeep } from "../partition/sleep/sleep-upkeep.ts";
import type { Relays } from "./relays.ts";
import { sentOf } from "../partition/state/outbox.ts";
import { ActorImages } from "../partition/checkpoint/actor-images.ts";
import type { BlobPorts } from "../partition/state/blob-ports.ts";
import { Checkpointer } from "../partition/checkpoint/checkpointer.ts";
import { ClientIntake } from "../partition/intake/client-intake.ts";
import { type PartitionPorts, PartitionProcessor } from "../partition/processor.ts";
import type { PartitionRecovery } from "../partition/checkpoint/recovery.ts";
import { StreamIntake } from "../partition/intake/stream-intake.ts";
import { OutboxCatchUp } from "../partition/outbox-catch-up.ts";
import type { Replayer } from "./replayer.ts";
import type { ShardOutput } from "./shard-output.ts";
import type { WorkerStart } from "./worker-protocol.ts";
import type { PartitionRecovered } from "./from-worker.ts";

export interface HostedPartition {
  readonly processor: PartitionProcessor;
  readonly images: ActorImages;
  readonly upkeep: SleepUpkeep;
  readonly checkpointer: Checkpointer;
  readonly intake: ClientIntake;
  readonly stream: StreamIntake;
  readonly catchUp: OutboxCatchUp;
  phase: "recovered" | "opening" | "making-space" | "open" | "paused";
  /** Whether the previous process stopped cleanly. Valid from the phase `opening` on. */
  wasClean: boolean;
}

export interface HostPorts {
  readonly partitionPorts: PartitionPorts;
  readonly output: ShardOutput;
  readonly relays: Relays;
  readonly replayer: Replayer;
  readonly rewriteSlot: RewriteSlot;
}

export function hostPartition(
  recovery: PartitionRecovery,
  start: WorkerStart,
  ports: HostPorts,
): HostedPartition {
  const { state } = recovery;
  const { id } = state;
  const { partitionPorts, output, relays, replayer } = ports;
  const { partitions, incarnation, snapshots } = start;
  const recovered = recovery.finish();
  state.nextSendNo = Math.max(state.nextSendNo, start.sendNoMin);
  const identity = { id, partitions, incarnation };
  const processor = new PartitionProcessor(identity, state, recovered, partitionPorts);
  const intake = new ClientIntake(processor, (result) => output.result(result));
  const stream = new StreamIntake(processor, {
    settled: (settled, accepted) => output.streamed({ partition: id, settled, accepted }),
    refused: (n, refusal) => output.streamRefused({ partition: id, n, ...refusal }),
  });
  const catchUp = new OutboxCatchUp(processor, {
    read: (partition, ranges, done) => output.readLog(partition, ranges, done),
    relay: (source, destination, n, envelope) => {
      relays.send(source, destination, n, envelope, 0, envelope.length);
    },
  });
  const blobs: BlobPorts = {
    store: (content, stored) => output.store(content, stored),
    canStore: () => output.canStore,
    fetch: (part, done) => output.fetch(id, part, done),
  };
  const packIdentity = { partition: id, incarnation, epoch: processor.frames.epoch };
  const images = new ActorImages(state, packIdentity, partitionPorts.executor, blobs);
  const upkeep = new SleepUpkeep(processor, {
    ...blobs,
    images,
    identity: packIdentity,
    slot: ports.rewriteSlot,
    intervalMs: snapshots.intervalMs,
  });
  const checkpointer = new Checkpointer(processor, { images, upkeep }, snapshots, recovered, {
    ...blobs,
    nowMs: () => partitionPorts.clock.monotonicMs(),
    trim: (checkpoint, gone) => {
      output.post({ kind: "trim", partition: id, checkpoint, blobs: gone }, []);
    },
    dropExpiredRestorePoints: () => {
      // Only an open partition drops restore points: that may need a log entry, and a full log may have space only for the checkpoint's own frame.
      if (hosted.phase === "open") processor.dropRestorePoints(processor.clock.nowMs() - 1);
    },
    isLogFull: () => hosted.phase !== "open",
    warm: (actor) => replayer.addBackground(hosted, [actor]),
  });
  const hosted: HostedPartition = {
    processor,
    images,
    upkeep,
    checkpointer,
    intake,
    stream,
    catchUp,
    phase: "recovered",
    wasClean: false,
  };
  return hosted;
}

export function recoveredOf(
  { processor, checkpointer }: HostedPartition,
  { base }: PartitionRecovery,
): PartitionRecovered {
  const { state, frames } = processor;
  return {
    kind: "recovered",
    partition: processor.id,
    pending: state.counters.pending,
    lastFrameNo: frames.committedFrameNo,
    cursors: [...state.cursors],
    sent: sentOf(state),
    unfinished: state.contents.unfinished,
    blobs: checkpointer.blobs,
    ...base,
  };
}
