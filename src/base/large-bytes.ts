/**
 * Node.js takes less than 2 GiB in one read, write or update of a hash. From 4 GiB on, it silently uses only the lower 32 bits
 * of a length: in `crc32`, and for a view that is sent to another thread.
 */
import type { Hash } from "node:crypto";
import { CaxtonError } from "./errors.ts";

/** Size of the parts in which large content is passed to Node.js. */
export const PART_BYTES = 64 * 1024 * 1024;

/** The largest blob that fits an entry of a backup, and that the threads of the archive and of the history can be sent. */
const COPIED_BLOB_BYTES_MAX = 2 ** 32 - 1;

export function updateHash(hash: Hash, bytes: Uint8Array): Hash {
  for (let at = 0; at < bytes.length; at += PART_BYTES)
    hash.update(bytes.subarray(at, at + PART_BYTES));
  return hash;
}

/** Returns the blob, or throws if a copy of it would be cut off. */
export function copyableBlob<T extends Uint8Array | undefined>(content: T): T {
  if (content === undefined || content.length <= COPIED_BLOB_BYTES_MAX) return content;
  const text = `A checkpoint of ${content.length} bytes is too large for backups, the archive and the history.`;
  throw new CaxtonError("CHECKPOINT_TOO_LARGE", text);
}
