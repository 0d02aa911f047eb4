/**
 * Applies a deployment to one actor. An actor in memory gets it at once, and a sleeping one when it wakes. Both must end in the same state,
 * because a recovery may have an actor in memory that slept on the owner. So this code reads nothing of the agent but its `Deployment`, and changes
 * nothing but the actor, unless it ends handlers or the actor has answers in its mailbox.
 */
import { type AgentRevision, hasSameMemory, templateKeyOf } from "../agent/agent-revision.ts";
import { type ControlFollowUp, resetActor } from "./control-follow-up.ts";
import { type Actor, endQuarantine } from "./state/actor.ts";
import { assignedBy, newestOf } from "./state/agent-share.ts";
import type { Deployment } from "./state/agent-sleepers.ts";
import type { PartitionState } from "./state/partition-state.ts";
import { mustRestore } from "./state/pending-restore.ts";
import {
  announceRestore,
  dropStaleRestorePoint,
  losePin,
  resetRestorePoint,
} from "./state/restore-point.ts";

/**
 * Codes of quarantines that end when the agent is deployed again, because the new code may not have the fault that
 * caused the quarantine.
 */
const MENDED_BY_CODE: ReadonlySet<string> = new Set(["UPGRADE_FAILED", "PROCESS_CRASH"]);

/** Called when the actor's agent has the values of `now`. `count` is called while the actor still has its old revision, unless its memory is reset. */
export function deployToActor(
  state: PartitionState,
  actor: Actor,
  [before, now]: readonly [Deployment, Deployment],
  follow: ControlFollowUp,
  count?: (actor: Actor) => void,
): void {
  if (now.resetsMemory) {
    resetRestorePoint(actor, true);
    resetActor(state, actor, "a deployment with --reset-memory ended the handler", follow);
    return;
  }
  dropStaleRestorePoint(state, actor, newestOf(before).id, newestOf(now).id);
  const assigned = assignedBy(now, actor.hash);
  if (assigned.id !== assignedBy(before, actor.hash).id) reassign(actor, assigned, follow);
  announceRestore(state, actor);
  count?.(actor);
  moveToTarget(state, actor, follow);
}

/** Takes an actor from the first deployment through the others. Its agent has the values of each in turn, and keeps those of the last. */
export function catchUp(
  state: PartitionState,
  actor: Actor,
  deployments: readonly Deployment[],
  follow: ControlFollowUp,
  countLast?: (actor: Actor) => void,
): void {
  for (let i = 1; i < deployments.length; i++) {
    actor.agent.take(deployments[i]!);
    const count = i === deployments.length - 1 ? countLast : undefined;
    deployToActor(state, actor, [deployments[i - 1]!, deployments[i]!], follow, count);
  }
}

/** Called when a deployment has assigned the actor a different revision than before. */
function reassign(actor: Actor, assigned: AgentRevision, follow: ControlFollowUp): void {
  const { phase, revision, pin } = actor;
  if (phase.kind === "quarantined" && MENDED_BY_CODE.has(phase.code)) {
    endQuarantine(actor, follow.atMs);
    follow.dropped.push(actor);
    follow.hastened.push(actor);
  }
  actor.failedUpgrade = undefined;
  if (hasSameMemory(revision, assigned)) {
    if (pin?.isByManifest === true) losePin(actor);
    return;
  }
  const pins = assigned.manifest.upgrade.existingActors === "pin" && assigned.id > revision.id;
  if (pins && actor.hasMemory) actor.pin ??= { revision, isByManifest: true };
}

/** Switches the actor to its target revision at once, if that needs no upgrade of its memory. */
export function moveToTarget(state: PartitionState, actor: Actor, follow: ControlFollowUp): void {
  const { revision, target } = actor;
  if (hasSameMemory(revision, target)) {
    // Memory that can't be copied to an instance with the new limits is rebuilt by replay.
    const isOtherModule = templateKeyOf(revision) !== templateKeyOf(target);
    if (revision.replayOnly && isOtherModule) follow.dropped.push(actor);
    actor.revision = target;
  } else if (actor.agent.isEphemeral || !actor.hasMemory) {
    resetActor(state, actor, "a deployment with --reset-memory ended the handler", follow);
  }
  // A busy actor is reviewed too, because it may have a deadline for an upgrade that is no longer needed.
  const mayChange = actor.isOutdated || mustRestore(actor);
  if (mayChange || actor.isBusy) follow.outdated.push(actor);
}
