/**
 * Makes the tombstones fit the ends of the logs. A missing one would show the past of an erased actor. That of a later erasure would
 * hide the past of an actor that is alive.
 *
 * A cluster lists its records after the cut. Archived changes may have too early a time (see ../archive/upload/record-watch.ts), or too
 * late a one: they wait in memory while the archive is down, and if the node stops, only the next base has them.
 */
import {
  type Tombstone,
  type LoggedErasures,
  tombstonesIn,
  replaceTombstones,
  withErasure,
} from "../../actors/log/index.ts";
import { logPosition, sequenceOf } from "../../actors/partition/index.ts";
import type { RecordValues } from "./fit-records.ts";

/**
 * `listings` are the records of other times. They and the frames are both needed. An erasure may be older than the cut's frames, and
 * no listing has the first of two erasures that followed each other in an outage.
 *
 * The tombstone of a later erasure may have replaced that of an earlier one, or complete the removal of an agent before the cut. So
 * it is kept although it hides too much, unless `dropsLater` says that the records should be those of the cut's own time.
 */
export function fitTombstones(
  records: Map<string, Uint8Array>,
  listings: readonly RecordValues[],
  logged: readonly LoggedErasures[],
  ends: readonly number[],
  dropsLater = false,
): void {
  const tombstones = new Map<string, Tombstone>();
  for (const [id, tombstone] of tombstonesIn(records)) {
    const beyond = areBeyond(tombstone, ends);
    const isLater = beyond.length > 0 && !beyond.includes(false);
    if (!isLater || !dropsLater) tombstones.set(id, withinLogs(tombstone, ends));
  }
  for (const [id, listed] of listings.flatMap((each) => [...tombstonesIn(each)])) {
    const { atMs, positions, isRepeat } = listed;
    const known = tombstones.get(id);
    const isNewer = Object.entries(positions).some(
      ([key, at]) => at > (known?.positions[Number(key)] ?? 0),
    );
    if (isNewer && !areBeyond(listed, ends).includes(true))
      tombstones.set(id, { atMs, positions, isRepeat, pending: known?.pending });
  }
  for (const [id, erasure] of logged.flatMap(({ newest }) => [...newest])) {
    tombstones.set(id, withErasure(tombstones.get(id), erasure));
  }
  replaceTombstones(records, tombstones);
}

/** Moves positions back to the ends of the logs, because the server writes other frames after them. */
function withinLogs(tombstone: Tombstone, ends: readonly number[]): Tombstone {
  const positions = { ...tombstone.positions };
  for (const [partition, end] of ends.entries()) {
    if (sequenceOf(positions[partition] ?? 0) > end) positions[partition] = logPosition(end + 1, 0);
  }
  return { ...tombstone, positions };
}

/** Returns for each entry of the deletion whether it follows the cut. */
function areBeyond({ positions }: Tombstone, ends: readonly number[]): boolean[] {
  return Object.entries(positions).map(([key, at]) => sequenceOf(at) > ends[Number(key)]!);
}
