/** Reads the valid frames of the log while the node keeps working. */
import { setImmediate as yieldThread } from "node:timers/promises";
import { asBuffer } from "../../base/bytes.ts";
import { isSuperseded, readFrameHeader } from "../../storage/frame-codec.ts";
import type { FrameHeader } from "../../storage/frame-codec.ts";
import type { Log } from "../../storage/index.ts";

/** Number of bytes after which a scan lets other work on its thread run. */
const YIELD_BYTES = 256 * 1024;

export interface ScannedFrame {
  readonly header: FrameHeader;
  readonly frame: Buffer;
  /**
   * Sequence number of the previous frame that is valid or trimmed. Frames between the previous frame and this one were
   * superseded by a later epoch.
   */
  readonly previous: number;
}

/** Yields the valid frames from `from` to `to`, as far as the log still has them. */
async function* scan(
  log: Pick<Log, "scan">,
  partition: number,
  from: number,
  to: number,
): AsyncGenerator<ScannedFrame, undefined> {
  let [previous, read] = [0, 0];
  for await (const { sequence, frame: bytes } of log.scan(partition, from)) {
    if (sequence > to) return;
    const frame = asBuffer(bytes);
    const header = readFrameHeader(frame);
    // The log may be trimmed before and during the scan.
    if (sequence !== read + 1) previous = sequence - 1;
    read = sequence;
    if (isSuperseded(header, sequence)) continue;
    yield { header, frame, previous };
    previous = sequence;
  }
}

export interface ScanRange {
  readonly partition: number;
  readonly from: number;
  /** Number of the last frame in the range. */
  readonly to: number;
}

/**
 * Yields the frames of several partitions in the order in which they were sealed. So the frame with a message comes
 * before frames of other partitions with the message's effects, unless both were sealed in the same millisecond.
 */
export async function* scanInTimeOrder(
  log: Pick<Log, "scan">,
  ranges: readonly ScanRange[],
): AsyncGenerator<ScannedFrame, undefined> {
  const scans = ranges.map(({ partition, from, to }) => scan(log, partition, from, to));
  try {
    const heads = await Promise.all(scans.map(async (frames) => (await frames.next()).value));
    for (let bytes = 0; ;) {
      const first = earliest(heads);
      const head = heads[first];
      if (head === undefined) return;
      yield head;
      heads[first] = (await scans[first]!.next()).value;
      bytes += head.frame.length;
      if (bytes < YIELD_BYTES) continue;
      bytes = 0;
      await yieldThread();
    }
  } finally {
    for (const frames of scans) await frames.return(undefined);
  }
}

/** Returns the index of the frame that was sealed first; -1 if there is none. */
function earliest(heads: readonly (ScannedFrame | undefined)[]): number {
  let first = -1;
  let firstMs = Infinity;
  heads.forEach((head, i) => {
    if (head === undefined || head.header.timeMs >= firstMs) return;
    first = i;
    firstMs = head.header.timeMs;
  });
  return first;
}
