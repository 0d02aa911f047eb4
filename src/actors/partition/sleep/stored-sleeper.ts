/** Reads a sleeping actor from the index and the packs, and moves it between them and the partition's state. */
import { invariant } from "../../../base/assert.ts";
import { agentOf, hashAddressText } from "../../message/address.ts";
import { type ControlFollowUp, emptyFollowUp } from "../control-follow-up.ts";
import { catchUp } from "../deploy-to-actor.ts";
import type { Actor, ActorImage } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { type AgentSleepers, type Cohort, TOTALS, TRAIT } from "../state/agent-sleepers.ts";
import { ITEM_BYTES } from "../state/counters-and-settings.ts";
import type { ImagePacks, PackSlice } from "../state/image-packs.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { restorePages } from "../state/paged-mail.ts";
import { addTotals } from "../state/sleepers.ts";
import { NO_TURN } from "../state/turn-index.ts";
import type { KeyRange } from "../state/index/index-cursor.ts";
import {
  addressIn,
  AFTER_ALL,
  BY_ACTIVITY,
  BY_DUE_TIME,
  BY_KEY,
  prefixOf,
  type TimeOrder,
  timePrefixOf,
} from "../state/index/index-keys.ts";
import { type BlobReading, Unreadable } from "../state/index/reading.ts";
import { orDamage } from "./job.ts";
import {
  readSlice,
  decodeHead,
  type SleeperHead,
  isSlice,
  type Piece,
  slicesOf,
  readValues,
  readWork,
  type ValueCounts,
} from "./sleeper-record.ts";

/** The part of a sleeper's record that is in the index. */
export interface IndexedSleeper {
  readonly address: string;
  readonly share: AgentShare;
  readonly sleepers: AgentSleepers;
  readonly head: SleeperHead;
}

/** A sleeper's record, as read from the blobs. */
export interface StoredSleeper extends IndexedSleeper {
  readonly work: Buffer;
  /** Absent if the reader does not need the key-value state. */
  readonly values?: Buffer;
}

type PieceName = "work" | "values";
export const ALL_PIECES = ["work", "values"] as const;

/** Returns the agent of the address, if any of its actors sleep in the partition. */
export function shareWithSleepers(state: PartitionState, address: string): AgentShare | undefined {
  const share = state.sleepers.count === 0 ? undefined : state.agents.get(agentOf(address));
  return share?.sleepers !== undefined && share.sleepers.count > 0 ? share : undefined;
}

function keyOf({ name, sleepers }: AgentShare, address: string): string {
  return prefixOf(sleepers!.number, BY_KEY) + address.slice(name.length + 1);
}

/** Returns a sleeper's keys in the index: by key, by activity and, if something is due, by due time. */
export function keysOf(share: AgentShare, address: string, head: SleeperHead): string[] {
  const keyAt = (order: TimeOrder, ms: number): string =>
    timePrefixOf(share.sleepers!.number, order, ms) + address.slice(share.name.length + 1);
  const keys = [keyOf(share, address), keyAt(BY_ACTIVITY, head.activeMs)];
  return head.dueMs === Infinity ? keys : [...keys, keyAt(BY_DUE_TIME, head.dueMs)];
}

/** Returns undefined if no such actor sleeps. The result is true at the moment when it is returned, although the state may change during the reads. */
export function* readSleeper<K extends PieceName>(
  state: PartitionState,
  address: string,
  pieces: readonly K[],
): BlobReading<(IndexedSleeper & Record<K, Buffer>) | undefined> {
  const { index } = state.sleepers;
  for (;;) {
    const share = shareWithSleepers(state, address);
    if (share === undefined) return undefined;
    const [sleepers, key, { runs }] = [share.sleepers!, keyOf(share, address), index];
    const wasDeleted = index.deleted.has(key);
    const isCurrent = (): boolean =>
      shareWithSleepers(state, address)?.sleepers === sleepers &&
      runs === index.runs &&
      wasDeleted === index.deleted.has(key);
    const found = yield* orDamage(readRecord(state, key, isCurrent, pieces));
    if (!isCurrent()) continue;
    if (found instanceof Unreadable) throw found;
    return found && { address, share, sleepers, head: found.head, ...found.read };
  }
}

function* readRecord<K extends PieceName>(
  { sleepers, images }: PartitionState,
  key: string,
  isCurrent: () => boolean,
  pieces: readonly K[],
): BlobReading<{ readonly head: SleeperHead; readonly read: Record<K, Buffer> } | undefined> {
  const value = yield* sleepers.index.get(key);
  if (value === undefined) return undefined;
  const head = decodeHead(value);
  const read = {} as Record<K, Buffer>;
  for (const name of pieces) {
    // The pack may be gone if the actor has woken meanwhile.
    if (!isCurrent()) return undefined;
    const piece: Piece = head[name];
    read[name] = isSlice(piece) ? yield* readSlice(images, piece) : piece;
  }
  return { head, read };
}

/** Whether the sleeper has neither woken nor ended since it was read, and its agent was not deleted. The index must still have the same runs. */
export function isStillListed(
  state: PartitionState,
  { address, share, sleepers }: IndexedSleeper,
): boolean {
  if (shareWithSleepers(state, address)?.sleepers !== sleepers) return false;
  return !state.sleepers.index.deleted.has(keyOf(share, address));
}

/** Creates an actor with the versions of a cohort. */
export function actorOfCohort(
  state: PartitionState,
  share: AgentShare,
  { revision, pin, flags, point, pointUntilMs }: Cohort,
  address: string,
): Actor {
  const actor = state.addActor(address, hashAddressText(address), share);
  actor.revision = revision;
  actor.pin = pin;
  if (flags & TRAIT.nearMemoryLimit) actor.nearLimitPages = revision.manifest.limits.memoryPagesMax;
  actor.restorePoint = point && {
    saved: state.actors.createSaved(actor, point.revision),
    replacedBy: point.replacedBy,
    untilMs: pointUntilMs,
  };
  return actor;
}

/** Builds a sleeper in `state`, as it is after the deployments that it has missed. `packs` is that of the state from which it was read. */
export function buildActor(
  state: PartitionState,
  share: AgentShare,
  packs: ImagePacks,
  { address, sleepers, head, work, values }: StoredSleeper,
): ValueCounts & { readonly actor: Actor; readonly follow: ControlFollowUp } {
  const cohort = sleepers.cohorts.get(head.cohort)!;
  const actor = actorOfCohort(state, share, cohort, address);
  const imageAt = (slice: PackSlice | undefined): ActorImage | undefined =>
    slice && { ref: { ...slice, pack: packs.byNumber(slice.pack) }, newestTurn: NO_TURN };
  actor.activeMs = head.activeMs;
  actor.image = imageAt(head.image);
  if (actor.restorePoint !== undefined) actor.restorePoint.saved.image = imageAt(head.savedImage);
  const counts = readWork(state, actor, sleepers, work);
  restorePages(state, actor, head.pages);
  if (values !== undefined) readValues(state, actor, values);
  const follow = emptyFollowUp(state.time.lastNowMs);
  catchUp(state, actor, sleepers.deploymentsFrom(cohort.deployment), follow);
  return { ...counts, actor, follow };
}

/** Moves a sleeper into the state. See `unlistSleeper`. */
export function wakeSleeper(
  state: PartitionState,
  stored: StoredSleeper,
): { readonly actor: Actor; readonly follow: ControlFollowUp } {
  // Copies the address, because it may be a slice of a much longer string, which it would keep in memory.
  const address = Buffer.from(stored.address, "latin1").toString("latin1");
  unlistSleeper(state, stored);
  return buildActor(state, stored.share, state.images, { ...stored, address });
}

/** Removes a sleeper from the index and from all counts. It must have been read from this state, and must still sleep. */
export function unlistSleeper(
  state: PartitionState,
  { address, share, head }: IndexedSleeper,
): void {
  const { deleted } = state.sleepers.index;
  invariant(!deleted.has(keyOf(share, address)), "an actor that wakes was asleep");
  const keys = keysOf(share, address, head);
  for (const key of keys) deleted.add(key);
  // The keys stay in memory until a checkpoint writes their tombstones.
  state.counters.grownBytes += keys.length * ITEM_BYTES;
  const cohort = countSleeper(state, share, head, -1);
  cohort.examples = cohort.examples.filter((each) => each !== address);
  addTotals(state, share, head.totals, -1);
}

/** Adds a sleeper to the counts of its agent's sleepers, or subtracts it. Returns its cohort. */
export function countSleeper(
  state: PartitionState,
  share: AgentShare,
  head: SleeperHead,
  sign: 1 | -1,
): Cohort {
  const sleepers = share.sleepers!;
  const cohort = sleepers.cohorts.get(head.cohort)!;
  cohort.actors += sign;
  cohort.handlers += sign * head.handlers;
  sleepers.count += sign;
  state.sleepers.count += sign;
  for (const name of TOTALS) sleepers.totals[name] += sign * head.totals[name];
  for (const { pack, length } of slicesOf(head)) {
    const bytes = (sleepers.packBytes.get(pack) ?? 0) + sign * length;
    if (bytes === 0) sleepers.packBytes.delete(pack);
    else sleepers.packBytes.set(pack, bytes);
  }
  return cohort;
}

export interface SleeperPage {
  /** May be empty even if more follow. */
  readonly sleepers: readonly { readonly address: string; readonly head: SleeperHead }[];
  /** The address at which the next page begins. Undefined if there is none. */
  readonly next: string | undefined;
}

interface SleeperListing extends Pick<KeyRange, "skipDamage"> {
  /** The first address that may be listed. */
  readonly from: string;
  readonly prefix?: string;
  readonly keysMax: number;
}

/** Lists an agent's sleepers in the order of their addresses. `prefix` must begin with the agent's name and a slash, or be a start of that. */
export function* listSleepers(
  state: PartitionState,
  share: AgentShare,
  { from, prefix = "", keysMax, skipDamage }: SleeperListing,
): BlobReading<SleeperPage> {
  const { name, sleepers } = share;
  const start = `${name}/`;
  const none = { sleepers: [], next: undefined };
  if (!sleepers?.count || (from > start && !from.startsWith(start))) return none;
  const keyAt = (address: string): string => keyOf(share, address > start ? address : start);
  const range = { from: keyAt(from), to: keyAt(prefix) + AFTER_ALL, skipDamage };
  const { entries, next } = yield* state.sleepers.index.page(range, keysMax);
  // The agent may have been deleted during the read.
  if (share.sleepers !== sleepers) return none;
  return {
    sleepers: entries.map(({ key, value }) => ({
      address: addressIn(key, name),
      head: decodeHead(value),
    })),
    next: next && addressIn(next, name),
  };
}
