/**
 * The checkpoints that one partition keeps for its history, called starts, with the blobs and frames that they need. Does no I/O.
 *
 * 1. The last start is the partition's newest checkpoint, or its empty state. It is never removed.
 * 2. A pack (a blob of snapshots) is referenced by consecutive checkpoints, so a range of frame numbers says which starts need it.
 * 3. Each namespace's excerpts form an unbroken chain that ends at the oldest whole start (see `isWhole`). Other excerpts are dropped.
 */
import { minOf, sum } from "../../base/collections/long-lists.ts";
import { decodeJson, JsonRecord, type RecordKey, type Storage } from "../../storage/index.ts";
import type { DurableCheckpoint } from "../partition/checkpoint/durable-checkpoint.ts";
import { roundKey } from "./excerpt-keys.ts";
import { type Excerpt, hashesOf, leadingTo } from "./excerpts.ts";

export const HISTORY_PREFIX = "history/";
/** Maximum number of blobs that a history record lists, with excerpts counted by `listedSizeOf`. It keeps the record below 256 KiB. */
export const BLOBS_MAX = 2000;

export interface KeptStart {
  readonly stateFrameNo: number;
  /** Hash of the checkpoint. Undefined for the empty state, and if only the frames are kept. */
  readonly sha256: string | undefined;
  /** False if only the frames are kept. They serve traces and subscribers, but no state can be rebuilt from them. */
  readonly isWhole: boolean;
  readonly timeMs: number;
  readonly logFloor: number;
  /** Time of the next checkpoint. This start's retention period counts from then, even if `thin` later removes that checkpoint. */
  readonly replacedAtMs?: number;
  /** Size of the frames up to the next start. */
  readonly logBytes: number;
  /** Agent revisions that the checkpoint and the frames up to the next start reference. */
  readonly revisions: readonly number[];
}

/** A blob, with the lowest and the highest `stateFrameNo` of the checkpoints that reference it. */
type KeptBlob = readonly [sha256: string, bytes: number, from: number, to: number];

export interface HistoryRecord {
  readonly starts: readonly KeptStart[];
  /** Blobs that only the older starts reference. The newest checkpoint's packs are omitted: there may be thousands, and it lists them itself. */
  readonly blobs: readonly KeptBlob[];
  /** Oldest first. Needs the feature `historyExcerpts`. */
  readonly excerpts?: readonly Excerpt[];
}

/** The history between the oldest whole start and the next one. */
export interface Stretch {
  readonly start: KeptStart;
  readonly lastFrameNo: number;
  /** Size of the frames and blobs that only this stretch needs. */
  readonly bytes: number;
  readonly checkpointBytes: number;
}

export function historyKeyOf(partition: number): RecordKey {
  return `${HISTORY_PREFIX}${String(partition).padStart(5, "0")}`;
}

export function historyRecord(partition: number): JsonRecord<HistoryRecord> {
  return new JsonRecord(historyKeyOf(partition));
}

/** Returns the blobs and the revisions that the starts and excerpts of all partitions reference, also those of other nodes. `blobsOfHistory` adds the blobs of `lastStarts`. */
export async function referencesOfHistory({ records }: Pick<Storage, "records">): Promise<{
  blobs: string[];
  revisions: number[];
  lastStarts: KeptStart[];
}> {
  const stored = await records.list(HISTORY_PREFIX);
  const all = stored.map(({ value }) => decodeJson<HistoryRecord>(value));
  const excerpts = all.flatMap((record) => record.excerpts ?? []);
  // Includes the erasure round's key on every engine. Only NATS needs such keys, but the data may be restored from a backup made on NATS.
  const key = await roundKey({ records });
  const others = [...hashesOf(excerpts), ...(key === undefined ? [] : [key])];
  return {
    blobs: [...all.flatMap(({ blobs }) => blobs.map(([sha256]) => sha256)), ...others],
    revisions: [...all.flatMap(({ starts }) => starts), ...excerpts].flatMap(
      (each) => each.revisions,
    ),
    lastStarts: all.flatMap(({ starts }) => starts.slice(-1)),
  };
}

export class KeptStarts {
  #starts: KeptStart[];
  #older: KeptBlob[];
  #excerpts: readonly Excerpt[];
  /** Blobs of the newest start. */
  #newest = new Map<string, { readonly bytes: number; readonly from: number }>();
  /** Blobs that may be deleted when the record no longer lists them. A checkpoint comes before its packs. */
  readonly #dropped = new Set<string>();
  /** Monotonic time at which this node learned of each start, by `stateFrameNo`. A start's `timeMs` is from the agents' clock, which can be ahead. */
  #knownSinceMs = new Map<number, number>();
  /** Counts the changes, so that the caller can tell whether the record must be saved. */
  changes = 0;

  /** `newestBlobs` has the checkpoint and the packs of the record's last start. */
  constructor(
    { starts, blobs, excerpts = [] }: HistoryRecord,
    newestBlobs: DurableCheckpoint["blobs"],
  ) {
    this.#starts = [...starts];
    this.#older = [...blobs];
    this.#excerpts = excerpts;
    // The record does not say which checkpoint first referenced each of these packs, so all older starts are assumed to need them.
    for (const [sha256, bytes] of newestBlobs) {
      const { sha256: own, stateFrameNo } = this.newest;
      this.#newest.set(sha256, { bytes, from: sha256 === own ? stateFrameNo : 0 });
    }
    this.#collect();
  }

  get starts(): readonly KeptStart[] {
    return this.#starts;
  }

  get newest(): KeptStart {
    return this.#starts.at(-1)!;
  }

  get record(): HistoryRecord {
    const { excerpts } = this;
    const record = { starts: [...this.#starts], blobs: [...this.#older] };
    return excerpts.length === 0 ? record : { ...record, excerpts };
  }

  get excerpts(): readonly Excerpt[] {
    return this.#excerpts;
  }

  /** Part of `BLOBS_MAX` that the starts leave free. */
  get spaceForExcerpts(): number {
    return Math.max(0, BLOBS_MAX - this.#older.length);
  }

  /** Undefined if the newest start is the only whole one. */
  get oldestStretch(): Stretch | undefined {
    const [start, next] = this.#starts.slice(this.firstWhole);
    if (start === undefined || next === undefined) return undefined;
    const own = this.#older.filter(([, , , to]) => to < next.stateFrameNo);
    const bytes = start.logBytes + sum(own.map(([, size]) => size));
    const checkpointBytes = own.find(([sha256]) => sha256 === start.sha256)?.[1] ?? 0;
    return { start, lastFrameNo: next.stateFrameNo, bytes, checkpointBytes };
  }

  /** Number of the oldest frame that a start needs. */
  get logFloor(): number {
    return minOf(this.#starts.map(({ logFloor }) => logFloor));
  }

  /** Hashes of the blobs that are kept only for history. */
  get blobs(): string[] {
    return [...this.#older.map(([sha256]) => sha256), ...hashesOf(this.#excerpts)];
  }

  /** Size of the frames and blobs that are kept only for history, without the excerpts. */
  get bytes(): number {
    const frames = this.#starts.slice(0, -1).map(({ logBytes }) => logBytes);
    return sum(frames) + this.blobBytes;
  }

  get blobBytes(): number {
    return sum(this.#older.map(([, bytes]) => bytes));
  }

  /** Index of the oldest start from which a state can be rebuilt. */
  get firstWhole(): number {
    return this.#starts.findIndex(({ isWhole }) => isWhole);
  }

  /** Size of the blobs that `thin` can free. */
  get thinnableBytes(): number {
    const { stateFrameNo: oldest } = this.#starts[this.firstWhole]!;
    return sum(this.#older.map(([, bytes, from]) => (from > oldest ? bytes : 0)));
  }

  /** Time from which the oldest start's retention period counts. Infinity if there is only the newest start. */
  get replacedAtMs(): number {
    return this.#starts[0]!.replacedAtMs ?? Infinity;
  }

  /** Monotonic time at which this node learned of the start that follows the oldest whole one. */
  get nextKnownSinceMs(): number {
    return this.#knownSince(this.#starts[this.firstWhole + 1] ?? this.newest);
  }

  /** Monotonic time at which the oldest start's purge delay began. -Infinity (no delay) if only its frames are kept, since recovery can't use it. */
  get purgeDelayFromMs(): number {
    return this.firstWhole === 0 ? this.nextKnownSinceMs : -Infinity;
  }

  isOldest({ start, lastFrameNo }: Stretch): boolean {
    const now = this.oldestStretch;
    return now?.start.stateFrameNo === start.stateFrameNo && now.lastFrameNo === lastFrameNo;
  }

  /** Records `nowMs`, a monotonic time, as the time at which this node learned of each new start. Called after starts were loaded or added. */
  stamp(nowMs: number): void {
    const before = this.#knownSinceMs;
    this.#knownSinceMs = new Map(
      this.#starts.map(({ stateFrameNo }) => [stateFrameNo, before.get(stateFrameNo) ?? nowMs]),
    );
  }

  /** Adds to the newest start the size of the frames that were logged after it, and the agent revisions that they reference. */
  extend(logBytes: number, revisions: readonly number[]): void {
    const { newest } = this;
    this.#starts[this.#starts.length - 1] = {
      ...newest,
      logBytes: newest.logBytes + logBytes,
      revisions: [...new Set([...newest.revisions, ...revisions])],
    };
  }

  /** Adds a newer checkpoint. Without `keepsStates`, only the frames of the older ones are kept. */
  add(checkpoint: DurableCheckpoint, keepsStates: boolean): void {
    const { stateFrameNo, sha256, timeMs, logFloor, revisions } = checkpoint;
    const [before, blobsBefore] = [this.#starts.pop()!, this.#newest];
    this.#newest = new Map(
      checkpoint.blobs.map(([hash, bytes]) => [
        hash,
        blobsBefore.get(hash) ?? { bytes, from: stateFrameNo },
      ]),
    );
    for (const [hash, { bytes, from }] of blobsBefore) {
      if (!this.#newest.has(hash)) this.#older.push([hash, bytes, from, before.stateFrameNo]);
    }
    const state = keepsStates ? {} : { sha256: undefined, isWhole: false };
    this.#starts.push(
      { ...before, ...state, replacedAtMs: timeMs },
      { stateFrameNo, sha256, isWhole: true, timeMs, logFloor, logBytes: 0, revisions },
    );
    this.#changed();
  }

  /** Removes this many of the oldest starts, but never the newest one. */
  dropOldest(count = 1): void {
    if (this.#starts.splice(0, Math.min(count, this.#starts.length - 1)).length > 0)
      this.#changed();
  }

  /** Drops the checkpoint of the oldest whole start, and keeps only its frames. That start must not be the newest one. */
  dropOldestState(): void {
    const at = this.firstWhole;
    this.#starts[at] = { ...this.#starts[at]!, sha256: undefined, isWhole: false };
    this.#changed();
  }

  /**
   * Replaces the oldest stretch's checkpoint with the excerpts `made` from the stretch. If the stretch was dropped meanwhile, their blobs are only
   * marked for deletion. The same happens to a single excerpt if the earlier excerpt that it extends was dropped.
   */
  keepExcerpts(stretch: Stretch, made: readonly Excerpt[]): void {
    this.offer(hashesOf(made));
    if (!this.isOldest(stretch)) return;
    const keyOf = (each: Excerpt): string => `${each.namespace} ${each.stateFrameNo}`;
    const byKey = new Map(this.#excerpts.map((each) => [keyOf(each), each]));
    for (const each of made) {
      const isNew = each.stateFrameNo === stretch.start.stateFrameNo;
      if (isNew || byKey.has(keyOf(each))) byKey.set(keyOf(each), each);
    }
    this.#setExcerpts([...byKey.values()]);
    this.dropOldestState();
  }

  /** Removes the matching excerpts. Older excerpts of the same namespace are removed too, because a gap would follow them. */
  dropExcerpts(isDropped: (excerpt: Excerpt) => boolean): void {
    if (!this.#excerpts.some(isDropped)) return;
    this.#setExcerpts(this.#excerpts.filter((each) => !isDropped(each)));
    this.#changed();
  }

  /** Removes all that a recovery does not need. */
  dropAll(): void {
    this.dropOldest(Infinity);
    this.dropExcerpts(() => true);
  }

  /**
   * Removes the start after index `from` whose neighbours are closest in time. Its states can still be rebuilt by replaying from the previous start.
   * Keeps the newest start that was known at `cutoffMs`, or else the oldest whole one. Also keeps its successor, because the purge delay counts
   * from the successor's arrival and would otherwise restart forever. Returns false if no start was removed.
   */
  thin(from: number, cutoffMs: number): boolean {
    const [starts, { firstWhole }] = [this.#starts, this];
    const gaps = starts.slice(2).map((after, i) => {
      const before = starts[i]!;
      const isOld = i === firstWhole || this.#knownSince(before) <= cutoffMs;
      const isAtCutoff = isOld && cutoffMs < this.#knownSince(after);
      return i < from || i + 1 === firstWhole || isAtCutoff
        ? Infinity
        : after.timeMs - before.timeMs;
    });
    if (minOf(gaps) === Infinity) return false;
    const at = gaps.indexOf(minOf(gaps));
    const [before, removed] = [starts[at]!, starts[at + 1]!];
    starts.splice(at, 2, {
      ...before,
      logBytes: before.logBytes + removed.logBytes,
      revisions: [...new Set([...before.revisions, ...removed.revisions])],
    });
    this.#changed();
    return true;
  }

  /** Marks blobs for deletion, unless a start needs them. */
  offer(blobs: Iterable<string>): void {
    for (const sha256 of blobs) this.#dropped.add(sha256);
  }

  /** Returns the blobs that no start needs any more, and forgets them. */
  takeUnneeded(): string[] {
    const older = new Set(this.blobs);
    const unneeded = [...this.#dropped].filter(
      (each) => !older.has(each) && !this.#newest.has(each),
    );
    this.#dropped.clear();
    return unneeded;
  }

  #knownSince({ stateFrameNo }: KeptStart): number {
    return this.#knownSinceMs.get(stateFrameNo)!;
  }

  #changed(): void {
    this.changes++;
    this.#collect();
  }

  #setExcerpts(excerpts: readonly Excerpt[]): void {
    this.offer(new Set(hashesOf(this.#excerpts)).difference(new Set(hashesOf(excerpts))));
    this.#excerpts = excerpts;
  }

  #collect(): void {
    const whole = this.#starts.filter(({ isWhole }) => isWhole);
    this.#setExcerpts(leadingTo(whole[0]?.stateFrameNo ?? -1, this.#excerpts));
    this.#older = this.#older.filter(([sha256, , from, to]) => {
      const isNeeded = whole.some(({ stateFrameNo: at }) => from <= at && at <= to);
      if (!isNeeded) this.#dropped.add(sha256);
      return isNeeded;
    });
  }
}
