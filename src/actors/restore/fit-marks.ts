/**
 * Gives a cut the tombstones of all its deletions. Without them, the restored server would show the past of erased actors.
 *
 * The records of its time may lack some: changes of the records wait in memory while the archive is down. If the node stops, only
 * the next base has them, whereas the frames keep their times.
 */
import { markIdOf, marksIn, setMark } from "../history/deletion-marks.ts";
import { type LoggedDeletion, withDeletion } from "../history/logged-deletions.ts";
import { sequenceOf } from "../partition/state/turn-index.ts";
import type { RecordValues } from "./fit-records.ts";

/** Adds the tombstones of other listings that are within the cut. The frames of their deletions may be older than the cut's starts. */
export function addListedMarks(
  records: Map<string, Uint8Array>,
  listings: readonly RecordValues[],
  ends: readonly number[],
): void {
  const marks = marksIn(records);
  for (const [id, { atMs, positions, isRepeat }] of listings.flatMap((each) => [
    ...marksIn(each),
  ])) {
    const known = marks.get(id);
    const places = Object.entries(positions).map(([key, at]) => [Number(key), at] as const);
    const isInCut = places.every(([partition, at]) => sequenceOf(at) <= ends[partition]!);
    const isNewer = places.some(([partition, at]) => at > (known?.positions[partition] ?? 0));
    if (!isInCut || !isNewer) continue;
    const mark = { atMs, positions, isRepeat, pending: known?.pending };
    marks.set(id, mark);
    setMark(records, id, mark);
  }
}

/** Adds the tombstones of erasures in the cut's frames. No listing has the first of two erasures that followed each other in an outage. */
export function addLoggedMarks(
  records: Map<string, Uint8Array>,
  deletions: readonly LoggedDeletion[],
): void {
  const marks = marksIn(records);
  for (const deletion of deletions.filter(({ erases }) => erases)) {
    const id = markIdOf(deletion.name);
    const known = marks.get(id);
    if ((known?.positions[deletion.partition] ?? 0) >= deletion.position) continue;
    const mark = withDeletion(known, deletion);
    marks.set(id, mark);
    setMark(records, id, mark);
  }
}
