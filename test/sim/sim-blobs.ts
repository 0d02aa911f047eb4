/**
 * The blobs of a run.
 *
 * Owns the blobs, with the times when they were stored and deleted.
 * 1. A follower lags behind the leader: the follower lacks new blobs and still has some deleted blobs.
 */
import { createHash } from "node:crypto";
import type { SeededRandom } from "../../src/base/random.ts";
import type { Coverage } from "./coverage.ts";
import type { Writer } from "./sim-log.ts";

/** The server that answers a read. Only the leader is up to date. */
export type ReadsAt = "leader" | "follower";

export const FOLLOWER_LAG_MS_MAX = 200;

interface Blob {
  readonly content: Buffer;
  readonly storedAtMs: number;
  /** The process that has stored the blob last. */
  storedBy: Writer;
  storedAgainAtMs: number;
  deletedAtMs: number;
}

export class SimBlobs {
  private readonly random: SeededRandom;
  private readonly coverage: Coverage;
  private readonly nowMs: () => number;
  private readonly blobs = new Map<string, Blob>();

  constructor(random: SeededRandom, coverage: Coverage, nowMs: () => number) {
    this.random = random;
    this.coverage = coverage;
    this.nowMs = nowMs;
  }

  put(content: Uint8Array, storedBy: Writer): string {
    const sha256 = createHash("sha256").update(content).digest("hex");
    const nowMs = this.nowMs();
    const known = this.blobs.get(sha256);
    const stored = { storedBy, storedAgainAtMs: nowMs };
    if (known?.deletedAtMs === Infinity) Object.assign(known, stored);
    else {
      const blob = { content: Buffer.from(content), storedAtMs: nowMs, deletedAtMs: Infinity };
      this.blobs.set(sha256, { ...blob, ...stored });
    }
    return sha256;
  }

  get(sha256: string, at: ReadsAt): Buffer | undefined {
    const blob = this.blobs.get(sha256);
    const lagMs = at === "leader" ? 0 : this.random.nextFloat() * FOLLOWER_LAG_MS_MAX;
    const shownMs = this.nowMs() - lagMs;
    if (blob === undefined || blob.storedAtMs > shownMs || blob.deletedAtMs <= shownMs) {
      return undefined;
    }
    return blob.content;
  }

  isMissingSince(sha256: string, atMs: number): boolean {
    return (this.blobs.get(sha256)?.deletedAtMs ?? 0) <= atMs;
  }

  list(): string[] {
    return [...this.blobs].flatMap(([sha256, { deletedAtMs }]) =>
      deletedAtMs === Infinity ? [sha256] : [],
    );
  }

  /** Deletes a blob, unless another process has stored it since the time `position`. */
  delete(sha256: string, by: Writer, position: number): void {
    const blob = this.blobs.get(sha256);
    if (blob?.deletedAtMs !== Infinity) return;
    if (blob.storedBy !== by && blob.storedAgainAtMs > position) return;
    blob.deletedAtMs = this.nowMs();
    this.coverage.hit("blob deleted");
  }

  /**
   * Simulates a power loss. Removes blobs that were stored after this time, and restores blobs that were deleted after
   * this time.
   */
  undoSince(atMs: number): void {
    for (const [sha256, blob] of this.blobs) {
      if (blob.storedAtMs > atMs) this.blobs.delete(sha256);
      else if (blob.deletedAtMs > atMs) blob.deletedAtMs = Infinity;
    }
  }
}
