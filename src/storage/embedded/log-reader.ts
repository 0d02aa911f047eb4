/** Reads frames and byte ranges of frames. Neighbouring ranges are combined into few large reads. */
import { crc32 } from "node:zlib";
import { CaxtonError, ensureError } from "../../base/errors.ts";
import { missingFrame } from "../missing-frame.ts";
import type { FrameRange, LogRecord } from "../port.ts";
import type { FileSystem } from "./file-system.ts";
import type { FrameKey, FrameLocation, LogIndex } from "./log-index.ts";
import { corruptLog } from "./log-recovery.ts";
import type { Segment } from "./segment-file.ts";
import type { SegmentStore } from "./segment-store.ts";

/** Maximum number of bytes between two pieces that are read together. The bytes between them are then read too. */
const GAP_BYTES_MAX = 64 * 1024;
/** Maximum size of one read. A scan holds about as many bytes in memory at a time. */
const READ_BYTES_MAX = 4 * 1024 * 1024;
const READS_AT_ONCE = 4;
const SCAN_FRAMES_MAX = 4096;

/** A byte range of a segment, and the memory to read it into. */
interface Piece {
  readonly segment: number;
  readonly offset: number;
  readonly into: Uint8Array;
}

interface ReadRange {
  readonly segment: number;
  readonly from: number;
  to: number;
  readonly pieces: Piece[];
}

export class LogReader {
  readonly #files: FileSystem;
  readonly #index: LogIndex;
  readonly #segments: SegmentStore;

  constructor(files: FileSystem, index: LogIndex, segments: SegmentStore) {
    this.#files = files;
    this.#index = index;
    this.#segments = segments;
  }

  /**
   * Yields the frames from `from` to `to`, without those that were trimmed. Verifies their checksums. Each frame has
   * its own memory.
   */
  async *scan(partition: number, from: number, to: number): AsyncIterable<LogRecord> {
    // Some callers want only the first frame.
    let framesMax = 1;
    for (let next = Math.max(from, this.#index.first(partition)); next <= to;) {
      const locations: FrameLocation[] = [];
      let bytes = 0;
      while (next + locations.length <= to && bytes < READ_BYTES_MAX) {
        const location = this.#index.location(partition, next + locations.length);
        if (location === undefined || locations.length === framesMax) break;
        locations.push(location);
        bytes += location.length;
      }
      const frames = await this.#readFrames(locations);
      for (const [i, frame] of frames.entries()) yield { sequence: next + i, frame };
      framesMax = SCAN_FRAMES_MAX;
      // Skips frames that were trimmed during the scan.
      next = Math.max(next + frames.length, this.#index.first(partition));
    }
  }

  /** Returns whole frames. Verifies their checksums. Each frame has its own memory. */
  readFrames(keys: readonly FrameKey[]): Promise<Uint8Array[]> {
    return this.#readFrames(keys.map((key) => this.#location(key.partition, key.sequence)));
  }

  /** Reads byte ranges of frames. All results are views of one buffer. */
  async readRanges(partition: number, ranges: readonly FrameRange[]): Promise<Uint8Array[]> {
    let total = 0;
    for (const range of ranges) total += range.length;
    const memory = new Uint8Array(total);
    const pieces: Piece[] = [];
    let at = 0;
    for (const { sequence, offset, length } of ranges) {
      const location = this.#location(partition, sequence);
      if (offset < 0 || length < 0 || offset + length > location.length) {
        const what = `bytes ${offset} to ${offset + length} of a frame of ${location.length} bytes`;
        throw new CaxtonError("INTERNAL", `Asked for ${what}.`);
      }
      const into = memory.subarray(at, at + length);
      pieces.push({ segment: location.segment, offset: location.offset + offset, into });
      at += length;
    }
    await this.#readPieces(pieces);
    return pieces.map((piece) => piece.into);
  }

  #location(partition: number, sequence: number): FrameLocation {
    const location = this.#index.location(partition, sequence);
    if (location !== undefined) return location;
    throw missingFrame(partition, sequence);
  }

  async #readFrames(locations: readonly FrameLocation[]): Promise<Uint8Array[]> {
    const pieces = locations.map(({ segment, offset, length }) => ({
      segment,
      offset,
      into: new Uint8Array(length),
    }));
    await this.#readPieces(pieces);
    return pieces.map(({ segment, offset, into }, i) => {
      if (crc32(into) === locations[i]?.crc) return into;
      throw corruptLog(
        this.#segments.path(segment),
        offset,
        "the frame does not match its checksum",
      );
    });
  }

  async #readPieces(pieces: readonly Piece[]): Promise<void> {
    const reads = readsOf(pieces);
    const held = this.#segments.hold(reads.map((read) => read.segment));
    let next = 0;
    const readSome = async (): Promise<void> => {
      for (let read = reads[next++]; read !== undefined; read = reads[next++]) {
        await this.#readRange(held.segments.get(read.segment) as Segment, read);
      }
    };
    try {
      await Promise.all(Array.from({ length: Math.min(READS_AT_ONCE, reads.length) }, readSome));
    } finally {
      await held.release();
    }
  }

  async #readRange(segment: Segment, read: ReadRange): Promise<void> {
    const only = read.pieces.length === 1 ? read.pieces[0]?.into : undefined;
    const memory = only ?? Buffer.allocUnsafeSlow(read.to - read.from);
    let bytes: number;
    try {
      bytes = await this.#files.read(segment.fd, memory, read.from);
    } catch (error) {
      throw corruptLog(segment.path, read.from, `can't be read: ${ensureError(error).message}`);
    }
    if (bytes < memory.length)
      throw corruptLog(segment.path, read.from + bytes, "the file ends here");
    if (only !== undefined) return;
    for (const { offset, into } of read.pieces) {
      into.set(memory.subarray(offset - read.from, offset - read.from + into.length));
    }
  }
}

/** Joins neighbouring pieces into one read. Keeps the order of the pieces. */
function readsOf(pieces: readonly Piece[]): ReadRange[] {
  const reads: ReadRange[] = [];
  let read: ReadRange | undefined;
  for (const piece of pieces) {
    const end = piece.offset + piece.into.length;
    const joins =
      read !== undefined &&
      read.segment === piece.segment &&
      piece.offset >= read.from &&
      piece.offset - read.to < GAP_BYTES_MAX &&
      end - read.from <= READ_BYTES_MAX;
    if (read !== undefined && joins) {
      read.to = Math.max(read.to, end);
      read.pieces.push(piece);
    } else {
      read = { segment: piece.segment, from: piece.offset, to: end, pieces: [piece] };
      reads.push(read);
    }
  }
  return reads;
}
