/** Jobs that scan the log and rebuild no actor: traces, and the changes of key-value state. */
import { systemClock } from "../../../base/clock.ts";
import type { StateChange, Trace, TraceRoot, TraceSearch } from "../../contract/history.ts";
import { type DeletionMark, Deletions } from "../../history/deletion-marks.ts";
import { type ScannedFrame, scanInTimeOrder, type ScanRange } from "../../history/log-scan.ts";
import { MessageTrace } from "../../history/message-trace.ts";
import { type Search, searchBackwards } from "../../history/search-backwards.ts";
import { StateHistory } from "../../history/state-history.ts";
import type { Past } from "../past.ts";
import { Pace } from "./pace.ts";

/** The frames of a partition that the storage has. A scan that began in the archive would seldom reach the present in time. */
export interface StoredRange {
  readonly partition: number;
  readonly first: number;
  readonly last: number;
}

/** Position of a state change: its frame, and its index among the changes in that frame. */
export interface ChangeOffset {
  readonly frame: number;
  readonly ordinal: number;
}

interface TraceRequest extends TraceSearch {
  readonly root: TraceRoot;
  /** Has each partition at the index of its number. */
  readonly ranges: readonly StoredRange[];
  readonly marks: ReadonlyMap<string, DeletionMark>;
}

export async function* trace(past: Past, request: TraceRequest): AsyncGenerator<Trace> {
  const { root, ranges, scopes } = request;
  const endMs = systemClock.monotonicMs() + request.timeoutMs;
  const deletions = new Deletions(request.marks);
  const options = { root, scopes, deletions, partitions: ranges.length };
  const search: Search = async (wanted, seen) => {
    const fill = async (pass: MessageTrace): Promise<Trace> => {
      const { events } = pass;
      for await (const frame of storedFrames(past, ranges, wanted)) {
        seen?.(frame);
        pass.add(frame);
        if (pass.isFull || systemClock.monotonicMs() > endMs) return { events, complete: false };
      }
      return { events, complete: true };
    };
    const first = new MessageTrace(options);
    const found = await fill(first);
    return found.complete && first.needsSecondPass ? fill(new MessageTrace(options, first)) : found;
  };
  yield await (request.isNewestFirst
    ? searchBackwards(ranges, search, root.id)
    : search(ranges.map(wholeLog)));
}

interface StateChangesRequest {
  readonly address: string;
  readonly prefix: string;
  readonly pageSize: number;
  readonly after: ChangeOffset;
  readonly range: StoredRange;
}

export async function* stateChanges(
  past: Past,
  { address, prefix, pageSize, after, range }: StateChangesRequest,
): AsyncGenerator<{ items: StateChange[]; next: ChangeOffset | undefined }> {
  const found: { change: StateChange; offset: ChangeOffset }[] = [];
  let [frame, ordinal] = [0, 0];
  const { position } = await past.ports.bounds(address);
  const history = new StateHistory(address, prefix, position, (change) => {
    ordinal = change.frame === frame ? ordinal + 1 : 0;
    frame = change.frame;
    const isAfter = frame > after.frame || (frame === after.frame && ordinal > after.ordinal);
    if (isAfter) found.push({ change, offset: { frame, ordinal } });
  });
  for await (const scanned of storedFrames(past, [range], [wholeLog(range)])) {
    history.add(scanned);
    if (found.length > pageSize) break;
  }
  const items = found.slice(0, pageSize).map(({ change }) => change);
  yield { items, next: found.length > pageSize ? found[pageSize - 1]?.offset : undefined };
}

function wholeLog({ partition }: StoredRange): ScanRange {
  return { partition, from: 1, to: Infinity };
}

/** `wanted` has a range for each of `stored`, in the same order. */
async function* storedFrames(
  past: Past,
  stored: readonly StoredRange[],
  wanted: readonly ScanRange[],
): AsyncGenerator<ScannedFrame> {
  const pace = new Pace(past);
  const ranges = wanted.map(({ partition, from, to }, i) => ({
    partition,
    from: Math.max(from, stored[i]!.first),
    to,
  }));
  for await (const frame of scanInTimeOrder(past.ports.source.log, ranges)) {
    yield frame;
    await pace.isDue();
  }
}
