/** Reads what the archive knows about revocations and erasures after the restore time, so that a restore does not undo them silently. */
import { asBuffer } from "../../base/bytes.ts";
import { minOf } from "../../base/collections/long-lists.ts";
import { readFrameHeader } from "../../storage/frame-codec.ts";
import type { Archive } from "../archive/archive.ts";
import { ArchiveReader } from "../archive/archive-reader.ts";
import { TimelineIndex } from "../archive/timeline-index.ts";
import {
  type Tombstone,
  deletionsInFrame,
  isKeptId,
  tombstoneIdOf,
  tombstonesIn,
} from "../../actors/log/index.ts";
import { sequenceOf } from "../../actors/partition/index.ts";
import { listedIds } from "./later-erasures.ts";
import type { SpannedTimeline } from "./choose-timeline.ts";
import type { RecordValues } from "./fit-records.ts";
import { undefinedIfDamaged } from "./partition-ends.ts";

const YEAR_MS = 365 * 86_400_000;

interface TimelineRecords {
  readonly first: RecordValues | undefined;
  readonly newest: RecordValues;
}

export interface LaterChanges {
  /** The newest records of each timeline. For a timeline that does not contain the restored state, also its oldest records, to show what it changed. */
  readonly records: readonly TimelineRecords[];
  /** Escaped addresses of the actors, and names of the agents, that were erased later. Sorted. */
  readonly erased: readonly string[];
  /** Number of further erasures, whose names are unknown. */
  readonly unnamed: number;
  /** Time after which changes are unreadable, because of corruption or a missing key. Undefined if all are known. */
  readonly unknownAfterMs: number | undefined;
}

export interface RestoredMoment {
  readonly timeline: string;
  readonly atMs: number;
  readonly ends: readonly number[];
  readonly tombstones: ReadonlyMap<string, Tombstone>;
  /** Yields the names of the restored actors and agents. Reads all restored frames again. */
  names(): AsyncIterable<Iterable<string>>;
}

export async function readLaterChanges(
  archive: Archive,
  timelines: readonly SpannedTimeline[],
  moment: RestoredMoment,
  progress: (erasures: number) => void,
): Promise<LaterChanges> {
  const records: TimelineRecords[] = [];
  /** The erased names, by tombstone id. A value is undefined until the name is found. */
  const names = new Map<string, string | undefined>();
  const knownUntilMs: number[] = [];
  const continuing = continuations(timelines, moment);
  for (const timeline of timelines) {
    const { span, endDamage, createdAtMs } = timeline;
    const index = new TimelineIndex(archive.objects, timeline);
    const hiddenAfter = async (ms = createdAtMs): Promise<void> => {
      // Unreadable data matters only if the timeline got uploads after the restore time. Object names show that even without the key.
      if (Math.max(ms, await index.newestMs()) >= moment.atMs) knownUntilMs.push(ms);
    };
    if (endDamage !== undefined) await hiddenAfter(span?.toMs);
    if (span === undefined) continue;
    const continues = continuing.has(timeline.id);
    const reader = new ArchiveReader(index);
    const endMs = Math.max(moment.atMs, span.toMs);
    // Asks for a time far ahead to get the newest records. They may be newer than `span.toMs`, which is limited by the partition that lags most.
    const newest = await recordsIfIntact(reader, endMs + YEAR_MS);
    const intact = newest ? undefined : await newestIntactRecords(reader, moment.atMs, endMs);
    if (newest === undefined) await hiddenAfter(intact?.atMs);
    const listing = newest ?? intact?.records;
    if (listing === undefined) continue;
    const first = continues ? undefined : ((await recordsIfIntact(reader, 0)) ?? listing);
    records.push({ first, newest: listing });
    const forkMs = firstForkMs(timelines, timeline);
    for (const [id, partition, frameNo] of laterTombstones(listing, moment, continues, forkMs)) {
      progress(names.size);
      names.set(id, names.get(id) ?? (await erasedIn(reader, partition, frameNo, id)));
    }
  }
  await addRestoredNames(names, moment);
  const erased = [...names.values()].filter((name) => name !== undefined).sort();
  const unknownAfterMs =
    knownUntilMs.length === 0 ? undefined : Math.max(moment.atMs, minOf(knownUntilMs));
  return { records, erased, unnamed: names.size - erased.length, unknownAfterMs };
}

/**
 * Finds the erased names that the log could not supply. A tombstone stores only a hash, so this hashes all names in the restored data. Misses actors that
 * occur only as receivers of messages in an outbox or a NATS stream.
 */
async function addRestoredNames(
  names: Map<string, string | undefined>,
  moment: RestoredMoment,
): Promise<void> {
  const unnamed = new Set([...names.keys()].filter((id) => names.get(id) === undefined));
  if (unnamed.size === 0) return;
  for await (const restored of moment.names()) {
    for (const name of restored) {
      const id = tombstoneIdOf(name);
      if (unnamed.delete(id)) names.set(id, name);
      if (unnamed.size === 0) return;
    }
  }
}

/** Returns the ids of the timelines that contain the restored state: its own, and descendants that branched off at or after it. */
function continuations(
  timelines: readonly SpannedTimeline[],
  { timeline, atMs }: RestoredMoment,
): Set<string> {
  const ids = new Set([timeline]);
  for (const { id, parent, span } of timelines) {
    if (span && parent && ids.has(parent.timeline) && parent.atMs >= atMs) ids.add(id);
  }
  return ids;
}

/** Returns the earliest time to which the timeline or one of its ancestors was restored. Infinity if none is known. */
function firstForkMs(timelines: readonly SpannedTimeline[], timeline?: SpannedTimeline): number {
  if (timeline?.parent === undefined) return Infinity;
  const { atMs, timeline: parentId } = timeline.parent;
  const parent = timelines.find(({ id }) => id === parentId);
  return Math.min(atMs, firstForkMs(timelines, parent));
}

/** Yields where each later erasure was logged. Frame numbers are comparable only if the timeline `continues` the restored logs. Heirs continue the numbers of their old partition. */
function* laterTombstones(
  records: RecordValues,
  { ends, atMs, tombstones }: RestoredMoment,
  continues: boolean,
  forkMs: number,
): Generator<[id: string, partition: number, frameNo: number]> {
  const listed = listedIds(records);
  for (const [id, tombstone] of tombstonesIn(records)) {
    // Skips an erasure that this timeline only repeated after its own restore, if the data being restored includes the original erasure.
    // If that data has an actor at the same address, the actor was created after the erasure, and must be kept.
    const hasFirst = (tombstones.get(id)?.atMs ?? 0) > forkMs;
    if (!continues && hasFirst && (tombstone.isRepeat === true || listed.has(id))) continue;
    const later = Object.entries(tombstone.positions).find(([partition, position]) =>
      continues
        ? sequenceOf(position) > ends[Number(partition) % ends.length]!
        : tombstone.atMs > atMs,
    );
    if (later !== undefined && !isKeptId(id)) yield [id, Number(later[0]), sequenceOf(later[1])];
  }
}

/** Returns an erased name from the log entry that its tombstone points to. The tombstone stores only a hash. */
async function erasedIn(
  { log }: ArchiveReader,
  partition: number,
  frameNo: number,
  id: string,
): Promise<string | undefined> {
  try {
    for await (const record of log.scan(partition, frameNo)) {
      const frame = asBuffer(record.frame);
      const deletions = deletionsInFrame(frame, readFrameHeader(frame));
      return deletions.find(({ name }) => tombstoneIdOf(name) === id)?.name;
    }
  } catch (error) {
    undefinedIfDamaged(error);
  }
  return undefined;
}

export function recordsIfIntact(
  reader: ArchiveReader,
  atMs: number,
): Promise<RecordValues | undefined> {
  return reader.records(atMs).catch(undefinedIfDamaged);
}

/** Binary-searches a range for the latest time at which the records are readable. */
export async function newestIntactRecords(
  reader: ArchiveReader,
  fromMs: number,
  toMs: number,
): Promise<{ atMs: number; records: RecordValues } | undefined> {
  let found;
  for (
    let [low, high, atMs] = [fromMs, toMs, toMs];
    low <= high;
    atMs = Math.floor((low + high) / 2)
  ) {
    const records = await recordsIfIntact(reader, atMs);
    if (records === undefined) high = atMs - 1;
    else [found, low] = [{ atMs, records }, atMs + 1];
  }
  return found;
}
