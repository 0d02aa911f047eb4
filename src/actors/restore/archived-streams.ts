/** Finds the copy of the NATS streams that fits a cut of an archive. See ../archive/upload/streams-watch.ts. */
import { CaxtonError } from "../../base/errors.ts";
import type { ArchiveReader } from "../archive/archive-reader.ts";
import type { ArchivedCopy, ListedBase } from "../archive/layout.ts";
import type { WaitingChunk, WaitingMessages, WaitingRange } from "../contract/waiting-messages.ts";
import { isoTime } from "./choose-timeline.ts";
import type { Cut } from "./find-cut.ts";
import { missing, undefinedIfDamaged } from "./partition-ends.ts";

type Reader = Pick<ArchiveReader, "recordBases" | "recordChanges">;

export interface ArchivedStreams extends Pick<WaitingMessages, "read"> {
  readonly copy: ArchivedCopy;
}

/** The copies that follow one base. */
interface Copies {
  /** False if the base's writer makes no copies: it has no streams, or is of an earlier release. */
  isCopying: boolean;
  /** The newest copy that fits the cut. */
  found?: ArchivedStreams | undefined;
  /** The first copy after the cut. */
  later?: ArchivedCopy;
}

/**
 * Returns undefined if the archive has no copy for the cut. Rejects with RESTORE_TIME_UNAVAILABLE if messages may be missing
 * without one, unless `mayLack`.
 */
export async function findStreams(
  reader: Reader,
  cut: Cut,
  mayLack: boolean,
): Promise<ArchivedStreams | undefined> {
  const bases = await reader.recordBases();
  const count = bases.findLastIndex(({ timeMs }) => timeMs <= cut.reachedMs) + 1 || 1;
  let copies: Copies | undefined = await copiesAfter(reader, bases.slice(0, count), cut);
  if (!copies.isCopying) return undefined;
  let later: ArchivedCopy | undefined;
  for (let end = count - 1; copies?.isCopying === true; end--) {
    if (copies.found !== undefined) return copies.found;
    later = copies.later ?? later;
    if (end === 0) break;
    copies = await copiesAfter(reader, bases.slice(0, end), cut).catch(undefinedIfDamaged);
  }
  if (mayLack) return undefined;
  const advice = later === undefined ? "another time" : `a time from ${isoTime(later.atMs)} on`;
  const text = `The archive has no copy of the messages that waited in the streams of NATS at this time. Choose ${advice}, or add --drop-waiting.`;
  throw new CaxtonError("RESTORE_TIME_UNAVAILABLE", text);
}

/** Reads the frames of the last of `bases`. */
async function copiesAfter(
  reader: Reader,
  bases: readonly ListedBase[],
  { partitions, reachedMs }: Cut,
): Promise<Copies> {
  const copies: Copies = { isCopying: false };
  let edition = 0;
  let fitting: ArchivedCopy | undefined;
  for await (const frame of reader.recordChanges(bases.at(-1)!, reachedMs)) {
    const { copy } = frame;
    copies.isCopying ||= frame.edition !== undefined;
    // The frames of the base itself have the time 0, and show whether its writer copies.
    if (!copies.isCopying && frame.afterMs > 0) return copies;
    if (copy === undefined) continue;
    // The cut must have all that was accepted before the copy. Clocks can't tell that, because those of the nodes differ.
    const isInCut = copy.ends.every((end, each) => end <= partitions[each]!.end.frameNo);
    if (copy.atMs > reachedMs || !isInCut) {
      copies.later = copy;
      break;
    }
    fitting = copy;
    edition = frame.edition!;
  }
  if (fitting === undefined) return copies;
  const first = bases.findLastIndex(({ atMs }) => atMs <= edition);
  const source = { reader, bases: bases.slice(Math.max(0, first)), edition, reachedMs };
  const found: ArchivedStreams = { copy: fitting, read: (range) => chunksOf(source, range) };
  // The edition is older than the oldest base, so its first chunks may have expired.
  return { ...copies, found: first < 0 ? await ifWhole(found).catch(undefinedIfDamaged) : found };
}

async function ifWhole(streams: ArchivedStreams): Promise<ArchivedStreams> {
  for (const range of streams.copy.ranges) for await (const _ of streams.read(range));
  return streams;
}

interface ChunkSource {
  readonly reader: Reader;
  readonly bases: readonly ListedBase[];
  readonly edition: number;
  readonly reachedMs: number;
}

async function* chunksOf(
  source: ChunkSource,
  { stream, first, last }: Pick<WaitingRange, "stream" | "first" | "last">,
): AsyncGenerator<WaitingChunk> {
  let next = first;
  for (const base of source.bases) {
    for await (const { chunk, edition } of source.reader.recordChanges(base, source.reachedMs)) {
      if (chunk?.stream !== stream || edition !== source.edition) continue;
      // A batch that failed may have arrived, so chunks can repeat.
      if (chunk.first > next || chunk.last < next) continue;
      const end = Math.min(chunk.last, last);
      const messages = chunk.messages.filter(([seq]) => seq >= next && seq <= end);
      yield { stream, first: next, last: end, messages };
      if (end === last) return;
      next = end + 1;
    }
  }
  throw missing(`The copy of message ${next} of the NATS stream '${stream}'`);
}
