/** Blobs are deleted only if no partition references them, on whatever node it is. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { BlobSweep } from "../../../src/control/blob-sweep.ts";
import { historyRecord } from "../../../src/actors/log/kept-starts.ts";
import type { PartitionCalls } from "../../../src/actors/pool/cluster-port.ts";
import { PartitionAccess } from "../../../src/actors/pool/calls/partition-access.ts";
import { CaxtonError } from "../../../src/base/errors.ts";
import { openEmbeddedStorage } from "../../../src/storage/index.ts";
import { createLogger } from "../../../src/base/log/log.ts";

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
