/** Plans how the records change with the number of partitions. */
import { systemClock } from "../../base/clock.ts";
import {
  encodeJson,
  NODE_RECORD,
  type NodeIdentity,
  PLACEMENT_RECORD,
  JsonRecord,
  type Stores,
} from "../../storage/index.ts";
import { cursorKeyOf, cursorOf, withUndelivered } from "../../actors/feeds/index.ts";
import {
  HISTORY_PREFIX,
  historyKeyOf,
  type HistoryRecord,
  PROGRESS_KEY,
  readProgress,
} from "../../actors/log/index.ts";
import type { DurableCheckpoint } from "../../actors/partition/index.ts";
import type { TimelineParent } from "../archive/layout.ts";
import {
  OWN_TIMELINE,
  OWN_TIMELINE_KEY,
  TIMELINE_PARENT_KEY,
} from "../archive/timeline-records.ts";
import { type RecordPlan, base64Of } from "./finish-repartition.ts";

export interface PlannedHeir {
  readonly partition: number;
  readonly checkpoint: DurableCheckpoint;
}

interface RecordsRequest {
  readonly identity: NodeIdentity;
  readonly partitions: number;
  readonly eventConsumer: string | undefined;
  /** The last frame of each old partition. */
  readonly ends: readonly number[];
}

/** The new values by key. Undefined deletes the record. */
type Wanted = Map<string, unknown>;

/** Also returns the oldest frame that each old partition must keep. */
export async function recordsAfterSplit(
  stores: Stores,
  request: RecordsRequest,
): Promise<{ wanted: Wanted; floors: number[] }> {
  const wanted: Wanted = new Map();
  const { value: table } = await new JsonRecord<object>(PLACEMENT_RECORD).read(stores);
  // The leader chooses new owners. The table stays, because it has the cluster version.
  const unowned = Array.from({ length: request.partitions }, () => ({ standbys: [] }));
  if (table !== undefined) wanted.set(PLACEMENT_RECORD, { ...table, partitions: unowned });
  for (const { key } of await stores.records.list(HISTORY_PREFIX)) wanted.set(key, undefined);
  const floors = await planCursors(stores, request, wanted);
  // An unfinished round has frame numbers of the old partitions. Without `dataId`, it begins again.
  const { dataId: _, ...progress } = await readProgress(stores);
  if (progress.stage.kind !== "done") wanted.set(PROGRESS_KEY, progress);
  await planTimeline(stores, request, wanted);
  wanted.set(NODE_RECORD, { ...request.identity, partitions: request.partitions });
  return { wanted, floors };
}

/** Adds the heirs' histories, which begin at their checkpoints, and the records' present values. */
export async function recordPlans(
  stores: Stores,
  wanted: Wanted,
  heirs: readonly PlannedHeir[],
): Promise<RecordPlan[]> {
  for (const { partition, checkpoint } of heirs) {
    const { blobs: _, ...start } = checkpoint;
    const history: HistoryRecord = {
      starts: [{ ...start, isWhole: true, logBytes: 0 }],
      blobs: [],
    };
    wanted.set(historyKeyOf(partition), history);
  }
  const records: RecordPlan[] = [];
  for (const [key, value] of wanted) {
    const before = base64Of((await stores.records.get(key))?.value);
    records.push({ key, before, after: value === undefined ? value : base64Of(encodeJson(value)) });
  }
  return records;
}

/** Undelivered events stay in the old frames, where they keep their ids. The other heirs publish nothing until these are delivered. */
async function planCursors(
  stores: Stores,
  { eventConsumer: name, ends, partitions }: RecordsRequest,
  wanted: Wanted,
): Promise<number[]> {
  if (name === undefined) return ends.map((end) => end + 1);
  const floors: number[] = [];
  for (const [partition, end] of ends.entries()) {
    const key = cursorKeyOf(name, partition);
    const { value: saved } = await cursorOf(name, partition).read(stores);
    const cursors = { [key]: Math.min(end, saved?.frame ?? 0) };
    const checkpoint = { stateFrameNo: end, logFloor: end + 1 };
    const needed = await withUndelivered(stores.log, partition, cursors, checkpoint);
    const frame = needed.cursors[key]!;
    wanted.set(key, { ...saved, frame });
    const after = frame < end ? { partition, frame: end } : saved?.after;
    for (let heir = partition + ends.length; heir < partitions; heir += ends.length)
      wanted.set(cursorKeyOf(name, heir), { frame: end, after });
    floors.push(needed.logFloor);
  }
  return floors;
}

/** A timeline has one number of partitions, so the server begins a new one. */
async function planTimeline(
  stores: Stores,
  { identity, ends }: RecordsRequest,
  wanted: Wanted,
): Promise<void> {
  const { value: own } = await OWN_TIMELINE.read(stores);
  if (own?.restoredAtS !== (identity.restoredAtS ?? 0)) return;
  const atMs = Math.floor(systemClock.wallMs());
  const parent: TimelineParent = { timeline: own.timeline.id, atMs, cut: ends, isEnd: true };
  wanted.set(TIMELINE_PARENT_KEY, parent).set(OWN_TIMELINE_KEY, undefined);
}
