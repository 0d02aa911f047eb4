/**
 * Reads a partition's newest checkpoint and the later log frames from storage, and passes them to the partition's
 * worker. A standby keeps reading while the partition's owner writes, also past newer checkpoints.
 */
import { namesRevision } from "../../storage/frame-entries.ts";
import type { Storage } from "../../storage/index.ts";
import { asBuffer } from "../../base/bytes.ts";
import type { CaxtonError } from "../../base/errors.ts";
import { revisionsOfFailedHandlers } from "../message/failed-handlers.ts";
import { PartitionContended } from "./restart-recovery.ts";
import { newestCheckpoint, type StoredCheckpoint } from "./newest-checkpoint.ts";
import { RecoveryRange } from "./recovery-range.ts";
import type { ToWorker } from "../worker/to-worker.ts";

const BATCH_BYTES = 4 * 1024 * 1024;

export interface ReaderPorts {
  readonly storage: Pick<Storage, "log" | "blobs">;
  /** Reads the agents that were deployed meanwhile. Called before data that may reference them is passed on. */
  refreshAgents(): Promise<void>;
  /** Returns the modules that a worker may lack to map the stack traces of these revisions. A recovery is synchronous, so they are passed on before the frames. */
  modulesWithSourceMaps(revisions: readonly number[]): Promise<readonly ToWorker[]>;
  /** Returns how far the wall clock of each known node is ahead of the clock of this node. */
  clocksAheadMs(): readonly number[];
  give(message: ToWorker, transfer: readonly ArrayBuffer[]): void;
}

export class PartitionReader {
  private readonly partition: number;
  private readonly isStandby: boolean;
  private readonly ports: ReaderPorts;
  /** Checks the frames after the checkpoint. Undefined until the checkpoint was read. */
  private range: RecoveryRange | undefined;
  /** Sequence of the log's newest frame just before the checkpoint was looked up. */
  private end = 0;
  private lastRead: Promise<void> = Promise.resolve();
  private failure: CaxtonError | undefined;
  /** Whether a standby has read past a newer checkpoint than its own. Its state may then reference deleted blobs and frames, and erased data. */
  hasSkippedCheckpoint = false;

  /** `isStandby` is true if the partition has an owner on another node, and is not taken over yet. */
  constructor(partition: number, isStandby: boolean, ports: ReaderPorts) {
    this.partition = partition;
    this.isStandby = isStandby;
    this.ports = ports;
  }

  /**
   * Passes on all data that the log has and that was not passed on yet. Rejects with PartitionContended if the partition
   * must be read from scratch, by another reader. After a failure, all later calls fail too.
   */
  readOn(): Promise<void> {
    const read = this.lastRead.then(() => this.read());
    read.catch(() => undefined);
    this.lastRead = read;
    return read;
  }

  hasRead(sequence: number): boolean {
    return this.range !== undefined && sequence < this.range.next;
  }

  /** Tells the worker that no more frames follow. Throws PartitionContended if the state is outdated, because an owner must not use it. */
  finish(): void {
    const { partition, ports } = this;
    if (this.hasSkippedCheckpoint) throw new PartitionContended(partition);
    this.give({ kind: "log-end", partition, clocksAheadMs: ports.clocksAheadMs() }, []);
  }

  /** Whether another node has written since the checkpoint was looked up. It may then have deleted that checkpoint's blobs. */
  async isOvertaken(): Promise<boolean> {
    return (await this.ports.storage.log.lastSequence(this.partition)) !== this.end;
  }

  /** Makes the current and all later calls of `readOn` reject with `error`. */
  stop(error: CaxtonError): void {
    this.failure ??= error;
  }

  private async read(): Promise<void> {
    this.range ??= await this.readCheckpoint();
    await this.readFrames(this.range);
    if (this.failure !== undefined) throw this.failure;
  }

  private async readCheckpoint(): Promise<RecoveryRange> {
    const { partition } = this;
    const { log } = this.ports.storage;
    // Reads the end of the log first. If the log grows after that, another node is writing to it.
    this.end = await log.lastSequence(partition);
    const checkpoint = await this.newestCheckpoint();
    if (checkpoint === undefined) return new RecoveryRange(1, 0, this.end);
    const { sha256, content, stateFrameNo, frameNo } = checkpoint;
    await this.ports.refreshAgents();
    this.give({ kind: "checkpoint", partition, sha256, content, bytes: content.length }, [
      content.buffer,
    ]);
    return new RecoveryRange(stateFrameNo + 1, frameNo, this.end);
  }

  private async newestCheckpoint(): Promise<StoredCheckpoint | undefined> {
    const { partition, end } = this;
    const { log, blobs } = this.ports.storage;
    try {
      return await newestCheckpoint(log, blobs, partition, end);
    } catch (error) {
      // If the log has grown, the partition's old owner may have written a new checkpoint and deleted the previous one.
      if (!(await this.isOvertaken())) throw error;
      throw new PartitionContended(partition);
    }
  }

  private async readFrames(range: RecoveryRange): Promise<void> {
    const { partition, isStandby, end } = this;
    const { log } = this.ports.storage;
    let frames: { sequence: number; frame: Uint8Array }[] = [];
    let bytes = 0;
    let hasRevisions = false;
    const flush = async (): Promise<void> => {
      if (frames.length === 0) return;
      if (hasRevisions) await this.ports.refreshAgents();
      const failed = new Set(
        frames.flatMap(({ frame }) => revisionsOfFailedHandlers(asBuffer(frame))),
      );
      if (failed.size > 0)
        for (const module of await this.ports.modulesWithSourceMaps([...failed]))
          this.give(module, []);
      // Each scanned frame has a buffer of its own, so it can be transferred.
      const buffers = frames.map(({ frame }) => frame.buffer as ArrayBuffer);
      const { hasSkippedCheckpoint } = this;
      this.give({ kind: "frames", partition, frames, isStandby, hasSkippedCheckpoint }, buffers);
      frames = [];
      bytes = 0;
      hasRevisions = false;
    };
    for await (const record of log.scan(partition, range.next)) {
      const { sequence, frame } = record;
      const finding = range.take(record);
      // If a frame is missing and the log has also grown, another node has trimmed the log. If it has not grown, the log is
      // damaged, and the worker's recovery reports this.
      const isContended =
        finding === "hole" ? (await log.lastSequence(partition)) !== end : finding !== "follows";
      const passesCheckpoint = isStandby && finding === "checkpoint";
      if (isContended && !passesCheckpoint) throw new PartitionContended(partition);
      this.hasSkippedCheckpoint ||= passesCheckpoint;
      frames.push({ sequence, frame });
      bytes += frame.length;
      hasRevisions ||= namesRevision(asBuffer(frame));
      // Ends the batch at a checkpoint, so that the worker applies no further frames to a state that it then discards.
      if (bytes > BATCH_BYTES || passesCheckpoint) await flush();
    }
    await flush();
  }

  private give(message: ToWorker, transfer: readonly ArrayBuffer[]): void {
    if (this.failure !== undefined) throw this.failure;
    this.ports.give(message, transfer);
  }
}
