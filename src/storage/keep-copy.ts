/** Keeps a copy of all data before a migration, as the way back to the release that wrote it. */
import { cp, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Config } from "../base/config/config-schema.ts";
import { CaxtonError, hasCode } from "../base/errors.ts";
import { type CopyOptions, copyStorage } from "./copy-storage.ts";
import { isDiskFull, nodeFileSystem } from "./embedded/file-system.ts";
import { openEmbeddedStorage } from "./embedded/open-embedded-storage.ts";
import type { Storage } from "./port.ts";

/**
 * Copies the data of either engine into a data directory of the embedded engine, below `storage.directory`. Replaces an
 * earlier copy. Resolves with the path when the copy is verified and durable: a directory with this name is always complete.
 */
export async function keepCopy(
  from: Storage,
  { directory, sizeBytesMax }: Config["storage"],
  progress: NonNullable<CopyOptions["progress"]>,
): Promise<string> {
  const copy = join(directory, "before-upgrade");
  const unfinished = `${copy}.unfinished`;
  const remove = (): Promise<void> => rm(unfinished, { recursive: true, force: true });
  await remove();
  if (await nodeFileSystem.exists(copy)) await rename(copy, unfinished).then(remove);
  try {
    // The frames of a full log may need more space in the copy, because they are grouped in another way.
    const to = await openEmbeddedStorage({ directory: unfinished, sizeBytesMax: 2 * sizeBytesMax });
    await copyStorage({ from, to, progress }).finally(() => to.close());
    const lines = join(directory, "agent-logs");
    if (await nodeFileSystem.exists(lines)) {
      await cp(lines, join(unfinished, "agent-logs"), { recursive: true });
    }
  } catch (error) {
    await remove();
    if (!hasCode(error, "STORAGE_FULL") && !isDiskFull(error)) throw error;
    const text = `The file system of ${directory} has no space for the copy that the upgrade keeps. The data is unchanged.`;
    throw new CaxtonError("STORAGE_FULL", text, { cause: error });
  }
  await rename(unfinished, copy);
  await nodeFileSystem.syncDirectory(directory);
  return copy;
}
