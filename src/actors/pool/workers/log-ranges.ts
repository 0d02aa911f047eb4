/** Reads parts of log frames for a worker. */
import type { FrameRange, Log } from "../../../storage/index.ts";
import { Packer } from "../../worker/packed-bytes.ts";
import type { ReadLog } from "../../worker/from-worker.ts";
import type { LogRanges } from "../../worker/to-worker.ts";

export async function readRanges(log: Log, request: ReadLog): Promise<LogRanges> {
  return pack(request, await log.readRanges(request.partition, rangesOf(request)));
}

/** Returns an answer whose bytes are 0. Used for a partition that is being closed, which ignores the bytes. */
export function emptyRanges(request: ReadLog): LogRanges {
  return pack(
    request,
    rangesOf(request).map(({ length }) => new Uint8Array(length)),
  );
}

function rangesOf({ ranges }: ReadLog): FrameRange[] {
  const wanted: FrameRange[] = [];
  for (let i = 0; i < ranges.length; i += 3) {
    const [sequence, offset, length] = ranges.subarray(i, i + 3) as unknown as number[];
    wanted.push({ sequence: sequence!, offset: offset!, length: length! });
  }
  return wanted;
}

function pack({ requestId }: ReadLog, pieces: readonly Uint8Array[]): LogRanges {
  const packer = new Packer();
  for (const piece of pieces) packer.add(piece, 0, piece.length);
  const lengths = pieces.map(({ length }) => length);
  return { kind: "ranges", requestId, bytes: packer.finish(), lengths };
}
