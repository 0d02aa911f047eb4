/**
 * Stores each blob in a file named by its hash.
 *
 * Owns the folder `blobs/`. The first two digits of the hash are the name of a blob's subfolder. `blobs/tmp` has
 * unfinished files and is emptied at each start.
 */
import { CaxtonError } from "../../base/errors.ts";
import { BlobPuts, checkHash, hashOf, isHash } from "../blob-puts.ts";
import type { Blobs } from "../port.ts";
import { BlobSizes } from "./blob-sizes.ts";
import {
  errorCodeOf,
  type FileSystem,
  fullFileSystem,
  ifPresent,
  isDiskFull,
  readFileIfPresent,
  writeFileDurably,
} from "./file-system.ts";
import { OpenBlobs } from "./open-blobs.ts";
import type { WriteGate } from "../write-gate.ts";

const TEMPORARY = "tmp";

export class EmbeddedBlobs implements Blobs {
  readonly #files: FileSystem;
  readonly #open: OpenBlobs;
  readonly #directory: string;
  readonly #gate: WriteGate;
  /** Subfolders whose names are known to be durable. */
  readonly #directories = new Set<string>();
  readonly #puts: BlobPuts;
  readonly #sizes: BlobSizes;

  constructor(files: FileSystem, directory: string, gate: WriteGate) {
    this.#files = files;
    this.#open = new OpenBlobs(files);
    this.#gate = gate;
    this.#directory = directory;
    this.#sizes = new BlobSizes(files, directory);
    this.#puts = new BlobPuts(gate, (sha256, content) =>
      this.#sizes.track(sha256, () => this.#write(sha256, content)),
    );
  }

  /** Returns the size of all blobs. It is too low until the files of earlier runs are counted, which the first call begins. */
  bytes(): number {
    return this.#sizes.read();
  }

  put(content: Uint8Array): Promise<string> {
    return this.#puts.put(content);
  }

  async get(sha256: string): Promise<Uint8Array | undefined> {
    const path = this.#path(sha256);
    let content: Uint8Array | undefined;
    try {
      content = await readFileIfPresent(this.#files, path);
    } catch (cause) {
      checkResources(cause);
      throw new CaxtonError("STORAGE_CORRUPT", `${path} can't be read.`, { cause });
    }
    if (content !== undefined && hashOf(content) !== sha256) {
      throw new CaxtonError("STORAGE_CORRUPT", `${path} does not match its hash.`);
    }
    return content;
  }

  async readRange(sha256: string, offset: number, length: number): Promise<Uint8Array | undefined> {
    const content = new Uint8Array(length);
    try {
      const bytes = await this.#open.read(this.#path(sha256), content, offset);
      return bytes === length ? content : undefined;
    } catch (cause) {
      checkResources(cause);
      return undefined;
    }
  }

  async list(): Promise<string[]> {
    const directories = await this.#files.list(this.#directory);
    const names = directories
      .filter((name) => /^[0-9a-f]{2}$/.test(name))
      .map((name) => this.#files.list(`${this.#directory}/${name}`));
    return (await Promise.all(names)).flat().filter(isHash);
  }

  /** Only one node uses the engine at a time, so positions are not needed. */
  async position(): Promise<number> {
    return 0;
  }

  async delete(sha256: string): Promise<void> {
    const path = this.#path(sha256);
    const unlink = async (): Promise<number> => {
      const bytes = await this.#files.sizeOf(path);
      this.#open.forget(path);
      await this.#files.unlink(path);
      return -bytes;
    };
    await ifPresent(this.#sizes.track(sha256, unlink));
  }

  /** Resolves when the writes in flight have ended. */
  async close(): Promise<void> {
    this.#open.closeAll();
    await Promise.all([this.#puts.idle(), this.#sizes.close()]);
  }

  /** Resolves with the number of bytes that the blob has added. */
  async #write(sha256: string, content: Uint8Array): Promise<number> {
    const directory = `${this.#directory}/${sha256.slice(0, 2)}`;
    try {
      await this.#makeDirectory(directory);
      if (await this.#files.exists(this.#path(sha256))) {
        // Syncs the folder although the blob exists: after a crash, the name of its file may not be durable yet.
        await this.#files.syncDirectory(directory);
        return 0;
      }
      const temporary = `${this.#directory}/${TEMPORARY}/${sha256}`;
      await writeFileDurably(this.#files, { directory, name: sha256, temporary }, content);
      return content.length;
    } catch (error) {
      if (isDiskFull(error)) throw fullFileSystem(this.#directory, error);
      throw this.#gate.fail(error);
    }
  }

  async #makeDirectory(directory: string): Promise<void> {
    if (this.#directories.has(directory)) return;
    await this.#files.mkdir(directory);
    await this.#files.syncDirectory(this.#directory);
    this.#directories.add(directory);
  }

  #path(sha256: string): string {
    checkHash(sha256);
    return `${this.#directory}/${sha256.slice(0, 2)}/${sha256}`;
  }
}

/** Throws an error that may be retried if a read has failed for lack of file descriptors or memory. The blob is not damaged. */
function checkResources(cause: unknown): void {
  // V8 gives a failed allocation no code.
  const code = errorCodeOf(cause) ?? (cause instanceof RangeError ? "ENOMEM" : "");
  if (!["EMFILE", "ENFILE", "ENOMEM", "EAGAIN"].includes(code)) return;
  throw new CaxtonError("STORAGE_UNAVAILABLE", `The system has refused to read a blob: ${code}.`, {
    cause,
  });
}

export async function removeUnfinishedBlobs(files: FileSystem, directory: string): Promise<void> {
  // Creates the folder if it is missing, because git and S3 tools don't copy empty folders.
  await files.mkdir(`${directory}/${TEMPORARY}`);
  for (const name of await files.list(`${directory}/${TEMPORARY}`)) {
    await files.unlink(`${directory}/${TEMPORARY}/${name}`);
  }
}
