/**
 * Encrypts the secrets in the storage (AES-256-GCM). The keys are outside the storage, so that its files and backups reveal
 * no secret.
 *
 * New values are encrypted with the first key. Old values can be decrypted with any of the keys, so the first key can be
 * changed while nodes run.
 */
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { CaxtonError, ensureError } from "../../../base/errors.ts";

const VARIABLE = "CAXTON_ENCRYPTION_KEY";
const CIPHER = "aes-256-gcm";
const KEY = /^[0-9a-f]{64}$/i;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** Returns the id of a secret. The secret is encrypted with this id as its `purpose`. */
export function secretId(secret: { readonly namespace: string; readonly name: string }): string {
  return `${secret.namespace}/${secret.name}`;
}

export class EncryptionKeys {
  readonly #keys: readonly [Buffer, ...Buffer[]];

  private constructor(keys: readonly [Buffer, ...Buffer[]]) {
    this.#keys = keys;
  }

  /**
   * Reads the keys from `file`, or from the environment if there is no file. Called for each use, so that a changed file is
   * used at once. Rejects with ENCRYPTION_KEY_MISSING.
   */
  static async read(file: string | undefined): Promise<EncryptionKeys> {
    const text = file === undefined ? process.env[VARIABLE] : await readKeyFile(file);
    const lines = text?.split(/\s+/).filter((line) => line !== "") ?? [];
    const [first, ...others] = lines.map((line) => {
      if (KEY.test(line)) return Buffer.from(line, "hex");
      throw missing(`${file ?? VARIABLE} has something else than keys of 64 hex digits.`);
    });
    if (first === undefined) {
      throw missing(`Neither egress.encryptionKeyFile nor ${VARIABLE} has one.`);
    }
    return new EncryptionKeys([first, ...others]);
  }

  /**
   * Encrypts a text with the first key. It can only be decrypted with the same `purpose`, so an encrypted secret that is
   * copied to another name is useless there.
   */
  encrypt(text: string, purpose: string): string {
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#keys[0], nonce).setAAD(Buffer.from(purpose));
    const encrypted = [cipher.update(text, "utf8"), cipher.final()];
    return Buffer.concat([nonce, cipher.getAuthTag(), ...encrypted]).toString("base64");
  }

  /** Returns undefined if the text was encrypted with another key or for another purpose. */
  decrypt(encrypted: string, purpose: string): string | undefined {
    const bytes = Buffer.from(encrypted, "base64");
    const nonce = bytes.subarray(0, NONCE_BYTES);
    const tag = bytes.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES);
    for (const key of this.#keys) {
      const decipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
      decipher.setAAD(Buffer.from(purpose)).setAuthTag(tag);
      const text = decipher.update(bytes.subarray(NONCE_BYTES + TAG_BYTES));
      try {
        return Buffer.concat([text, decipher.final()]).toString();
      } catch {
        // Tries the next key.
      }
    }
    return undefined;
  }
}

async function readKeyFile(file: string): Promise<string> {
  try {
    return await readFile(file, "utf8");
  } catch (error) {
    throw missing(
      `The file of egress.encryptionKeyFile can't be read: ${ensureError(error).message}`,
    );
  }
}

function missing(why: string): CaxtonError {
  return new CaxtonError(
    "ENCRYPTION_KEY_MISSING",
    `The node has no key to encrypt secrets. ${why}`,
  );
}
