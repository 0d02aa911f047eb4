/**
 * The names and JSON metadata (heads) of an archive's objects. ../index.ts defines the terms. See also docs/internals/storage-format.md.
 */
import type { StreamsCopy, WaitingChunk } from "../../actors/contract/index.ts";

export const SERVER_OBJECT = "server";
export const TIMELINES_FOLDER = "timelines";
/** Holds the files that a FolderBucket is still writing. Their names begin with a zero-padded timestamp. */
export const PARTIAL_FOLDER = "partial";
/** The changes of the records are archived like the log of one more partition, with this number. */
export const RECORDS_TRACK = -1;
export const BLOB_BLOCK_BYTES = 256 * 1024;

export interface ServerHead {
  readonly incarnation: number;
  readonly partitions: number;
}

/** The point in time from which a server was restored. */
export interface TimelineParent {
  readonly timeline: string;
  readonly atMs: number;
  /** Number of the last restored frame of each partition. */
  readonly cut: readonly number[];
  /** Set if the server was not restored, but has left that timeline because it got more partitions. */
  readonly isEnd?: true;
}

export interface Timeline extends ServerHead {
  /** Ids sort by their time of creation. */
  readonly id: string;
  readonly createdAtMs: number;
  readonly parent?: TimelineParent | undefined;
}

export interface ClaimHead {
  readonly number: number;
  /** Number of the first claim since the archive was last empty. A writer that finds a different value knows that its uploads were deleted. */
  readonly firstNumber: number;
  readonly token: string;
  /** The writer's `backup.keepMs`. Servers on other timelines use this value when they expire this timeline. */
  readonly keepMs: number;
}

/** Consecutive frames of one partition, or of the records, that are stored in one block of an object. */
export interface FrameRun {
  readonly track: number;
  readonly first: number;
  readonly last: number;
}

export interface TrackEnd {
  /** Number of the newest archived frame. */
  readonly frameNo: number;
  /** CRC-32 of that frame. */
  readonly crc: number;
  /** Everything that became durable in this partition, or in the records, before this time is archived. */
  readonly untilMs: number;
  /** For the records only: the newest check that found the NATS streams unchanged since their last archived copy. */
  readonly observation?: StreamsObservation | undefined;
}

/** The last sequence numbers of the NATS streams at `begunMs`. If an archived copy has the same numbers, it still had every message at that time. */
export type StreamsObservation = Pick<StreamsCopy, "begunMs" | "lastSequences">;

export interface BatchHead {
  /** `runs[i]` says which frames block `i` holds. */
  readonly runs: readonly FrameRun[];
  /** How far each partition of the writing node, and the records, are archived. Includes those without frames in this batch. */
  readonly ends: readonly (readonly [track: number, end: TrackEnd])[];
}

/** A full backup of one partition, or of the records. These fields are encoded in the object name, so listing a folder shows them. */
export interface Base {
  readonly track: number;
  /** Time at which the upload began. Frames after `upTo` are in incremental uploads (batches) with later timestamps. */
  readonly atMs: number;
  /** Time of the checkpoint, or of the records, that this backup holds. */
  readonly timeMs: number;
  /** Number of the newest frame that the checkpoint includes. For the records: the highest id of a revision. */
  readonly stateNo: number;
  /** The first and the last frame that this backup contains. */
  readonly floor: number;
  readonly upTo: number;
  /** If frames before `floor` may be missing: the last frame and the time before that gap. Otherwise 0. */
  readonly gapFrameNo: number;
  readonly gapMs: number;
  /** Hash of the checkpoint. Undefined for the empty state, and for the records. */
  readonly sha256: string | undefined;
}

export type Gap = Pick<Base, "gapFrameNo" | "gapMs">;

export interface ListedBase extends Base {
  readonly name: string;
  /** False for a `.begun` object. An upload writes that object first, so that expiry can find the blobs if the upload is interrupted. */
  readonly isComplete: boolean;
}

export interface BaseHead {
  readonly blobs: readonly string[];
  /** CRC-32 of the frame `upTo`. */
  readonly crc: number;
  /** The backup's frames are split over several objects. Lists the last frame number of each. */
  readonly parts: readonly number[];
  /** The stored JSON of each agent revision, by revision id. Only a full backup of the records has this field, not that of a partition. */
  readonly revisions?: Readonly<Record<number, string>>;
}

export interface ListedBatch {
  readonly name: string;
  readonly atMs: number;
  readonly writer: string;
}

const BASE_FIELDS = ["timeMs", "stateNo", "floor", "upTo", "gapFrameNo", "gapMs"] as const;
const BASE_FILE = String.raw`\d{14}(-\d+){6}-([0-9a-f]{64}|none)(\.begun)?`;
const BATCH_FILE = String.raw`(\d{14})-([0-9a-f]{16})`;
const BASE_NAME = new RegExp(`^${BASE_FILE}$`);
const BATCH_NAME = new RegExp(`^${BATCH_FILE}$`);
const TIMELINE_ID = String.raw`\d{8}T\d{6}-[0-9a-f]{6}`;
const LISTED_NAMES = [
  `${TIMELINES_FOLDER}/${TIMELINE_ID}`,
  String.raw`${PARTIAL_FOLDER}/\d{14}-[0-9a-f-]{36}`,
  String.raw`${TIMELINE_ID}/claims/\d{14}`,
  String.raw`${TIMELINE_ID}/log/\d{4}-\d\d-\d\dT\d\d(/${BATCH_FILE})?`,
  String.raw`${TIMELINE_ID}/bases/(records|\d+)/${BASE_FILE}`,
  String.raw`${TIMELINE_ID}/base-frames/(records|\d+)/\d{14}-\d+`,
  `${TIMELINE_ID}/blobs/[0-9a-f]{64}-[0-9a-f]{16}`,
];
const LISTED_NAME = new RegExp(`^(${LISTED_NAMES.join("|")})$`);

/** Whether a full name is that of an archive object or an hour's log folder, and not of a file or folder marker that another program has made. */
export function isArchiveName(name: string): boolean {
  return LISTED_NAME.test(name);
}

export function secondOfTimeline(id: string): number {
  return Date.parse(id.replace(/^(.{4})(..)(..T..)(..)(..).*/, "$1-$2-$3:$4:$5Z"));
}

/** Zero-pads a number, so that names sort in numeric order. */
export function stamp(number: number): string {
  return String(Math.floor(number)).padStart(14, "0");
}

/** Returns a name such as 2026-03-01T14. */
export function hourOf(atMs: number): string {
  return new Date(atMs).toISOString().slice(0, 13);
}

function trackName(track: number): string {
  return track === RECORDS_TRACK ? "records" : String(track);
}

export function baseFolder(track: number): string {
  return `bases/${trackName(track)}`;
}

export function baseName(base: Base, isComplete: boolean): string {
  const fields = BASE_FIELDS.map((field) => Math.ceil(base[field]));
  const name = [stamp(base.atMs), ...fields, base.sha256 ?? "none"].join("-");
  return `${baseFolder(base.track)}/${name}${isComplete ? "" : ".begun"}`;
}

export function parseBase(track: number, file: string): ListedBase | undefined {
  const [, , hash, begun] = BASE_NAME.exec(file) ?? [];
  if (hash === undefined) return undefined;
  const [atMs, ...numbers] = file.split("-").map(Number);
  const fields = Object.fromEntries(BASE_FIELDS.map((field, i) => [field, numbers[i]]));
  return {
    ...(fields as Record<(typeof BASE_FIELDS)[number], number>),
    track,
    atMs: atMs!,
    sha256: hash === "none" ? undefined : hash,
    name: `${baseFolder(track)}/${file}`,
    isComplete: begun === undefined,
  };
}

export function basePartsFolder(track: number): string {
  return `base-frames/${trackName(track)}`;
}

export function basePartName({ track, atMs }: Base, part: number): string {
  return `${basePartsFolder(track)}/${stamp(atMs)}-${part}`;
}

export function batchName(atMs: number, writer: string): string {
  return `log/${hourOf(atMs)}/${stamp(atMs)}-${writer}`;
}

export function parseBatch(hour: string, file: string): ListedBatch | undefined {
  const [, atMs, writer] = BATCH_NAME.exec(file) ?? [];
  if (writer === undefined) return undefined;
  return { name: `log/${hour}/${file}`, atMs: Number(atMs), writer };
}

/** The name includes the key id, so that a blob is stored again after a key rotation. */
export function blobName(sha256: string, keyId: string): string {
  return `blobs/${sha256}-${keyId}`;
}

export function framesIn(block: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at < block.length; at += 4 + frames.at(-1)!.length) {
    frames.push(block.subarray(at + 4, at + 4 + block.readUInt32LE(at)));
  }
  return frames;
}

/** One archived frame of record changes, as JSON. A value is in base64, or null if the record was deleted. */
export interface RecordChanges {
  /** The changes were made after this time. 0 in the frames of a full backup, and in those with NATS messages. */
  readonly afterMs: number;
  readonly values: readonly (readonly [key: string, value: string | null])[];
  /** Messages copied from a NATS stream. A frame with `chunk` or `copy` has no `values`. */
  readonly chunk?: WaitingChunk;
  readonly copy?: ArchivedCopy;
  /** Id shared by a `copy` and its chunks. It is also a timestamp: the chunks are stored after the newest full backup with `atMs <= edition`. */
  readonly edition?: number;
  /** Says until when the previous copy of the NATS streams was complete. In a full backup, it is the value left by the previous uploading node. */
  readonly observation?: StreamsObservation | undefined;
}

export interface ArchivedCopy extends StreamsCopy {
  /** The time, and each partition's newest frame number (`ends`), as of just after the copy's chunks were read. */
  readonly atMs: number;
  readonly ends: readonly number[];
  /** The writer's `backup.intervalMs`. */
  readonly intervalMs: number;
}
