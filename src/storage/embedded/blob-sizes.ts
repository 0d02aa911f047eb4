/**
 * Counts the bytes of the blob files.
 *
 * Owns a sum for each subfolder.
 * 1. Each subfolder is scanned once, in the background and one file at a time, so that neither the start nor the log waits for it.
 *    Writes and deletions then keep its sum up to date.
 * 2. A scan that overlaps a change of its subfolder may miss the file or count it twice, so it is repeated.
 */
import { type FileSystem, ifPresent } from "./file-system.ts";

interface Subfolder {
  bytes: number;
  isScanned: boolean;
  changesBegun: number;
  changesEnded: number;
}

export class BlobSizes {
  readonly #files: FileSystem;
  readonly #directory: string;
  /** Indexed by the first byte of the hashes. */
  readonly #subfolders: readonly Subfolder[] = Array.from({ length: 256 }, () => ({
    bytes: 0,
    isScanned: false,
    changesBegun: 0,
    changesEnded: 0,
  }));
  #scanning: Promise<void> | undefined;
  #isClosed = false;

  constructor(files: FileSystem, directory: string) {
    this.#files = files;
    this.#directory = directory;
  }

  /** Returns the bytes that are counted so far. The first call begins the scan. */
  read(): number {
    this.#scanning ??= this.#scan()
      // Ignores an error, such as a lack of file descriptors, because the next call continues the scan.
      .catch(() => undefined)
      .finally(() => (this.#scanning = undefined));
    return this.#subfolders.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Runs a write or deletion of the blob. `change` resolves with the bytes that it has added, which are negative after a deletion. */
  async track(sha256: string, change: () => Promise<number>): Promise<void> {
    const subfolder = this.#subfolders[Number.parseInt(sha256.slice(0, 2), 16)]!;
    subfolder.changesBegun++;
    try {
      const addedBytes = await change();
      subfolder.bytes = Math.max(0, subfolder.bytes + addedBytes);
    } finally {
      subfolder.changesEnded++;
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#scanning;
  }

  async #scan(): Promise<void> {
    for (const [index, subfolder] of this.#subfolders.entries()) {
      if (subfolder.isScanned || this.#isClosed) continue;
      const path = `${this.#directory}/${index.toString(16).padStart(2, "0")}`;
      const endedBefore = subfolder.changesEnded;
      let bytes = 0;
      for (const name of await this.#files.list(path)) {
        bytes += (await ifPresent(this.#files.sizeOf(`${path}/${name}`))) ?? 0;
      }
      subfolder.bytes = bytes;
      subfolder.isScanned = subfolder.changesBegun === endedBefore;
    }
  }
}
