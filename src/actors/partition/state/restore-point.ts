/**
 * The memory, key-value state and timers that an actor had before its newest upgrade. They are kept in a second `Actor`,
 * which is in no table and gets no messages. So it is replayed, and gets an image, like any idle actor.
 */
import { supports } from "../../../base/cluster-version.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import { KEEP_PREVIOUS_MS } from "../../agent/upgrade-settings.ts";
import { type Actor, dueMsOfCopy, IDLE } from "./actor.ts";
import type { PartitionState } from "./partition-state.ts";
import { isRestoreAsked, mustRestore, pendingRestore } from "./pending-restore.ts";

export interface RestorePoint {
  readonly saved: Actor;
  /** Id of the revision to which the actor was upgraded. */
  readonly replacedBy: number;
  /** Time of the wall clock after which no rollback restores the point. */
  readonly untilMs: number;
  /** Set by a rollback that restores the point. Only pins change it afterwards. */
  announced?: PendingRestore | undefined;
}

/** A restore is `due` before the actor runs another version, unless a pin to a version that was taken back delays it. */
export const PENDING_RESTORES = ["due", "at-unpin"] as const;
export type PendingRestore = (typeof PENDING_RESTORES)[number];

/**
 * Moves the actor's memory to a restore point. Called before the actor gets the revision `next`. `nowMs` is undefined if the
 * upgrade has ended handlers.
 */
export function keepRestorePoint(
  state: PartitionState,
  actor: Actor,
  next: AgentRevision,
  nowMs: number | undefined,
): void {
  // A restore that waits for the end of a pin keeps its point.
  if (actor.restorePoint?.announced !== undefined && !mustRestore(actor)) return;
  const isExact = supports(state.clusterVersion, "restorePointsByDeployment");
  // A rollback keeps the point from before the version that it takes back.
  if (next.id < actor.revision.id && (isExact || nowMs !== undefined)) return;
  dropRestorePoint(actor);
  if (nowMs === undefined || !supports(state.clusterVersion, "rollouts")) return;
  // Only a pin leads past the version of a restore. That restore must not undo what the actor does from now on.
  if (isExact && actor.agent.restoreAtMs !== undefined && next.id > actor.agent.revision.id) return;
  const { keepPreviousMs = KEEP_PREVIOUS_MS } = next.manifest.upgrade;
  // The work of a busy actor ends with the upgrade. Memory without images would keep the log from being trimmed.
  if (keepPreviousMs === 0 || actor.isBusy || actor.revision.replayOnly) return;
  const saved = state.actors.createSaved(actor, actor.revision);
  saved.swapMemory(actor);
  for (const [key, value] of actor.state) state.putState(saved, key, value);
  for (const timer of actor.timers.values()) {
    if (timer.rootSeq === 0) saved.timers.set(timer.id, { ...timer, dueMs: dueMsOfCopy(timer) });
  }
  actor.restorePoint = { saved, replacedBy: next.id, untilMs: nowMs + keepPreviousMs };
}

/** Gives an actor whose memory was just reset the state of its restore point. */
export function applyRestorePoint(state: PartitionState, actor: Actor): void {
  const { saved } = actor.restorePoint!;
  actor.revision = saved.revision;
  actor.swapMemory(saved);
  for (const key of actor.state.keys()) state.putState(actor, key, undefined);
  for (const [key, value] of saved.state) state.putState(actor, key, value);
  for (const timer of saved.timers.values()) state.setTimer({ ...timer, actor });
  dropRestorePoint(actor);
}

/**
 * Called for each actor when its agent's newest revision changes from `before` to `after`. Drops a point whose deployment was
 * taken back and then followed by another one. A restore of that other one would undo work that has nothing to do with it.
 */
export function dropStaleRestorePoint(
  state: PartitionState,
  actor: Actor,
  before: number,
  after: number,
): void {
  const { restorePoint: point, revision } = actor;
  if (point === undefined || !supports(state.clusterVersion, "restorePointsByDeployment")) return;
  if (point.announced !== undefined) return;
  const isFollowedNow = point.replacedBy > before && after > before && revision.id !== after;
  // Earlier releases have kept such points.
  const wasFollowed = revision.id < point.replacedBy && point.replacedBy < before;
  if (isFollowedNow || wasFollowed) dropRestorePoint(actor);
}

export function dropRestorePoint(actor: Actor): void {
  const { saved } = actor.restorePoint ?? {};
  if (saved === undefined) return;
  // Ends a replay in progress. The live memory is evicted like that of any idle actor.
  saved.forgetMemory();
  saved.phase = IDLE;
  actor.restorePoint = undefined;
}

/** Drops the unusable point of the actor at `address`, or else all expired points. Spares points that are kept for longer than `untilMs`. */
export interface RestorePointsDrop {
  readonly kind: "restore-points-drop";
  readonly untilMs: number;
  readonly address?: string | undefined;
}

export function pointsToDrop(
  state: PartitionState,
  { address, untilMs }: RestorePointsDrop,
): Actor[] {
  const found: Actor[] = [];
  for (const actor of address === undefined ? state.actors : [state.actorByAddress(address)]) {
    if (actor?.restorePoint === undefined || actor.restorePoint.untilMs > untilMs) continue;
    if (address !== undefined || pendingRestore(actor) === undefined) found.push(actor);
  }
  return found;
}

/** Called when an operator resets the actor's memory. A reset keeps the key-value state, so that part of a restore still takes place. */
export function resetRestorePoint(actor: Actor, endsPin: boolean): void {
  if (endsPin) losePin(actor);
  const point = actor.restorePoint;
  dropRestorePoint(actor);
  if (point?.announced === undefined) return;
  const { saved } = point;
  saved.timers.clear();
  saved.baseState = saved.state.size > 0 ? new Map(saved.state) : undefined;
  actor.restorePoint = point;
}

/** Decides once whether the agent's rollback restores the actor. */
export function announceRestore(state: PartitionState, actor: Actor): void {
  if (!supports(state.clusterVersion, "restorePointsByDeployment")) return;
  const { restorePoint: point, pin, agent } = actor;
  if (!isRestoreAsked(actor) || point!.announced !== undefined) return;
  // An actor that is pinned to a good version keeps its work, also when the pin ends.
  if (pin !== undefined && pin.revision.id <= agent.revision.id) dropRestorePoint(actor);
  else point!.announced = pin === undefined ? "due" : "at-unpin";
}

/** Called before an operator's pin is set. Only a pin that keeps the actor on its bad version delays a restore. */
export function pinRestore(actor: Actor, { id }: AgentRevision): void {
  const point = actor.restorePoint;
  if (point?.announced === undefined) return;
  const isBad = id >= point.replacedBy || pendingRestore(actor) === "at-unpin";
  point.announced = id === actor.revision.id && isBad ? "at-unpin" : "due";
}

/** A restore that the pin has delayed stays due, also if a manifest pins the actor again. */
export function unpin(state: PartitionState, actor: Actor): void {
  actor.pin = undefined;
  if (actor.restorePoint?.announced !== undefined) actor.restorePoint.announced = "due";
  // The actor may have been pinned when the cluster version rose.
  announceRestore(state, actor);
}

/**
 * Ends a pin as a side effect of a reset or a deployment. Cancels the restore that the pin has delayed, which would wipe the work
 * of all that time without a word.
 */
export function losePin(actor: Actor): void {
  actor.pin = undefined;
  if (actor.restorePoint?.announced === "at-unpin") dropRestorePoint(actor);
}
