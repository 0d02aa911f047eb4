/**
 * Ends the actors that have called `destroy`. Such an actor takes no new message, so its other work gets only a limited time.
 *
 * The deadlines are not logged, so the wait begins again when the partition is opened. It also does after a suspension or quarantine,
 * and with each `onClose` that awaits, asks or makes an HTTP call.
 */
import type { Actor } from "../state/actor.ts";
import { delaysEnd, mayEnd } from "../state/ending.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import { socketEventOf } from "../state/socket-events.ts";
import type { TurnHost } from "./turn-host.ts";

const ENDING_MS_MAX = 300_000;
const OVERDUE_REASON = "its actor had called destroy, and has waited five minutes for it";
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
    if (mayEnd(actor) || hasOverdueHandlers(actor)) return true;
    // The wait for sockets has no deadline, because their time to resume is limited.
    if (actor.endDeadline === undefined && delaysEnd(actor)) {
      actor.endDeadline = { atMs: this.#host.clock.servedMs() + ENDING_MS_MAX, hasPassed: false };
      this.#waiting.delete(actor);
      this.#waiting.add(actor);
    }
    return false;
  }

  /** Called when a turn of an actor that has called `destroy` is applied. `hasBegunWork` says that the turn has left its handler open, asked, or made an HTTP call. */
  afterTurn(actor: Actor, { bytes, offset }: PendingMessage, hasBegunWork: boolean): void {
    // A socket closes only once, so clients can't delay the end for ever.
    if (hasBegunWork && socketEventOf(bytes, offset) === "close") actor.endDeadline = undefined;
    this.#endIfDone(actor);
  }

  /** Called between two turns of the actor, right after `review`. */
  advance(actor: Actor): void {
    if (mayEnd(actor)) this.#endIfDone(actor);
    else this.#host.endHandlers(actor, "AGENT_FAILED", OVERDUE_REASON);
  }

  #endIfDone(actor: Actor): void {
    if (!mayEnd(actor)) return;
    const { address, hasOutsideWork, hasAnswersBesidesTimers } = actor;
    if (hasOutsideWork || hasAnswersBesidesTimers) this.#host.ports.logError(address, DROPPED_TEXT);
    this.#host.control({ kind: "destroy", actor: address });
    // A `destroy` entry that waits for space is dropped if the actor gets new work, so the deadline stays until it is applied.
    if (!actor.isEnding) this.#waiting.delete(actor);
  }

  tick(): void {
    const { clock, oldWork, turns } = this.#host;
    for (const actor of this.#waiting) {
      const { endDeadline } = actor;
      if (endDeadline !== undefined && endDeadline.atMs > clock.servedMs()) return;
      this.#waiting.delete(actor);
      if (!actor.isEnding || endDeadline === undefined) continue;
      // Work that a pause holds back gets a new deadline.
      if (delaysEnd(actor) && oldWork.holdMs <= 0) endDeadline.hasPassed = true;
      else actor.endDeadline = undefined;
      turns.wake(actor);
    }
  }
}

/** The handler of an agent that is not reentrant has no limit, because it would hold up the mailbox without `destroy` too. */
function hasOverdueHandlers({ endDeadline, handlers, revision }: Actor): boolean {
  return endDeadline?.hasPassed === true && handlers.size > 0 && revision.manifest.reentrant;
}
