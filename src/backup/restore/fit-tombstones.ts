/**
 * Reconciles the tombstones with the log ends of a cut. A missing tombstone would expose the history of an erased
 * actor, and a tombstone from after the cut would hide the history of a live actor.
 *
 * A cluster lists its records after the cut. Archived record changes may be timestamped too early (see
 * ../archive/upload/record-watch.ts) or too late: they wait in memory while the archive is down, and if the node stops,
 * only the next base has them.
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
 * Updates the tombstones in `records` from `listings` (the records at other times) and from the erasures in the frames.
 * Both are needed: an erasure may be older than the restored frames, and if two erasures followed each other during an
 * outage, no listing has the first.
 *
 * A tombstone from after the cut may have replaced an earlier one, or may complete an agent's removal from before the
 * cut. So it is kept although it hides too much, unless `dropsLater` requests the records as of the cut.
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

/** Clamps the positions to the log ends, because the server writes different frames from there on. */
function withinLogs(tombstone: Tombstone, ends: readonly number[]): Tombstone {
  const positions = { ...tombstone.positions };
  for (const [partition, end] of ends.entries()) {
    if (sequenceOf(positions[partition] ?? 0) > end) positions[partition] = logPosition(end + 1, 0);
  }
  return { ...tombstone, positions };
}

/** Returns, for each log entry of the deletion, whether it comes after the cut. */
function areBeyond({ positions }: Tombstone, ends: readonly number[]): boolean[] {
  return Object.entries(positions).map(([key, at]) => sequenceOf(at) > ends[Number(key)]!);
}
