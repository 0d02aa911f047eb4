/**
 * Stores and reads blobs for the workers, and trims the logs of their partitions.
 *
 * 1. A worker is notified that a blob is stored only when the blob is durable. While the storage is full, history
 *    is deleted to make space, and the write is retried.
 * 2. When a single node starts, it deletes blobs that nothing references, because a crash can leave such blobs behind. The
 *    node first takes over the logs, since until then another node could write references to these blobs. Blobs that
 *    workers store during the start are kept.
 */
import { setTimeout as wait } from "node:timers/promises";
import { asBuffer } from "../../../base/bytes.ts";
import { hasCode } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import { blobsOfHistory } from "../../log/load-starts.ts";
import type { LogRetention } from "../../log/log-retention.ts";
import type { KernelWatcher } from "../../contract/kernel-watcher.ts";
import type { Storage } from "../../../storage/index.ts";
import type { FromWorker, PartitionRecovered } from "../../worker/from-worker.ts";
import type { ToWorker } from "../../worker/to-worker.ts";

const RETRY_MS = 1000;

export type BlobRequest = Extract<FromWorker, { kind: "store" | "fetch" | "trim" }>;
type BlobAnswer = Extract<ToWorker, { kind: "stored" | "fetched" }>;

interface BlobStorePorts {
  readonly watcher: KernelWatcher;
  faultPoint(name: string): void;
  /** Called after buffers of this size were dropped, so that their memory is collected in time. */
  dropped(bytes: number): void;
}

export class WorkerBlobs {
  private readonly storage: Storage;
  private readonly log: Logger;
  private readonly ports: BlobStorePorts;
  readonly retention: LogRetention;
  /** For each partition that this node has taken over, the blob store's write position at the time of the takeover. */
  private readonly positions = new Map<number, number>();
  /** Whether the last write of a blob found the storage full. */
  private isStalled = false;
  private stopped = false;
  /** SHA-256 hashes of the blobs that `removeOrphans` may delete. */
  private orphans = new Set<string>();

  constructor(
    /**
     * Storage that retries failed operations while the storage servers are unreachable (see
     * storage/retrying-storage.ts).
     */
    storage: Storage,
    log: Logger,
    retention: LogRetention,
    ports: BlobStorePorts,
  ) {
    this.storage = storage;
    this.log = log;
    this.retention = retention;
    this.ports = ports;
  }

  async serve(request: BlobRequest): Promise<BlobAnswer | undefined> {
    switch (request.kind) {
      case "store": {
        this.ports.faultPoint("blob.before-store");
        const sha256 = await this.store(asBuffer(request.content, request.bytes));
        this.ports.faultPoint("blob.after-store");
        this.ports.watcher.stored(request.bytes);
        this.ports.dropped(request.bytes);
        return { kind: "stored", requestId: request.requestId, sha256 };
      }
      case "fetch": {
        const { requestId, sha256, offset, length, isRetry } = request;
        const bytes = await this.storage.blobs.readRange(sha256, offset, length, isRetry);
        return { kind: "fetched", requestId, bytes };
      }
      case "trim":
        this.ports.faultPoint("log.before-trim");
        await this.retention.add(request.partition, request.checkpoint, request.blobs);
        this.ports.watcher.checkpointed();
        return undefined;
    }
  }

  /** Records the blob store's position before this node takes over a partition, so that it may delete the blobs that earlier owners stored until then. */
  async takeOver(partition: number): Promise<void> {
    this.positions.set(partition, await this.storage.blobs.position());
  }

  private async store(content: Uint8Array): Promise<string> {
    for (;;) {
      try {
        const sha256 = await this.storage.blobs.put(content);
        this.orphans.delete(sha256);
        this.isStalled = false;
        return sha256;
      } catch (error) {
        const isFull = hasCode(error, "STORAGE_FULL");
        if (!isFull || this.stopped) throw error;
      }
      if (!this.isStalled) this.log.warn("delayed a checkpoint: the storage is full");
      this.isStalled = true;
      await this.retention.release();
      await wait(RETRY_MS, undefined, { ref: false });
    }
  }

  /**
   * Loads the history of recovered partitions, and deletes what has expired. Called when a partition has opened. A single node also calls
   * it before it opens partitions, because its log may be full and need trimming first.
   */
  async recovered(partitions: readonly PartitionRecovered[]): Promise<void> {
    await Promise.all(
      partitions.map((each) => this.retention.open(each, this.positions.get(each.partition))),
    );
  }

  /** Trims the logs as far as possible now. Called when the storage is full. */
  reclaim(): void {
    // Ignores an error here, because the log itself reports its failures.
    this.retention.release().catch(() => undefined);
  }

  stop(): void {
    this.stopped = true;
    this.retention.stop();
  }

  /** Records all stored blobs before any partition opens. Only these can be orphans: a later blob may belong to a node that took over from this one. */
  foundAtStart(stored: readonly string[]): void {
    this.orphans = new Set(stored);
  }

  /** Deletes the blobs that were found at the start, except those that are referenced or were stored again. */
  async removeOrphans(referenced: readonly string[]): Promise<void> {
    const kept = [
      ...this.retention.blobs,
      ...(await blobsOfHistory(this.storage, new Set(referenced))),
    ];
    for (const sha256 of [...referenced, ...kept]) this.orphans.delete(sha256);
    const blobs = this.orphans.size;
    for (const sha256 of this.orphans) await this.storage.blobs.delete(sha256);
    this.orphans.clear();
    if (blobs > 0) this.log.info({ blobs }, "removed unreferenced blobs");
  }
}
