/**
 * Answers the API's queries about past messages and state changes. Reads the log while the node keeps working.
 *
 * Owns the number of running scans. At most SCANS_MAX scans run at once, and further requests are refused.
 */
import type { Clock } from "../../base/clock.ts";
import { maxOf } from "../../base/collections/long-lists.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { Log } from "../../storage/index.ts";
import type { ActorOperations, Page, PageRequest } from "../contract/kernel.ts";
import type {
  HistoryOperations,
  LogReach,
  StateChange,
  Trace,
  TraceRoot,
  TraceSearch,
} from "../contract/history.ts";
import type { DeletionMarks } from "./deletion-marks.ts";
import { scanInTimeOrder } from "./log-scan.ts";
import type { ScannedFrame, ScanRange } from "./log-scan.ts";
import { type Search, searchBackwards } from "./search-backwards.ts";
import { MessageTrace } from "./message-trace.ts";
import type { PartitionAccess } from "../pool/calls/partition-access.ts";
import { StateHistory } from "./state-history.ts";
import { oldestFrame } from "../log/load-starts.ts";

const SCANS_MAX = 2;
const RETRY_AFTER_MS = 1000;
const FIRST_FRAME = 1;

export class LogHistory implements HistoryOperations {
  private readonly log: Log;
  private readonly partitions: PartitionAccess;
  private readonly actors: ActorOperations;
  private readonly marks: DeletionMarks;
  private readonly clock: Clock;
  private scans = 0;

  constructor(
    log: Log,
    partitions: PartitionAccess,
    actors: ActorOperations,
    marks: DeletionMarks,
    clock: Clock,
  ) {
    this.marks = marks;
    this.clock = clock;
    this.log = log;
    this.partitions = partitions;
    this.actors = actors;
  }

  async trace(root: TraceRoot, { timeoutMs, newestFirst }: TraceSearch): Promise<Trace & LogReach> {
    const { ids } = this.partitions;
    const endMs = this.clock.monotonicMs() + timeoutMs;
    const search: Search = (ranges, seen) => this.search(root, ranges, endMs, seen);
    const trace = await (newestFirst === undefined
      ? search(ids.map(wholeLog))
      : searchBackwards(this.log, ids, search, { id: root.id, counts: newestFirst }));
    return { ...trace, reachMs: await this.reachMs(ids) };
  }

  /** Called after a scan, because the log may be trimmed during it. */
  private async reachMs(partitions: readonly number[]): Promise<number> {
    const oldest = await Promise.all(partitions.map((each) => oldestFrame(this.log, each)));
    const times = oldest.map((frame) => (frame && frame.sequence > FIRST_FRAME ? frame.timeMs : 0));
    return maxOf(times);
  }

  private async search(
    root: TraceRoot,
    ranges: readonly ScanRange[],
    endMs: number,
    seen?: (frame: ScannedFrame) => void,
  ): Promise<Trace> {
    const { count } = this.partitions;
    const fill = async (trace: MessageTrace): Promise<boolean> => {
      const complete = await this.scan(ranges, endMs, (frame) => {
        seen?.(frame);
        trace.add(frame);
        return !trace.isFull;
      });
      return complete && !trace.isFull;
    };
    const deletions = await this.marks.read();
    const first = new MessageTrace(root, count, deletions);
    const complete = await fill(first);
    if (!complete || !first.needsSecondPass) return { events: first.events, complete };
    const second = new MessageTrace(root, count, deletions, first);
    return { complete: await fill(second), events: second.events };
  }

  async stateChanges(
    address: string,
    prefix: string,
    page: PageRequest,
  ): Promise<Page<StateChange> & LogReach> {
    const { address: canonical, partition } = await this.actors.get(address);
    const after = parseToken(page.pageToken);
    const found: { change: StateChange; ordinal: number }[] = [];
    let [frame, ordinal] = [0, 0];
    const deleted = (await this.marks.read()).beginningOf(canonical, partition);
    const history = new StateHistory(canonical, prefix, deleted, (change) => {
      ordinal = change.frame === frame ? ordinal + 1 : 0;
      frame = change.frame;
      const isAfter = frame > after.frame || (frame === after.frame && ordinal > after.ordinal);
      if (isAfter) found.push({ change, ordinal });
    });
    await this.scan([wholeLog(partition)], Infinity, (scanned) => {
      history.add(scanned);
      return found.length <= page.pageSize;
    });
    const taken = found.slice(0, page.pageSize);
    const items = taken.map(({ change }) => change);
    const last = taken.at(-1);
    const reachMs = await this.reachMs([partition]);
    if (last === undefined || found.length <= page.pageSize) return { items, reachMs };
    return { items, reachMs, nextPageToken: `${last.change.frame}:${last.ordinal}` };
  }

  /**
   * Calls `visit` with each frame until `visit` returns false. Resolves to false if the deadline passes before the scan
   * ends.
   */
  private async scan(
    ranges: readonly ScanRange[],
    endMs: number,
    visit: (frame: ScannedFrame) => boolean,
  ): Promise<boolean> {
    if (this.scans >= SCANS_MAX) {
      throw new CaxtonError("OVERLOADED", `${SCANS_MAX} scans of the log are running already.`, {
        retryAfterMs: RETRY_AFTER_MS,
      });
    }
    this.scans++;
    try {
      for await (const frame of scanInTimeOrder(this.log, ranges)) {
        if (!visit(frame)) return true;
        if (this.clock.monotonicMs() > endMs) return false;
      }
      return true;
    } finally {
      this.scans--;
    }
  }
}

function wholeLog(partition: number): ScanRange {
  return { partition, from: FIRST_FRAME, to: Infinity };
}

/**
 * Parses a page token. It contains the position of the last change on the previous page: the change's frame, and its
 * index among the changes in that frame.
 */
function parseToken(token: string | undefined): { frame: number; ordinal: number } {
  if (token === undefined || token === "") return { frame: 0, ordinal: 0 };
  const match = /^(\d{1,15}):(\d{1,15})$/.exec(token);
  if (match !== null) return { frame: Number(match[1]), ordinal: Number(match[2]) };
  throw new CaxtonError("INVALID_ARGUMENT", "The page token was not issued by this server.");
}
