/**
 * The segments in use, the oldest first. Commits are written to the newest one.
 *
 * Owns the open files of these segments and the trim marker.
 * 1. Segment numbers have no gap and start after the number in the marker's name. A segment with commits always has
 *    another file after it. So the loss of any single file is detected.
 * 2. The marker is renamed, durably, before the file of a trimmed segment is changed.
 * 3. A file is not reused while it is being read.
 */
import { invariant } from "../../base/assert.ts";
import type { CaxtonError } from "../../base/errors.ts";
import type { AppendReserve } from "../port.ts";
import type { FileSystem } from "./file-system.ts";
import { closeSegmentFile, type Segment, segmentName, trimmedName } from "./segment-file.ts";
import type { SegmentSupply } from "./segment-supply.ts";

export class SegmentStore {
  readonly #files: FileSystem;
  readonly #directory: string;
  readonly #supply: SegmentSupply;
  readonly #segments: Segment[];

  constructor(
    files: FileSystem,
    directory: string,
    supply: SegmentSupply,
    segments: readonly Segment[],
  ) {
    this.#files = files;
    this.#directory = directory;
    this.#supply = supply;
    this.#segments = [...segments];
  }

  get bytes(): number {
    return this.#supply.bytes;
  }

  get oldest(): Segment {
    return this.#segments[0] as Segment;
  }

  get newest(): Segment {
    return this.#segments.at(-1) as Segment;
  }

  path(number: number): string {
    return `${this.#directory}/${segmentName(number)}`;
  }

  /**
   * Returns the position in the newest segment up to which a frame may be written. `reserve` says how much of the log's
   * reserve the frame may use. The reserve is the last segment that fits into the log's maximum size.
   */
  endFor(reserve: AppendReserve): number {
    if (reserve === "all" || this.#supply.hasNext) return this.newest.bytes;
    const { segmentBytes } = this.#supply;
    return Math.max(0, this.newest.bytes - (reserve === "most" ? segmentBytes / 8 : segmentBytes));
  }

  /**
   * Returns the used share of the space for ordinary frames. `position` is the end of the data in the newest segment.
   */
  fullShare(position: number): number {
    const older = this.#segments.slice(0, -1).reduce((sum, { bytes }) => sum + bytes, 0);
    const used = older + position;
    const freeHere = Math.max(0, this.endFor("none") - position);
    return used / (used + freeHere + this.#supply.ordinaryBytesLeft);
  }

  /**
   * Adds a new segment, which becomes the newest, and returns it. Returns undefined if there is no space for another
   * segment.
   */
  async take(reserve: AppendReserve): Promise<Segment | undefined> {
    const segment = await this.#supply.take(reserve);
    if (segment !== undefined) this.#segments.push(segment);
    return segment;
  }

  /** Error that explains why `take` returned undefined. */
  get fullError(): CaxtonError {
    return this.#supply.fullError;
  }

  /** Makes later segments free of old bytes. Returns the number of the newest segment that may have some. */
  stopReuse(): Promise<number> {
    return this.#supply.stopReuse();
  }

  async dropOldest(): Promise<void> {
    const segment = this.oldest;
    invariant(this.#segments.length > 1, "the newest segment is never dropped");
    const marker = `${this.#directory}/${trimmedName(segment.number - 1)}`;
    await this.#files.rename(marker, `${this.#directory}/${trimmedName(segment.number)}`);
    await this.#files.syncDirectory(this.#directory);
    this.#segments.shift();
    segment.retired = true;
    if (segment.readers === 0) await this.#supply.recycle(segment);
  }

  /** Keeps the files of these segments readable until the caller calls `release`. */
  hold(numbers: Iterable<number>): {
    readonly segments: ReadonlyMap<number, Segment>;
    readonly release: () => Promise<void>;
  } {
    const segments = new Map<number, Segment>();
    for (const number of numbers) {
      if (segments.has(number)) continue;
      const segment = this.#segments[number - this.oldest.number];
      invariant(segment !== undefined, "indexed frames are in segments in use");
      segment.readers += 1;
      segments.set(number, segment);
    }
    const release = async (): Promise<void> => {
      for (const segment of segments.values()) {
        segment.readers -= 1;
        if (segment.retired && segment.readers === 0) await this.#supply.recycle(segment);
      }
    };
    return { segments, release };
  }

  async close(): Promise<void> {
    await this.#supply.close();
    for (const segment of this.#segments) await closeSegmentFile(this.#files, segment);
  }
}
