/** Writes control entries on a partition's owner, and does the work that follows from them. */
import { ACCEPTED_OVERHEAD_BYTES } from "../../storage/frame-codec.ts";
import { SCHEDULED_MESSAGE_BYTES_MAX } from "../agent/scheduled-message.ts";
import { applyControl } from "./apply-control.ts";
import type { ControlFollowUp } from "./control-follow-up.ts";
import { addressOf, type Control, encodeControl } from "./control.ts";
import { SMALL_ENTRY_BYTES } from "./frames/open-frame.ts";
import { futileRetryRefusal } from "./intake/retry-admission.ts";
import { interruptStream, closeRoom } from "./mail/reader-mail.ts";
import type { PartitionProcessor } from "./processor.ts";
import type { Unreadable } from "./state/index/reading.ts";
import type { PendingAsk } from "./state/actor.ts";
import type { AgentShare } from "./state/agent-share.ts";
import { mayEnd } from "./state/ending.ts";
import { flagGenerationOf } from "./state/flags/agent-flags.ts";
import { mustRestore } from "./state/pending-restore.ts";
import { isSameSettings } from "./state/state-settings.ts";

/** Space that a control entry needs in addition to its JSON: it may be followed by a failure or a dead letter. */
export const CONTROL_OVERHEAD_BYTES = 2 * SMALL_ENTRY_BYTES;

const CHANGES_QUOTAS: ReadonlySet<Control["kind"]> = new Set([
  "deploy",
  "remove",
  "delete",
  "namespaces",
]);
/** Entries that may give sleeping actors work, or make their records garbage. */
const CHANGES_SLEEPERS: ReadonlySet<Control["kind"]> = new Set([
  "deploy",
  "remove",
  "suspend",
  "resume",
  "pin",
  "unpin",
]);

/** Entries that may resume an agent, or end a quarantine without ending the actor's asks. */
const ENDS_UNAVAILABILITY: ReadonlySet<Control["kind"]> = new Set([
  "deploy",
  "resume",
  "release",
  "reset",
  "restore",
]);

/** Entries that may turn the work of actors into dead letters, or end a quarantine. */
const NEEDS_TIME: ReadonlySet<Control["kind"]> = new Set([
  "deploy",
  "remove",
  "reset",
  "restore",
  "release",
  "destroy",
]);

/** Called when the entry is durable, with false if there was nothing to change. Gets an error at once if the entry's actor can't be read. */
export type ControlDone = (result: boolean | Unreadable) => void;

export function writeControl(host: PartitionProcessor, given: Control, done?: ControlDone): void {
  const { state, frames, waker, clock } = host;
  // Evicts before the retry: earlier releases evict excess dead letters at once, so their recovery would skip a logged retry of such a letter.
  if (given.kind === "dead-letter-retry") host.ownerLimits.evictDeadLetters();
  const control = NEEDS_TIME.has(given.kind) ? { ...given, nowMs: clock.nowMs() } : given;
  const json = encodeControl(control);
  const sends = control.kind === "schedule-run" || control.kind === "schedule-trigger";
  const messageBytes = sends ? ACCEPTED_OVERHEAD_BYTES + SCHEDULED_MESSAGE_BYTES_MAX : 0;
  const isReady = (): boolean => {
    const address = addressOf(state, control);
    return address === undefined || waker.knows(address);
  };
  const write = (): void => {
    // The message of a schedule becomes a dead letter instead, so that the schedule goes on.
    const damage = sends ? undefined : waker.damageOf(addressOf(state, control) ?? "");
    if (damage !== undefined && !unlistUnreadable(host, control)) return done?.(damage);
    if (isApplied(host, control)) {
      if (done !== undefined) frames.afterCommit(() => done(false));
      return;
    }
    frames.writer.control(json);
    if (control.kind === "cluster-version") frames.writer.raisesClusterVersion = true;
    carryOut(host, control);
    if (done !== undefined) frames.afterCommit(() => done(true));
    if (control.kind === "cluster-version") host.ownerLimits.applySettings();
  };
  frames.whenSpace(CONTROL_OVERHEAD_BYTES + Buffer.byteLength(json) + messageBytes, write, isReady);
}

/** Applies a control entry that has just been written, and does the work that follows from it. */
export function carryOut(host: PartitionProcessor, control: Control): void {
  const { state, ports } = host;
  state.time.entryMs = host.clock.elapsedMs();
  const follow = applyControl(state, control, (id) => ports.revision(id));
  if (CHANGES_QUOTAS.has(control.kind)) ports.reviewQuotas(state);
  if (CHANGES_SLEEPERS.has(control.kind))
    host.onChange?.("agent" in control ? control.agent : undefined);
  host.mail.http.changed(asksAffectedBy(host, control));
  if (ENDS_UNAVAILABILITY.has(control.kind)) host.tasks.availabilityChanged();
  host.oldWork.controlled(control, follow.deliveries);
  followUp(host, follow);
  host.crashSuspects.review();
}

/** Prepares the deletion of a sleeper whose data is lost. Returns false if the entry is no such deletion, or the index is damaged too. */
function unlistUnreadable({ waker, ports }: PartitionProcessor, control: Control): boolean {
  const sleeper = control.kind === "delete" ? waker.listingOf(control.actor) : undefined;
  if (sleeper === undefined) return false;
  waker.unlist(sleeper);
  const { handlers, totals } = sleeper.head;
  const work = `open handlers: ${handlers}, messages: ${totals.messages}`;
  ports.logError(
    sleeper.address,
    `deleted the unreadable actor without notifying its askers (${work})`,
  );
  return true;
}

export function followUp(host: PartitionProcessor, follow: ControlFollowUp): void {
  const { ports, mail, upgrades } = host;
  for (const { address, asks, timers } of follow.endedWork) {
    const work = `asks, calls and events: ${asks}, timers: ${timers}`;
    ports.logError(address, `reset the actor, which ended its work (${work})`);
  }
  for (const actor of follow.dropped) ports.executor.drop(actor);
  for (const actor of follow.unavailable) {
    host.pressure.measure(actor);
    host.cancellations.handlers.interrupt(actor);
  }
  for (const { actor, handler } of follow.cancelled)
    host.cancellations.handlers.begin(actor, handler);
  for (const { actor, handler } of follow.ended) {
    // An ephemeral actor without live memory has lost its handlers already.
    const hasHandlers = !actor.agent.isEphemeral || actor.live !== undefined;
    if (hasHandlers) mail.cancel(actor, handler);
  }
  for (const { sender, root, code, reason } of follow.failures) {
    mail.failures.sendFailure(sender, root, code, reason);
  }
  for (const { sender, root } of follow.interrupted) interruptStream(host, sender, root);
  for (const { address, cause } of follow.closedRooms) closeRoom(host, address, cause);
  for (const delivery of follow.deliveries) mail.delivered(delivery);
  for (const actor of follow.outdated) upgrades.review(actor);
  for (const actor of follow.hastened) upgrades.hasten(actor);
  for (const actor of follow.wake) host.turns.wake(actor);
  if (follow.scheduled !== undefined) mail.acceptScheduled(follow.scheduled);
  mail.failures.disposeUndelivered();
}

/** Returns the agent if the entry would end the open handlers of its actors, or remove their mail. */
export function endsWorkOf(host: PartitionProcessor, control: Control): AgentShare | undefined {
  if (control.kind === "remove") return host.state.agents.get(control.agent);
  if (control.kind !== "deploy" || isApplied(host, control)) return undefined;
  const endsWork = control.resetMemory || endsMailboxes(host, control);
  return endsWork ? host.state.agents.get(control.agent) : undefined;
}

/** Whether the entry removes the mail of an agent's actors, or ends its storage. */
export function endsMailboxes({ ports }: PartitionProcessor, control: Control): boolean {
  if (control.kind !== "deploy") return control.kind === "remove";
  return ports.revision(control.revision).manifest.durability === "ephemeral";
}

/** Returns the asks of the actors whose rules or availability a control entry may change. */
function asksAffectedBy(host: PartitionProcessor, control: Control): Iterable<PendingAsk> {
  const { state } = host;
  if (control.kind === "cancel") return [];
  if ("actor" in control) return state.actorByAddress(control.actor)?.asks.values() ?? [];
  if (control.kind !== "deploy" && control.kind !== "suspend" && control.kind !== "resume")
    return [];
  return state.asks.values().filter(({ actor }) => actor.agent.name === control.agent);
}

/**
 * Whether the partition already has the change. In a cluster a deployment can arrive twice, and a second entry could reset
 * the memory of the actors again.
 */
function isApplied(host: PartitionProcessor, control: Control): boolean {
  if (control.kind === "cluster-version") return control.version <= host.state.clusterVersion;
  if (control.kind === "namespaces") return control.generation <= host.state.namespaceGeneration;
  if (control.kind === "settings") return isSameSettings(control.settings, host.state.settings);
  if (control.kind === "dead-letter-retry" || control.kind === "dead-letter-drop") {
    const record = host.state.deadLetters.get(control.seq);
    if (record === undefined || control.kind === "dead-letter-drop") return record === undefined;
    // Checks again whether the retry would be futile, because the actor may have changed since the caller checked.
    return futileRetryRefusal(host, record.envelope) !== undefined;
  }
  if (control.kind === "restore") {
    const actor = host.state.actorByAddress(control.actor);
    return actor === undefined || !mustRestore(actor);
  }
  if (control.kind === "destroy") {
    const actor = host.state.actorByAddress(control.actor);
    return actor === undefined || !mayEnd(actor);
  }
  if (control.kind === "flags") {
    return control.generation <= flagGenerationOf(host.state.agents.get(control.agent));
  }
  if (control.kind !== "deploy") return false;
  const share = host.state.agents.get(control.agent);
  if (share === undefined) return false;
  if (control.generation !== undefined) return control.generation <= share.generation;
  return share.revision.id === control.revision;
}
