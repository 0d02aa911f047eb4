import { pino } from "pino";
import { expect, test } from "vitest";
import type { Base, Gap, ListedBase } from "../../../../src/actors/archive/layout.ts";
import { PartitionUpload } from "../../../../src/actors/archive/upload/partition-upload.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { fixtureModule } from "../../../support/wire.ts";

/** Uploads a first base, which has none of the first frames. Another node has written `other` meanwhile. */
async function firstBase(other: Partial<ListedBase>) {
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
  const bases = [{ atMs: 500, floor: 1, isComplete: false, ...other }];
  const finished: (Gap | undefined)[] = [];
  const writer = {
    nextMs: () => 1000,
    beginBase: async (base: Base) => (bases.push({ ...base, isComplete: false }), []),
    writeBaseFrames: async () => ({ crc: 0, parts: [] }),
    allBases: async () => bases,
    finishBase: async (_base: Base, _head: unknown, gap?: Gap) => void finished.push(gap),
  };
  const ports = { storage, log: pino({ enabled: false }), counts: { gaps: 0 } };
  const upload = new PartitionUpload(0, undefined, writer as never, ports as never);
  await upload.uploadBase();
  return { finished, isClosed: upload.isClosed, end: upload.end };
}

test("abandons a first base if another owner has announced one with later frames", async () => {
  const result = await firstBase({ floor: 1000, upTo: 1000 });
  expect(result).toEqual({ finished: [], isClosed: false, end: undefined });
});

test("reads the end from the archive again if another owner has completed a first base", async () => {
  const result = await firstBase({ upTo: 1, isComplete: true });
  expect(result).toEqual({ finished: [], isClosed: true, end: undefined });
});

test("records a gap after a first base that another owner may still complete", async () => {
  expect((await firstBase({ upTo: 1 })).finished).toEqual([{ gapFrameNo: 1, gapMs: 499 }]);
});

test("records no gap if the first base of another owner overlaps", async () => {
  expect((await firstBase({ upTo: 1000 })).finished).toEqual([undefined]);
});
