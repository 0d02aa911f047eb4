/**
 * Copies all data of a node from one storage to another. The two storages may have different engines.
 *
 * 1. The target must be empty. The identity record is written last: a node refuses to start without this record, so no
 *    node starts on an unfinished copy.
 * 2. Frames keep their sequences, because frames and checkpoints refer to other frames by sequence.
 * 3. Each part is read back from the target and compared before the copy is reported as complete.
 */
import { createHash, type Hash } from "node:crypto";
import { CaxtonError } from "../base/errors.ts";
import { AppendWindow } from "./append-window.ts";
import { decodeJson } from "./json-record.ts";
import { NODE_RECORD, type NodeIdentity, type Storage, type StoredRecord } from "./port.ts";

export interface CopyReport {
  readonly partitions: number;
  readonly frames: number;
  readonly frameBytes: number;
  readonly records: number;
  readonly blobs: number;
  readonly blobBytes: number;
}

export interface CopyOptions {
  readonly from: Storage;
  readonly to: Storage;
  /**
   * Called after each copied blob and partition. `what` is "blobs" or "partitions", `done` the number copied so far,
   * `of` the total number.
   */
  readonly progress?: (what: string, done: number, of: number) => void;
}

interface LogDigest {
  readonly first: number;
  readonly frames: number;
  readonly bytes: number;
  readonly sha256: string;
}

/**
 * Rejects if the source or the target fails, or if the source changes during the copy. After a rejection, the target is
 * unfinished.
 */
export async function copyStorage(options: CopyOptions): Promise<CopyReport> {
  const { from, to } = options;
  const records = await from.records.list("");
  const partitions = await partitionsOf(from);
  await refuseUnlessEmpty(to, partitions);
  const blobs = await copyBlobs(options);
  const logs = await copyLogs(options, partitions);
  const isIdentity = ({ key }: StoredRecord): boolean => key === NODE_RECORD;
  await copyRecords(
    to,
    records.filter((record) => !isIdentity(record)),
  );
  await verifyLogs(to, logs);
  await verifyRecords(from, records, "The source changed during the copy");
  await copyRecords(to, records.filter(isIdentity));
  await verifyRecords(to, records, "The target returned other data than was written");
  let frames = 0;
  let frameBytes = 0;
  for (const log of logs) {
    frames += log.frames;
    frameBytes += log.bytes;
  }
  return { partitions, frames, frameBytes, records: records.length, ...blobs };
}

/**
 * Returns the number of partitions of the node whose data is in this storage. Rejects with INVALID_CONFIG if there is
 * no data.
 */
export async function partitionsOf({ records }: Storage): Promise<number> {
  const identity = await records.get(NODE_RECORD);
  if (identity === undefined) {
    const text = "The source has no data of a node.";
    throw new CaxtonError("INVALID_CONFIG", text);
  }
  return decodeJson<NodeIdentity>(identity.value).partitions;
}

export async function refuseUnlessEmpty(to: Storage, partitions: number): Promise<void> {
  const found: string[] = [];
  const records = (await to.records.list("")).length;
  const blobs = (await to.blobs.list()).length;
  if (records > 0) found.push(`${records} records`);
  if (blobs > 0) found.push(`${blobs} blobs`);
  for (let partition = 0; partition < partitions; partition++) {
    const last = await to.log.lastSequence(partition);
    if (last > 0) found.push(`${last} frames in partition ${partition}`);
  }
  if (found.length === 0) return;
  const text = `The target is not empty: ${found.slice(0, 3).join(", ")}.`;
  throw new CaxtonError("INVALID_CONFIG", text);
}

async function copyBlobs({
  from,
  to,
  progress,
}: CopyOptions): Promise<Pick<CopyReport, "blobs" | "blobBytes">> {
  const names = await from.blobs.list();
  let blobBytes = 0;
  for (const [done, sha256] of names.entries()) {
    // This read checks the content against its hash. The target checks the content when the blob is read from there.
    const content = await from.blobs.get(sha256);
    if (content === undefined) throw changed(`blob ${sha256} is gone`);
    blobBytes += content.length;
    await to.blobs.put(content);
    if ((await to.blobs.get(sha256)) === undefined) throw damaged(`blob ${sha256} is missing`);
    progress?.("blobs", done + 1, names.length);
  }
  return { blobs: names.length, blobBytes };
}

async function copyLogs(options: CopyOptions, partitions: number): Promise<LogDigest[]> {
  let done = 0;
  // Partitions are copied concurrently, because NATS servers process the frames of one partition one by one.
  const copies = Array.from({ length: partitions }, async (_, partition) => {
    const digest = await copyLog(options, partition);
    options.progress?.("partitions", ++done, partitions);
    return digest;
  });
  const digests = await Promise.all(copies);
  for (const [partition, { first, frames }] of digests.entries()) {
    const last = await options.from.log.lastSequence(partition);
    if (last !== first + frames - 1) throw changed(`partition ${partition} grew to frame ${last}`);
  }
  return digests;
}

async function copyLog({ from, to }: CopyOptions, partition: number): Promise<LogDigest> {
  const hash = createHash("sha256");
  let first = 1;
  let frames = 0;
  let bytes = 0;
  const window = new AppendWindow(to);
  for await (const { sequence, frame } of from.log.scan(partition, 1)) {
    if (frames === 0) {
      first = sequence;
      await to.log.setFirstSequence(partition, first);
    }
    frames++;
    bytes += frame.length;
    addTo(hash, frame);
    await window.add(partition, sequence, frame);
  }
  await window.written();
  return { first, frames, bytes, sha256: hash.digest("hex") };
}

async function copyRecords(to: Storage, records: readonly StoredRecord[]): Promise<void> {
  for (const { key, value } of records) {
    const written = await to.records.put(key, value, 0);
    if (written.kind !== "written") throw damaged(`record ${key} already exists`);
  }
}

async function verifyLogs(to: Storage, logs: readonly LogDigest[]): Promise<void> {
  for (const [partition, expected] of logs.entries()) {
    const hash = createHash("sha256");
    let next = expected.first;
    for await (const { sequence, frame } of to.log.scan(partition, 1)) {
      if (sequence !== next++)
        throw damaged(`frame ${sequence} of partition ${partition} is out of order`);
      addTo(hash, frame);
    }
    if (next !== expected.first + expected.frames || hash.digest("hex") !== expected.sha256) {
      throw damaged(`partition ${partition} differs from the source`);
    }
  }
}

async function verifyRecords(
  storage: Storage,
  expected: readonly StoredRecord[],
  otherwise: string,
): Promise<void> {
  const found = await storage.records.list("");
  const same =
    found.length === expected.length &&
    found.every(
      ({ key, value }, i) =>
        key === expected[i]!.key && Buffer.compare(value, expected[i]!.value) === 0,
    );
  if (!same) throw new CaxtonError("STORAGE_FAILED", `${otherwise}: its records differ.`);
}

/**
 * Adds a frame to the hash, after its length. So two logs with the same bytes but other frame boundaries have different
 * digests.
 */
function addTo(hash: Hash, frame: Uint8Array): void {
  hash.update(`${frame.length}:`).update(frame);
}

function changed(what: string): CaxtonError {
  return new CaxtonError("STORAGE_FAILED", `The source changed during the copy: ${what}.`);
}

function damaged(what: string): CaxtonError {
  return new CaxtonError("STORAGE_FAILED", `The copy is wrong: ${what}.`);
}
