/** Finds the copy of the NATS streams that fits a cut of an archive. See ../archive/upload/streams-watch.ts. */
import { CaxtonError } from "../../base/errors.ts";
import type { ArchiveReader } from "../archive/archive-reader.ts";
import type { ArchivedCopy, ListedBase } from "../archive/layout.ts";
import type { WaitingChunk, WaitingMessages, WaitingRange } from "../contract/waiting-messages.ts";
import { isoTime } from "./choose-timeline.ts";
import type { Cut } from "./find-cut.ts";
import { missing } from "./partition-ends.ts";

/**
 * Time after a base within which its writer has made a copy. If there is none later, the writer makes none: it has no streams, or
 * is of an earlier release. An older copy would then repeat messages that were delivered long ago.
 */
const FIRST_COPY_MS = 600_000;

export interface ArchivedStreams extends Pick<WaitingMessages, "read"> {
  readonly copy: ArchivedCopy;
}

/** Returns undefined if the archive has no copy for the cut. Rejects with RESTORE_TIME_UNAVAILABLE if that would lose messages. */
export async function findStreams(
  reader: ArchiveReader,
  { partitions, reachedMs }: Cut,
): Promise<ArchivedStreams | undefined> {
  const bases = await reader.recordBases();
  const newest = Math.max(
    0,
    bases.findLastIndex(({ timeMs }) => timeMs <= reachedMs),
  );
  // The cut must have all that was accepted before the copy. Clocks can't tell that, because those of the nodes differ.
  const fits = ({ atMs, ends }: ArchivedCopy): boolean =>
    atMs <= reachedMs && ends.every((end, each) => end <= partitions[each]!.end.frameNo);
  let later: ArchivedCopy | undefined;
  for (const base of bases.slice(0, newest + 1).reverse()) {
    let found: ArchivedStreams | undefined;
    let next: ArchivedCopy | undefined;
    for await (const { copy, generation = 0 } of reader.recordChanges(base, reachedMs)) {
      if (copy === undefined) continue;
      const from = bases.findLastIndex(({ atMs }) => atMs <= generation);
      const hasExpired = from < 0 && copy.ranges.length > 0;
      if (hasExpired) continue;
      if (!fits(copy)) {
        next = copy;
        break;
      }
      const holders = bases.slice(Math.max(0, from), bases.indexOf(base) + 1);
      found = { copy, read: (range) => chunksOf(reader, holders, generation, range) };
    }
    if (found !== undefined) return found;
    later = next ?? later;
    if (next === undefined && reachedMs > base.atMs + FIRST_COPY_MS) break;
  }
  if (later === undefined || later.ranges.length === 0) return undefined;
  const text = `The archive has the messages that wait in the streams of NATS only from ${isoTime(later.atMs)} on.`;
  throw new CaxtonError("RESTORE_TIME_UNAVAILABLE", text);
}

async function* chunksOf(
  reader: ArchiveReader,
  bases: readonly ListedBase[],
  ofGeneration: number,
  { stream, first, last }: Pick<WaitingRange, "stream" | "first" | "last">,
): AsyncGenerator<WaitingChunk> {
  let next = first;
  for (const base of bases) {
    for await (const { chunk, generation } of reader.recordChanges(base, Infinity)) {
      if (chunk?.stream !== stream || generation !== ofGeneration) continue;
      // A batch that failed may have arrived, so chunks can repeat.
      if (chunk.first > next || chunk.last < next) continue;
      const end = Math.min(chunk.last, last);
      const messages = chunk.messages.filter(([seq]) => seq >= next && seq <= end);
      yield { stream, first: next, last: end, messages };
      if (end === last) return;
      next = end + 1;
    }
  }
  throw missing(`The copy of message ${next} in the stream of ${stream}`);
}
