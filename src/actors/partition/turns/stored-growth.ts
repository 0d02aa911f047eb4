/**
 * Fails the turns that make an actor larger while images and key-value state fill the quota `storedBytesMax`, or while the
 * partition's checkpoint has reached `snapshots.checkpointBytesMax`. Turns that only read or delete still succeed, so that the agent can get
 * back under the limit. A failed turn is never replayed, so recovery depends on neither limit.
 */
import { uint16At, uint32At } from "../../../base/bytes.ts";
import {
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_AT_SHORT,
  EFFECT_KEYED_HEADER_BYTES,
  EFFECT_STATE_DELETE,
  EFFECT_STATE_PUT,
  EFFECT_TIMER_AT_ID,
  EFFECT_TIMER_SET,
} from "../../message/effects.ts";
import {
  FLAG_CANCEL,
  FLAG_CLIENT,
  FLAG_TIMER,
  FLAG_WANTS_REPLY,
} from "../../message/envelope-codes.ts";
import { AT_CORRELATION, envelopeParts } from "../../message/envelope.ts";
import type { Actor } from "../state/actor.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import {
  dataRefusal,
  growthRefusal,
  type PartitionSize,
  checkpointRefusal,
} from "../state/quota-use.ts";
import { TURN_FAILED, type TurnBatch, type TurnExecutor } from "./turn-batch.ts";

export class StoredGrowth {
  private readonly executor: TurnExecutor;
  private readonly partition: PartitionSize;
  /** Actors whose next turn may not grow, with the size of their memory before it. */
  private readonly watched = new Map<Actor, number>();

  constructor(executor: TurnExecutor, partition: PartitionSize) {
    this.executor = executor;
    this.partition = partition;
  }

  /** Called before an actor's turns are planned. Returns true if only one may be planned, because it may be undone. */
  watch(actor: Actor): boolean {
    if (growthRefusal(actor.agent, this.partition) === undefined) {
      if (this.watched.size > 0) this.watched.delete(actor);
      return false;
    }
    // An actor without live memory is new or was reset. Its initial memory is not stored, so `Infinity` keeps it from counting as growth.
    this.watched.set(actor, actor.live?.memoryBytes ?? Infinity);
    return true;
  }

  /** Marks a turn with a result as failed if it has made its actor larger. Called before the result is applied. */
  check(batch: TurnBatch, i: number): void {
    if (this.watched.size === 0) return;
    const actor = batch.actors[i]!;
    const memoryBytes = this.watched.get(actor);
    this.watched.delete(actor);
    if (memoryBytes === undefined || batch.status[i] === TURN_FAILED || isExempt(batch, i)) return;
    const { state, timers } = growthOf(
      actor,
      batch.ring.bytes,
      batch.ringFrom[i]!,
      batch.ringTo[i]!,
    );
    // Memory counts only against the quota, and timers only against the checkpoint's size. Key-value state counts against both.
    const hasMoreData = state > 0 || (actor.live?.memoryBytes ?? 0) > memoryBytes;
    // A compensation may exceed its own quota, but not the checkpoint that all agents share.
    const isCompensation = batch.handlers[i]?.isCancelled === true;
    const refusal =
      (hasMoreData && !isCompensation ? dataRefusal(actor.agent) : undefined) ??
      (state + timers > firedBytesOf(actor, batch.messages[i]!)
        ? checkpointRefusal(actor.agent, this.partition)
        : undefined);
    if (refusal === undefined) return;
    // The memory was already replaced by the other thread's result and can't be rolled back, so it is dropped.
    if (batch.long[i] !== undefined) this.executor.drop(actor);
    batch.fail(i, { ...refusal, isFinal: true });
  }
}

/** Whether growth is allowed: the turn handles a client's send, which was acknowledged while there was space, or a cancel message, which must run. */
function isExempt(batch: TurnBatch, i: number): boolean {
  const message = batch.messages[i]!;
  const { flags } = batch.handlers[i] ?? message;
  const isSendOfClient = (flags & (FLAG_CLIENT | FLAG_WANTS_REPLY)) === FLAG_CLIENT;
  return isSendOfClient || (message.flags & FLAG_CANCEL) !== 0;
}

/** Returns the size of the payload that a one-shot timer has freed by firing. Setting that timer again is no growth. */
function firedBytesOf({ timers }: Actor, { flags, bytes, offset }: PendingMessage): number {
  if ((flags & FLAG_TIMER) === 0 || timers.has(bytes.readBigUInt64LE(offset + AT_CORRELATION)))
    return 0;
  const { content, end } = envelopeParts(bytes, offset);
  return end - content;
}

/** Returns how many bytes the effects would add to the actor's key-value state, and how many to the payloads of its timers. */
function growthOf(
  actor: Actor,
  effects: Buffer,
  from: number,
  to: number,
): { state: number; timers: number } {
  const sizes = new Map<string, number>();
  const payloads = new Map<bigint, number>();
  for (let at = from; at < to; at += uint32At(effects, at)) {
    const kind = effects[at + EFFECT_AT_KIND];
    if (kind === EFFECT_TIMER_SET)
      payloads.set(
        effects.readBigUInt64LE(at + EFFECT_TIMER_AT_ID),
        uint32At(effects, at + EFFECT_AT_NUMBER),
      );
    if (kind !== EFFECT_STATE_PUT && kind !== EFFECT_STATE_DELETE) continue;
    const keyAt = at + EFFECT_KEYED_HEADER_BYTES;
    const key = effects.toString("latin1", keyAt, keyAt + uint16At(effects, at + EFFECT_AT_SHORT));
    const bytes = key.length + uint32At(effects, at + EFFECT_AT_NUMBER);
    sizes.set(key, kind === EFFECT_STATE_PUT ? bytes : 0);
  }
  const growth = { state: 0, timers: 0 };
  for (const [key, bytes] of sizes) {
    const before = actor.state.get(key);
    growth.state += bytes - (before === undefined ? 0 : key.length + before.length);
  }
  for (const [id, bytes] of payloads)
    growth.timers += bytes - (actor.timers.get(id)?.payload.length ?? 0);
  return growth;
}
