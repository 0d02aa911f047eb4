/**
 * Holds back a partition's timers during the pause after a restore, and tracks old work (see ../message/old-work.ts).
 *
 * A turn is old if its message is old work. A turn is mixed if old work may continue in it (see mixed-work.ts). The messages, calls and events
 * of old and mixed turns get a flag, which is logged.
 * Owns the record of which timers and asks old turns have started. That record is not logged, so a partition that is opened again treats
 * everything that might be old as old.
 */
import { uint32At } from "../../base/bytes.ts";
import { scheduledAtMs } from "../agent/scheduled-message.ts";
import { isCancellationNotice } from "../message/cancellation.ts";
import {
  EFFECT_ASK,
  EFFECT_ASK_HEADER_BYTES,
  EFFECT_AT_FLAGS,
  EFFECT_AT_KIND,
  EFFECT_EMIT,
  EFFECT_OLD_EVENT,
  EFFECT_REPLY,
  EFFECT_SEND,
  EFFECT_SEND_HEADER_BYTES,
  EFFECT_SHORT_REQUEST,
  EFFECT_TIMER_AT_DELAY,
  EFFECT_TIMER_AT_EVERY,
  EFFECT_TIMER_AT_ID,
  EFFECT_TIMER_CANCEL,
  EFFECT_TIMER_SET,
} from "../message/effects.ts";
import { FLAG_CLIENT, FLAG_FAILURE, FLAG_REPLY, FLAG_TIMER } from "../message/envelope-codes.ts";
import { AT_CORRELATION, envelopeFlags, findHeader, receiverOf } from "../message/envelope.ts";
import {
  type AfterRestore,
  doubtUntilMs,
  isFromBefore,
  isMarkedAsOld,
  isOldCall,
  markAsOld,
  OLD_WORK_HEADER,
} from "../message/old-work.ts";
import { servedByNode } from "../message/served-by-node.ts";
import type { Control } from "./control.ts";
import { MixedWork } from "./mixed-work.ts";
import type { PartitionProcessor } from "./processor.ts";
import type { Actor, PendingAsk } from "./state/actor.ts";
import { wantedTimers } from "./state/fired-timers.ts";
import type { Delivery } from "./state/partition-state.ts";
import { correlationOf, type PendingMessage } from "./state/pending-message.ts";
import { cancelsAll } from "./turns/open-handlers.ts";
import type { RunTurn } from "./turns/turn-host.ts";

/** Grace period after a pause, in which asks that were open during the pause don't time out. Timers and calls that were held back can still answer them. */
const ASK_GRACE_MS = 60_000;
/** Placeholder id for timers that the actor has not set yet. It can't collide with a real id, because those are unsigned. */
const NOT_SET_YET = -1n;

export class OldWork {
  readonly #host: Pick<PartitionProcessor, "state" | "ports" | "clock">;
  /** `seq` of the newest message that was waiting when the partition was opened. */
  #lastSeq = 0;
  /** For each old timer, the earliest time at which it can have fired on the old server. */
  readonly #timers = new WeakMap<Actor, Map<bigint, number>>();
  /** Old asks by number, with true for an HTTP call, a task or its progress. The answer to such a call is always old, but an actor's reply is old only if old work sent it. */
  readonly #asks = new Map<number, boolean>();
  /** `seq` of the messages that are retries of old dead letters. */
  readonly #retries = new Set<number>();
  /** Addresses of the actors that were deleted since the restore. */
  readonly #deleted = new Set<string>();
  readonly #mixed = new MixedWork();
  /** Asks from this number on were made after the pause. */
  #firstAskAfterPause = 0;

  constructor(host: Pick<PartitionProcessor, "state" | "ports" | "clock">) {
    this.#host = host;
  }

  get isPaused(): boolean {
    const restore = this.#host.ports.afterRestore();
    return restore !== undefined && restore.resumed === undefined;
  }

  /** The facts about the restore, for as long as work can still count as old. Otherwise undefined. */
  get #restore(): AfterRestore | undefined {
    const { ports } = this.#host;
    const restore = ports.afterRestore();
    return restore && ports.clock.wallMs() < doubtUntilMs(restore) ? restore : undefined;
  }

  /** Called when the partition takes up work. */
  opened(): void {
    const { state, clock, ports } = this.#host;
    this.pauseEnded();
    const restore = this.#restore;
    if (restore === undefined) return;
    this.#lastSeq = state.lastSeq;
    for (const { number, request, task } of state.asks.values()) {
      const call = request ?? task;
      if (call === undefined) this.#asks.getOrInsert(number, false);
      else if (isOldCall(restore, call.envelope)) {
        this.#asks.set(number, true);
        if (task?.watcher !== undefined) this.#asks.set(task.watcher.ask, true);
      }
    }
    // If turns have run since the restore, old work may have set any timer. Its remaining delay is then counted from `cutMs` instead of from now.
    const isUntouched = state.time.lastNowMs < restore.restoredAtMs;
    const fromMs = (isUntouched ? ports.clock.wallMs() : restore.cutMs) - clock.elapsedMs();
    for (const actor of state.actors) {
      this.#addTimers(restore, actor, fromMs);
      if (!isUntouched) this.#mixed.reopened(actor);
    }
  }

  /** Whether the actor must not fall asleep. The record of its old work is only in memory, so `woke` treats all of a sleeper's work as old. */
  keepsAwake({ timers, asks, handlers }: Actor): boolean {
    return timers.size + asks.size + handlers.size > 0 && this.#restore !== undefined;
  }

  /** Called when a sleeping actor has woken. */
  woke(actor: Actor): void {
    const restore = this.#restore;
    if (restore === undefined) return;
    const { ports, clock } = this.#host;
    for (const number of actor.asks.keys()) this.#asks.set(number, false);
    this.#addTimers(restore, actor, ports.clock.wallMs() - clock.elapsedMs());
  }

  /** `fromMs` converts a due time to the wall clock of the old server. */
  #addTimers({ cutMs }: AfterRestore, actor: Actor, fromMs: number): void {
    for (const id of wantedTimers(this.#host.state, actor)) {
      const dueMs = actor.timers.get(id)?.dueMs;
      // A timer without a due time has already fired or failed. It is still recorded as old, because an upgrade may set it again.
      this.#addTimer(actor, id, dueMs === undefined ? cutMs : fromMs + dueMs);
    }
  }

  pauseEnded(): void {
    this.#firstAskAfterPause = this.#host.state.nextSendNo;
  }

  /** For how much longer deadlines must not end work that the pause has held back. During the pause, the time after which to check again. */
  get holdMs(): number {
    if (this.isPaused) return ASK_GRACE_MS;
    const { ports } = this.#host;
    const resumed = ports.afterRestore()?.resumed;
    if (resumed?.endedPause !== true) return 0;
    return Math.min(ASK_GRACE_MS, resumed.atMs + ASK_GRACE_MS - ports.clock.wallMs());
  }

  /** Returns for how much longer an ask must not time out. */
  graceMs({ number }: PendingAsk): number {
    return number >= this.#firstAskAfterPause ? 0 : this.holdMs;
  }

  /** Called after a control entry was applied. */
  controlled(control: Control, deliveries: readonly Delivery[]): void {
    if (this.#restore === undefined) return;
    const { state } = this.#host;
    if (control.kind === "restore") this.replaced(state.actorByAddress(control.actor)!);
    if (control.kind === "delete") this.#deleted.add(control.actor);
    // The retry of an old dead letter is old work, because the operator may have retried the same letter on the old server too.
    if (control.kind === "dead-letter-retry" && this.#wasWaiting(control.seq)) {
      for (const each of deliveries)
        if (each.kind !== "discarded") this.#retries.add(each.message.seq);
    }
  }

  /** Whether a restore put this message into the send stream, and its receiver has been deleted since. Delivering it would create the actor again. */
  isForDeleted(envelope: Buffer): boolean {
    if (this.#deleted.size === 0 || findHeader(envelope, 0, OLD_WORK_HEADER) === undefined)
      return false;
    return this.#deleted.has(receiverOf(envelope));
  }

  #wasWaiting(seq: number): boolean {
    return seq <= this.#lastSeq || this.#retries.has(seq);
  }

  /**
   * Called when a revert, a fork or a restore point has given an actor earlier memory and timers. Treats all these timers as old work,
   * because any of them may be. This includes the timers that the actor has yet to set for `importTimers`.
   */
  replaced(actor: Actor): void {
    const restore = this.#restore;
    if (restore === undefined) return;
    for (const id of [...actor.timers.keys(), NOT_SET_YET])
      this.#addTimer(actor, id, restore.cutMs);
  }

  /** Called with the effects of each turn, before they are logged. Marks them if the turn is old or mixed. */
  turn({ actor, message, open }: RunTurn, effects: Buffer, from: number, to: number): void {
    const restore = this.#restore;
    if (restore === undefined) return;
    const mixed = this.#mixed;
    const isOld = this.#isOld(restore, actor, message);
    const isMixed = mixed.turn(actor, message, isOld, open);
    const isMarked = isOld || isMixed;
    // The turn after an upgrade sets the timers of `importTimers`. Their ids don't say which old timers they replace, so all get the earliest old time.
    const importedMs = cancelsAll(message) ? this.#earliestMs(actor) : Infinity;
    for (let at = from; at < to; at += uint32At(effects, at)) {
      const kind = effects[at + EFFECT_AT_KIND];
      if (isMarked && (kind === EFFECT_SEND || kind === EFFECT_REPLY)) {
        const envelope = at + EFFECT_SEND_HEADER_BYTES;
        if ((envelopeFlags(effects, envelope) & FLAG_CLIENT) === 0) markAsOld(effects, envelope);
      } else if (kind === EFFECT_ASK || kind === EFFECT_SHORT_REQUEST) {
        const envelope = at + EFFECT_ASK_HEADER_BYTES;
        const number = Number(effects.readBigUInt64LE(envelope + AT_CORRELATION));
        if (isMarked) markAsOld(effects, envelope);
        if (isOld) this.#asks.set(number, (servedByNode(effects, envelope) ?? "event") !== "event");
        if (isMixed || !isOld) mixed.began(actor, number, isMixed);
      } else if (kind === EFFECT_TIMER_SET) {
        const id = effects.readBigUInt64LE(at + EFFECT_TIMER_AT_ID);
        const ownMs = restore.cutMs + effects.readDoubleLE(at + EFFECT_TIMER_AT_DELAY);
        const earliestMs = Math.min(importedMs, isMarked ? ownMs : Infinity);
        if (earliestMs !== Infinity) this.#addTimer(actor, id, earliestMs);
        const isOnce = effects.readDoubleLE(at + EFFECT_TIMER_AT_EVERY) === 0;
        if (isOnce && (isMixed || !isOld)) mixed.began(actor, id, isMixed);
      } else if (isMarked && kind === EFFECT_EMIT) {
        effects[at + EFFECT_AT_FLAGS] = EFFECT_OLD_EVENT;
      } else if (kind === EFFECT_TIMER_CANCEL) {
        mixed.ended(actor, effects.readBigUInt64LE(at + EFFECT_TIMER_AT_ID));
      }
    }
  }

  /** Returns the earliest time at which any old timer of the actor can have fired on the old server. */
  #earliestMs(actor: Actor): number {
    const times = this.#timers.get(actor)?.values();
    return times?.reduce((a, b) => Math.min(a, b), Infinity) ?? Infinity;
  }

  #addTimer(actor: Actor, id: bigint, earliestMs: number): void {
    const timers = this.#timers.get(actor) ?? new Map<bigint, number>();
    this.#timers.set(actor, timers.set(id, earliestMs));
  }

  #isOld(restore: AfterRestore, actor: Actor, message: PendingMessage): boolean {
    const { flags, bytes, offset, rootSeq } = message;
    const stoppedAtMs = restore.resumed?.stoppedAtMs ?? Infinity;
    // The old server may have run the handler's `finally` blocks, with or without a cancellation.
    const root = isCancellationNotice(bytes, offset) && actor.handlers.get(rootSeq)?.root;
    if (root && this.#isOldMessage(restore, { ...root, bytes: root.envelope, offset: 0 }))
      return true;
    const correlation = correlationOf(message);
    if ((flags & FLAG_TIMER) !== 0) {
      const timers = this.#timers.get(actor);
      const earliestMs = timers?.get(correlation);
      timers?.delete(correlation);
      if (earliestMs !== undefined && earliestMs <= stoppedAtMs) return true;
    } else if ((flags & (FLAG_REPLY | FLAG_FAILURE)) !== 0) {
      const isCall = this.#asks.get(Number(correlation));
      this.#asks.delete(Number(correlation));
      if (isCall === true || (isCall === false && (flags & FLAG_FAILURE) !== 0)) return true;
    }
    return this.#isOldMessage(restore, message);
  }

  #isOldMessage(
    restore: AfterRestore,
    { seq, flags, bytes, offset }: Pick<PendingMessage, "seq" | "flags" | "bytes" | "offset">,
  ): boolean {
    if (this.#wasWaiting(seq) || isMarkedAsOld(bytes, offset)) return true;
    if ((flags & FLAG_CLIENT) !== 0)
      return findHeader(bytes, offset, OLD_WORK_HEADER) !== undefined;
    const plannedMs = scheduledAtMs(bytes, offset);
    // A message sent before the restore is old even if it was not waiting here, because it may have been in flight from another partition.
    if (plannedMs === undefined) return isFromBefore(restore, bytes, offset);
    return restore.resumed !== undefined && plannedMs <= restore.resumed.stoppedAtMs;
  }
}
