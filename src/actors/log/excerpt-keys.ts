/**
 * Encrypts excerpts that are written during an erasure round and may contain data that the round must remove.
 *
 * On NATS, a round removes only the files that were written before it, so a deleted blob's bytes can survive in a later file. Such excerpts are
 * therefore encrypted with a key that the round stores first. The round removes the key's file, which makes surviving bytes unreadable.
 */
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { asBuffer } from "../../base/bytes.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { Storage } from "../../storage/index.ts";
import { readProgress } from "./erasure-progress.ts";

export const ENCRYPTED_MAGIC = Buffer.from("CXK1");
const CIPHER = "aes-256-gcm";
const KEY_BYTES = 32;
const HASH_END = ENCRYPTED_MAGIC.length + 32;
const NONCE_BYTES = 12;
const NONCE_END = HASH_END + NONCE_BYTES;
const TAG_BYTES = 16;

export type KeyStorage = Pick<Storage, "blobs" | "records" | "scrubber">;

/** Stores a round's key and returns its hash. Reuses the key `earlier` if its blob still exists, because excerpts may be encrypted with it. */
export async function storeRoundKey(
  { blobs }: KeyStorage,
  earlier: string | undefined,
): Promise<string> {
  const key = earlier === undefined ? undefined : await blobs.get(earlier);
  return blobs.put(key ?? randomBytes(KEY_BYTES));
}

/** Returns the hash of the running round's key, if it has one. */
export async function roundKey(storage: Pick<Storage, "records">): Promise<string | undefined> {
  return (await readProgress(storage)).key;
}

/** Returns the bytes to store for an excerpt that begins after frame `stateFrameNo`: `content` itself, or its encrypted form. */
export async function protect(
  storage: KeyStorage,
  { partition, stateFrameNo }: { readonly partition: number; readonly stateFrameNo: number },
  content: Buffer,
): Promise<Buffer> {
  if (storage.scrubber?.leavesLaterBlobs !== true) return content;
  const { stage, key } = await readProgress(storage);
  if (stage.kind === "done") return content;
  if (stage.kind === "expire" && stateFrameNo >= stage.starts[partition]!) return content;
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, await readKey(storage.blobs, key), nonce);
  const head = [ENCRYPTED_MAGIC, Buffer.from(key!, "hex"), nonce];
  return Buffer.concat([...head, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
}

/** Returns the content of an excerpt's blob, or undefined if the blob is deleted. */
export async function readProtected(
  blobs: Pick<Storage["blobs"], "get">,
  sha256: string,
): Promise<Buffer | undefined> {
  const stored = await blobs.get(sha256);
  const blob = stored && asBuffer(stored);
  if (blob?.subarray(0, ENCRYPTED_MAGIC.length).equals(ENCRYPTED_MAGIC) !== true) return blob;
  const key = await readKey(blobs, blob.toString("hex", ENCRYPTED_MAGIC.length, HASH_END));
  const decipher = createDecipheriv(CIPHER, key, blob.subarray(HASH_END, NONCE_END));
  decipher.setAuthTag(blob.subarray(-TAG_BYTES));
  return Buffer.concat([decipher.update(blob.subarray(NONCE_END, -TAG_BYTES)), decipher.final()]);
}

/** Rejects if the key is deleted, or if the round has none because it began before cluster version 8. */
async function readKey(
  blobs: Pick<Storage["blobs"], "get">,
  sha256: string | undefined,
): Promise<Uint8Array> {
  const key = sha256 === undefined ? undefined : await blobs.get(sha256);
  if (key !== undefined) return key;
  throw new CaxtonError("HISTORY_UNAVAILABLE", "The key of a round of erasure is missing.");
}
