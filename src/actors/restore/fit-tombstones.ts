/**
 * Gives a cut the tombstones of all its deletions. Without them, the restored server would show the past of erased actors.
 *
 * The records of its time may lack some: changes of the records wait in memory while the archive is down. If the node stops, only
 * the next base has them, whereas the frames keep their times.
 */
import { type DeletionMark, marksIn, replaceTombstones } from "../history/deletion-marks.ts";
import { type LoggedErasures, withErasure } from "../history/logged-deletions.ts";
import { sequenceOf } from "../partition/state/turn-index.ts";
import type { RecordValues } from "./fit-records.ts";

/**
 * Both sources are needed. An erasure may be older than the cut's frames, and no listing has the first of two erasures that
 * followed each other in an outage.
 */
export function addTombstones(
  records: Map<string, Uint8Array>,
  listings: readonly RecordValues[],
  logged: readonly LoggedErasures[],
  ends: readonly number[],
): void {
  const tombstones = marksIn(records);
  const lacks = (id: string, partition: number, position: number): boolean =>
    position > (tombstones.get(id)?.positions[partition] ?? 0);
  for (const [id, listed] of listings.flatMap((each) => [...marksIn(each)])) {
    const { atMs, positions, isRepeat } = listed;
    const isNewer = Object.entries(positions).some(([key, at]) => lacks(id, Number(key), at));
    if (isNewer && !areBeyond(listed, ends).includes(true))
      tombstones.set(id, { atMs, positions, isRepeat, pending: tombstones.get(id)?.pending });
  }
  for (const [id, erasure] of logged.flatMap(({ newest }) => [...newest])) {
    if (lacks(id, erasure.partition, erasure.position))
      tombstones.set(id, withErasure(tombstones.get(id), erasure));
  }
  replaceTombstones(records, tombstones);
}

/**
 * For archived records, whose changes may have too early a time (see ../archive/upload/record-watch.ts). The tombstone of a later
 * erasure would hide the past of an actor that is alive in the cut.
 */
export function withoutLaterTombstones(
  listing: RecordValues,
  ends: readonly number[],
): RecordValues {
  const kept = [...marksIn(listing)].filter(([, tombstone]) => {
    const beyond = areBeyond(tombstone, ends);
    return beyond.length === 0 || beyond.includes(false);
  });
  const records = new Map(listing);
  replaceTombstones(records, new Map(kept));
  return records;
}

/** Returns for each entry of the deletion whether it follows the cut. */
function areBeyond({ positions }: DeletionMark, ends: readonly number[]): boolean[] {
  return Object.entries(positions).map(([key, at]) => sequenceOf(at) > ends[Number(key)]!);
}
