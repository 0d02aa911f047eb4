/**
 * Ends the actors that have called `destroy`. Such an actor takes no new message, so its other work gets only a limited time.
 *
 * The deadlines are not logged, so the wait begins again when the partition is opened. It also does after a suspension or quarantine.
 */
import type { Actor } from "../state/actor.ts";
import type { TurnHost } from "./turn-host.ts";

const ENDING_MS_MAX = 300_000;
const OVERDUE_REASON = "it was still open five minutes after its actor had called destroy";
const DROPPED_TEXT = "ended the actor five minutes after destroy, and dropped its unfinished work";

export class Endings {
  readonly #host: TurnHost;
  /** The actors whose deadline has not passed. All get the same time, so the first one is due first. */
  readonly #waiting = new Set<Actor>();

  constructor(host: TurnHost) {
    this.#host = host;
  }

  get nextTickMs(): number {
    for (const { endDeadline } of this.#waiting) return endDeadline?.atMs ?? 0;
    return Infinity;
  }

  /** Called whenever an actor that has called `destroy` may have got work. Returns whether `advance` has something to do. */
  review(actor: Actor): boolean {
    if (actor.mayEnd || mustEndHandlers(actor)) return true;
    // No message waits, so the actor stays for its sockets. Their `onClose` must not find the deadline passed.
    if (actor.endDeadline?.hasPassed === true && actor.handlers.size + actor.inbox.length === 0)
      actor.endDeadline = undefined;
    if (actor.endDeadline === undefined && actor.delaysEnd) this.#setDeadline(actor);
    return false;
  }

  /** Called between two turns of the actor. */
  advance(actor: Actor): void {
    if (mustEndHandlers(actor)) this.#host.endHandlers(actor, "AGENT_FAILED", OVERDUE_REASON);
    else this.endIfDone(actor);
  }

  endIfDone(actor: Actor): void {
    if (!actor.mayEnd) return;
    const { address, hasHttpCalls, hasAnswersBesidesTimers } = actor;
    if (hasHttpCalls || hasAnswersBesidesTimers) this.#host.ports.logError(address, DROPPED_TEXT);
    this.#host.control({ kind: "destroy", actor: address });
    // An entry that waits for space is dropped if the actor gets work meanwhile, which then needs its deadline.
    if (!actor.isEnding) this.#waiting.delete(actor);
  }

  tick(): void {
    const { clock, oldWork, turns } = this.#host;
    for (const actor of this.#waiting) {
      const { endDeadline } = actor;
      if (endDeadline !== undefined && endDeadline.atMs > clock.servedMs()) return;
      this.#waiting.delete(actor);
      if (!actor.isEnding || endDeadline === undefined) continue;
      // An actor that waits only for its sockets needs no deadline, because their time to resume is limited.
      if (!actor.delaysEnd) actor.endDeadline = undefined;
      else if (oldWork.holdMs > 0) this.#setDeadline(actor);
      else endDeadline.hasPassed = true;
      turns.wake(actor);
    }
  }

  #setDeadline(actor: Actor): void {
    actor.endDeadline = { atMs: this.#host.clock.servedMs() + ENDING_MS_MAX, hasPassed: false };
    this.#waiting.delete(actor);
    this.#waiting.add(actor);
  }
}

/** The handler of an agent that is not reentrant has no limit, because it would hold up the mailbox without `destroy` too. */
function mustEndHandlers({ isEnding, endDeadline, handlers, revision }: Actor): boolean {
  if (!isEnding || endDeadline?.hasPassed !== true) return false;
  return handlers.size > 0 && revision.manifest.reentrant;
}
