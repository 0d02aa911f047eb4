/** Says what an actor that has called `destroy` still waits for. ../turns/endings.ts limits the wait. */
import type { Actor } from "./actor.ts";
import type { PendingMessage } from "./pending-message.ts";
import { mustRestore } from "./pending-restore.ts";
import { closingSocketKeys, isSocketUpkeep } from "./socket-events.ts";

/** The time limit for the work of an ending actor. Only used in live processing. */
export interface EndDeadline {
  /** On the `servedMs` clock. */
  readonly atMs: number;
  /** Once set, HTTP calls and replies that no handler awaits no longer delay the end. */
  hasPassed: boolean;
}

/** Whether the actor has destroyed itself, and has finished its work and closed its sockets. A due restore undoes the call. */
export function mayEnd(actor: Actor): boolean {
  if (!actor.isEnding || mustRestore(actor) || delaysEnd(actor)) return false;
  if (socketUpkeepOf(actor) !== undefined) return false;
  // If a message waits, the next actor takes over the closing sockets.
  return actor.inbox.length > 0 || closingSocketKeys(actor).next().done === true;
}

/** Whether an ending actor has open handlers, or HTTP calls and replies that may still finish before its deadline. Its timers don't count. */
export function delaysEnd(actor: Actor): boolean {
  if (actor.handlers.size > 0) return true;
  if (actor.endDeadline?.hasPassed === true) return false;
  return actor.hasOutsideWork || actor.hasAnswersBesidesTimers;
}

/** Returns the first message if it only resumes or ends a socket. An ending actor handles it, because it is no reason to create the next actor. */
export function socketUpkeepOf(actor: Actor): PendingMessage | undefined {
  const { first } = actor.inbox;
  return first !== undefined && isSocketUpkeep(actor, first) ? first : undefined;
}
