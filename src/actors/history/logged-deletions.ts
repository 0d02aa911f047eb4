/** Finds the deletions in a frame, and makes tombstones of them. */
import type { FrameHeader } from "../../storage/frame-codec.ts";
import { IGNORED_ENTRIES, visitEntries } from "../../storage/frame-entries.ts";
import { decodeControl, deletedBy } from "../partition/control.ts";
import { logPosition } from "../partition/state/turn-index.ts";
import type { DeletionMark } from "./deletion-marks.ts";

/** Log lines and relayed messages get their times up to so long after the turn that has made them. */
export const LATE_MS_MAX = 1000;

export interface LoggedDeletion {
  readonly name: string;
  /** False for the removal of an agent. Another entry follows if the agent is erased. */
  readonly erases: boolean;
  readonly partition: number;
  readonly position: number;
  readonly timeMs: number;
}

export function deletionsInFrame(frame: Buffer, header: FrameHeader): LoggedDeletion[] {
  const { partition, frameNo, timeMs } = header;
  const found: LoggedDeletion[] = [];
  const control = (json: string, entry: number): void => {
    const name = deletedBy(json);
    if (name === undefined) return;
    const erases = decodeControl(json).kind !== "remove";
    found.push({ name, erases, partition, position: logPosition(frameNo, entry), timeMs });
  };
  visitEntries(frame, header, { ...IGNORED_ENTRIES, control });
  return found;
}

/** Returns the tombstone after a deletion that it lacks. It needs another round of erasure. */
export function withDeletion(
  mark: DeletionMark | undefined,
  { partition, position, timeMs }: LoggedDeletion,
): DeletionMark {
  return {
    atMs: Math.max(timeMs + LATE_MS_MAX, mark?.atMs ?? 0),
    positions: { ...mark?.positions, [partition]: position },
    pending: mark?.pending,
  };
}
