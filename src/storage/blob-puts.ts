/**
 * Writes blobs to an engine. If several callers put the same content at the same time, the content is written once, and
 * all of these callers wait for that write.
 *
 * Owns the writes in flight.
 */
import { createHash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { CaxtonError } from "../base/errors.ts";
import { updateHash } from "../base/large-bytes.ts";
import type { WriteGate } from "./write-gate.ts";

/** Number of bytes that are hashed at once. This takes about a millisecond, during which no request is served. */
const HASHED_BYTES = 1024 * 1024;

export class BlobPuts {
  readonly #gate: WriteGate;
  readonly #write: (sha256: string, content: Uint8Array) => Promise<void>;
  readonly #inFlight = new Map<string, Promise<void>>();

  constructor(gate: WriteGate, write: (sha256: string, content: Uint8Array) => Promise<void>) {
    this.#gate = gate;
    this.#write = write;
  }

  async put(content: Uint8Array): Promise<string> {
    const sha256 = await hashGradually(content);
    this.#gate.check();
    let putting = this.#inFlight.get(sha256);
    if (putting === undefined) {
      putting = this.#write(sha256, content).finally(() => this.#inFlight.delete(sha256));
      this.#inFlight.set(sha256, putting);
    }
    await putting;
    return sha256;
  }

  /** Resolves when the writes in flight have ended. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#inFlight.values());
  }
}

/** Hashes large content in parts, between which other work runs. */
async function hashGradually(content: Uint8Array): Promise<string> {
  const hash = createHash("sha256");
  for (let from = 0; from < content.length; from += HASHED_BYTES) {
    if (from > 0) await setImmediate();
    hash.update(content.subarray(from, from + HASHED_BYTES));
  }
  return hash.digest("hex");
}

export function hashOf(content: Uint8Array): string {
  return updateHash(createHash("sha256"), content).digest("hex");
}

export function checkHash(sha256: string): void {
  if (isHash(sha256)) return;
  throw new CaxtonError("INVALID_ARGUMENT", `"${sha256}" is not a SHA-256 in lowercase hex.`);
}

export function isHash(text: string): boolean {
  return /^[0-9a-f]{64}$/.test(text);
}
