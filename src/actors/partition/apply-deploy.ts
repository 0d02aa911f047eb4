/** Applies the control entries that decide which revision each actor of an agent runs. */
import { supports } from "../../base/cluster-version.ts";
import { type AgentRevision, hasSameMemory } from "../agent/agent-revision.ts";
import { deployedSchedules } from "./apply-schedule.ts";
import type { Control } from "./control.ts";
import { clearActor, type ControlFollowUp, removeActors } from "./control-follow-up.ts";
import { deployToActor, moveToTarget } from "./deploy-to-actor.ts";
import { countRestores } from "./sleep/stand-ins.ts";
import type { Actor } from "./state/actor.ts";
import { AgentShare } from "./state/agent-share.ts";
import type { Deployment } from "./state/agent-sleepers.ts";
import type { PartitionState } from "./state/partition-state.ts";
import {
  applyRestorePoint,
  dropRestorePoint,
  pinRestore,
  pointsToDrop,
  unpin,
} from "./state/restore-point.ts";
import { fateOf, RestoreOutcome } from "./state/restore-outcome.ts";
import { updateFlags } from "./state/flags/agent-flags.ts";
import { dropSleepers } from "./state/sleepers.ts";

export type VersionControl = Extract<
  Control,
  { kind: "pin" | "unpin" | "upgrade-failed" | "restore" | "restore-points-drop" }
>;

export function deploy(
  state: PartitionState,
  control: Extract<Control, { kind: "deploy" }>,
  revisionOf: (id: number) => AgentRevision,
  follow: ControlFollowUp,
): void {
  const { agent: name, canary, atMs = 0 } = control;
  const revision = revisionOf(control.revision);
  const known = state.agents.get(name);
  const share = known ?? new AgentShare(name, revision);
  if (share.isEphemeral && revision.manifest.durability === "durable") {
    becomeDurable(state, share, follow);
  }
  const isNew = control.generation === undefined || revision.id !== share.revision.id;
  const before = share.deployment;
  const now: Deployment = {
    revision,
    canary: canary && { revision: revisionOf(canary.revision), percent: canary.percent },
    restoreAtMs: control.restore === true ? atMs : undefined,
    resetsMemory: control.resetMemory && isNew,
  };
  share.schedules = deployedSchedules(state, known, revision.manifest.schedules, atMs);
  share.take(now);
  share.generation = control.generation ?? share.generation;
  share.restoreOutcome = control.restore === true ? new RestoreOutcome() : undefined;
  share.boundsWayBack = supports(state.clusterVersion, "boundedWayBack");
  share.resetUsage();
  updateFlags(share);
  state.revisions.add(revision.id);
  if (canary !== undefined) state.revisions.add(canary.revision);
  state.agents.set(name, share);
  if (known === undefined) return;
  const { drainMs = Infinity } = share.newest.manifest.upgrade;
  share.drainUntilMs = state.servedMs + drainMs;
  const outcome = share.restoreOutcome;
  const count = outcome && ((actor: Actor): void => outcome.add(fateOf(actor), 1, [actor.address]));
  for (const actor of share.actors) deployToActor(state, actor, [before, now], follow, count);
  // An ephemeral actor has no stored state.
  if (share.isEphemeral) dropSleepers(state, share);
  share.sleepers?.deployments.push(now);
  if (outcome !== undefined) countRestores(state, share, outcome);
}

/** Removes the agent's ephemeral actors, so that they start empty. The log lacks their earlier turns, so their later turns could not be replayed. */
function becomeDurable(state: PartitionState, share: AgentShare, follow: ControlFollowUp): void {
  if (!supports(state.clusterVersion, "unloggedActorsRemoved")) return;
  const reason = "a deployment made the agent durable, and its actors start empty";
  removeActors(state, share, { code: "AGENT_FAILED", reason }, follow);
  share.messagesHandled = 0;
  share.messagesFailed = 0;
}

export function changeVersion(
  state: PartitionState,
  control: VersionControl,
  revisionOf: (id: number) => AgentRevision,
  follow: ControlFollowUp,
): void {
  if (control.kind === "restore-points-drop") {
    pointsToDrop(state, control).forEach(dropRestorePoint);
    return;
  }
  const actor = state.actorByAddress(control.actor);
  if (actor === undefined) return;
  if (control.kind === "upgrade-failed") {
    if (actor.target.id === control.revision) actor.failedUpgrade = control.reason;
    follow.wake.push(actor);
    return;
  }
  if (control.kind === "restore") {
    clearActor(state, actor, "the actor got its state from before an upgrade", follow);
    applyRestorePoint(state, actor);
    // A manifest deployed after the rollback has pinned the actor to the bad version. Moves the pin to the restored version, or drops it if not needed.
    if (actor.pin?.isByManifest === true) {
      const isCurrent = hasSameMemory(actor.revision, actor.agent.assignedTo(actor));
      actor.pin = isCurrent ? undefined : { ...actor.pin, revision: actor.revision };
    }
  } else if (control.kind === "pin") {
    const revision = control.revision === undefined ? actor.revision : revisionOf(control.revision);
    state.revisions.add(revision.id);
    pinRestore(actor, revision);
    actor.pin = { revision, isByManifest: false };
  } else unpin(state, actor);
  if (control.kind !== "restore")
    actor.agent.boundsWayBack = supports(state.clusterVersion, "boundedWayBack");
  actor.failedUpgrade = undefined;
  moveToTarget(state, actor, follow);
  if (control.kind !== "restore") follow.hastened.push(actor);
}
