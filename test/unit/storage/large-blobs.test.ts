import { createHash } from "node:crypto";
import fs, { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { BackupWriter } from "../../../src/base/backup-format.ts";
import { PART_BYTES } from "../../../src/base/large-bytes.ts";
import { EmbeddedBlobs } from "../../../src/storage/embedded/blob-store.ts";
import { nodeFileSystem } from "../../../src/storage/embedded/file-system.ts";
import { WriteGate } from "../../../src/storage/write-gate.ts";

const directory = mkdtempSync(join(tmpdir(), "caxton-large-blobs-"));
const gate = new WriteGate(() => undefined);
afterAll(() => rmSync(directory, { recursive: true }));
afterEach(() => void vi.restoreAllMocks());

test("a blob is read, hashed and backed up in parts", async () => {
  const content = Buffer.alloc(PART_BYTES + 7, "large");
  const sha256 = createHash("sha256").update(content).digest("hex");
  fs.mkdirSync(join(directory, sha256.slice(0, 2)));
  fs.writeFileSync(join(directory, sha256.slice(0, 2), sha256), content);
  const reads = vi.spyOn(fs, "read");
  const hashes = Object.getPrototypeOf(createHash("sha256")) as { update(bytes: Buffer): void };
  const updates = vi.spyOn(hashes, "update");
  const read = await new EmbeddedBlobs(nodeFileSystem, directory, gate).get(sha256);
  new BackupWriter().entry({ kind: "blob", sha256 }, read!);
  expect(content.equals(read!)).toBe(true);
  expect(reads.mock.calls.map((call: unknown[]) => call[3])).toEqual([PART_BYTES, 7]);
  expect(Math.max(...updates.mock.calls.map(([{ length }]) => length))).toBe(PART_BYTES);
});

test("a backup refuses a blob whose length its format can't hold", () => {
  const body = { length: 2 ** 32 } as Uint8Array;
  expect(() => new BackupWriter().entry({ kind: "blob", sha256: "" }, body)).toThrow(
    expect.objectContaining({ code: "CHECKPOINT_TOO_LARGE" }),
  );
});

test("a lack of file descriptors is no damage of a blob", async () => {
  const open = () => Promise.reject(Object.assign(new Error("too many files"), { code: "EMFILE" }));
  const blobs = new EmbeddedBlobs({ ...nodeFileSystem, open }, directory, gate);
  for (const read of [
    () => blobs.get("a".repeat(64)),
    () => blobs.readRange("a".repeat(64), 0, 1),
  ]) {
    await expect(read()).rejects.toMatchObject({ code: "STORAGE_UNAVAILABLE" });
  }
});

test("a blob for which there is no memory is not damaged", async () => {
  const sha256 = "b".repeat(64);
  fs.mkdirSync(join(directory, "bb"), { recursive: true });
  fs.writeFileSync(join(directory, "bb", sha256), "");
  const blobs = new EmbeddedBlobs(
    { ...nodeFileSystem, size: async () => 2 ** 52 },
    directory,
    gate,
  );
  await expect(blobs.get(sha256)).rejects.toMatchObject({ code: "STORAGE_UNAVAILABLE" });
});
