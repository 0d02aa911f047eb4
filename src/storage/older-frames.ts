/**
 * Frames of version 2, which the release 4974169 wrote. Their header and their turns have no elapsed time. They stay in the
 * log after its migration, for replays and histories, until they are trimmed.
 */
import { asBuffer } from "../base/bytes.ts";
import { CaxtonError } from "../base/errors.ts";
import type { Log } from "./port.ts";

export const FRAME_2_HEADER_BYTES = 64;
/** Fixed part of the entries for turns and upgrades. It is the start of today's fixed part. */
export const FRAME_2_TURN_FIXED_BYTES = 52;
/** The fixed part with the header of its entry. */
export const FRAME_2_TURN_OVERHEAD_BYTES = 60;
/** Number of bytes at the start of a frame that `isFrame2` needs. */
const VERSION_END = 6;

export function isFrame2(frame: Buffer): boolean {
  return frame.length >= VERSION_END && frame.readUInt16LE(4) === 2;
}

/** Returns "old" if the partition's newest frame is of version 2, so that it needs the migration. */
export async function ageOf(log: Log, partition: number): Promise<"empty" | "old" | "new"> {
  const sequence = await log.lastSequence(partition);
  if (sequence === 0) return "empty";
  const [start] = await log.readRanges(partition, [{ sequence, offset: 0, length: VERSION_END }]);
  return isFrame2(asBuffer(start!)) ? "old" : "new";
}

/** Returns the header of a frame in today's layout, without checksum. The time of the frame stands for all three clocks. */
export function widenedHeader(frame: Buffer): Buffer {
  const time = frame.subarray(32, 40);
  return Buffer.concat([frame.subarray(0, 48), time, time, frame.subarray(48, 60)]);
}

/** Called by recoveries, which must not apply such a frame by today's rules. */
export function refuseFrame2(frame: Buffer): void {
  if (!isFrame2(frame)) return;
  throw new CaxtonError("STORAGE_FORMAT_OLDER", "The log has frames that were not migrated.");
}
