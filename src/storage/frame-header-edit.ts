/** Changes the header of a stored frame. The chain of frames covers only their payloads, so it stays intact. */
import { crc32 } from "node:zlib";
import { FRAME_HEADER_BYTES } from "./frame-codec.ts";

const CHECKPOINT_FRAME_AT = 40;
const HEADER_CRC_AT = FRAME_HEADER_BYTES - 4;

/** Returns the frame with another number for the newest frame that references a checkpoint. */
export function withCheckpointFrame(frame: Buffer, checkpointFrameNo: number): Buffer {
  if (frame.readDoubleLE(CHECKPOINT_FRAME_AT) === checkpointFrameNo) return frame;
  const copy = Buffer.from(frame);
  copy.writeDoubleLE(checkpointFrameNo, CHECKPOINT_FRAME_AT);
  copy.writeUInt32LE(crc32(copy.subarray(0, HEADER_CRC_AT)), HEADER_CRC_AT);
  return copy;
}
