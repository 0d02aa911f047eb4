/**
 * Checks the frames that a recovery reads after its checkpoint. Another node may still own the partition, and may write
 * frames, trim the log and delete blobs during the recovery.
 *
 * 1. If a frame is missing, the log was trimmed after the checkpoint was found, or the log is damaged.
 * 2. If there is a newer checkpoint, the recovery must start again before it opens the partition, even if it has read all frames.
 *    The other node deletes the blobs of the older checkpoint.
 * 3. Frames up to `end` may reference newer checkpoints without causing a restart, because `caxton cluster recover` has discarded those checkpoints.
 */
import { asBuffer } from "../../base/bytes.ts";
import { isSuperseded, readFrameHeader } from "../../storage/frame-codec.ts";
import type { LogRecord } from "../../storage/index.ts";

export type RangeFinding = "follows" | "hole" | "checkpoint";

export class RecoveryRange {
  /** Sequence of the frame that must come next. */
  next: number;
  private checkpointFrameNo: number;
  private readonly end: number;

  /**
   * `checkpointFrameNo` is the number of the frame that references the checkpoint, or 0 if there is no checkpoint. `end` is the
   * sequence of the log's newest frame just before the checkpoint was looked up.
   */
  constructor(from: number, checkpointFrameNo: number, end = 0) {
    this.next = from;
    this.end = end;
    this.checkpointFrameNo = checkpointFrameNo;
  }

  take({ sequence, frame }: LogRecord): RangeFinding {
    if (sequence !== this.next) return "hole";
    if (this.next++ <= this.end) return "follows";
    const header = readFrameHeader(asBuffer(frame));
    if (isSuperseded(header, sequence) || header.checkpointFrameNo <= this.checkpointFrameNo)
      return "follows";
    this.checkpointFrameNo = header.checkpointFrameNo;
    return "checkpoint";
  }
}
