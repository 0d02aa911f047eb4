/** Rebuilds the state of a worker's partitions from the checkpoints and frames that the main thread reads. Both owners and standbys use it. */
import { asBuffer, freeBytes } from "../../base/bytes.ts";
import { Queue } from "../../base/collections/queue.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";
import { PartitionRecovery } from "../partition/checkpoint/recovery.ts";
import type { PartitionPorts } from "../partition/processor.ts";
import { IndexCache } from "../partition/state/index/index-cache.ts";
import { Readings, Unreadable } from "../partition/state/index/reading.ts";
import type { TurnExecutor } from "../partition/turns/turn-batch.ts";
import { isOutgrown } from "./outgrown-standby.ts";
import type { Replayer } from "./replayer.ts";
import type { Post } from "./shard-output.ts";
import type { WorkerStart } from "./worker-protocol.ts";
import { failureOf } from "./from-worker.ts";
import type { LoadFrames, RecoveryStep } from "./to-worker.ts";

export interface RecoveriesPorts {
  readonly post: Post;
  readonly executor: TurnExecutor;
  readonly replayer: Replayer;
  readonly revision: (id: number) => AgentRevision;
  readonly fetch: PartitionPorts["fetch"];
  /** Called when the whole log is applied. */
  finished(recovery: PartitionRecovery, clocksAheadMs: readonly number[]): void;
}

interface Running {
  readonly recovery: PartitionRecovery;
  readonly readings: Readings;
  /** The first step waits until the sleepers that its frames wake are read. */
  readonly steps: Queue<RecoveryStep>;
  /** Value of `counters.grownBytes` after the checkpoint was loaded. */
  grownBytesAtBase: number;
}

export class Recoveries {
  readonly #start: WorkerStart;
  readonly #ports: RecoveriesPorts;
  /** Unfinished recoveries, by partition. After a recovery has failed or is outgrown, its value is undefined until the partition is closed. */
  readonly #recoveries = new Map<number, Running | undefined>();
  readonly #cache: IndexCache;

  constructor(start: WorkerStart, ports: RecoveriesPorts) {
    this.#start = start;
    this.#ports = ports;
    this.#cache = new IndexCache(start.indexCacheBytesMax);
  }

  /** Whether frames wait until their sleepers are read. */
  get hasWaiting(): boolean {
    return this.#recoveries.values().some((running) => running?.steps.peek() !== undefined);
  }

  /** Continues a recovery. A failure affects only this partition, not the worker. */
  take(message: RecoveryStep): void {
    const { partition } = message;
    if (!this.#recoveries.has(partition)) this.#begin(partition);
    const running = this.#recoveries.get(partition);
    running?.steps.push(message);
    if (running?.steps.length === 1) this.#continue(partition, running);
  }

  #continue(partition: number, running: Running): void {
    const { recovery, steps } = running;
    try {
      for (let step = steps.peek(); step !== undefined; steps.shift(), step = steps.peek()) {
        if (this.#recoveries.get(partition) !== running) return;
        if (step.kind === "checkpoint") {
          recovery.begin(step.sha256, asBuffer(step.content, step.bytes));
          running.grownBytesAtBase = recovery.state.counters.grownBytes;
        } else if (step.kind === "log-end") {
          this.#ports.finished(recovery, step.clocksAheadMs);
          this.#recoveries.delete(partition);
        } else if (this.#readWakes(partition, running, step)) this.#apply(running, step);
        else return;
      }
    } catch (error) {
      this.#fail(partition, running, error);
    }
  }

  /** Reads the sleepers that the frames wake. Returns false if that takes time, and then continues the recovery afterwards. */
  #readWakes(partition: number, running: Running, { frames }: LoadFrames): boolean {
    const needed = running.recovery.wakes.readingsFor(frames.map(({ frame }) => asBuffer(frame)));
    let [left, isLater] = [needed.length, false];
    for (const reading of needed) {
      running.readings.run(reading, (result) => {
        if (result instanceof Unreadable) this.#fail(partition, running, result);
        else if (--left === 0 && isLater) this.#continue(partition, running);
      });
    }
    isLater = true;
    return left === 0;
  }

  #fail(partition: number, running: Running, error: unknown): void {
    running.readings.close();
    if (this.#recoveries.get(partition) !== running) return;
    this.#recoveries.set(partition, undefined);
    const cause =
      error instanceof Unreadable
        ? new CaxtonError("STORAGE_CORRUPT", `Partition ${partition}: ${error.message}`)
        : error;
    this.#ports.post({ kind: "recovery-failed", partition, ...failureOf(cause) }, []);
  }

  close(partition: number): void {
    const running = this.#recoveries.get(partition);
    // Frees the turn index without waiting for the garbage collector, because the standby of a busy partition restarts after each checkpoint.
    running?.recovery.state.actors.forgetTurns(Infinity);
    running?.readings.close();
    this.#recoveries.delete(partition);
  }

  #begin(id: number): void {
    const { partitions, incarnation } = this.#start;
    const { executor, revision } = this.#ports;
    const recovery = new PartitionRecovery({ id, partitions, incarnation }, revision);
    recovery.state.local.mapTrace = (...trace) => executor.mapTrace(...trace);
    recovery.state.sleepers.index.cache = this.#cache;
    const readings = new Readings((part, done) => this.#ports.fetch(id, part, done));
    this.#recoveries.set(id, { recovery, readings, steps: new Queue(), grownBytesAtBase: 0 });
  }

  #apply(
    running: Running,
    { partition, frames, isStandby, hasSkippedCheckpoint }: LoadFrames,
  ): void {
    const { recovery, grownBytesAtBase } = running;
    const { replayer, post } = this.#ports;
    // Only standbys compare their state with the logged digests. The check would delay an owner's start, and an owner has no better state to use.
    if (isStandby) recovery.onDivergence ??= (reason) => post({ kind: "diverged", reason }, []);
    for (const { sequence, frame } of frames) {
      recovery.apply(sequence, asBuffer(frame));
      replayer.frames.add(partition, sequence, asBuffer(frame));
      if (!isStandby) continue;
      replayer.frames.release(partition);
      freeBytes(frame);
    }
    if (hasSkippedCheckpoint !== true) return;
    const sizes = {
      baseBytes: recovery.base.checkpoint?.blobs[0]![1] ?? 0,
      logBytes: recovery.base.logBytes,
      grownBytes: recovery.state.counters.grownBytes - grownBytesAtBase,
      newestBytes: recovery.newestCheckpointBytes,
    };
    if (!isOutgrown(sizes, this.#start.partitions)) return;
    this.close(partition);
    this.#recoveries.set(partition, undefined);
    post({ kind: "outgrown", partition }, []);
  }
}
