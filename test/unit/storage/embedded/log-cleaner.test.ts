import { expect, test } from "vitest";
import { openSmall, temporaryDirectory } from "../support.ts";

const MIB = 1024 * 1024;

test("copies many frames of the oldest segment only when most of the log is trimmed", async () => {
  const sizes = { segmentBytes: 8 * MIB, sizeBytesMax: 128 * MIB };
  const { log } = await openSmall(await temporaryDirectory(), sizes);
  const frames = [2, 13, 30];
  for (const [partition, count] of frames.entries()) {
    for (let last = 0; last < count; last++)
      await log.append(partition, last, new Uint8Array(MIB / 2), 1);
  }
  const copies = (): number => log.usage().framesAppended - 45;

  // Three frames of the first segment are still needed, and all of the others.
  await log.trim(1, 13);
  expect(copies()).toBe(0);

  await log.trim(2, 30);
  expect(copies()).toBeGreaterThanOrEqual(3);
});
