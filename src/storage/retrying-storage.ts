/**
 * Repeats calls to the storage while its servers are unreachable. Appends are never repeated here, because the kernel
 * decides after each append what to do next.
 */
import { setTimeout as wait } from "node:timers/promises";
import { backoff } from "../base/backoff.ts";
import { hasCode } from "../base/errors.ts";
import type { Log, LogRecord, Storage } from "./port.ts";

const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 1000;

/** Calls `work`, and perhaps again while it rejects with STORAGE_UNAVAILABLE. */
export type Repeat = <T>(work: () => Promise<T>) => Promise<T>;

/** Repeats a call until the servers answer, or until `isOver` returns true because the node is stopping. */
export function repeatUntil(isOver: () => boolean): Repeat {
  return async (work) => {
    for (let retry = 0; ; retry++) {
      try {
        return await work();
      } catch (error) {
        if (isOver() || !hasCode(error, "STORAGE_UNAVAILABLE")) throw error;
      }
      await wait(backoff(retry, RETRY_MS_MIN, RETRY_MS_MAX), undefined, { ref: false });
    }
  };
}

/**
 * Returns a storage whose calls, except appends, pass through `repeat`. A repeated write of a record may get a conflict with
 * its own first attempt. Its caller then reads the record again, as after a write of another node.
 */
export function withRetries(storage: Storage, repeat: Repeat): Storage {
  const { records, blobs, log } = storage;
  return {
    ...storage,
    records: {
      get: (key) => repeat(() => records.get(key)),
      list: (prefix) => repeat(() => records.list(prefix)),
      put: (key, value, revision) => repeat(() => records.put(key, value, revision)),
      delete: (key, revision) => repeat(() => records.delete(key, revision)),
      position: records.position && (() => repeat(records.position!)),
    },
    blobs: {
      put: (content) => repeat(() => blobs.put(content)),
      get: (sha256) => repeat(() => blobs.get(sha256)),
      readRange: (...range) => repeat(() => blobs.readRange(...range)),
      list: () => repeat(() => blobs.list()),
      position: () => repeat(() => blobs.position()),
      delete: (sha256, position) => repeat(() => blobs.delete(sha256, position)),
    },
    log: {
      frameBytesMax: log.frameBytesMax,
      append: (partition, expectedSequence, frame, epoch, reserve) =>
        log.append(partition, expectedSequence, frame, epoch, reserve),
      setFirstSequence: (partition, first) => log.setFirstSequence(partition, first),
      lastSequence: (partition) => repeat(() => log.lastSequence(partition)),
      // Starts the first scan at once, not at the first iteration, because a scan ends at the frame that was the newest when
      // it started.
      scan: (partition, from) =>
        resumingScan(log, repeat, partition, from, log.scan(partition, from)),
      readRanges: (partition, ranges) => repeat(() => log.readRanges(partition, ranges)),
      trim: (partition, below) => repeat(() => log.trim(partition, below)),
      usage: (partitions) => log.usage(partitions),
    },
  };
}

/** Yields the frames of `first`. If reading a frame is repeated, a new scan begins at that frame. */
async function* resumingScan(
  log: Log,
  repeat: Repeat,
  partition: number,
  from: number,
  first: AsyncIterable<LogRecord>,
): AsyncGenerator<LogRecord> {
  let scan = first[Symbol.asyncIterator]();
  let hasFailed = false;
  let next = from;
  const read = async (): Promise<IteratorResult<LogRecord>> => {
    if (hasFailed) scan = log.scan(partition, next)[Symbol.asyncIterator]();
    hasFailed = false;
    try {
      return await scan.next();
    } catch (error) {
      hasFailed = true;
      throw error;
    }
  };
  try {
    for (let step = await repeat(read); step.done !== true; step = await repeat(read)) {
      next = step.value.sequence + 1;
      yield step.value;
    }
  } finally {
    await scan.return?.();
  }
}
