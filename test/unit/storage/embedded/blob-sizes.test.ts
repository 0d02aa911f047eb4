import { expect, test } from "vitest";
import { EmbeddedBlobs } from "../../../../src/storage/embedded/blob-store.ts";
import { type FileSystem, nodeFileSystem } from "../../../../src/storage/embedded/file-system.ts";
import { WriteGate } from "../../../../src/storage/write-gate.ts";
import { failingFileSystem, systemError, temporaryDirectory } from "../support.ts";

const CONTENT = new Uint8Array(1000);

/** Opens blobs in a folder that has `CONTENT` from an earlier run. */
async function reopened(files: FileSystem): Promise<[EmbeddedBlobs, string]> {
  const [directory, gate] = [await temporaryDirectory(), new WriteGate(() => undefined)];
  await nodeFileSystem.mkdir(`${directory}/tmp`);
  const sha256 = await new EmbeddedBlobs(nodeFileSystem, directory, gate).put(CONTENT);
  return [new EmbeddedBlobs(files, directory, gate), sha256];
}

test("reads the size of each file once, and continues after an error", async () => {
  let reads = 0;
  const [blobs] = await reopened(
    failingFileSystem(({ name }) =>
      name === "sizeOf" && ++reads === 1 ? systemError("EMFILE") : undefined,
    ),
  );
  await expect.poll(() => blobs.bytes()).toBe(CONTENT.length);
  await blobs.put(new Uint8Array(1));
  expect(blobs.bytes()).toBe(CONTENT.length + 1);
  await blobs.close();
  expect(reads).toBeLessThanOrEqual(3);
});

test("does not count a blob that is deleted while its folder is scanned", async () => {
  let meanwhile: (() => Promise<void>) | undefined;
  const scanned = Promise.withResolvers<undefined>();
  const sizeOf = async (path: string): Promise<number> => {
    const [bytes, change] = [await nodeFileSystem.sizeOf(path), meanwhile];
    meanwhile = undefined;
    await change?.();
    return bytes;
  };
  const list = (path: string): Promise<string[]> => {
    if (path.endsWith("/ff")) scanned.resolve(undefined);
    return nodeFileSystem.list(path);
  };
  const [blobs, sha256] = await reopened({ ...nodeFileSystem, sizeOf, list });
  meanwhile = () => blobs.delete(sha256);
  blobs.bytes();
  await scanned.promise;
  await expect.poll(() => blobs.bytes()).toBe(0);
  await blobs.close();
});
