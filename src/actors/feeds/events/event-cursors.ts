/** Stores the cursors of event consumers. A cursor is a partition's newest frame whose events were all delivered. */
import {
  decodeJson,
  encodeJson,
  JsonRecord,
  type Log,
  type RecordKey,
  type Storage,
} from "../../../storage/index.ts";
import type { Cursors } from "../../contract/events.ts";
import { sequenceOf } from "../../partition/state/turn-index.ts";
import { eventsOf } from "./emitted-events.ts";
import { readLog, type ScanRange } from "../../log/read-log.ts";
import { scanInTimeOrder } from "../../log/log-scan.ts";

const CURSOR_PREFIX = "events/";

interface SavedCursor {
  readonly frame: number;
  /** Set by a repartition: the cursor that must be reached first, because that partition has older events of this partition's actors. */
  readonly after?: { readonly partition: number; readonly frame: number } | undefined;
}

export function cursorKeyOf(name: string, partition: number): RecordKey {
  return `${CURSOR_PREFIX}${name}/${partition}`;
}

export function cursorOf(name: string, partition: number): JsonRecord<SavedCursor> {
  return new JsonRecord(cursorKeyOf(name, partition));
}

/** Returns the partition of a cursor's record key, or undefined for any other key. */
export function partitionOfCursor(key: string): number | undefined {
  return key.startsWith(CURSOR_PREFIX) ? Number(key.slice(key.lastIndexOf("/") + 1)) : undefined;
}

export async function readCursors(records: Storage["records"]): Promise<Cursors> {
  const found = await records.list(CURSOR_PREFIX);
  return Object.fromEntries(
    found.map(({ key, value }) => [key, decodeJson<SavedCursor>(value).frame]),
  );
}

export function replaceCursors(records: Map<string, Uint8Array>, cursors: Cursors): void {
  for (const key of records.keys())
    if (key.startsWith(CURSOR_PREFIX) && !(key in cursors)) records.delete(key);
  for (const [key, frame] of Object.entries(cursors)) {
    const saved = records.get(key);
    records.set(key, encodeJson({ ...(saved && decodeJson<SavedCursor>(saved)), frame }));
  }
}

/**
 * Scans frames for undelivered events. `floor` is the oldest frame that they need, or Infinity. `passed` is the last frame before the first event.
 * Callers must advance the consumer's cursor to `passed`. Otherwise, once the frames up to it are trimmed, the gap would be reported as lost events.
 */
export async function findUndelivered(
  log: Pick<Log, "scan">,
  range: ScanRange,
): Promise<{ readonly floor: number; readonly passed: number }> {
  let floor = Infinity;
  let passed = range.to;
  for await (const { header, frame } of scanInTimeOrder(log, [range])) {
    for (const { messagePosition } of eventsOf(frame, header)) {
      floor = Math.min(floor, header.frameNo, sequenceOf(messagePosition));
      passed = Math.min(passed, header.frameNo - 1);
    }
  }
  return { floor, passed };
}

/**
 * Returns the first frame of a partition that a backup must copy, and the consumers' cursors for the copy. That frame is the checkpoint's
 * `logFloor`, or an older one that undelivered events need. Frames that are already trimmed had no such events.
 */
export async function withUndelivered(
  log: Pick<Log, "scan">,
  partition: number,
  cursors: Cursors,
  checkpoint: { readonly stateFrameNo: number; readonly logFloor: number },
): Promise<{ readonly logFloor: number; readonly cursors: Cursors }> {
  let { logFloor } = checkpoint;
  const moved: Record<string, number> = {};
  for (const [key, cursor] of Object.entries(cursors)) {
    if (partitionOfCursor(key) !== partition) continue;
    const range = { partition, from: cursor + 1, to: checkpoint.stateFrameNo };
    const { floor, passed } = await findUndelivered(log, range);
    logFloor = await keptBefore(log, partition, floor, logFloor);
    moved[key] = Math.max(cursor, passed);
  }
  return { logFloor, cursors: moved };
}

/** Returns the first frame of the unbroken run of frames that ends at `floor`, searching back to `from`. Returns `floor` if `from` is later. */
async function keptBefore(
  log: Pick<Log, "scan">,
  partition: number,
  from: number,
  floor: number,
): Promise<number> {
  let first = Math.min(from, floor);
  for await (const read of readLog(log, { partition, from, to: floor - 1 })) {
    if (read.isGap) first = read.last + 1;
  }
  return first;
}
