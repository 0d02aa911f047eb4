/**
 * Writes the tombstone of a deletion: a record that has the positions of the deletion's log entries, and hides the deleted history before them. The tombstone
 * is first written as pending. Then the entries are logged, and then their positions are read from the log to complete it. So any node can complete the
 * tombstone if this node is killed in between.
 */
import type { Log } from "../../storage/index.ts";
import {
  type Tombstone,
  type TombstoneStore,
  deletionsInFrame,
  keptIdOf,
  LATE_MS_MAX,
  type LogGap,
  LoggedErasures,
  tombstoneIdOf,
  scanInTimeOrder,
  type ScanRange,
  withErasure,
} from "../../actors/log/index.ts";
import { isDamage } from "../../backup/index.ts";

export type PendingDeletion = NonNullable<Tombstone["pending"]>;

export interface TombstonePorts {
  readonly log: Log;
  readonly tombstones: TombstoneStore;
  readonly nowMs: () => number;
}

/** Called before the entries that delete actors or an agent are written to these partitions. */
export async function beginTombstones(
  { log, tombstones, nowMs }: TombstonePorts,
  ids: readonly string[],
  partitions: readonly number[],
): Promise<PendingDeletion> {
  const ends = partitions.map(async (each) => [each, await log.lastSequence(each)] as const);
  const pending = { sinceMs: nowMs(), after: Object.fromEntries(await Promise.all(ends)) };
  const earliest = { ...pending.after };
  await tombstones.change(ids, (tombstone) => {
    // Keeps the start positions of an interrupted deletion, so that its log entries are still found.
    const after = tombstone?.pending?.after ?? pending.after;
    for (const [partition, last] of Object.entries(after))
      earliest[partition] = Math.min(last, earliest[partition] ?? last);
    return { atMs: 0, positions: {}, ...tombstone, pending: { ...pending, after } };
  });
  return { ...pending, after: earliest };
}

/**
 * Finds the deletion's log entries and writes their positions to the tombstones. Drops a new tombstone if there are no such entries. Resolves with false if the
 * entries may have been trimmed already, in which case the deletion must be retried. `quietFromMs` is a time after which the deleted actors have written
 * nothing, so that any later data belongs to new actors.
 */
export async function completeTombstones(
  { log, tombstones, nowMs }: TombstonePorts,
  ids: readonly string[],
  pending: PendingDeletion,
  quietFromMs = nowMs(),
): Promise<boolean> {
  const { entries, trimmed } = await findEntries(log, ids, pending);
  const mayBeTrimmed = (id: string): boolean =>
    trimmed.some((partition) => !entries.get(id)!.positions.has(partition));
  await tombstones.change(ids, (tombstone, id) => {
    const found = entries.get(id)!;
    const isUnsure = mayBeTrimmed(id) || undefined;
    const other = tombstone?.pending?.sinceMs === pending.sinceMs ? undefined : tombstone?.pending;
    if (found.positions.size === 0) {
      const kept = {
        atMs: 0,
        positions: {},
        ...tombstone,
        pending: other,
        ...(isUnsure && { isUnsure }),
      };
      return kept.atMs === 0 && !other && !kept.isUnsure ? undefined : kept;
    }
    const positions = { ...tombstone?.positions };
    for (const [partition, position] of found.positions) {
      positions[partition] = Math.max(position, positions[partition] ?? 0);
    }
    const atMs = found.timeMs + Math.max(0, Math.min(quietFromMs - found.timeMs, LATE_MS_MAX));
    const isWhole = Object.keys(pending.after).every((each) => found.positions.has(Number(each)));
    return {
      atMs: Math.max(atMs, tombstone?.atMs ?? 0),
      positions,
      pending: other,
      isUnsure: isWhole ? undefined : (isUnsure ?? tombstone?.isUnsure),
    };
  });
  await tombstones.read();
  return !ids.some(mayBeTrimmed);
}

/**
 * Called by each node after the operator has accepted a loss of data. The logs may then have erasures whose tombstone records were lost.
 * Without the tombstones, the erased history would be visible again, and its bytes would never be removed.
 */
export async function restoreTombstones(
  { log, tombstones }: Omit<TombstonePorts, "nowMs">,
  partitions: number,
): Promise<void> {
  for (let partition = 0; partition < partitions; partition++) {
    const erasures = new LoggedErasures();
    try {
      const ranges = [{ partition, from: 1, to: Infinity }];
      for await (const { header, frame } of scanInTimeOrder(log, ranges))
        erasures.add(frame, header);
    } catch (error) {
      // Skips the rest of a damaged log, so that the other partitions can still open.
      if (!isDamage(error)) throw error;
    }
    const { newest } = erasures;
    const restored = (tombstone: Tombstone | undefined, id: string): Tombstone =>
      tombstone?.pending === undefined ? withErasure(tombstone, newest.get(id)!) : tombstone;
    const known = (await tombstones.read()).tombstones;
    const ids = [...newest.keys()].filter((id) => restored(known.get(id), id) !== known.get(id));
    await tombstones.change(ids, restored);
  }
}

/** The log entries of one deletion: their positions by partition, and the time of the newest. */
interface DeletionEntries {
  readonly positions: Map<number, number>;
  timeMs: number;
}

async function findEntries(
  log: Log,
  ids: readonly string[],
  { after }: PendingDeletion,
): Promise<{ entries: Map<string, DeletionEntries>; trimmed: number[] }> {
  const ranges = Object.entries(after).map(([partition, last]) => {
    return { partition: Number(partition), from: last + 1, to: Infinity };
  });
  const entries = new Map<string, DeletionEntries>(
    ids.map((id) => [id, { positions: new Map(), timeMs: 0 }]),
  );
  const trimmed: number[] = [];
  const onGap = (_: LogGap, { partition }: ScanRange): void => void trimmed.push(partition);
  for await (const { header, frame } of scanInTimeOrder(log, ranges, onGap)) {
    for (const { name, position } of deletionsInFrame(frame, header)) {
      for (const id of [tombstoneIdOf(name), keptIdOf(name)]) {
        const found = entries.get(id);
        if (found === undefined) continue;
        found.positions.set(header.partition, position);
        found.timeMs = header.timeMs;
      }
    }
  }
  return { entries, trimmed };
}
