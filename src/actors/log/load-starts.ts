/**
 * Reads a partition's kept starts when a node takes the partition over, and compares them with the storage. The record can
 * be out of date after a crash, and can list starts whose data is gone after a restore or a full disk.
 */
import { asBuffer } from "../../base/bytes.ts";
import { hasCode } from "../../base/errors.ts";
import { readFrameHeader } from "../../storage/frame-codec.ts";
import type { Storage } from "../../storage/index.ts";
import { packsOfCheckpoint } from "../partition/checkpoint/checkpoint-packs.ts";
import type { DurableCheckpoint } from "../partition/checkpoint/durable-checkpoint.ts";
import { hashesOf } from "./excerpts.ts";
import {
  type HistoryRecord,
  type KeptStart,
  KeptStarts,
  referencesOfHistory,
} from "./kept-starts.ts";

type Stored = Pick<Storage, "log" | "blobs">;

/** Returns the sequence and the time of the oldest frame that the log has. */
export async function oldestFrame(
  log: Pick<Storage["log"], "scan">,
  partition: number,
): Promise<{ sequence: number; timeMs: number } | undefined> {
  for await (const { sequence, frame } of log.scan(partition, 1)) {
    return { sequence, timeMs: readFrameHeader(asBuffer(frame)).timeMs };
  }
  return undefined;
}

/** `newest` is the checkpoint from which the partition was recovered. The result's `changes` is above 0 if the record must be saved again. */
export async function loadStarts(
  storage: Stored,
  partition: number,
  record: HistoryRecord | undefined,
  newest: DurableCheckpoint | undefined,
  { nowMs, revisionIds }: { nowMs: number; revisionIds: readonly number[] },
): Promise<KeptStarts> {
  const oldest = (await oldestFrame(storage.log, partition)) ?? { sequence: 1, timeMs: nowMs };
  const isThere = async ({ stateFrameNo, sha256, logFloor }: KeptStart): Promise<boolean> => {
    if (newest === undefined || logFloor < oldest.sequence) return false;
    if (stateFrameNo >= newest.stateFrameNo) return sha256 === newest.sha256;
    return sha256 === undefined || (await storage.blobs.readRange(sha256, 0, 0)) !== undefined;
  };
  const listed = record?.starts ?? [];
  const found = await Promise.all(listed.map(isThere));
  const starts = listed.filter((_, i) => found[i]);
  const last = starts.at(-1);
  const isCurrent = last !== undefined && last.sha256 === newest?.sha256;
  const blobs = last && (isCurrent ? newest?.blobs : await blobsOf(storage, last));
  if (record === undefined || last === undefined || blobs === undefined) {
    const kept = fromOldestFrame(oldest, newest);
    if (record !== undefined) kept.changes++;
    return kept;
  }
  const { replacedAtMs: _, ...unreplaced } = last;
  const older = record.blobs.filter(([, , , to]) => to < last.stateFrameNo);
  const { excerpts = [] } = record;
  const kept = new KeptStarts(
    { starts: starts.with(-1, unreplaced), blobs: older, excerpts },
    blobs,
  );
  const lost = await missingOf(storage, hashesOf(excerpts));
  kept.dropExcerpts((each) => each.blobs.some(([sha256]) => lost.has(sha256)));
  if (!isCurrent) {
    // The record does not cover the frames up to the newest checkpoint, so they may reference any agent revision. Keeps all revisions.
    kept.extend(0, revisionIds);
    kept.add(newest!, true);
  }
  if (starts.length < listed.length || kept.excerpts.length < excerpts.length) kept.changes++;
  return kept;
}

/** Without a record, the agent revisions that old frames need may be gone. So the first start is whole only if the log has no checkpoint yet. */
function fromOldestFrame(
  { sequence, timeMs }: { sequence: number; timeMs: number },
  newest: DurableCheckpoint | undefined,
): KeptStarts {
  const first: KeptStart = {
    stateFrameNo: sequence - 1,
    sha256: undefined,
    isWhole: newest === undefined,
    timeMs,
    logFloor: sequence,
    logBytes: 0,
    revisions: [],
  };
  const kept = new KeptStarts({ starts: [first], blobs: [] }, []);
  if (newest === undefined) return kept;
  kept.add(newest, false);
  if (sequence >= newest.logFloor) kept.dropOldest();
  return kept;
}

/**
 * Returns the blobs that the stored histories need besides the `current` ones of the partitions. Called before unreferenced blobs are deleted.
 * A record does not list the blobs of its last start, so that checkpoint is read if the partition has a newer one.
 */
export async function blobsOfHistory(
  storage: Pick<Storage, "blobs" | "records">,
  current: ReadonlySet<string>,
): Promise<string[]> {
  const { blobs, lastStarts } = await referencesOfHistory(storage);
  for (const start of lastStarts.filter(({ sha256 = "" }) => !current.has(sha256)))
    for (const [sha256] of (await blobsOf(storage, start)) ?? []) blobs.push(sha256);
  return blobs;
}

async function missingOf({ blobs }: Stored, hashes: readonly string[]): Promise<Set<string>> {
  const found = await Promise.all(hashes.map((sha256) => blobs.readRange(sha256, 0, 0)));
  return new Set(hashes.filter((_, i) => found[i] === undefined));
}

async function blobsOf(
  { blobs }: Pick<Stored, "blobs">,
  { sha256 }: KeptStart,
): Promise<DurableCheckpoint["blobs"] | undefined> {
  if (sha256 === undefined) return [];
  try {
    const content = await blobs.get(sha256);
    return content && [[sha256, content.length], ...packsOfCheckpoint(asBuffer(content))];
  } catch (error) {
    // Damaged history must not keep a partition from opening.
    if (hasCode(error, "STORAGE_CORRUPT")) return undefined;
    throw error;
  }
}
