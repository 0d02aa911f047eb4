import { pino } from "pino";
import { expect, test } from "vitest";
import { FrameBlocks } from "../../../../src/actors/archive/upload/frame-blocks.ts";
import { PartitionUpload } from "../../../../src/actors/archive/upload/partition-upload.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { fixtureModule } from "../../../support/wire.ts";

test("uploads the frames after a first base that the previous owner has completed late", async () => {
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
    archivedEnd: async () => ({ frameNo: 1, crc: 0, untilMs: 0 }),
    finishBase: async ({ floor }: { floor: number }) => void floors.push(floor),
  };
  const ports = { storage, log: pino({ enabled: false }), counts: { gaps: 0 } };
  const upload = new PartitionUpload(0, undefined, writer as never, ports as never);

  const uploading = upload.uploadBase();
  await expect.poll(() => upload.end).toBeDefined();
  expect(floors).toEqual([]);
  const batch = { newest: frames.length, atMs: 1, bytesMax: Infinity };
  const { blocks, end } = (await upload.share(new FrameBlocks(0), batch))!;
  expect(blocks).toMatchObject([{ first: 2, last: frames.length }]);
  upload.reached(end);
  await uploading;
  expect(floors[0]).toBeGreaterThan(2);
});
