import { pino } from "pino";
import { expect, test } from "vitest";
import { FrameBlocks } from "../../../../src/actors/archive/upload/frame-blocks.ts";
import { PartitionUpload } from "../../../../src/actors/archive/upload/partition-upload.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { fixtureModule } from "../../../support/wire.ts";

/** Begins a first base. Another node completes one that ends with `frameNo` meanwhile. */
function firstBase(frameNo: number) {
  const driver = new ShardDriver([{ name: "adder", wasm: fixtureModule("adder") }]);
  for (let n = 0; n < 5; n++) driver.ask("default/adder/a", "1");
  driver.checkpoint();
  driver.ask("default/adder/a", "1");
  const frames = driver.log.get(0)!;
  const log = {
    lastSequence: async () => frames.length,
    *scan(_: number, from: number) {
      for (let sequence = from; sequence <= frames.length; sequence++)
        yield { sequence, frame: frames[sequence - 1]! };
    },
  };
  const storage = {
    engine: "embedded",
    log,
    blobs: { get: async (id: string) => driver.blobs.get(id) },
  };
  const floors: number[] = [];
  const writer = {
    nextMs: () => 1,
    beginBase: async () => [],
    writeBaseFrames: async () => ({ crc: 0, parts: [] }),
    archivedEnd: async () => ({ frameNo, crc: 0, untilMs: 0 }),
    finishBase: async ({ floor }: { floor: number }) => void floors.push(floor),
  };
  const ports = { storage, log: pino({ enabled: false }), counts: { gaps: 0 } };
  const upload = new PartitionUpload(0, undefined, writer as never, ports as never);
  return { upload, uploading: upload.uploadBase(), floors, frames };
}

test("abandons a first base if the next owner has completed a newer one", async () => {
  const { uploading, floors } = firstBase(1000);
  await uploading;
  expect(floors).toEqual([]);
});

test("uploads the frames after a first base that the previous owner has completed late", async () => {
  const { upload, uploading, floors, frames } = firstBase(1);
  await expect.poll(() => upload.end).toBeDefined();
  expect(floors).toEqual([]);
  const batch = { newest: frames.length, atMs: 1, bytesMax: Infinity };
  const { blocks, end } = (await upload.share(new FrameBlocks(0), batch))!;
  expect(blocks).toMatchObject([{ first: 2, last: frames.length }]);
  upload.reached(end);
  await uploading;
  expect(floors[0]).toBeGreaterThan(2);
});
