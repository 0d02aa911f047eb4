/**
 * Ensures that an outside event (`ctx.event`) whose POST was acknowledged is either handled or becomes a dead letter. Live processing and recovery
 * call these functions wherever an actor stops waiting without having handled the event. If the event stays in the mailbox, the agent's code ignores it.
 */
import { supports } from "../../../base/cluster-version.ts";
import { UNNAMED_CLIENT } from "../../contract/messages.ts";
import { FLAG_REPLY } from "../../message/envelope-codes.ts";
import { senderOf } from "../../message/envelope.ts";
import type { Actor } from "./actor.ts";
import type { PartitionState } from "./partition-state.ts";
import { correlationOf, type PendingMessage } from "./pending-message.ts";
import { mustRestore } from "./pending-restore.ts";

/** Deadline that marks an ask as cancelled by its actor. Events posted to such an ask are refused while the ask's failure is in flight. */
export const CANCELLED_DEADLINE_MS = 0;

/** Makes a dead letter of each message that is an outside event. */
export function keepEvents(
  state: PartitionState,
  actor: Actor,
  messages: Iterable<PendingMessage>,
  atMs: number,
  reason: string,
): void {
  if (!actor.hasPromises || actor.agent.isEphemeral) return;
  if (!supports(state.clusterVersion, "eventLetters")) return;
  for (const message of messages) {
    if (isPosted(message))
      state.deadLetter(message, message.attempts, atMs, "EVENT_NOT_HANDLED", reason);
  }
}

/** Called for each turn that takes effect. If the turn handled an outside event, and a due restore will undo it, keeps the event as a dead letter. */
export function keepUndoneEvent(
  state: PartitionState,
  actor: Actor,
  message: PendingMessage,
  atMs: number,
): void {
  if (!mustRestore(actor)) return;
  keepEvents(
    state,
    actor,
    [message],
    atMs,
    "it ran while a restore was due, which undoes its changes to the actor, but not its sends and calls",
  );
}

/** Called when a turn cancels an ask. The actor's code has forgotten the ask already, but the node ends it only later. */
export function cancelWait(
  state: PartitionState,
  actor: Actor,
  number: number,
  atMs: number,
): void {
  if (!actor.hasPromises || !supports(state.clusterVersion, "eventLetters")) return;
  const ask = actor.asks.get(number);
  if (ask === undefined) {
    const queued = [...actor.answers].filter((each) => Number(correlationOf(each)) === number);
    const reason = "the wait had lost a race, or was cancelled, before the event's turn";
    keepEvents(state, actor, queued, atMs, reason);
  } else if (ask.request === undefined) {
    // Ends a task at once, so that no program begins it.
    if (ask.task !== undefined) state.takeAsk(ask);
    const ending = state.addAsk(number, actor, ask.rootSeq, CANCELLED_DEADLINE_MS);
    const { receiver, isShielded, cancelsReceiver } = ask;
    Object.assign(ending, { receiver, isShielded, cancelsReceiver });
  }
}

/** Whether a client has posted the message as an event. All other replies have a different sender: an actor, an HTTP server, or the node itself. */
function isPosted({ flags, bytes, offset }: PendingMessage): boolean {
  if ((flags & FLAG_REPLY) === 0) return false;
  return senderOf(bytes, offset) === UNNAMED_CLIENT;
}
