/**
 * File operations of the embedded engine. They are an interface, so that tests can simulate a failing disk. All durable
 * writes use this interface, except those of SQLite.
 */
import fs from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { CaxtonError, ensureError } from "../../base/errors.ts";
import { PART_BYTES } from "../../base/large-bytes.ts";
import { isFinderFile } from "../../base/finder-files.ts";

export type OpenFlags = "r" | "r+" | "wx" | "w" | "durable" | "direct";

export interface FileSystem {
  /**
   * Opens a file. `durable` and `direct` are for `writeDurably`. `direct` also bypasses the page cache, and reads and
   * writes must then cover whole sectors. Systems without such a flag use the page cache.
   */
  open(path: string, flags: OpenFlags): Promise<number>;
  close(fd: number): Promise<void>;
  size(fd: number): Promise<number>;
  sizeOf(path: string): Promise<number>;
  /**
   * Fills `into` from the file. Returns the number of bytes read, which is smaller than `into` only at the end of the
   * file.
   */
  read(fd: number, into: Uint8Array, position: number): Promise<number>;
  /** Returns the number of bytes written. If the disk becomes full, this can be a part of them. */
  write(fd: number, bytes: Uint8Array, position: number): Promise<number>;
  /**
   * Writes and syncs in one call, which saves a way through the thread pool. Returns the number of bytes written.
   * `fd` must have been opened with `durable` or `direct`.
   */
  writeDurably(fd: number, bytes: Uint8Array, position: number): Promise<number>;
  truncate(fd: number, bytes: number): Promise<void>;
  /** Makes the content of a file durable, and the metadata that is needed to read it (fdatasync). */
  datasync(fd: number): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
  mkdir(path: string): Promise<void>;
  /** Returns the sorted names in a directory. Empty if the directory does not exist. */
  list(path: string): Promise<string[]>;
  exists(path: string): Promise<boolean>;
  /** Makes created, renamed and deleted names in a directory durable. */
  syncDirectory(path: string): Promise<void>;
}

const calls = {
  open: promisify(fs.open),
  close: promisify(fs.close),
  fstat: promisify(fs.fstat),
  ftruncate: promisify(fs.ftruncate),
  fdatasync: promisify(fs.fdatasync),
  fsync: promisify(fs.fsync),
  rename: promisify(fs.rename),
  unlink: promisify(fs.unlink),
  mkdir: promisify(fs.mkdir),
  readdir: promisify(fs.readdir),
  stat: promisify(fs.stat),
};

const { O_RDWR, O_DIRECT, O_DSYNC } = fs.constants;
/** On macOS, O_DSYNC leaves data in the cache of the disk. */
const HAS_DURABLE_WRITES = process.platform === "linux";
const DURABLE = HAS_DURABLE_WRITES ? O_RDWR | O_DSYNC : O_RDWR;
const FLAGS = { durable: DURABLE, direct: HAS_DURABLE_WRITES ? DURABLE | O_DIRECT : DURABLE };

export const nodeFileSystem: FileSystem = {
  open: (path, flags) =>
    calls.open(path, flags === "durable" || flags === "direct" ? FLAGS[flags] : flags, 0o600),
  close: (fd) => calls.close(fd),
  size: async (fd) => (await calls.fstat(fd)).size,
  sizeOf: async (path) => (await calls.stat(path)).size,
  async read(fd, into, position) {
    let done = 0;
    while (done < into.length) {
      const bytes = await readOnce(fd, into, done, position + done);
      if (bytes === 0) break;
      done += bytes;
    }
    return done;
  },
  write: writeOnce,
  async writeDurably(fd, bytes, position) {
    const written = await writeOnce(fd, bytes, position);
    if (!HAS_DURABLE_WRITES) await calls.fdatasync(fd);
    return written;
  },
  truncate: (fd, bytes) => calls.ftruncate(fd, bytes),
  datasync: (fd) => calls.fdatasync(fd),
  rename: (from, to) => calls.rename(from, to),
  unlink: (path) => calls.unlink(path),
  mkdir: makeDirectory,
  async list(path) {
    const names = (await ifPresent(calls.readdir(path))) ?? [];
    return names.filter((name) => !isFinderFile(name)).sort();
  },
  exists: async (path) => (await ifPresent(calls.stat(path))) !== undefined,
  async syncDirectory(path) {
    const fd = await calls.open(path, "r");
    try {
      await calls.fsync(fd);
    } finally {
      await calls.close(fd);
    }
  },
};

/**
 * Creates a directory and its missing parents durably, with access for the owner only. Does not use Node's recursive
 * mkdir: it loops forever if the system reports ENOENT although the parent exists, as in /proc.
 */
export async function makeDirectory(path: string): Promise<void> {
  const make = async (): Promise<void> => {
    try {
      await calls.mkdir(path, { mode: 0o700 });
      await nodeFileSystem.syncDirectory(dirname(path));
    } catch (error) {
      const isThere = errorCodeOf(error) === "EEXIST" && (await calls.stat(path)).isDirectory();
      if (!isThere) throw error;
    }
  };
  try {
    await make();
  } catch (error) {
    const above = dirname(path);
    if (errorCodeOf(error) !== "ENOENT" || above === path) throw error;
    await makeDirectory(above);
    await make();
  }
}

function readOnce(fd: number, into: Uint8Array, offset: number, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    const length = Math.min(into.length - offset, PART_BYTES);
    fs.read(fd, into, offset, length, position, (error, bytes) => {
      if (error) reject(error);
      else resolve(bytes);
    });
  });
}

function writeOnce(fd: number, bytes: Uint8Array, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.write(fd, bytes, 0, bytes.length, position, (error, written) => {
      if (error) reject(error);
      else resolve(written);
    });
  });
}

/** Returns the system's error code, such as "ENOSPC". Undefined for other errors. */
export function errorCodeOf(error: unknown): string | undefined {
  return error instanceof Error && "code" in error && typeof error.code === "string"
    ? error.code
    : undefined;
}

/** Resolves with undefined if the file or directory does not exist. */
export async function ifPresent<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (errorCodeOf(error) === "ENOENT") return undefined;
    throw error;
  }
}

/** Returns true if the error means that the disk or the quota is full, which can be temporary. */
export function isDiskFull(error: unknown): boolean {
  const code = errorCodeOf(error);
  return code === "ENOSPC" || code === "EDQUOT";
}

export function fullFileSystem(directory: string, cause?: unknown): CaxtonError {
  const text = `The file system of ${directory} is full.`;
  return new CaxtonError("STORAGE_FULL", text, { cause, retryAfterMs: 1000 });
}

/** Returns an error that explains to the operator why the node can't use its data directory. */
export function directoryError(directory: string, cause: unknown): CaxtonError {
  if (isDiskFull(cause)) return fullFileSystem(directory, cause);
  const { message } = ensureError(cause);
  const text = `storage.directory ${directory} can't be used.`;
  const code = errorCodeOf(cause);
  const hint =
    code === "EACCES" || code === "EPERM"
      ? accessHint(directory)
      : "Name a directory on a working disk that the node can write to.";
  return new CaxtonError(code === "EIO" ? "STORAGE_FAILED" : "INVALID_CONFIG", text, {
    findings: [{ at: "storage.directory", message, hint }],
    cause,
  });
}

/** Does not advise chown for the directory of another ordinary user, whose node would then fail. */
function accessHint(directory: string): string {
  const user = process.geteuid?.();
  const owner = fs.existsSync(directory) ? fs.statSync(directory).uid : 0;
  const advice =
    owner === 0 || owner === user
      ? `Give it the directory: chown -R ${String(user)} ${directory}`
      : `The directory belongs to user ${owner}. Run this as that user, or name another directory.`;
  return `The node runs as user ${String(user)}. ${advice}`;
}

/**
 * Writes all bytes. A disk that becomes full stores the first part of a write without an error. Only the write of the rest
 * fails with the reason.
 */
export async function writeFully(
  files: FileSystem,
  fd: number,
  bytes: Uint8Array,
  position: number,
  operation: "write" | "writeDurably" = "write",
): Promise<void> {
  let done = 0;
  while (done < bytes.length) {
    const written = await files[operation](fd, bytes.subarray(done), position + done);
    if (written === 0) throw new Error(`No byte was written at ${position + done}.`);
    done += written;
  }
}

/** Returns the inode number of an open file, or of a path. Undefined if the path does not exist. */
export function inodeOf(file: number | string): bigint | undefined {
  const options = { bigint: true, throwIfNoEntry: false } as const;
  return (typeof file === "number" ? fs.fstatSync(file, options) : fs.statSync(file, options))?.ino;
}

/**
 * Throws if `path` no longer leads to the file that the engine has opened, as after `git stash` or `rm`. Called between a write and its
 * acknowledgement: a write to a deleted file succeeds, but its data is gone after the next start.
 */
export function requireSameFile(path: string, openedInode: bigint | undefined): void {
  if (inodeOf(path) !== openedInode)
    throw new Error(`Another program has deleted, moved or replaced ${path}.`);
}

/** Reads a whole file. Returns undefined if the file does not exist. */
export async function readFileIfPresent(
  files: FileSystem,
  path: string,
): Promise<Uint8Array | undefined> {
  const fd = await ifPresent(files.open(path, "r"));
  if (fd === undefined) return undefined;
  try {
    const content = new Uint8Array(await files.size(fd));
    const bytes = await files.read(fd, content, 0);
    return content.subarray(0, bytes);
  } finally {
    await files.close(fd);
  }
}

/**
 * Number of bytes between two syncs while a large file is written. Smaller steps cost more syncs. Larger steps delay the
 * commits that wait for the disk.
 */
const SYNC_STEP_BYTES = 4 * 1024 * 1024;

/** Creates or replaces a file durably. Readers see the old file, no file or the complete new one. */
export async function writeFileDurably(
  files: FileSystem,
  target: { readonly directory: string; readonly name: string; readonly temporary: string },
  content: Uint8Array,
): Promise<void> {
  const fd = await files.open(target.temporary, "w");
  try {
    let at = 0;
    do {
      await writeFully(files, fd, content.subarray(at, at + SYNC_STEP_BYTES), at);
      await files.datasync(fd);
      at += SYNC_STEP_BYTES;
    } while (at < content.length);
  } finally {
    await files.close(fd);
  }
  await files.rename(target.temporary, `${target.directory}/${target.name}`);
  await files.syncDirectory(target.directory);
}
