/**
 * Applies control entries of the log, such as deployments and quarantines, to a partition's state. Both live processing
 * and recovery use these functions.
 */
import { checkClusterVersion } from "../../base/cluster-version.ts";
import { CaxtonError } from "../../base/errors.ts";
import { templateKeyOf } from "../agent/agent-revision.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";
import { FLAG_CLIENT, FLAG_WANTS_REPLY } from "../message/envelope-codes.ts";
import { envelopeFlags } from "../message/envelope.ts";
import { IDLE, rootOf } from "./state/actor.ts";
import type { Actor, RootMessage } from "./state/actor.ts";
import { AgentShare } from "./state/agent-share.ts";
import { unavailabilityOf } from "./state/availability.ts";
import { clientMessageOf } from "./state/client-message.ts";
import { changeSchedule, deployedSchedules } from "./apply-schedule.ts";
import type { Control, SkipLost } from "./control.ts";
import { Outbox } from "./state/outbox.ts";
import type { PendingMessage } from "./state/pending-message.ts";
import { failHandlers } from "./turns/open-handlers.ts";
import type { Delivery, PartitionState } from "./state/partition-state.ts";

/**
 * Work that remains after a control entry has changed the state. Live processing does all of this work. Recovery only
 * registers the deliveries, because the results of the other work are in later log entries.
 */
export interface ControlFollowUp {
  /** Actors whose live memory must be dropped. */
  readonly dropped: Actor[];
  readonly wake: Actor[];
  /** Actors that have become unavailable, because they are quarantined or their agent is suspended. */
  readonly unavailable: Actor[];
  /** Actors to upgrade when their open handlers and timers have ended, or at the upgrade deadline of their agent. */
  readonly draining: Actor[];
  readonly deliveries: Delivery[];
  /** Actors whose open handlers were all ended by the host. The code of these actors must be notified. */
  readonly cancelled: Actor[];
  /** Failures to send to actors in place of the replies that they wait for. */
  readonly failures: { sender: string; root: RootMessage; code: string; reason: string }[];
  /** Message of a schedule that runs. */
  scheduled: Buffer | undefined;
}

export function applyControl(
  state: PartitionState,
  control: Control,
  revision: (id: number) => AgentRevision,
): ControlFollowUp {
  const follow: ControlFollowUp = {
    dropped: [],
    wake: [],
    unavailable: [],
    draining: [],
    deliveries: [],
    cancelled: [],
    failures: [],
    scheduled: undefined,
  };
  switch (control.kind) {
    case "deploy":
      deploy(state, control, revision(control.revision), follow);
      break;
    case "remove":
      remove(state, control.agent, follow);
      break;
    case "suspend":
      suspend(state, control.agent, control.reason, follow);
      break;
    case "resume":
      resume(state, control.agent, follow);
      break;
    case "end-handlers":
    case "hold":
    case "release":
    case "reset":
      changeActor(state, control, follow);
      break;
    case "dead-letter-retry":
      retryDeadLetter(state, control.seq, follow);
      break;
    case "schedule-run":
    case "schedule-trigger":
    case "schedule-pause":
      follow.scheduled = changeSchedule(state, control);
      break;
    case "dead-letter-drop":
      state.deadLetters.remove(control.seq);
      break;
    case "http-leaving":
      state.recordDeparture(control.ask, control.isUndone !== true);
      break;
    case "clock-set":
      break;
    case "stream-begin":
      state.stream.begin(control.incarnation, control.last);
      break;
    case "stream-wait":
      state.stream.wait(control.n, control.storedS ?? 0);
      break;
    case "stream-done":
      state.stream.done(control.n, control.storedS ?? 0);
      break;
    case "cluster-version":
      state.clusterVersion = checkClusterVersion(control.version, `Partition ${state.id}`);
      break;
    case "skip-lost":
      skipLost(state, control);
      break;
    default:
      throw unknownControl(state, control);
  }
  return follow;
}

/** A partition that skipped an entry would continue with another state than the node that wrote the entry. */
function unknownControl({ id }: PartitionState, control: never): CaxtonError {
  const { kind } = control as Control;
  const text = `Partition ${id} has a control entry of the kind "${kind}", which this release does not know.`;
  return new CaxtonError("STORAGE_FORMAT_NEWER", text);
}

function skipLost(state: PartitionState, { received, sent, sendNoMin }: SkipLost): void {
  for (const [source, n] of received) state.cursors.set(source, n);
  for (const [destination, n] of sent) state.outboxes.set(destination, Outbox.restored(n, []));
  state.nextSendNo = Math.max(state.nextSendNo, sendNoMin);
}

function retryDeadLetter(state: PartitionState, seq: number, follow: ControlFollowUp): void {
  const record = state.deadLetters.remove(seq);
  if (record === undefined) return;
  const { envelope, logPosition } = record;
  if ((envelopeFlags(envelope, 0) & FLAG_CLIENT) !== 0) {
    state.clients.reopen(clientMessageOf(envelope, 0, state), state.servedMs);
  }
  follow.deliveries.push(state.deliver(envelope, 0, envelope.length, logPosition, true));
}

function suspend(
  state: PartitionState,
  name: string,
  reason: string,
  follow: ControlFollowUp,
): void {
  const share = state.agents.get(name);
  if (share === undefined) return;
  share.suspended = reason;
  for (const actor of share.actors) tellAskers(state, actor, follow);
}

function resume(state: PartitionState, name: string, follow: ControlFollowUp): void {
  const share = state.agents.get(name);
  if (share === undefined) return;
  share.suspended = undefined;
  for (const actor of share.actors) actor.restartTimesMs = [];
  follow.wake.push(...share.actors);
}

/**
 * Codes of quarantines that end when the agent is deployed again, because the new code may not have the fault that
 * caused the quarantine.
 */
const MENDED_BY_CODE: ReadonlySet<string> = new Set(["UPGRADE_FAILED", "PROCESS_CRASH"]);

function deploy(
  state: PartitionState,
  { agent: name, resetMemory, atMs = 0 }: Extract<Control, { kind: "deploy" }>,
  revision: AgentRevision,
  follow: ControlFollowUp,
): void {
  state.revisions.add(revision.id);
  const share = state.agents.get(name);
  const schedules = deployedSchedules(share, revision.manifest.schedules, atMs);
  if (share === undefined) {
    const created = new AgentShare(name, revision);
    created.schedules = schedules;
    state.agents.set(name, created);
    return;
  }
  share.schedules = schedules;
  share.revision = revision;
  share.drainUntilMs = state.servedMs + (revision.manifest.upgrade.drainMs ?? Infinity);
  for (const actor of share.actors) {
    if (actor.phase.kind === "quarantined" && MENDED_BY_CODE.has(actor.phase.code)) {
      actor.phase = IDLE;
      follow.wake.push(actor);
    }
    if (templateKeyOf(actor.revision) === templateKeyOf(revision)) {
      actor.revision = revision;
      if (!resetMemory) continue;
    }
    if (resetMemory || share.isEphemeral || !actor.hasMemory) {
      resetActor(state, actor, "a deployment with --reset-memory ended the handler", follow);
    } else if (actor.isBusy) {
      follow.draining.push(actor);
    }
  }
}

function resetActor(
  state: PartitionState,
  actor: Actor,
  reason: string,
  follow: ControlFollowUp,
): void {
  const failure = { code: "AGENT_FAILED", reason };
  for (const { handler } of failHandlers(state, actor, failure, state.time.lastNowMs)) {
    follow.failures.push({ sender: actor.address, root: handler.root, ...failure });
  }
  state.resetMemory(actor);
  follow.dropped.push(actor);
  follow.wake.push(actor);
}

function remove(state: PartitionState, name: string, follow: ControlFollowUp): void {
  const share = state.agents.get(name);
  if (share === undefined) return;
  const code = "AGENT_NOT_FOUND";
  const reason = "the agent was deleted";
  const letters: { readonly sender: string; readonly message: PendingMessage }[] = [];
  for (const actor of share.actors) {
    const sender = actor.address;
    const handlers = [...actor.handlers.values()];
    letters.push(...state.removeActor(actor).map((message) => ({ sender, message })));
    for (const { root, replied } of handlers) {
      if (replied) continue;
      state.completeClient(root, { kind: "failure", code, reason });
      follow.failures.push({ sender, root, code, reason });
    }
    follow.dropped.push(actor);
  }
  // Sorts the messages by their numbers, so that live processing and recovery evict the same dead letters. The order of
  // the actors can be different after a restart.
  letters.sort((a, b) => a.message.seq - b.message.seq);
  for (const { sender, message } of letters) {
    state.deadLetter(message, message.attempts, state.time.lastNowMs, code, reason);
    follow.failures.push({ sender, root: rootOf(message), code, reason });
  }
  state.clients.forgetAgent(name);
  state.agents.delete(name);
}

function changeActor(
  state: PartitionState,
  control: Extract<Control, { actor: string }>,
  follow: ControlFollowUp,
): void {
  const actor = state.actorByAddress(control.actor);
  if (actor === undefined) return;
  switch (control.kind) {
    case "end-handlers":
      for (const { handler, code, reason } of failHandlers(state, actor, control, control.atMs)) {
        follow.failures.push({ sender: actor.address, root: handler.root, code, reason });
      }
      follow.cancelled.push(actor);
      return;
    case "hold":
      actor.phase = { kind: "quarantined", code: control.code, reason: control.reason };
      follow.dropped.push(actor);
      tellAskers(state, actor, follow);
      return;
    case "release":
      if (actor.phase.kind === "quarantined") actor.phase = IDLE;
      actor.restartTimesMs = [];
      follow.wake.push(actor);
      return;
    case "reset":
      resetActor(state, actor, "the actor was reset", follow);
      return;
  }
}

/**
 * Called when the actor has become unavailable. Notifies the clients and actors that wait for a reply of this actor.
 * The unhandled messages stay in the actor's mailbox.
 */
function tellAskers(state: PartitionState, actor: Actor, follow: ControlFollowUp): void {
  const unavailability = unavailabilityOf(actor.agent, actor);
  if (unavailability === undefined) return;
  follow.unavailable.push(actor);
  const handlers = [...actor.handlers.values()].filter(({ replied }) => !replied);
  const asks = [...actor.inbox].filter(({ flags }) => (flags & FLAG_WANTS_REPLY) !== 0);
  for (const root of [...handlers.map((handler) => handler.root), ...asks.map(rootOf)]) {
    state.postponeClient(root, { kind: "failure", ...unavailability });
    follow.failures.push({ sender: actor.address, root, ...unavailability });
  }
}
