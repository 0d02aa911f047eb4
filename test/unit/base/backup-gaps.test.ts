import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { BackupWriter, verifyBackup } from "../../../src/base/backup-format.ts";

test("a restore leaves out the trimmed frames that a backup has read before they were deleted", async () => {
  const folder = mkdtempSync(join(tmpdir(), "caxton-gaps-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const writer = new BackupWriter();
  const begin = writer.begin({ kind: "begin", nodeId: "a", version: "0", atMs: 0, partitions: 2 });
  const frames = [
    [3, 4, 7, 9, 10],
    [1, 2],
  ].flatMap((sequences, partition) =>
    sequences.map((sequence) => writer.entry({ kind: "frame", partition, sequence }, Buffer.of(1))),
  );
  writeFileSync(join(folder, "file"), Buffer.concat([begin, ...frames, writer.end()]));
  const entries = [];
  for await (const entry of (await verifyBackup(join(folder, "file"))).entries())
    entries.push(entry);
  expect(entries.flatMap(({ head }) => (head.kind === "frame" ? head.sequence : []))).toEqual([
    9, 10, 1, 2,
  ]);
});
