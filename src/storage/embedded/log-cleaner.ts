/**
 * Removes trimmed segments of the embedded log.
 *
 * Segments are removed in order, the oldest first. The newest frame of each partition is kept, so an idle partition
 * could stop the removal of the oldest segment and of all segments after it. Therefore, if only few frames of a segment
 * are still needed, they are copied to the end of the log, and the segment is removed. Copies delay new frames, and busy
 * partitions soon trim their old frames themselves. So larger copies wait until the space is needed.
 */
import { setTimeout as wait } from "node:timers/promises";
import { Mutex } from "../../base/mutex.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { WriteGate } from "../write-gate.ts";
import type { EmbeddedLog } from "./embedded-log.ts";
import type { FrameKey, LogIndex } from "./log-index.ts";
import type { LogReader } from "./log-reader.ts";
import type { SegmentStore } from "./segment-store.ts";

/**
 * Maximum share of a segment's bytes that may still be needed when the segment is removed. The needed frames are first
 * copied to the end of the log.
 */
const COPY_FRACTION_MAX = 1 / 4;
/** Size up to which the needed frames are copied without delay. */
const CHEAP_COPY_BYTES = 1024 * 1024;
/** Larger copies are made if more than this share of the log's space is used. */
const FULL_SHARE = 1 / 2;
/** They are also made if less than this share of all segments is needed, because a start reads all segments. */
const NEEDED_SHARE = 1 / 3;
const COPY_BATCH_FRAMES = 64;
/** A scrub copies about so many bytes with each commit, and then pauses, so that new frames hardly wait for it. */
const SCRUB_BATCH_BYTES = 256 * 1024;
const SCRUB_PAUSE_MS = 5;

interface LogCleanerPorts {
  readonly index: LogIndex;
  readonly segments: SegmentStore;
  readonly gate: WriteGate;
  readonly reader: LogReader;
  readonly log: Pick<EmbeddedLog, "copyToEnd" | "usage">;
}

export class LogCleaner {
  readonly #ports: LogCleanerPorts;
  readonly #mutex = new Mutex();

  constructor(ports: LogCleanerPorts) {
    this.#ports = ports;
  }

  /** Removes the segments that the log no longer needs. Called after each trim. */
  run(): Promise<void> {
    return this.#mutex.run(() => this.#removeSegments());
  }

  /** Removes the segments up to this number, however many of their frames are needed. The log must have closed them. */
  async removeUpTo(last: number): Promise<void> {
    const { segments, gate } = this.#ports;
    while (segments.oldest.number <= last && gate.refusal === undefined) {
      // Each segment is a run of its own, so that trims don't wait for all of them.
      await this.#mutex.run(() => this.#scrubOldest(last));
    }
  }

  async #scrubOldest(last: number): Promise<void> {
    const { index, segments, gate } = this.#ports;
    const { number } = segments.oldest;
    if (number > last) return;
    await this.#copySlowly(number);
    // A commit may have been in flight when the segment was closed.
    await this.#copySlowly(number);
    if (segments.oldest === segments.newest || index.live(number).frames > 0)
      throw segments.fullError;
    index.forgetSegment(number);
    await segments.dropOldest().catch((error: unknown) => {
      throw gate.fail(error);
    });
  }

  async #copySlowly(segment: number): Promise<void> {
    const { index } = this.#ports;
    let [batch, bytes]: [FrameKey[], number] = [[], 0];
    for (const key of [...index.framesIn(segment)]) {
      batch.push(key);
      bytes += index.location(key.partition, key.sequence)?.length ?? 0;
      if (bytes < SCRUB_BATCH_BYTES) continue;
      await this.#copy(batch);
      [batch, bytes] = [[], 0];
      await wait(SCRUB_PAUSE_MS);
    }
    await this.#copy(batch);
  }

  /** Resolves when all runs so far have ended. */
  idle(): Promise<void> {
    return this.#mutex.idle();
  }

  async #removeSegments(): Promise<void> {
    const { index, segments, gate } = this.#ports;
    try {
      while (segments.oldest !== segments.newest && !gate.failed) {
        const { number, bytes } = segments.oldest;
        const live = index.live(number);
        if (live.frames > 0) {
          if (live.bytes > bytes * COPY_FRACTION_MAX) return;
          if (live.bytes > CHEAP_COPY_BYTES && !this.#needsSpace()) return;
          await this.#copyFramesOf(number);
          if (index.live(number).frames > 0) return;
        }
        index.forgetSegment(number);
        await segments.dropOldest();
      }
    } catch (error) {
      // Ignores a lack of space for the copies, because the next trim tries again. Also ignores the error of a failed
      // log, because the log has already reported that error.
      if (error instanceof CaxtonError && error.code !== "STORAGE_CORRUPT") return;
      gate.fail(error);
    }
  }

  #needsSpace(): boolean {
    const { index, segments, log } = this.#ports;
    const { oldest, newest } = segments;
    const usedBytes = (newest.number - oldest.number + 1) * newest.bytes;
    return log.usage().fullShare > FULL_SHARE || index.liveBytes < usedBytes * NEEDED_SHARE;
  }

  async #copyFramesOf(segment: number): Promise<void> {
    const keys = [...this.#ports.index.framesIn(segment)];
    for (let from = 0; from < keys.length; from += COPY_BATCH_FRAMES) {
      await this.#copy(keys.slice(from, from + COPY_BATCH_FRAMES));
    }
  }

  async #copy(batch: readonly FrameKey[]): Promise<void> {
    const { index, reader, log } = this.#ports;
    // Skips frames that were trimmed meanwhile, because they need no copy.
    const needed = batch.filter((key) => index.has(key.partition, key.sequence));
    const frames = await reader.readFrames(needed);
    const copies = needed.map(({ partition, sequence }, i) =>
      log.copyToEnd(partition, sequence, frames[i] as Uint8Array),
    );
    await Promise.all(copies);
  }
}
