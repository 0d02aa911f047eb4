/** Applies the control entries that delete data for good. */
import { agentOf } from "../message/address.ts";
import { receiverOf } from "../message/envelope.ts";
import type { ControlFollowUp } from "./control-follow-up.ts";
import type { Control } from "./control.ts";
import { type Actor, IDLE, rootOf } from "./state/actor.ts";
import type { PartitionState } from "./state/partition-state.ts";
import { dropRestorePoint } from "./state/restore-point.ts";
import { markErased } from "./state/sleepers.ts";

const DELETED = { code: "ACTOR_DELETED", reason: "the actor was deleted" } as const;

export function applyDeletion(
  state: PartitionState,
  control: Extract<Control, { kind: "delete" | "dead-letters-drop" }>,
  follow: ControlFollowUp,
): void {
  if (control.kind === "dead-letters-drop") {
    dropDeadLetters(state, (receiver) => agentOf(receiver) === control.deletedAgent);
    return;
  }
  markErased(state, control.actor);
  const actor = state.actorByAddress(control.actor);
  state.agents.get(agentOf(control.actor))?.restoreOutcome?.forget(control.actor);
  if (actor !== undefined) removeWhole(state, actor, follow);
  // Dead letters and the replies kept for deduplication can exist even if the actor does not.
  dropDeadLetters(state, (receiver) => receiver === control.actor);
  state.clients.eraseActor(control.actor, { kind: "failure", ...DELETED }, state.servedMs);
}

function dropDeadLetters(
  { deadLetters }: PartitionState,
  isFor: (receiver: string) => boolean,
): void {
  for (const { seq, envelope } of deadLetters.values()) {
    if (isFor(receiverOf(envelope))) deadLetters.remove(seq);
  }
}

function removeWhole(state: PartitionState, actor: Actor, follow: ControlFollowUp): void {
  if (actor.restorePoint !== undefined) follow.dropped.push(actor.restorePoint.saved);
  dropRestorePoint(actor);
  for (const key of actor.state.keys()) state.putState(actor, key, undefined);
  const open = [...actor.handlers.values()].filter(({ replied }) => !replied);
  for (const root of [...open.map((each) => each.root), ...state.removeActor(actor).map(rootOf)]) {
    state.completeClient(root, { kind: "failure", ...DELETED });
    follow.failures.push({ sender: actor.address, root, ...DELETED });
  }
  // Queues may still hold the deleted actor. The idle phase ends its replay or long turn, and the pin keeps it from being upgraded.
  actor.phase = IDLE;
  actor.pin = { revision: actor.revision, isByManifest: false };
  follow.dropped.push(actor);
  follow.unavailable.push(actor);
}
