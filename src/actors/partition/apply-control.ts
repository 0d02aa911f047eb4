/**
 * Applies control entries of the log, such as deployments and quarantines, to a partition's state. Both live processing
 * and recovery use these functions.
 */
import { checkClusterVersion, supports } from "../../base/cluster-version.ts";
import { pushAll } from "../../base/collections/long-lists.ts";
import { invariant } from "../../base/assert.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";
import { hashAddressText } from "../message/address.ts";
import { FLAG_CLIENT } from "../message/envelope-codes.ts";
import { envelopeFlags } from "../message/envelope.ts";
import { endQuarantine, unrepliedOf } from "./state/actor.ts";
import type { Actor } from "./state/actor.ts";
import { unavailabilityOf } from "./state/availability.ts";
import { clientMessageOf } from "./state/client-message.ts";
import { applyDeletion, endActor } from "./apply-delete.ts";
import { changeVersion, deploy } from "./apply-deploy.ts";
import { applyCancel } from "./cancel/apply-cancel.ts";
import { changeSchedule } from "./apply-schedule.ts";
import {
  type ControlFollowUp,
  emptyFollowUp,
  removeActors,
  resetActor,
} from "./control-follow-up.ts";
import { announceRestore, resetRestorePoint } from "./state/restore-point.ts";
import type { Control, SkipLost } from "./control.ts";
import { Outbox } from "./state/outbox.ts";
import { applyTaskControl } from "./state/pending-task.ts";
import { dropSleepers, markErased } from "./state/sleepers.ts";
import { ALL_HANDLERS, disableAwaitedTimers, failHandlers } from "./turns/open-handlers.ts";
import { AGENT_DELETED } from "./state/dead-letter-store.ts";
import type { PartitionState } from "./state/partition-state.ts";
import { updateFlags } from "./state/flags/agent-flags.ts";
import { countUsage } from "./state/flags/flag-counting.ts";

export function applyControl(
  state: PartitionState,
  control: Control,
  revision: (id: number) => AgentRevision,
): ControlFollowUp {
  const follow = emptyFollowUp(control.nowMs ?? state.time.lastNowMs);
  switch (control.kind) {
    case "deploy":
      deploy(state, control, revision, follow);
      break;
    case "pin":
    case "unpin":
    case "upgrade-failed":
    case "restore":
    case "restore-points-drop":
      changeVersion(state, control, revision, follow);
      break;
    case "flags":
    case "flag-usage":
      changeFlags(state, control);
      break;
    case "remove":
    case "suspend":
    case "resume":
      changeAgent(state, control, follow);
      break;
    case "end-handlers":
    case "hold":
    case "release":
    case "reset":
      changeActor(state, control, follow);
      break;
    case "cancel":
      applyCancel(state, control, follow);
      break;
    case "delete":
    case "dead-letters-drop":
      applyDeletion(state, control, follow);
      break;
    case "expire":
    case "destroy":
      endActor(state, control, follow);
      break;
    case "schedule-run":
    case "schedule-trigger":
    case "schedule-pause":
      follow.scheduled = changeSchedule(state, control);
      break;
    case "dead-letter-retry":
    case "dead-letter-drop":
      takeDeadLetter(state, control, follow);
      break;
    case "http-leaving":
      state.recordDeparture(control.ask, control.isUndone !== true);
      break;
    case "task-start":
    case "task-release":
    case "task-retry":
    case "task-progress":
      applyTaskControl(state, control);
      break;
    case "clock-set":
    case "digest":
      break;
    case "stream-begin":
    case "stream-wait":
    case "stream-done":
      changeStream(state, control);
      break;
    case "cluster-version":
    case "settings":
    case "namespaces":
      changeRules(state, control);
      break;
    case "skip-lost":
      skipLost(state, control);
      break;
    default:
      throw unknownControl(state, control);
  }
  return follow;
}

/** Returns the error for an entry of an unknown kind. Skipping the entry would leave this node with a different state than the node that wrote it. */
function unknownControl({ id }: PartitionState, control: never): CaxtonError {
  const { kind } = control as Control;
  const text = `Partition ${id} has a control entry of the kind "${kind}", which this release does not know.`;
  return new CaxtonError("STORAGE_FORMAT_NEWER", text);
}

function changeRules(
  state: PartitionState,
  control: Extract<Control, { kind: "cluster-version" | "settings" | "namespaces" }>,
): void {
  if (control.kind === "settings") state.setSettings(control.settings);
  else if (control.kind === "namespaces") state.setNamespaces(control);
  else {
    state.clusterVersion = checkClusterVersion(control.version, `Partition ${state.id}`);
    // Announces restores that were pending before `restorePointsByDeployment`. Skips pinned actors, whose restore point may be newer than the rollback.
    for (const actor of state.actors) if (actor.pin === undefined) announceRestore(state, actor);
  }
}

function changeStream(
  { stream }: PartitionState,
  control: Extract<Control, { kind: `stream-${string}` }>,
): void {
  if (control.kind === "stream-begin")
    stream.begin(control.incarnation, control.last, control.isRestored);
  else if (control.kind === "stream-wait") stream.wait(control.n, control.storedS ?? 0);
  else stream.done(control.n, control.storedS ?? 0);
}

function changeFlags(
  state: PartitionState,
  control: Extract<Control, { kind: "flags" | "flag-usage" }>,
): void {
  if (control.kind === "flag-usage") {
    countUsage(state.actorByAddress(control.address), control);
    return;
  }
  const { agent, generation, rules } = control;
  const share = state.agents.get(agent);
  if (share !== undefined) updateFlags(share, { generation, rules });
}

function skipLost(
  state: PartitionState,
  { received, sent, sendNoMin, intact = [] }: SkipLost,
): void {
  for (const [source, n] of received) state.cursors.set(source, n);
  for (const [destination, n] of sent) state.outboxes.set(destination, Outbox.restored(n, []));
  state.nextSendNo = Math.max(state.nextSendNo, sendNoMin);
  const { incoming } = state.contents;
  for (const [id, { sender }] of incoming)
    if (!intact.includes(state.destinationOf(hashAddressText(sender)))) incoming.delete(id);
}

function takeDeadLetter(
  state: PartitionState,
  control: Extract<Control, { kind: `dead-letter-${string}` }>,
  follow: ControlFollowUp,
): void {
  const { kind, seq } = control;
  if ("isEvicted" in control) state.deadLetters.evict(seq);
  const record = state.deadLetters.remove(seq);
  if (kind === "dead-letter-drop") return;
  // The dead letter may be gone, because earlier releases also logged a duplicate request to retry it.
  if (record === undefined && !supports(state.clusterVersion, "loggedLimits")) return;
  invariant(record !== undefined, `the retried dead letter ${seq} exists`);
  const { envelope, logPosition } = record;
  if ((envelopeFlags(envelope, 0) & FLAG_CLIENT) !== 0) {
    state.clients.reopen(clientMessageOf(envelope, 0, state), state.servedMs);
  }
  follow.deliveries.push(state.deliver(envelope, 0, envelope.length, logPosition, true));
}

function changeAgent(
  state: PartitionState,
  control: Extract<Control, { kind: "remove" | "suspend" | "resume" }>,
  follow: ControlFollowUp,
): void {
  const share = state.agents.get(control.agent);
  if (share === undefined) return;
  if (control.kind === "remove") {
    removeActors(state, share, { code: "AGENT_NOT_FOUND", reason: AGENT_DELETED }, follow);
    dropSleepers(state, share);
    markErased(state, control.agent);
    state.clients.forgetAgent(control.agent);
    state.agents.delete(control.agent);
  } else if (control.kind === "resume") {
    share.suspended = undefined;
    for (const actor of share.actors) {
      actor.restartTimesMs = [];
      actor.endDeadline = undefined;
    }
    pushAll(follow.wake, share.actors);
  } else {
    share.suspended = control.reason;
    for (const actor of share.actors) tellAskers(state, actor, follow);
  }
}

function changeActor(
  state: PartitionState,
  control: Extract<Control, { kind: "end-handlers" | "hold" | "release" | "reset" }>,
  follow: ControlFollowUp,
): void {
  const actor = state.actorByAddress(control.actor);
  if (actor === undefined) return;
  switch (control.kind) {
    case "end-handlers":
      if (control.code === "HANDLER_NEVER_SETTLES") disableAwaitedTimers(state, actor);
      endHandlers(state, actor, control, follow);
      return;
    case "hold":
      actor.phase = { kind: "quarantined", code: control.code, reason: control.reason };
      follow.dropped.push(actor);
      tellAskers(state, actor, follow);
      return;
    case "release":
      if (actor.phase.kind === "quarantined") {
        endQuarantine(actor, follow.atMs);
        follow.dropped.push(actor);
      }
      actor.restartTimesMs = [];
      actor.failedUpgrade = undefined;
      follow.hastened.push(actor);
      return;
    case "reset":
      resetRestorePoint(actor, actor.pin?.isByManifest === true);
      resetActor(state, actor, "the actor was reset", follow);
      return;
  }
}

function endHandlers(
  state: PartitionState,
  actor: Actor,
  control: Extract<Control, { kind: "end-handlers" }>,
  follow: ControlFollowUp,
): void {
  const { atMs, handler: only = ALL_HANDLERS } = control;
  for (const { handler, code, reason } of failHandlers(state, actor, control, atMs, only))
    follow.failures.push({ sender: actor.address, root: handler.root, code, reason });
  follow.ended.push({ actor, handler: only });
}

/**
 * Called when the actor has become unavailable. Notifies the clients and actors that wait for a reply of this actor.
 * The unhandled messages stay in the actor's mailbox.
 */
export function tellAskers(state: PartitionState, actor: Actor, follow: ControlFollowUp): void {
  const unavailability = unavailabilityOf(actor.agent, actor);
  if (unavailability === undefined) return;
  follow.unavailable.push(actor);
  for (const root of unrepliedOf(actor)) {
    state.postponeClient(root, { kind: "failure", ...unavailability });
    follow.failures.push({ sender: actor.address, root, ...unavailability });
  }
}
