/**
 * The frames of a run, as the servers store them.
 *
 * Owns all frames. A frame is first written, then durable. Frames that are not durable may be lost.
 * 1. Trimmed frames can't be read.
 * 2. A follower lags behind the leader.
 */
import { CaxtonError } from "../../src/base/errors.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import { readFrameHeader } from "../../src/storage/frame-codec.ts";
import type { FrameRange, LogRecord } from "../../src/storage/index.ts";
import { missingFrame } from "../../src/storage/missing-frame.ts";
import type { Branch, Coverage } from "./coverage.ts";
import { promise } from "./failure.ts";
import { FOLLOWER_LAG_MS_MAX } from "./sim-blobs.ts";
import type { ReadsAt } from "./sim-blobs.ts";

interface Trim {
  readonly below: number;
  readonly atMs: number;
}

interface PartitionFrames {
  readonly frames: Buffer[];
  /** Time when each frame was written. */
  readonly writtenAtMs: number[];
  readonly trims: Trim[];
  durable: number;
  trimmedBelow: number;
}

export interface SimFramesPorts {
  readonly partitions: number;
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  nowMs(): number;
  durable(partition: number, sequence: number, frame: Buffer): void;
}

export class SimFrames {
  private readonly ports: SimFramesPorts;
  private readonly logs: PartitionFrames[];

  constructor(ports: SimFramesPorts) {
    this.ports = ports;
    this.logs = Array.from({ length: ports.partitions }, () => ({
      frames: [],
      writtenAtMs: [],
      trims: [],
      durable: 0,
      trimmedBelow: 1,
    }));
  }

  // --- Writing ------------------------------------------------------------------------------------------

  written(partition: number): number {
    return this.logs[partition]!.frames.length;
  }

  newestEpoch(partition: number): number {
    const last = this.logs[partition]!.frames.at(-1);
    return last === undefined ? 0 : readFrameHeader(last).epoch;
  }

  push(partition: number, frame: Buffer): void {
    const { frames, writtenAtMs } = this.logs[partition]!;
    frames.push(frame);
    writtenAtMs.push(this.ports.nowMs());
  }

  /** Makes the written frames durable, up to a sequence. */
  syncTo(partition: number, sequence: number): void {
    const log = this.logs[partition]!;
    while (log.durable < sequence) {
      const frame = log.frames[log.durable]!;
      log.durable++;
      this.ports.durable(partition, log.durable, frame);
    }
  }

  syncAll(): void {
    this.logs.forEach(({ frames }, partition) => {
      this.syncTo(partition, frames.length);
    });
  }

  /** Loses a random number of the newest frames that are not durable. The others become durable. */
  cutUnsynced(branch: Branch): void {
    const { random, coverage } = this.ports;
    this.logs.forEach(({ frames, durable }, partition) => {
      const unsynced = frames.length - durable;
      const kept = random.below(unsynced + 1);
      if (kept < unsynced) coverage.hit(branch, unsynced - kept);
      this.cutTo(partition, durable + kept);
      this.syncTo(partition, frames.length);
    });
  }

  private cutTo(partition: number, length: number): void {
    const log = this.logs[partition]!;
    log.frames.length = length;
    log.writtenAtMs.length = length;
    log.durable = Math.min(log.durable, length);
  }

  /**
   * Loses the frames that were written after this time. With `undoesTrims`, restores the frames that were trimmed after
   * this time.
   */
  loseSince(partition: number, atMs: number, undoesTrims: boolean): void {
    const log = this.logs[partition]!;
    const kept = log.writtenAtMs.findLastIndex((writtenAtMs) => writtenAtMs <= atMs) + 1;
    if (kept < log.frames.length) this.ports.coverage.hit("acknowledged tail lost");
    this.cutTo(partition, kept);
    this.syncTo(partition, kept);
    if (!undoesTrims) return;
    while ((log.trims.at(-1)?.atMs ?? -Infinity) > atMs) log.trims.pop();
    log.trimmedBelow = log.trims.at(-1)?.below ?? 1;
  }

  trim(partition: number, below: number): void {
    const log = this.logs[partition]!;
    promise(below <= log.durable, () => `partition ${partition} would be trimmed whole`);
    if (below <= log.trimmedBelow) return;
    log.trimmedBelow = below;
    log.trims.push({ below, atMs: this.ports.nowMs() });
    this.ports.coverage.hit("log trimmed");
  }

  // --- Reading ------------------------------------------------------------------------------------------

  /** Returns a frame for the checks, even if the frame was trimmed. */
  frame(partition: number, sequence: number): Buffer | undefined {
    return this.logs[partition]!.frames[sequence - 1];
  }

  /**
   * Returns the sequence of the newest visible frame. Makes all frames durable, because a visible frame must not be
   * lost.
   */
  lastSequence(partition: number, at: ReadsAt): number {
    const { frames, writtenAtMs, trimmedBelow } = this.logs[partition]!;
    // A trim can't be the cause, because it always keeps the newest frame.
    if (frames.length < trimmedBelow && trimmedBelow > 1) {
      throw new CaxtonError("STORAGE_CORRUPT", `all of partition ${partition} is lost`);
    }
    this.syncTo(partition, frames.length);
    if (at === "leader") return frames.length;
    const shownMs = this.ports.nowMs() - this.ports.random.nextFloat() * FOLLOWER_LAG_MS_MAX;
    return writtenAtMs.findLastIndex((atMs) => atMs <= shownMs) + 1;
  }

  /** Returns the frames of a range that are not trimmed. */
  records(partition: number, from: number, to: number): LogRecord[] {
    const { frames, trimmedBelow } = this.logs[partition]!;
    const first = Math.max(from, trimmedBelow);
    if (from < first) this.ports.coverage.hit("log trimmed while it is read");
    return frames
      .slice(first - 1, Math.max(first - 1, to))
      .map((frame, i) => ({ sequence: first + i, frame }));
  }

  readRange(partition: number, { sequence, offset, length }: FrameRange): Buffer {
    const { frames, durable, trimmedBelow } = this.logs[partition]!;
    promise(sequence <= durable, () => `frame ${sequence} was read before it was durable`);
    if (sequence < trimmedBelow) throw missingFrame(partition, sequence);
    return frames[sequence - 1]!.subarray(offset, offset + length);
  }
}
