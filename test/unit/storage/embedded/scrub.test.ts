import { cp, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Storage } from "../../../../src/storage/index.ts";
import { frameOf } from "../frames.ts";
import {
  acked,
  codeOf,
  collect,
  openSmall,
  SMALL_SEGMENT_BYTES,
  temporaryDirectory,
} from "../support.ts";

const SIZE = { sizeBytesMax: 12 * SMALL_SEGMENT_BYTES };
const SECRET = "secret-4711";

async function filesWithSecret(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const found: string[] = [];
  for (const entry of entries.filter((each) => each.isFile())) {
    if ((await readFile(join(entry.parentPath, entry.name))).includes(SECRET))
      found.push(entry.name);
  }
  return found;
}

async function framesOf({ log }: Storage, partition: number, from: number): Promise<string[]> {
  const records = await collect(log.scan(partition, from));
  return records.map(({ sequence, frame }) => `${sequence} ${Buffer.from(frame).toString("hex")}`);
}

test("a scrub leaves no trimmed frame in any file, and keeps all others while appends go on", async () => {
  const root = await temporaryDirectory();
  const directory = join(root, "data");
  const storage = await openSmall(directory, SIZE);
  await acked(storage, 1, frameOf("idle", 300));
  let last = 0;
  // Leaves the text in the open segment, in the prepared one, and in files that wait for reuse.
  for (let i = 1; i <= 45; i++) {
    last = await acked(storage, 0, Buffer.alloc(Math.floor(SMALL_SEGMENT_BYTES / 5), SECRET));
    if (i % 15 === 0) await storage.log.trim(0, last);
  }
  await storage.records.put("gone", Buffer.from(SECRET.repeat(1000)), null);
  const first = await acked(storage, 0, frameOf("kept", 300));
  await storage.log.trim(0, first);
  const before = await filesWithSecret(directory);
  expect(before.filter((name) => name.endsWith(".segment")).length).toBeGreaterThan(2);
  expect(before).toEqual(expect.arrayContaining(["records.db", "records.db-wal"]));
  await storage.records.delete("gone", null);

  const scrubbed = storage.scrubber!.finish(await storage.scrubber!.begin());
  for (let i = 0; i < 10; i++) last = await acked(storage, 0, frameOf(`new ${i}`, 300));
  await scrubbed;
  expect(await filesWithSecret(directory)).toEqual([]);
  const frames = [await framesOf(storage, 0, first), await framesOf(storage, 1, 1)];
  expect(frames.map(({ length }) => length)).toEqual([11, 1]);

  await cp(directory, join(root, "killed"), { recursive: true });
  const reopened = await openSmall(join(root, "killed"), SIZE);
  expect([await framesOf(reopened, 0, 1), await framesOf(reopened, 1, 1)]).toEqual(frames);
  expect(await acked(reopened, 0, frameOf("on", 300))).toBe(last + 1);
});

test("a scrub does not take the last space of the log", async () => {
  const storage = await openSmall(await temporaryDirectory(), SIZE);
  const frame = frameOf("needed", Math.floor(SMALL_SEGMENT_BYTES / 3));
  while (storage.log.usage().fullShare <= 0.8) await acked(storage, 0, frame);
  expect(await codeOf(storage.scrubber!.finish(0))).toBe("STORAGE_FULL");
  await acked(storage, 0, frame);
});
