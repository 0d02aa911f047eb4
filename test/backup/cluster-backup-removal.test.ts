/** The backup of a cluster, on the storage of one kernel that does not obey its hold. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { ClusterBackup } from "../../src/backup/file/cluster-backup.ts";
import { tombstoneIdOf, tombstonesIn } from "../../src/actors/log/tombstones.ts";
import { Inspector } from "../../src/history/inspector/inspector.ts";
import { storedSource } from "../../src/history/rebuild/stored-source.ts";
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
import { fixtureModule } from "../support/wire.ts";
import { testFolder } from "./archive-folder.ts";

async function start() {
  const node = await AgentKernel.start(["storage.sizeBytesMax=67108864", "partitions.count=1"]);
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

test("has the tombstones of the erasures before its cut, and of those just after it", async () => {
  const { node, storage, backup } = await start();
  const erase = (key: string) => node.kernel.erasure.deleteActor(`default/adder/${key}`);
  await node.ask("adder/early", "1");
  await erase("early");
  const list = storage.records.list.bind(storage.records);
  let listings = 0;
  vi.spyOn(storage.records, "list").mockImplementation(async (prefix) => {
    // The backup lists all records before it chooses the cut, and afterwards.
    if (prefix === "" && ++listings === 2) await erase("a");
    return list(prefix);
  });

  const file = join(testFolder(), "backup");
  await writeFile(file, backup.read());
  const copied = new Map<string, Uint8Array>();
  for await (const { head, body } of (await verifyBackup(file)).entries())
    if (head.kind === "record") copied.set(head.key, body);
  const ids = ["a", "early"].map((key) => tombstoneIdOf(`default/adder/${key}`));
  expect(new Set(tombstonesIn(copied).keys())).toEqual(new Set(ids));
});
