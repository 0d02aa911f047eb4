/** Finds a recent trace without reading a long log. A trace is built forwards, so each round begins further back. */
import { maxOf } from "../../base/collections/long-lists.ts";
import type { Trace } from "../../actors/contract/index.ts";
import type { ScannedFrame, ScanRange } from "../../actors/log/index.ts";

/** Factor by which each round goes further back. */
const WIDENING = 4;
/** A round that reads less is so cheap that the next one is always worth it. */
const CHEAP_BYTES = 1024 * 1024;

export type Search = (
  ranges: readonly ScanRange[],
  seen?: (frame: ScannedFrame) => void,
) => Promise<Trace>;

export async function searchBackwards(
  ends: readonly { readonly partition: number; readonly last: number }[],
  search: Search,
  id: string,
): Promise<Trace> {
  const tails = ends.map(({ partition, last }) => new Tail(partition, last));
  const byPartition = new Map(tails.map((tail) => [tail.partition, tail]));
  for (let last: Trace | undefined; ;) {
    let [bytes, newestMs] = [0, 0];
    const trace = await search(tails, (scanned) => {
      bytes += scanned.frame.length;
      newestMs = Math.max(newestMs, scanned.header.timeMs);
      byPartition.get(scanned.header.partition)!.see(scanned);
    });
    const found = trace.events;
    const isNothingNew = found.length <= (last?.events.length ?? 0);
    if (!trace.complete && last !== undefined && isNothingNew) return last;
    const fromMs = maxOf(tails.map((tail) => tail.fromMs));
    if (fromMs === 0) return trace;
    last = { ...trace, complete: false, searchedFromMs: fromMs };
    // A message has nothing before it. A conversation may have.
    const [first] = found;
    const isWhole = first && first.atMs > fromMs && (first.messageId === id || isNothingNew);
    if (!trace.complete || (isWhole && bytes > CHEAP_BYTES)) return last;
    // The few frames of a quiet partition reach far back already.
    const wantedMs = Math.max(1, newestMs - WIDENING * (newestMs - fromMs));
    for (const tail of tails) if (tail.fromMs >= wantedMs) tail.widen();
  }
}

/** The last frames of a partition. */
class Tail implements ScanRange {
  readonly partition: number;
  readonly to = Infinity;
  from = Infinity;
  /** Time of the first frame. 0 if the log has nothing before it. */
  fromMs = 0;
  readonly #end: number;
  #frames = 1;

  constructor(partition: number, end: number) {
    this.partition = partition;
    this.#end = end;
    this.widen();
  }

  widen(): void {
    this.#frames *= WIDENING;
    this.from = Math.max(1, this.#end + 1 - this.#frames);
    this.fromMs = 0;
  }

  see({ previous, header }: ScannedFrame): void {
    // If the log is trimmed beyond `from`, `previous` is later.
    if (this.from > 1 && previous === this.from - 1) this.fromMs = header.timeMs;
  }
}
