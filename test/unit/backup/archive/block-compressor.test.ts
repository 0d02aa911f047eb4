import { randomBytes } from "node:crypto";
import { zstdDecompressSync } from "node:zlib";
import { expect, test } from "vitest";
import { compressBlock } from "../../../../src/backup/archive/block-compressor.ts";

test("gives each of many concurrent blocks a frame that can be read alone", async () => {
  // Random bytes don't shrink, so some frames cross the ends of output buffers, and one is larger than a buffer.
  const blocks = [1, 700_000, 2_000_000, 5, 900_000, 4_000_000, 300].flatMap((length) => [
    randomBytes(length),
    Buffer.from(new SharedArrayBuffer(length)).fill(`text ${length}`),
  ]);
  const frames = await Promise.all(blocks.map(compressBlock));
  const areEqual = frames.map((frame, i) => zstdDecompressSync(frame).equals(blocks[i]!));
  expect(areEqual).toEqual(blocks.map(() => true));
  expect(frames[3]!.length).toBeLessThan(1000);
});
