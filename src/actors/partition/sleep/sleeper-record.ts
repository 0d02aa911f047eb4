/**
 * Encodes and decodes the record of a sleeping actor: a head in the index, and two pieces, each in the head or in a pack. The piece `values` has
 * the key-value state, and `work` all the rest. The actor's versions are in its cohort. docs/internals/storage-format.md has the format.
 */
import { crc32 } from "node:zlib";
import { ownCopyOf } from "../../../base/bytes.ts";
import { BinaryReader, type BinaryWriter } from "../../message/binary.ts";
import {
  readHandlers,
  readMessage,
  readPages,
  readState,
  readTimers,
  writeHandlers,
  writeMessage,
  writePages,
  writeState,
  writeTimers,
} from "../checkpoint/actor-image.ts";
import type { Actor } from "../state/actor.ts";
import { type AgentSleepers, TOTALS, type SleeperTotals } from "../state/agent-sleepers.ts";
import { readAskCancellation, writeAskCancellation } from "../state/ask-cancellation.ts";
import { ActorFlags, type Membership } from "../state/flags/actor-flags.ts";
import { MEASURES } from "../state/flags/flag-test.ts";
import type { ImagePacks, PackSlice } from "../state/image-packs.ts";
import { type BlobReading, readChecked } from "../state/index/reading.ts";
import type { MailPage } from "../state/message-queue.ts";
import type { PartitionState } from "../state/partition-state.ts";

/** Larger pieces go into packs, so that merges of the index don't copy them. */
export const INLINE_BYTES_MAX = 256;

export type Piece = Buffer | PackSlice;

export interface SleeperHead {
  readonly cohort: number;
  readonly activeMs: number;
  /** Time of the first timer, deadline or expiry on the `elapsedMs` clock, or Infinity. */
  readonly dueMs: number;
  readonly handlers: number;
  readonly totals: SleeperTotals;
  readonly image: PackSlice | undefined;
  readonly savedImage: PackSlice | undefined;
  readonly work: Piece;
  readonly values: Piece;
  readonly pages: readonly MailPage[];
}

export function isSlice(piece: Piece | undefined): piece is PackSlice {
  return piece !== undefined && "pack" in piece;
}

export function slicesOf({ image, savedImage, work, values, pages }: SleeperHead): PackSlice[] {
  return [image, savedImage, work, values, ...pages].filter(isSlice);
}

export function writeHead(writer: BinaryWriter, head: SleeperHead): void {
  const writeSlice = ({ pack, offset, length }: PackSlice): void => {
    for (const number of [pack, offset, length]) writer.u32(number);
  };
  writer.u32(head.cohort);
  writer.f64(head.activeMs);
  writer.f64(head.dueMs);
  writer.u32(head.handlers);
  for (const name of TOTALS) writer.u32(head.totals[name]);
  writer.option(head.image, writeSlice);
  writer.option(head.savedImage, writeSlice);
  for (const piece of [head.work, head.values]) {
    writer.option(isSlice(piece) ? piece : undefined, writeSlice);
    if (!isSlice(piece)) writer.block(piece);
  }
  writePages(writer, head.pages);
}

export function decodeHead(bytes: Buffer): SleeperHead {
  const reader = new BinaryReader(bytes);
  const slice = (): PackSlice | undefined =>
    reader.option(() => ({ pack: reader.u32(), offset: reader.u32(), length: reader.u32() }));
  return {
    cohort: reader.u32(),
    activeMs: reader.f64(),
    dueMs: reader.f64(),
    handlers: reader.u32(),
    totals: {
      messages: reader.u32(),
      pendingBytes: reader.u32(),
      openBytes: reader.u32(),
      dataBytes: reader.u32(),
    },
    image: slice(),
    savedImage: slice(),
    work: slice() ?? reader.block(),
    values: slice() ?? reader.block(),
    pages: readPages(reader),
  };
}

/** Writes a piece for a pack, where it needs a checksum of its own. */
export function writeChecked(writer: BinaryWriter, piece: Buffer): void {
  writer.u32(crc32(piece));
  writer.raw(piece);
}

/** Returns undefined if the bytes are damaged. */
function decodeChecked(bytes: Buffer): Buffer | undefined {
  const piece = bytes.subarray(4);
  return bytes.readUInt32LE(0) === crc32(piece) ? piece : undefined;
}

/** The pack must be durable, and still referenced. */
export function readSlice(
  packs: ImagePacks,
  { pack, offset, length }: PackSlice,
): BlobReading<Buffer> {
  return readChecked({ sha256: packs.byNumber(pack).sha256!, offset, length }, decodeChecked);
}

export function writeValues(writer: BinaryWriter, { state, restorePoint }: Actor): void {
  writeState(writer, state);
  if (restorePoint !== undefined) writeState(writer, restorePoint.saved.state);
}

/** Called after `readWork`. */
export function readValues(state: PartitionState, actor: Actor, bytes: Buffer): void {
  const reader = new BinaryReader(bytes);
  for (const each of actor.restorePoint ? [actor, actor.restorePoint.saved] : [actor]) {
    for (const [key, value] of readState(reader))
      state.putState(each, key, ownCopyOf(value, 0, value.length));
    // A sleeper has no turns after its snapshot. Without a snapshot, its next replay begins with the present values.
    if (each.image === undefined && each.state.size > 0) each.baseState = new Map(each.state);
  }
}

export function writeWork(writer: BinaryWriter, actor: Actor, sleepers: AgentSleepers): void {
  writer.u32(actor.state.size);
  writer.u32(actor.stateBytes);
  writer.f64(actor.turnsTotal);
  writer.f64(actor.newestSeq);
  writer.f64(actor.firstPosition);
  writer.option(actor.failedUpgrade, (reason) => writer.utf8(reason));
  writeHandlers(writer, actor.handlers.values());
  writer.list(actor.inbox, (message) => writeMessage(writer, message));
  writeTimers(writer, actor.timers.values());
  writer.list(actor.asks.values(), ({ number, rootSeq, deadlineMs }) => {
    for (const value of [number, rootSeq, deadlineMs]) writer.f64(value);
  });
  writer.list(actor.flags?.memberships ?? [], ({ test, group, totals, outcomes }) => {
    writer.u32(sleepers.testNumbers.getOrInsertComputed(test, () => ++sleepers.lastTestNumber));
    writer.u32(test.counts.groups.indexOf(group));
    for (const total of totals) writer.f64(total);
    writer.u32(outcomes);
  });
  if (actor.restorePoint !== undefined) {
    writer.f64(actor.restorePoint.untilMs);
    writeTimers(writer, actor.restorePoint.saved.timers.values());
  }
  // No ask has these fields before the cluster has cancellations, so earlier nodes get the record that they know.
  if (actor.asks.values().some(({ receiver, isShielded }) => receiver !== "" || isShielded))
    for (const ask of actor.asks.values()) writeAskCancellation(writer, ask);
}

/** Size of an actor's key-value state, which is known without reading it. */
export interface ValueCounts {
  readonly stateKeys: number;
  readonly stateBytes: number;
}

/** Fills a new actor, which has the versions of its cohort. */
export function readWork(
  state: PartitionState,
  actor: Actor,
  sleepers: AgentSleepers,
  bytes: Buffer,
): ValueCounts {
  const reader = new BinaryReader(bytes);
  const counts = { stateKeys: reader.u32(), stateBytes: reader.u32() };
  actor.turnsTotal = reader.f64();
  actor.newestSeq = reader.f64();
  actor.firstPosition = reader.f64();
  actor.failedUpgrade = reader.option(() => reader.utf8());
  for (const handler of readHandlers(reader).values()) actor.open(handler);
  reader.list(() => state.restore(actor, actor.inbox, readMessage(reader)));
  for (const timer of readTimers(reader, actor)) state.setTimer(timer);
  const asks = reader.list(() => state.addAsk(reader.f64(), actor, reader.f64(), reader.f64()));
  readMemberships(reader, actor, sleepers);
  if (actor.restorePoint !== undefined) {
    const { saved } = actor.restorePoint;
    actor.restorePoint = { ...actor.restorePoint, untilMs: reader.f64() };
    saved.flags = actor.flags;
    for (const timer of readTimers(reader, saved)) saved.timers.set(timer.id, timer);
  }
  if (!reader.isAtEnd) for (const ask of asks) readAskCancellation(reader, ask);
  return counts;
}

/** Leaves out the tests that have ended. No replay reads their variants, because the snapshot includes all turns. */
function readMemberships(reader: BinaryReader, actor: Actor, { testNumbers }: AgentSleepers): void {
  const memberships = reader.list((): Membership[] => {
    const [number, index] = [reader.u32(), reader.u32()];
    const [totals, outcomes] = [MEASURES.map(() => reader.f64()), reader.u32()];
    const test = actor.agent.flags?.tests.find((each) => testNumbers.get(each) === number);
    if (test === undefined) return [];
    const group = test.counts.groups[index]!;
    return [{ flag: test.name, variant: group.variant, test, group, totals, outcomes }];
  });
  if (memberships.length === 0) return;
  actor.flags = new ActorFlags();
  actor.flags.variants = actor.flags.memberships = memberships.flat();
}
