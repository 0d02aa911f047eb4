/**
 * Finds the turns of new work in which old work may continue (see old-work.ts). An old turn can leave a promise that new work
 * settles, for example by releasing a lock. The host can't see promises, so it counts a turn as mixed
 * 1. if it ends an ask or a timer of new work that was pending during an old or mixed turn of the same actor, or
 * 2. while an old handler is open without an ask or a timer of its own, and so waits for something in the actor's memory.
 */
import { isCancellationNotice } from "../message/cancellation.ts";
import { FLAG_CANCEL, FLAG_FAILURE, FLAG_REPLY, FLAG_TIMER } from "../message/envelope-codes.ts";
import type { Actor } from "./state/actor.ts";
import { correlationOf, type PendingMessage } from "./state/pending-message.ts";

/** The number of an ask, or the id of a timer that fires once. */
type Wait = number | bigint;

const NONE: ReadonlySet<never> = new Set();

/** A set of values for each actor. Empty sets are not stored, because a partition may have millions of actors. */
class SetsByActor<T> {
  readonly #sets = new WeakMap<Actor, Set<T>>();

  of(actor: Actor): ReadonlySet<T> {
    return this.#sets.get(actor) ?? NONE;
  }

  add(actor: Actor, value: T): void {
    this.#sets.set(actor, (this.#sets.get(actor) ?? new Set<T>()).add(value));
  }

  delete(actor: Actor, value: T): boolean {
    const set = this.#sets.get(actor);
    if (set?.delete(value) !== true) return false;
    if (set.size === 0) this.#sets.delete(actor);
    return true;
  }

  take(actor: Actor): ReadonlySet<T> {
    const set = this.of(actor);
    this.#sets.delete(actor);
    return set;
  }
}

export class MixedWork {
  /** The open asks and one-shot timers that the actor has started since its last old or mixed turn. */
  readonly #fresh = new SetsByActor<Wait>();
  /** The asks and timers whose answer or firing will cause a mixed turn. */
  readonly #mixed = new SetsByActor<Wait>();
  /** `rootSeq` of the handlers that old turns have left open. */
  readonly #handlers = new SetsByActor<number>();

  /** Called for each actor when a partition is opened that has run turns since the restore. To be safe, treats all the actor's open work as mixed. */
  reopened(actor: Actor): void {
    for (const number of actor.asks.keys()) this.began(actor, number, true);
    for (const { id, everyMs } of actor.timers.values())
      if (everyMs === 0) this.began(actor, id, true);
    for (const answer of actor.answers) this.began(actor, waitOf(answer), true);
    if (actor.hasPromises) for (const seq of actor.handlers.keys()) this.#handlers.add(actor, seq);
  }

  /** Called for each turn, before its effects. Returns whether the turn is mixed. */
  turn(actor: Actor, message: PendingMessage, isOld: boolean, isOpen: boolean): boolean {
    if (!actor.hasPromises) return false;
    const isMixed =
      this.#endsMixed(actor, message) || (!isOld && this.#awaitsMemory(actor, message));
    if (isOld || isMixed) for (const wait of this.#fresh.take(actor)) this.#mixed.add(actor, wait);
    const own = actor.handlers.has(message.rootSeq) ? message.rootSeq : message.seq;
    if (!isOpen) this.#handlers.delete(actor, own);
    else if (isOld) this.#handlers.add(actor, own);
    return isMixed;
  }

  /** Called for each ask or one-time timer that a new or mixed turn starts. */
  began(actor: Actor, wait: Wait | undefined, isMixed: boolean): void {
    if (!actor.hasPromises || wait === undefined) return;
    (isMixed ? this.#mixed : this.#fresh).add(actor, wait);
  }

  /** Forgets an ask or timer that has ended. Returns whether it was marked as mixed. */
  ended(actor: Actor, wait: Wait): boolean {
    this.#fresh.delete(actor, wait);
    return this.#mixed.delete(actor, wait);
  }

  #endsMixed(actor: Actor, message: PendingMessage): boolean {
    // A cancel message or a notice rejects waits, or sets the timers of `importTimers`, without saying which ones. So any mixed wait or old handler counts.
    if ((message.flags & FLAG_CANCEL) !== 0 || isCancellationNotice(message.bytes, message.offset))
      return this.#mixed.of(actor).size + this.#handlers.of(actor).size > 0;
    const wait = waitOf(message);
    return wait !== undefined && this.ended(actor, wait);
  }

  #awaitsMemory(actor: Actor, { rootSeq }: PendingMessage): boolean {
    const old = this.#handlers.of(actor);
    if (old.size === 0) return false;
    const waits = [...actor.asks.values(), ...actor.timers.values(), ...actor.answers];
    const waiting = new Set(waits.map((each) => each.rootSeq)).add(rootSeq);
    for (const seq of old) {
      if (!actor.handlers.has(seq)) this.#handlers.delete(actor, seq);
      else if (!waiting.has(seq)) return true;
    }
    return false;
  }
}

function waitOf(message: PendingMessage): Wait | undefined {
  const { flags } = message;
  if ((flags & FLAG_TIMER) !== 0) return correlationOf(message);
  return (flags & (FLAG_REPLY | FLAG_FAILURE)) === 0 ? undefined : Number(correlationOf(message));
}
