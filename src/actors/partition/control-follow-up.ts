import { supports } from "../../base/cluster-version.ts";
import type { RoomEnd } from "./mail/reader-mail.ts";
import { type Actor, hasPromises, type RootMessage, rootOf } from "./state/actor.ts";
import type { AgentShare } from "./state/agent-share.ts";
import type { Delivery, PartitionState } from "./state/partition-state.ts";
import type { PendingMessage } from "./state/pending-message.ts";
import { dropRestorePoint } from "./state/restore-point.ts";
import { failHandlers } from "./turns/open-handlers.ts";

/**
 * Work that remains after a control entry has changed the state. Live processing does all of this work. Recovery only
 * registers the deliveries, because the results of the other work are in later log entries.
 */
export interface ControlFollowUp {
  /** Time of the control entry. It becomes the time of any dead letters that the entry causes. */
  readonly atMs: number;
  /** Actors whose live memory must be dropped. */
  readonly dropped: Actor[];
  readonly wake: Actor[];
  /** Actors that have become unavailable, because they are quarantined or their agent is suspended. */
  readonly unavailable: Actor[];
  /** Actors that may have to be upgraded or restored. */
  readonly outdated: Actor[];
  /** Actors whose upgrade does not wait for a message. */
  readonly hastened: Actor[];
  readonly deliveries: Delivery[];
  /** Handlers that the host has ended, by their `rootSeq` or as ALL_HANDLERS. The code of these actors must be notified. */
  readonly ended: { readonly actor: Actor; readonly handler: number }[];
  /** Open handlers whose messages are cancelled, by their `rootSeq`. */
  readonly cancelled: { readonly actor: Actor; readonly handler: number }[];
  /** Failures to send to actors in place of the replies that they wait for. */
  readonly failures: { sender: string; root: RootMessage; code: string; reason: string }[];
  /** Messages whose handlers an operator has ended. If such a handler was streaming its reply, the stream is marked as interrupted. */
  readonly interrupted: { sender: string; root: RootMessage }[];
  /** Actors whose WebSockets must be closed. */
  readonly closedRooms: { readonly address: string; readonly cause: RoomEnd }[];
  /** The numbers of asks and timers that a reset has ended, for each actor. They are reported in the agent's log. */
  readonly endedWork: { address: string; asks: number; timers: number }[];
  /** The message to send if the entry runs a schedule. */
  scheduled: Buffer | undefined;
}

export function emptyFollowUp(atMs: number): ControlFollowUp {
  return {
    atMs,
    dropped: [],
    wake: [],
    unavailable: [],
    outdated: [],
    hastened: [],
    deliveries: [],
    ended: [],
    cancelled: [],
    failures: [],
    interrupted: [],
    closedRooms: [],
    endedWork: [],
    scheduled: undefined,
  };
}

/** Like `clearActor`, but also records in `follow.endedWork` how many asks and timers ended with the memory. */
export function resetActor(
  state: PartitionState,
  actor: Actor,
  reason: string,
  follow: ControlFollowUp,
): void {
  const [asksBefore, timersBefore] = [actor.asks.size, actor.timers.size];
  clearActor(state, actor, reason, follow);
  const [asks, timers] = [asksBefore - actor.asks.size, timersBefore - actor.timers.size];
  if (asks + timers > 0) follow.endedWork.push({ address: actor.address, asks, timers });
}

/** Deletes the actor's memory, and fails its open handlers with this reason. */
export function clearActor(
  state: PartitionState,
  actor: Actor,
  reason: string,
  follow: ControlFollowUp,
): void {
  const failure = { code: "AGENT_FAILED", reason };
  for (const { handler } of failHandlers(state, actor, failure, follow.atMs)) {
    follow.failures.push({ sender: actor.address, root: handler.root, ...failure });
    follow.interrupted.push({ sender: actor.address, root: handler.root });
  }
  if (state.socketKeys.has(actor))
    follow.closedRooms.push({ address: actor.address, cause: "replaced" });
  state.resetMemory(actor, follow.atMs);
  follow.dropped.push(actor);
  // The actor's handlers have ended, so its upgrade deadline may no longer apply.
  follow.outdated.push(actor);
  follow.wake.push(actor);
}

/** Closes the WebSockets of an actor that is about to be removed. They would otherwise get the broadcasts of the next actor at its address. */
export function closeSockets(
  state: PartitionState,
  share: AgentShare,
  address: string,
  cause: RoomEnd,
  follow: ControlFollowUp,
): void {
  const actor = state.actorByAddress(address);
  const { revision } = actor ?? share;
  // A compiled agent need not list its sockets, so its actor can have some even while it sleeps.
  const mayHaveUnlisted =
    !hasPromises(revision) && revision.manifest.http.some(({ websocket }) => websocket);
  if (mayHaveUnlisted || (actor !== undefined && state.socketKeys.has(actor)))
    follow.closedRooms.push({ address, cause });
}

/** Removes all actors of an agent. Their open handlers fail, and their messages become dead letters. */
export function removeActors(
  state: PartitionState,
  share: AgentShare,
  { code, reason }: { readonly code: string; readonly reason: string },
  follow: ControlFollowUp,
): void {
  const letters: { readonly sender: string; readonly message: PendingMessage }[] = [];
  const withCallbacks: string[] = [];
  for (const actor of share.actors) {
    const sender = actor.address;
    closeSockets(state, share, sender, "agent-deleted", follow);
    dropRestorePoint(actor);
    if (actor.hasPromises && actor.timersFired > 0) withCallbacks.push(sender);
    if (supports(state.clusterVersion, "handlerLetters")) {
      for (const { handler } of failHandlers(state, actor, { code, reason }, follow.atMs))
        follow.failures.push({ sender, root: handler.root, code, reason });
    }
    const handlers = [...actor.handlers.values()];
    for (const message of state.removeActor(actor)) letters.push({ sender, message });
    for (const { root, replied } of handlers) {
      if (replied) continue;
      state.completeClient(root, { kind: "failure", code, reason });
      follow.failures.push({ sender, root, code, reason });
    }
    follow.dropped.push(actor);
  }
  // Adds the dead letters in the order in which their messages were accepted, so that the oldest are evicted first.
  letters.sort((a, b) => a.message.seq - b.message.seq);
  const isOld = !supports(state.clusterVersion, "unloggedActorsRemoved");
  for (const { sender, message } of letters) {
    // Keeps no dead letters for an ephemeral actor, because recovery can't know its messages. Earlier releases kept those that were in the log.
    const isKept = !share.isEphemeral || (isOld && message.logPosition >= 0);
    if (isKept) state.deadLetter(message, message.attempts, follow.atMs, code, reason);
    else state.completeClient(rootOf(message), { kind: "failure", code, reason });
    follow.failures.push({ sender, root: rootOf(message), code, reason });
  }
  for (const address of withCallbacks) state.deadLetters.loseCallbacks(address);
}
