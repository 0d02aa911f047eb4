/** Applies the control entry of a cancellation, in live processing and in recovery. */
import { CANCELLED } from "../../message/cancellation.ts";
import type { ControlFollowUp } from "../control-follow-up.ts";
import { type Actor, IDLE, rootOf } from "../state/actor.ts";
import type { ClientOutcome } from "../state/client-ids.ts";
import { type ClientMessage, placeIn, UNKNOWN_DIGEST } from "../state/client-message.ts";
import type { PartitionState } from "../state/partition-state.ts";

export interface CancelControl {
  readonly kind: "cancel";
  readonly actor: string;
  /** `seq` of the message, which is in the actor's mailbox or has an open handler. */
  readonly message?: number | undefined;
  /** True if that message waits as the retry of a dead letter. Its earlier run may have had effects, so it gets a letter again. */
  readonly keepsLetter?: true | undefined;
  /** `seq` of the cancellation request that the entry consumes. */
  readonly request?: number | undefined;
  /** `ClientMessage.key` of a message that has not arrived, and is to be refused. */
  readonly key?: string | undefined;
}

const FAILURE = { kind: "failure", ...CANCELLED } as const;
const RETRY_CANCELLED =
  "the retry of its dead letter was cancelled. The first run may have had effects: see the history of the actor";

export function applyCancel(
  state: PartitionState,
  { actor: address, message, keepsLetter, request, key }: CancelControl,
  follow: ControlFollowUp,
): void {
  if (request !== undefined) state.consume(undefined, request);
  if (key !== undefined && state.local.keepsClientIds) {
    const ahead = { key, digest: UNKNOWN_DIGEST, wantsReply: true, place: placeIn(state, key) };
    state.rememberClient(ahead, state.servedMs, 0);
    state.clients.complete(key, FAILURE, state.servedMs);
  }
  const actor = state.actorByAddress(address);
  if (actor === undefined || message === undefined) return;
  const handler = actor.handlers.get(message);
  if (handler === undefined) removeWaiting(state, actor, message, follow, keepsLetter);
  else {
    handler.isCancelled = true;
    follow.cancelled.push({ actor, handler: message });
  }
}

function removeWaiting(
  state: PartitionState,
  actor: Actor,
  seq: number,
  follow: ControlFollowUp,
  keepsLetter = false,
): void {
  const message = state.withdraw(actor, seq);
  const root = rootOf(message);
  if (message.attempts > 0 && actor.phase.kind === "backoff") actor.phase = IDLE;
  if (keepsLetter)
    state.deadLetter(message, message.attempts, follow.atMs, FAILURE.code, RETRY_CANCELLED);
  else state.completeClient(root, FAILURE);
  follow.failures.push({ sender: actor.address, root, ...CANCELLED });
  follow.wake.push(actor);
}

/** Whether the stored id is that of a message that was cancelled before it arrived. */
export function isCancelledAhead({
  digest,
  outcome,
}: Pick<ClientMessage, "digest"> & { readonly outcome?: ClientOutcome | undefined }): boolean {
  return digest === UNKNOWN_DIGEST && outcome?.kind === "failure" && outcome.code === FAILURE.code;
}
