/** Finds a recent trace without reading a long log. A trace is built forwards, so each round begins further back. */
import type { Log } from "../../storage/index.ts";
import type { Trace, TraceEvent } from "../contract/history.ts";
import type { ScannedFrame, ScanRange } from "./log-scan.ts";

/** Factor by which each round reads more frames of each partition. */
const WIDENING = 4;
/** A round that reads less is so cheap that the next one is always worth it. */
const CHEAP_BYTES = 1024 * 1024;

export type Search = (
  ranges: readonly ScanRange[],
  seen?: (frame: ScannedFrame) => void,
) => Promise<Trace>;

export async function searchBackwards(
  log: Pick<Log, "lastSequence">,
  partitions: readonly number[],
  search: Search,
  counts: (event: TraceEvent) => boolean,
): Promise<Trace> {
  const ends = await Promise.all(partitions.map((partition) => log.lastSequence(partition)));
  let last: Trace | undefined;
  for (let frames = WIDENING; ; frames *= WIDENING) {
    const from = new Map(partitions.map((id, at) => [id, Math.max(1, ends[at]! + 1 - frames)]));
    const ranges = partitions.map((id) => ({ partition: id, from: from.get(id)!, to: Infinity }));
    let [bytes, fromMs] = [0, 0];
    const trace = await search(ranges, ({ header, frame, previous }) => {
      bytes += frame.length;
      // Frames that begin a range have older ones before them, unless those are trimmed.
      const first = from.get(header.partition)!;
      if (first > 1 && previous === first - 1) fromMs = Math.max(fromMs, header.timeMs);
    });
    const found = trace.events.filter(counts);
    const before = last?.events.filter(counts).length ?? 0;
    if (!trace.complete && last !== undefined && found.length <= before) return last;
    if (fromMs === 0) return trace;
    last = { ...trace, complete: false, searchedFromMs: fromMs };
    const isWhole = found.length === before && (found[0]?.atMs ?? 0) > fromMs;
    if (!trace.complete || (isWhole && bytes > CHEAP_BYTES)) return last;
  }
}
