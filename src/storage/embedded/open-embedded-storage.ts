/**
 * Opens a data directory, or creates one. All checks that can refuse the directory run before anything in it is
 * changed.
 */
import { statfs } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { CaxtonError, invalidConfig } from "../../base/errors.ts";
import type { Storage, StorageSpace } from "../port.ts";
import { EmbeddedBlobs, removeUnfinishedBlobs } from "./blob-store.ts";
import { COMMIT_ALIGN_BYTES, commitHeadBytes } from "./commit-codec.ts";
import {
  checkFormat,
  countsAsEmpty,
  readCleanMark,
  removeCleanMark,
  writeCleanMark,
  writeFormat,
} from "./data-directory.ts";
import { sectorFlags } from "./direct-io.ts";
import { lockDirectory } from "./directory-lock.ts";
import { EmbeddedLog } from "./embedded-log.ts";
import { directoryError, type FileSystem, ifPresent, nodeFileSystem } from "./file-system.ts";
import { createLogFiles, openLogFiles } from "./log-files.ts";
import { corruptLog, type RecoveredLog, recoverLog } from "./log-recovery.ts";
import { EmbeddedRecords } from "./record-store.ts";
import { SEGMENT_HEADER_BYTES, segmentName } from "./segment-file.ts";
import { SegmentStore } from "./segment-store.ts";
import { SegmentSupply } from "./segment-supply.ts";
import { WriteGate } from "../write-gate.ts";

export interface EmbeddedStorageOptions {
  readonly directory: string;
  /** Maximum disk space for the log. Records and blobs need additional space. */
  readonly sizeBytesMax: number;
  /** Size of a segment. Default: an eighth of `sizeBytesMax`, but at least 2 MiB and at most 64 MiB. */
  readonly segmentBytes?: number;
  /** Called once, when a failed write or sync has stopped all writes. */
  readonly onFailed?: (error: CaxtonError) => void;
  /** Called at named points in the code. Crash tests end the process there. */
  readonly faultPoint?: (name: string) => void;
  readonly fileSystem?: FileSystem;
}

const SEGMENT_BYTES_MAX = 64 * 1024 * 1024;
/** Minimum size of a segment. Large enough for a frame of 1 MiB and part of the next frame. */
const SEGMENT_BYTES_MIN = 2 * 1024 * 1024;
/** Minimum number of segments: one in use, one being prepared and one as the reserve. */
const SEGMENTS_MIN = 3;
/** Names of files that an interrupted creation of the directory may have left. */
const CREATED_BEFORE_FORMAT =
  /^(RESTORING|lock\.db|records\.db(-wal|-shm)?|log(\.tmp)?|blobs|FORMAT\.tmp)$/;

interface Settings {
  readonly files: FileSystem;
  readonly directory: string;
  readonly bytesMax: number;
  readonly segmentBytes: number;
  readonly onFailed: (error: CaxtonError) => void;
  readonly faultPoint: (name: string) => void;
}

export async function openEmbeddedStorage(options: EmbeddedStorageOptions): Promise<Storage> {
  const settings = settingsOf(options);
  const { files, directory } = settings;
  try {
    if (!(await checkFormat(files, directory))) {
      await files.mkdir(directory);
      await files.syncDirectory(dirname(directory));
    }
    return await openLocked(settings, lockDirectory(directory));
  } catch (error) {
    throw error instanceof CaxtonError ? error : directoryError(directory, error);
  }
}

async function openLocked(settings: Settings, unlock: () => void): Promise<Storage> {
  try {
    // Checks the format again: another process may have created the data before this process got the lock.
    const created = !(await checkFormat(settings.files, settings.directory));
    if (created) await createData(settings);
    return await openData(settings, created, unlock);
  } catch (error) {
    unlock();
    throw error;
  }
}

export function segmentBytesOf(sizeBytesMax: number): number {
  const eighth = Math.floor(sizeBytesMax / 8 / COMMIT_ALIGN_BYTES) * COMMIT_ALIGN_BYTES;
  return Math.min(Math.max(eighth, SEGMENT_BYTES_MIN), SEGMENT_BYTES_MAX);
}

function settingsOf(options: EmbeddedStorageOptions): Settings {
  const bytesMax = options.sizeBytesMax;
  const segmentBytes = options.segmentBytes ?? segmentBytesOf(bytesMax);
  if (segmentBytes % COMMIT_ALIGN_BYTES !== 0 || segmentBytes < 8 * COMMIT_ALIGN_BYTES) {
    const text = `segmentBytes must be a multiple of ${COMMIT_ALIGN_BYTES}, at least eight of them.`;
    throw new CaxtonError("INVALID_CONFIG", text);
  }
  if (!(bytesMax >= segmentBytes * SEGMENTS_MIN)) {
    const text = `storage.sizeBytesMax must be at least ${segmentBytes * SEGMENTS_MIN}.`;
    throw new CaxtonError("INVALID_CONFIG", text);
  }
  return {
    files: options.fileSystem ?? nodeFileSystem,
    directory: resolve(options.directory),
    bytesMax,
    segmentBytes,
    onFailed: options.onFailed ?? (() => undefined),
    faultPoint: options.faultPoint ?? (() => undefined),
  };
}

/** Creates the content of a data directory. The file `FORMAT` is written last and marks the directory as complete. */
async function createData({ files, directory, segmentBytes }: Settings): Promise<void> {
  for (const name of await files.list(directory)) {
    if (CREATED_BEFORE_FORMAT.test(name) || countsAsEmpty(name)) continue;
    const message = `${directory} contains "${name}" and is not a data directory`;
    throw invalidConfig({ at: "storage.directory", message, hint: "Use an empty directory." });
  }
  if (!(await files.exists(logDirectory(directory)))) {
    await createLogFiles(files, logDirectory(directory), segmentBytes);
  }
  const missing = corruptLog(`${directory}/FORMAT`, 0, "missing, though the directory holds data");
  const { end, torn } = await recoverLog(files, logDirectory(directory));
  if (end.commit > 0 || torn !== undefined) throw missing;
  const gate = new WriteGate(() => undefined);
  const records = new EmbeddedRecords(recordsPath(directory), gate, () => undefined);
  const used = !records.isEmpty();
  records.close();
  if (used) throw missing;
  await files.mkdir(blobDirectory(directory));
  await files.syncDirectory(directory);
  await writeFormat(files, directory);
}

async function openData(
  settings: Settings,
  created: boolean,
  unlock: () => void,
): Promise<Storage> {
  const { files, directory, bytesMax, segmentBytes, faultPoint } = settings;
  const recovered = await recoverLog(files, logDirectory(directory));
  if (recovered.segments.length === 0) {
    throw corruptLog(logDirectory(directory), 0, "the log has no segment");
  }
  const clean = created || (await wasStoppedCleanly(files, directory, recovered));
  for (const path of [recordsPath(directory), blobDirectory(directory)]) {
    if (!(await files.exists(path))) throw corruptLog(path, 0, "missing");
  }
  const gate = new WriteGate(settings.onFailed);
  const records = new EmbeddedRecords(recordsPath(directory), gate, faultPoint);
  try {
    // Removes the mark of the clean stop. This is the first change of the directory, after all checks.
    if (clean) await removeCleanMark(files, directory);
    await removeUnfinishedBlobs(files, blobDirectory(directory));
    const segmentPath = `${logDirectory(directory)}/${segmentName(recovered.end.segment)}`;
    const flags = await sectorFlags(files, segmentPath);
    const logFiles = await openLogFiles(files, logDirectory(directory), recovered, flags);
    const supply = new SegmentSupply(
      { files, directory: logDirectory(directory), segmentBytes, bytesMax, flags, gate },
      logFiles,
    );
    supply.prepare();
    const segments = new SegmentStore(files, logDirectory(directory), supply, logFiles.segments);
    const { index, end, torn } = recovered;
    const frameBytesMax = frameBytesMaxOf(segmentBytes);
    const limits = { bytesMax, frameBytesMax };
    const log = new EmbeddedLog({ files, index, segments, end, ...limits, faultPoint, gate });
    const blobs = new EmbeddedBlobs(files, blobDirectory(directory), gate);
    const close = async (): Promise<void> => {
      gate.close();
      try {
        await blobs.close();
        const logEnd = await log.close();
        if (!gate.failed) await writeCleanMark(files, directory, logEnd);
      } finally {
        records.close();
        unlock();
      }
    };
    let closing: Promise<void> | undefined;
    return {
      engine: "embedded",
      durability: { profile: "durable", isVerified: true },
      log,
      records,
      blobs,
      opening: { clean, created, tornBytesCut: torn === undefined ? 0 : torn.to - torn.from },
      scrubber: {
        begin: () => Promise.resolve(0),
        isTrimmed: (partition, sequence) => Promise.resolve(index.first(partition) > sequence),
        finish: () => log.scrub().then(() => records.scrub()),
      },
      incompleteCopies: () => Promise.resolve([]),
      bytesFree: () => bytesFreeIn(directory),
      space: () => measure(settings, log.usage().bytes, blobs.bytes()),
      freeReusable: () => supply.freeReusable(),
      close: () => (closing ??= close()),
    };
  } catch (error) {
    records.close();
    throw error;
  }
}

/**
 * Compares the end of the log with the one that was recorded at a clean stop. Throws if they differ. So a damaged last
 * commit is not mistaken for a torn write after a clean stop.
 */
async function wasStoppedCleanly(
  files: FileSystem,
  directory: string,
  { end, torn }: RecoveredLog,
): Promise<boolean> {
  const mark = await readCleanMark(files, directory);
  if (mark === undefined) return false;
  if (torn === undefined && mark.commit === end.commit && mark.crc === end.crc) return true;
  const path = `${logDirectory(directory)}/${segmentName(torn?.segment ?? end.segment)}`;
  const what = `the server stopped at commit ${mark.commit}, the log ends at ${end.commit}`;
  throw corruptLog(path, torn?.from ?? end.position, what);
}

async function bytesFreeIn(directory: string): Promise<number> {
  const { bavail, bsize } = await statfs(directory);
  return bavail * bsize;
}

async function measure(
  { files, directory }: Settings,
  logBytes: number,
  blobBytes: number,
): Promise<StorageSpace> {
  let bytes = logBytes + blobBytes;
  for (const path of [recordsPath(directory), `${recordsPath(directory)}-wal`]) {
    bytes += (await ifPresent(files.sizeOf(path))) ?? 0;
  }
  return { bytes, bytesFree: await bytesFreeIn(directory), boundBy: "disk" };
}

function frameBytesMaxOf(segmentBytes: number): number {
  return segmentBytes - SEGMENT_HEADER_BYTES - commitHeadBytes(1);
}

const logDirectory = (directory: string): string => `${directory}/log`;
const blobDirectory = (directory: string): string => `${directory}/blobs`;
const recordsPath = (directory: string): string => `${directory}/records.db`;
