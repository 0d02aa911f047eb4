import { CaxtonError } from "../base/errors.ts";

/**
 * Returns the error of `Log.readRanges` for a frame that the log does not have. Servers that sync late can cause this: after
 * a power loss, a trim may have lasted although the frame with the checkpoint that allowed the trim is lost.
 */
export function missingFrame(partition: number, sequence: number): CaxtonError {
  const text = `Frame ${sequence} of partition ${partition} is needed, but is not in the log.`;
  return new CaxtonError("STORAGE_CORRUPT", text);
}
