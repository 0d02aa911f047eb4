/** Blobs are deleted only if no partition references them, on whatever node it is. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { BlobSweep } from "../../../src/control/blob-sweep.ts";
import { historyRecord } from "../../../src/actors/log/kept-starts.ts";
import { CHECKPOINT_MAGIC } from "../../../src/actors/partition/index.ts";
import type { PartitionCalls } from "../../../src/actors/pool/cluster-port.ts";
import { PartitionAccess } from "../../../src/actors/pool/calls/partition-access.ts";
import { CaxtonError } from "../../../src/base/errors.ts";
import { openEmbeddedStorage } from "../../../src/storage/index.ts";
import { createLogger } from "../../../src/base/log/log.ts";
import { checkpointNow, sleepyShard } from "../actors/partition/sleep/support.ts";

test("a blob stays while a partition of another node references it, or may do so", async () => {
  const directory = mkdtempSync(join(tmpdir(), "caxton-records-"));
  const storage = await openEmbeddedStorage({ directory, sizeBytesMax: 16 * 1024 * 1024 });
  const [own, other, unused, module] = await Promise.all(
    ["own", "other", "unused", "module"].map((text) => storage.blobs.put(Buffer.from(text))),
  );
  const references = new Map([
    [0, [own]],
    [1, [other]],
  ]);
  const query = async ({ partition }: { readonly partition: number }): Promise<unknown> => {
    const found = references.get(partition);
    if (found === undefined) throw new CaxtonError("PARTITION_UNAVAILABLE");
    return found;
  };
  const sweep = new BlobSweep({
    storage,
    partitions: new PartitionAccess({ query } as unknown as PartitionCalls, 2),
    log: createLogger({ level: "silent", format: "json" }),
    agentBlobs: () => Promise.resolve([module!]),
  });
  const kept = await storage.blobs.put(Buffer.from("history"));
  await historyRecord(1).write(storage, { starts: [], blobs: [[kept, 7, 0, 0]] }, 0);
  await sweep.run();
  references.delete(1);
  await expect(sweep.run()).rejects.toThrow(/PARTITION_UNAVAILABLE|recovered|available/);
  expect(await storage.blobs.list()).toHaveLength(5);
  references.set(1, [other]);
  await sweep.run();
  expect((await storage.blobs.list()).sort()).toEqual([own, other, module, kept].sort());
  expect(unused).toBeDefined();
  await storage.close();
  rmSync(directory, { recursive: true });
});

test("the packs of a history's last start stay, although its partition has a newer checkpoint", async () => {
  const directory = mkdtempSync(join(tmpdir(), "caxton-records-"));
  const storage = await openEmbeddedStorage({ directory, sizeBytesMax: 16 * 1024 * 1024 });
  const driver = sleepyShard();
  driver.ask("default/probe/a", "count 1");
  checkpointNow(driver);
  const [sha256] = [...driver.blobs].find(([, blob]) => blob.readUInt32LE(0) === CHECKPOINT_MAGIC)!;
  for (const blob of [...driver.blobs.values(), Buffer.from("unused")])
    await storage.blobs.put(blob);
  const start = {
    stateFrameNo: 2,
    isWhole: true,
    timeMs: 0,
    logFloor: 3,
    logBytes: 0,
    revisions: [],
  };
  await historyRecord(0).write(storage, { starts: [{ ...start, sha256 }], blobs: [] }, 0);
  const query = () => Promise.resolve(["a newer checkpoint"]);
  const sweep = new BlobSweep({
    storage,
    partitions: new PartitionAccess({ query } as unknown as PartitionCalls, 1),
    log: createLogger({ level: "silent", format: "json" }),
    agentBlobs: () => Promise.resolve([]),
  });
  for (let i = 0; i < 2; i++) await sweep.run();
  expect(driver.blobs.size).toBeGreaterThan(1);
  expect(new Set(await storage.blobs.list())).toEqual(new Set(driver.blobs.keys()));
  await storage.close();
  rmSync(directory, { recursive: true });
});
