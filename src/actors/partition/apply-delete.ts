/** Applies the control entries that remove an actor, or the dead letters of a deleted agent. */
import { agentOf } from "../message/address.ts";
import { receiverOf } from "../message/envelope.ts";
import { closeSockets, type ControlFollowUp } from "./control-follow-up.ts";
import type { Control } from "./control.ts";
import { type Actor, IDLE, rootOf } from "./state/actor.ts";
import type { PartitionState } from "./state/partition-state.ts";
import { dropRestorePoint } from "./state/restore-point.ts";
import { markErased } from "./state/sleepers.ts";
import { inheritedSockets } from "./state/socket-events.ts";
import { keepEvents } from "./state/unhandled-events.ts";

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
  const share = state.agents.get(agentOf(control.actor));
  share?.restoreOutcome?.forget(control.actor);
  if (share !== undefined) closeSockets(state, share, control.actor, "ended", follow);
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

/** Ends an actor that has no open handlers. Messages that wait for it go to a new actor, which takes over its object. */
export function endActor(
  state: PartitionState,
  { actor: address }: { readonly actor: string },
  follow: ControlFollowUp,
): void {
  const share = state.agents.get(agentOf(address))!;
  share.hasEndedActors = true;
  share.restoreOutcome?.forget(address);
  const actor = state.actorByAddress(address);
  if (actor === undefined) return;
  closeSockets(state, share, address, "ended", follow);
  keepEvents(state, actor, actor.answers, follow.atMs, "its actor had called destroy");
  // Removes the fired timers first, because a reset of the memory would make dead letters of them.
  while (actor.answers.first !== undefined) state.consume(actor, actor.answers.first.seq);
  if (actor.inbox.length === 0) {
    removeWhole(state, actor, follow);
    actor.agent.countActor(state.id, -1);
    return;
  }
  // Overwrites the sockets' keys without deleting them first, because a deletion forgets the number that deduplicates its messages.
  const sockets = inheritedSockets(actor);
  dropStoredData(state, actor, follow, sockets);
  for (const [key, value] of sockets) state.putState(actor, key, value);
  for (const ask of actor.asks.values()) state.takeAsk(ask);
  for (const id of actor.timers.keys()) state.takeTimer(actor, id);
  actor.pin = actor.flags = actor.blockingTimers = actor.lastAnswers = undefined;
  state.resetMemory(actor, follow.atMs);
  actor.isEnding = false;
  actor.turnsTotal = actor.restartsTotal = 0;
  actor.restartTimesMs = [];
  // The entry itself belongs to the actor that has ended.
  actor.firstPosition = state.local.entryPosition() + 1;
  follow.dropped.push(actor);
  follow.wake.push(actor);
}

function dropStoredData(
  state: PartitionState,
  actor: Actor,
  follow: ControlFollowUp,
  kept?: ReadonlyMap<string, unknown>,
): void {
  if (actor.restorePoint !== undefined) follow.dropped.push(actor.restorePoint.saved);
  dropRestorePoint(actor);
  for (const key of actor.state.keys())
    if (kept?.has(key) !== true) state.putState(actor, key, undefined);
}

function removeWhole(state: PartitionState, actor: Actor, follow: ControlFollowUp): void {
  dropStoredData(state, actor, follow);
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
