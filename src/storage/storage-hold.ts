/**
 * Postpones trims and deletions while a backup reads the storage. The node keeps running.
 *
 * Owns the postponed trims and deletions.
 * 1. Each running backup has a hold. While there is a hold, nothing is trimmed or deleted. When the last hold ends, the
 *    postponed trims and deletions run.
 * 2. If the log gets nearly full, the postponed trims and deletions run anyway, and the holds are marked as lost.
 * 3. A blob that is stored again during the hold is not deleted.
 */
import type { Log, Storage } from "./port.ts";

/** Used share of the log's space at which the postponed trims run although a backup is still reading. */
const FULL_SHARE = 0.75;

export interface Hold {
  /**
   * True if frames were trimmed while the backup was reading, because the log needed the space. Data that was read
   * after the trim may be incomplete.
   */
  readonly isLost: boolean;
  end(): Promise<void>;
}

export class StorageHold {
  readonly #inner: Storage;
  /**
   * The storage with postponed trims and deletions. All code that trims or deletes must use this storage, not the inner
   * one.
   */
  readonly storage: Storage;
  readonly #holders = new Set<{ isLost: boolean }>();
  readonly #trims = new Map<number, number>();
  readonly #deletions = new Set<string>();
  /** Blobs that are being stored. */
  readonly #puts = new Set<Promise<string>>();
  /** Resolves when the postponed deletion that is running has ended. */
  #deleting: Promise<undefined> | undefined;

  /** Called before each trim and deletion. It may take a hold, for a backup on another node. */
  beforeRemoval: (() => Promise<void>) | undefined;

  constructor(inner: Storage) {
    this.#inner = inner;
    const { log, blobs } = inner;
    this.storage = {
      engine: inner.engine,
      durability: inner.durability,
      opening: inner.opening,
      records: inner.records,
      scrubber: inner.scrubber,
      log: {
        frameBytesMax: log.frameBytesMax,
        append: (...frame) => log.append(...frame),
        lastSequence: (partition) => log.lastSequence(partition),
        setFirstSequence: (partition, first) => log.setFirstSequence(partition, first),
        scan: (partition, from) => log.scan(partition, from),
        readRanges: (partition, ranges) => log.readRanges(partition, ranges),
        usage: (partitions) => log.usage(partitions),
        trim: (partition, below) => this.#trim(partition, below),
      },
      blobs: {
        put: (content) => this.#put(content),
        get: (sha256) => blobs.get(sha256),
        readRange: (...range) => blobs.readRange(...range),
        list: () => blobs.list(),
        position: () => blobs.position(),
        delete: (sha256, position) => this.#delete(sha256, position),
      },
      bytesFree: () => inner.bytesFree(),
      space: () => inner.space(),
      freeReusable: async () => inner.freeReusable?.(),
      incompleteCopies: () => inner.incompleteCopies(),
      close: () => inner.close(),
    };
  }

  /** The log, for the code that appends to it. It can't trim. */
  get log(): Pick<Log, "append" | "scan"> {
    return this.#inner.log;
  }

  get isHeld(): boolean {
    return this.#holders.size > 0;
  }

  hold(): Hold {
    const holder = { isLost: false };
    this.#holders.add(holder);
    return {
      get isLost() {
        return holder.isLost;
      },
      end: async () => {
        if (!this.#holders.delete(holder) || this.isHeld) return;
        await this.#catchUp();
      },
    };
  }

  async #trim(partition: number, below: number): Promise<void> {
    if (this.beforeRemoval) await this.beforeRemoval();
    if (!this.isHeld) {
      await this.#inner.log.trim(partition, below);
      return;
    }
    this.#trims.set(partition, Math.max(below, this.#trims.get(partition) ?? 0));
    if (this.#inner.log.usage().fullShare < FULL_SHARE) return;
    for (const holder of this.#holders) holder.isLost = true;
    this.#holders.clear();
    await this.#catchUp();
  }

  async #put(content: Uint8Array): Promise<string> {
    // A postponed deletion could otherwise delete the blob after `put` has found that it exists.
    while (this.#deleting !== undefined) await this.#deleting;
    const put = this.#inner.blobs.put(content);
    this.#puts.add(put);
    try {
      const sha256 = await put;
      this.#deletions.delete(sha256);
      return sha256;
    } finally {
      this.#puts.delete(put);
    }
  }

  async #delete(sha256: string, position: number | undefined): Promise<void> {
    if (this.beforeRemoval) await this.beforeRemoval();
    if (this.isHeld) this.#deletions.add(sha256);
    else await this.#inner.blobs.delete(sha256, position);
  }

  async #catchUp(): Promise<void> {
    const trims = [...this.#trims];
    this.#trims.clear();
    for (const [partition, below] of trims) await this.#inner.log.trim(partition, below);
    for (const sha256 of [...this.#deletions]) {
      const { promise, resolve } = Promise.withResolvers<undefined>();
      this.#deleting = promise;
      try {
        await Promise.allSettled(this.#puts);
        if (this.#deletions.delete(sha256)) await this.#inner.blobs.delete(sha256);
      } finally {
        this.#deleting = undefined;
        resolve(undefined);
      }
    }
  }
}
