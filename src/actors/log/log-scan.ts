/** Reads the valid frames of the log while the node keeps working. */
import { setImmediate as yieldThread } from "node:timers/promises";
import type { FrameHeader } from "../../storage/frame-codec.ts";
import type { Log } from "../../storage/index.ts";
import { type LogGap, readLog, type ScanRange } from "./read-log.ts";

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

/** Yields the valid frames of the range that the log still has. */
async function* scan(
  log: Pick<Log, "scan">,
  range: ScanRange,
  onGap: ((gap: LogGap, range: ScanRange) => void) | undefined,
): AsyncGenerator<ScannedFrame, undefined> {
  let previous = range.from - 1;
  for await (const read of readLog(log, range)) {
    if (read.isGap) {
      previous = read.last;
      onGap?.(read, range);
    } else if (read.isValid) {
      yield { header: read.header, frame: read.frame, previous };
      previous = read.sequence;
    }
  }
}

/**
 * Yields the frames of several partitions in the order in which they were sealed. So the frame with a message comes
 * before frames of other partitions with the message's effects, unless both were sealed in the same millisecond.
 */
export async function* scanInTimeOrder(
  log: Pick<Log, "scan">,
  ranges: readonly ScanRange[],
  onGap?: (gap: LogGap, range: ScanRange) => void,
): AsyncGenerator<ScannedFrame, undefined> {
  const scans = ranges.map((range) => scan(log, range, onGap));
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
