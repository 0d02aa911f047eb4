/**
 * Opens the SQLite databases of a data directory with private permissions, and explains SQLite's errors to
 * operators.
 */
import { closeSync, constants, fchmodSync, openSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { CaxtonError, ensureError } from "../../base/errors.ts";
import { fullFileSystem } from "./file-system.ts";

/** Primary result codes of SQLite. */
const [BUSY, IO_ERROR, CORRUPT, FULL, NOT_A_DATABASE] = [5, 10, 11, 13, 26];

/** Opens a database file that only its owner can access. Throws the system's error if the file can't be created. */
export function openPrivateDatabase(path: string): DatabaseSync {
  // Creates the file with the right permissions first, because SQLite gives its journals the permissions of the
  // database.
  const fd = openSync(path, constants.O_CREAT | constants.O_RDWR, 0o600);
  try {
    fchmodSync(fd, 0o600);
  } finally {
    closeSync(fd);
  }
  const database = new DatabaseSync(path, { timeout: 0 });
  // On macOS, a plain fsync leaves the data in the drive's cache. Other systems ignore this.
  database.exec("PRAGMA fullfsync = ON");
  return database;
}

export function isFull(error: unknown): boolean {
  return resultOf(error) === FULL;
}

export function isBusy(error: unknown): boolean {
  return resultOf(error) === BUSY;
}

/** Returns an error that explains to the operator why a database can't be opened or read. */
export function openFailure(path: string, error: unknown): CaxtonError {
  if (error instanceof CaxtonError) return error;
  const cause = ensureError(error);
  const result = resultOf(error);
  const directory = dirname(path);
  if (result === FULL || (result === IO_ERROR && statfsSync(directory).bavail === 0)) {
    return fullFileSystem(directory, cause);
  }
  const text = `${path}: ${cause.message}.`;
  if (result === BUSY) return new CaxtonError("STORAGE_LOCKED", text, { cause });
  if (result === CORRUPT || result === NOT_A_DATABASE) {
    return new CaxtonError("STORAGE_CORRUPT", `${path} is damaged: ${cause.message}.`, { cause });
  }
  return new CaxtonError("STORAGE_FAILED", `${path} can't be used: ${cause.message}.`, { cause });
}

function resultOf(error: unknown): number | undefined {
  if (!(error instanceof Error && "errcode" in error)) return undefined;
  return Number(error.errcode) & 0xff;
}
