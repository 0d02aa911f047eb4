/** The backup of a cluster, on the storage of one kernel that does not obey its hold. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { ClusterBackup } from "../../src/actors/admin/cluster-backup.ts";
import { DeletionMarks, markIdOf, marksIn } from "../../src/actors/history/deletion-marks.ts";
import { Inspector, storedSource } from "../../src/actors/index.ts";
import { checkpointAsOf } from "../../src/actors/log/newest-checkpoint.ts";
import { verifyBackup } from "../../src/base/backup-format.ts";
import { systemScheduler } from "../../src/base/scheduler.ts";
import {
  ClusterHold,
  decodeJson,
  NODE_RECORD,
  type NodeIdentity,
  StorageHold,
} from "../../src/storage/index.ts";
import { AgentKernel } from "../support/agent-kernel.ts";
import { until } from "../support/until.ts";
import { fixtureModule } from "../support/wire.ts";
import { testFolder } from "./archive-folder.ts";

async function start(sets: readonly string[] = []) {
  const node = await AgentKernel.start([
    "storage.sizeBytesMax=67108864",
    "partitions.count=1",
    ...sets,
  ]);
  onTestFinished(() => node.stop());
  await node.deploy("adder", fixtureModule("adder"));
  await node.ask("adder/a", "1");
  const { storage, config } = node;
  const { partitions, incarnation, eventKey } = decodeJson<NodeIdentity>(
    (await storage.records.get(NODE_RECORD))!.value,
  );
  const source = storedSource(storage);
  const inspector = new Inspector({
    start: { partitions, incarnation, eventKey, limits: config.limits },
    source,
    bounds: () => Promise.resolve({ position: 0, timeMs: 0 }),
    scheduler: systemScheduler,
  });
  onTestFinished(() => inspector.stop());
  const backup = new ClusterBackup({
    storage,
    inspector,
    hold: new ClusterHold(new StorageHold(storage), systemScheduler),
    begin: () => ({ kind: "begin", nodeId: "a", version: "0.0.0", atMs: 0, partitions }),
  });
  return { node, storage, source, backup };
}

test("fails if data is removed while the backup reads it, and lets the next backup begin", async () => {
  const { storage, source, backup } = await start();
  const { moduleSha256 } = (await source.revision(1))!;
  const module = (await storage.blobs.get(moduleSha256))!;
  const reading = backup.read();
  await reading.next();
  await storage.blobs.delete(moduleSha256);
  await expect(Readable.from(reading).toArray()).rejects.toMatchObject({
    code: "BACKUP_UNAVAILABLE",
    message: expect.stringContaining(moduleSha256) as string,
  });
  await storage.blobs.put(module);
  expect((await Readable.from(backup.read()).toArray()).length).toBeGreaterThan(3);
});

test("has the tombstones of the erasures before its cut, and of no later ones", async () => {
  const { node, storage, backup } = await start(["snapshots.intervalMs=100"]);
  const { log, records } = storage;
  const erase = (key: string) => node.kernel.erasure.deleteActor(`default/adder/${key}`);
  const wanted = new Map<string, unknown>();
  const eraseBeforeCut = async (key: string): Promise<void> => {
    await node.ask(`adder/${key}`, "1");
    await erase(key);
    const id = markIdOf(`default/adder/${key}`);
    wanted.set(id, (await new DeletionMarks(storage).read()).marks.get(id)!.positions);
    // A copy from the next checkpoint on lacks the frame of the erasure.
    await node.ask(`adder/${key}`, "1");
    const end = await log.lastSequence(0);
    const newest = async () => checkpointAsOf(log, 0, await log.lastSequence(0));
    await until(async () => ((await newest())?.stateFrameNo ?? 0) >= end - 1);
  };
  await eraseBeforeCut("early");
  const list = records.list.bind(records);
  let listings = 0;
  vi.spyOn(records, "list").mockImplementation(async (prefix) => {
    if (prefix !== "") return list(prefix);
    // The backup lists all records before it chooses the cut, and afterwards.
    if (++listings === 2) for (const key of ["a", "early", "late"]) await erase(key);
    const listing = await list(prefix);
    if (listings === 1) await eraseBeforeCut("late");
    return listing;
  });

  const file = join(testFolder(), "backup");
  await writeFile(file, backup.read());
  const copied = new Map<string, Uint8Array>();
  for await (const { head, body } of (await verifyBackup(file)).entries())
    if (head.kind === "record") copied.set(head.key, body);
  expect(listings).toBe(2);
  expect(new Map([...marksIn(copied)].map(([id, { positions }]) => [id, positions]))).toEqual(
    wanted,
  );
});
