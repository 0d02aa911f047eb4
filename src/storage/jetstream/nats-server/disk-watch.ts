/**
 * Watches the free disk space of the node's own nats-server.
 *
 * Owns the last measured value.
 * 1. Part of the disk is kept free. When only that part is left, the node stores nothing more, so that the server never
 *    runs out of space.
 * 2. Other programs can use up the part that is kept free. The server may then fail a write, after which it stores
 *    nothing until it is restarted. When there is space again, `onRefilled` is called, so that the server can be
 *    restarted.
 */
import { statfs } from "node:fs/promises";
import type { Logger } from "../../../base/log/log.ts";
import { GIB, MIB } from "../../../base/quantities/units.ts";
import { pauseShared } from "../../../base/shared-timers.ts";

export interface DiskWatchOptions {
  readonly directory: string;
  readonly bytesKeptFree: number;
  readonly log: Logger;
}

const POLL_MS = 250;
/** Interval while more space is free than a disk writes in that time. */
const AMPLE_POLL_MS = 1000;
const AMPLE_BYTES = 4 * GIB;
/** Share of `bytesKeptFree`. If less than this share is still free, a write of the server may have failed. */
const NEARLY_FULL_FRACTION = 1 / 8;
/** Multiple of `bytesKeptFree`. When this much disk space is free again, the node continues to store data. */
const RECOVERED_FACTOR = 1.5;

export class DiskWatch {
  readonly #options: DiskWatchOptions;
  #bytesFree = Infinity;
  #isShort = false;
  #wasNearlyFull = false;
  #isClosed = false;
  /** Called when the disk has space again after it was nearly full. */
  onRefilled: () => void = () => undefined;

  private constructor(options: DiskWatchOptions) {
    this.#options = options;
  }

  static async open(options: DiskWatchOptions): Promise<DiskWatch> {
    const watch = new DiskWatch(options);
    await watch.#measure();
    void watch.#poll();
    return watch;
  }

  /** Describes the shortage of disk space. Undefined while there is enough space. */
  get shortage(): string | undefined {
    if (!this.#isShort) return undefined;
    const { directory, bytesKeptFree } = this.#options;
    const free = `${inMib(this.#bytesFree)} MiB are free`;
    return `${directory}: ${free}, ${inMib(bytesKeptFree)} MiB are kept free`;
  }

  /** Free disk space in bytes, without the part that is kept free. 0 while the node stores nothing. */
  get bytesFree(): number {
    if (this.#isShort) return 0;
    return Math.max(0, this.#bytesFree - this.#options.bytesKeptFree);
  }

  close(): void {
    this.#isClosed = true;
  }

  async #poll(): Promise<void> {
    for (;;) {
      await pauseShared(this.bytesFree > AMPLE_BYTES ? AMPLE_POLL_MS : POLL_MS);
      if (this.#isClosed) return;
      await this.#measure();
    }
  }

  async #measure(): Promise<void> {
    const { directory, bytesKeptFree, log } = this.#options;
    const stats = await statfs(directory).catch(() => undefined);
    if (stats === undefined || this.#isClosed) return;
    this.#bytesFree = stats.bavail * stats.bsize;
    if (this.#bytesFree < bytesKeptFree * NEARLY_FULL_FRACTION) this.#wasNearlyFull = true;
    if (this.#bytesFree < bytesKeptFree && !this.#isShort) {
      this.#isShort = true;
      log.error({ shortage: this.shortage }, "stopped storing: the disk is full");
    } else if (this.#bytesFree >= bytesKeptFree * RECOVERED_FACTOR && this.#isShort) {
      this.#isShort = false;
      log.warn(
        { directory, bytesFree: this.#bytesFree },
        "resumed storing: the disk has space again",
      );
      if (this.#wasNearlyFull) this.onRefilled();
      this.#wasNearlyFull = false;
    }
  }
}

function inMib(bytes: number): number {
  return Math.floor(bytes / MIB);
}
