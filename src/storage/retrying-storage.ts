/**
 * Retries reads, blob calls and trims until the storage servers answer, or until `isOver` returns true because the node
 * is stopping.
 *
 * `withRetries` does not retry appends and record calls. The kernel decides after each append what to do next, and callers of
 * the record methods get the error, except during a start (`withRepeatedCalls`).
 */
import { setTimeout as wait } from "node:timers/promises";
import { hasCode } from "../base/errors.ts";
import type { Blobs, Log, LogRecord, Storage } from "./port.ts";

const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 1000;

export function withRetries(storage: Storage, isOver: () => boolean): Storage {
  const retries = new Retries(isOver);
  const repeat: Repeat = (work) => retries.until(work);
  const { log } = storage;
  return {
    engine: storage.engine,
    durability: storage.durability,
    opening: storage.opening,
    records: storage.records,
    log: {
      ...retryingLog(log, repeat),
      // Starts the first scan at once, not at the first iteration, because a scan ends at the frame that was the newest
      // when it started.
      scan: (partition, from) =>
        resumingScan(log, retries, partition, from, log.scan(partition, from)),
    },
    blobs: retryingBlobs(storage.blobs, repeat),
    bytesFree: () => storage.bytesFree(),
    incompleteCopies: () => storage.incompleteCopies(),
    close: () => storage.close(),
  };
}

/** Calls `work`, and perhaps again while it rejects with STORAGE_UNAVAILABLE. */
export type Repeat = <T>(work: () => Promise<T>) => Promise<T>;

/**
 * Returns a storage whose calls, except appends and scans, pass through `repeat`. A repeated write of a record may get a conflict
 * with its own first attempt. Its caller then reads the record again, as after a write of another node.
 */
export function withRepeatedCalls(storage: Storage, repeat: Repeat): Storage {
  const { records, blobs, log } = storage;
  return {
    ...storage,
    records: {
      get: (key) => repeat(() => records.get(key)),
      list: (prefix) => repeat(() => records.list(prefix)),
      put: (key, value, revision) => repeat(() => records.put(key, value, revision)),
      delete: (key, revision) => repeat(() => records.delete(key, revision)),
    },
    blobs: retryingBlobs(blobs, repeat),
    log: retryingLog(log, repeat),
  };
}

class Retries {
  readonly #isOver: () => boolean;

  constructor(isOver: () => boolean) {
    this.#isOver = isOver;
  }

  async until<T>(work: () => Promise<T>): Promise<T> {
    for (let waitMs = RETRY_MS_MIN; ; waitMs = Math.min(waitMs * 2, RETRY_MS_MAX)) {
      try {
        return await work();
      } catch (error) {
        if (!this.canRetry(error)) throw error;
      }
      await wait(waitMs, undefined, { ref: false });
    }
  }

  canRetry(error: unknown): boolean {
    return !this.#isOver() && hasCode(error, "STORAGE_UNAVAILABLE");
  }
}

function retryingLog(log: Log, repeat: Repeat): Log {
  return {
    frameBytesMax: log.frameBytesMax,
    append: (partition, expectedSequence, frame, epoch, reserve) =>
      log.append(partition, expectedSequence, frame, epoch, reserve),
    setFirstSequence: (partition, firstSequence) => log.setFirstSequence(partition, firstSequence),
    lastSequence: (partition) => repeat(() => log.lastSequence(partition)),
    scan: (partition, from) => log.scan(partition, from),
    readRanges: (partition, ranges) => repeat(() => log.readRanges(partition, ranges)),
    trim: (partition, below) => repeat(() => log.trim(partition, below)),
    usage: (partitions) => log.usage(partitions),
  };
}

async function* resumingScan(
  log: Log,
  retries: Retries,
  partition: number,
  from: number,
  first: AsyncIterable<LogRecord>,
): AsyncGenerator<LogRecord> {
  let scan = first;
  let next = from;
  for (let waitMs = RETRY_MS_MIN; ; waitMs = Math.min(waitMs * 2, RETRY_MS_MAX)) {
    try {
      for await (const record of scan) {
        yield record;
        next = record.sequence + 1;
        waitMs = RETRY_MS_MIN;
      }
      return;
    } catch (error) {
      if (!retries.canRetry(error)) throw error;
    }
    await wait(waitMs, undefined, { ref: false });
    scan = log.scan(partition, next);
  }
}

function retryingBlobs(blobs: Blobs, repeat: Repeat): Blobs {
  return {
    put: (content) => repeat(() => blobs.put(content)),
    get: (sha256) => repeat(() => blobs.get(sha256)),
    readRange: (sha256, offset, length) => repeat(() => blobs.readRange(sha256, offset, length)),
    list: () => repeat(() => blobs.list()),
    position: () => repeat(() => blobs.position()),
    delete: (sha256, position) => repeat(() => blobs.delete(sha256, position)),
  };
}
