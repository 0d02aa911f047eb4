/** Decides which actors may sleep, and until when. */
import { scheduledAtMs } from "../../agent/scheduled-message.ts";
import { FLAG_WANTS_REPLY } from "../../message/envelope-codes.ts";
import type { PartitionProcessor } from "../processor.ts";
import { type Actor, unrepliedOf } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { type SleeperTotals, TRAIT, type Traits } from "../state/agent-sleepers.ts";
import { ITEM_BYTES } from "../state/counters-and-settings.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { pendingRestore } from "../state/pending-restore.ts";

/** An actor stays awake if something is due within two checkpoint intervals, or within this time if that is shorter. */
const NEAR_MS_MAX = 120_000;
const WAKE_AHEAD_MS_MAX = 1000;

/** Returns how long before its due time a sleeper is woken, so that its timer fires on time. */
export function wakeAheadMs(intervalMs: number): number {
  return Math.min(WAKE_AHEAD_MS_MAX, intervalMs / 2);
}

/** Returns the memory of an actor's key-value state, timers, handlers and mail, including that of its restore point. */
export function dataBytesOf(actor: Actor): number {
  const { state, asks, timers, handlers, inbox, restorePoint } = actor;
  const items = state.size + asks.size + timers.size + handlers.size + inbox.length;
  let bytes = actor.stateBytes + (restorePoint ? dataBytesOf(restorePoint.saved) : 0);
  if (items === state.size) return bytes + items * ITEM_BYTES;
  for (const { payload } of timers.values()) bytes += payload.length;
  for (const page of inbox.pages) bytes -= page.bytes + page.messages * ITEM_BYTES;
  const { pendingBytes, openBytes } = totalsOf(actor);
  return bytes + pendingBytes + openBytes + items * ITEM_BYTES;
}

export function totalsOf({ inbox, handlers, image, stateBytes }: Actor): SleeperTotals {
  let [pendingBytes, openBytes] = [0, 0];
  for (const { length } of inbox) pendingBytes += length;
  for (const { bytes } of inbox.pages) pendingBytes += bytes;
  for (const { root } of handlers.values()) openBytes += root.envelope.length;
  const dataBytes = stateBytes + (image?.ref.length ?? 0);
  return { messages: inbox.length, pendingBytes, openBytes, dataBytes };
}

/** Whether the actor has nothing to do, and nothing that only memory holds. Its memory must be in a durable snapshot. */
export function maySleep(host: PartitionProcessor, actor: Actor, intervalMs: number): boolean {
  const { state, clock, oldWork, replacements, rehearsals, upgrades } = host;
  const { agent, address } = actor;
  if (!isStored(actor) || (actor.restorePoint && !isStored(actor.restorePoint.saved))) return false;
  if (agent.isEphemeral || agent.keepsAwake || actor.isEnding || isOccupied(actor)) return false;
  // Each retry of the waiting message would wake the actor again.
  if (host.streamed.waitsFor(actor.address)) return false;
  // These are listed or changed without a message to the actor.
  if (actor.restartsTotal > 0 || state.socketKeys.has(actor) || hasScheduledRun(actor))
    return false;
  if (state.deadLetters.hasTimersOf(address) || pendingRestore(actor) !== undefined) return false;
  if (oldWork.keepsAwake(actor) || replacements.isPrepared(actor) || rehearsals.keepsAwake(actor))
    return false;
  if (awaitsUpgrade(actor, agent, clock.servedMs()) || upgrades.isDue(actor)) return false;
  // The timers of a suspended agent's sleepers wait until it is resumed.
  if (agent.suspended !== undefined) return true;
  return dueMsOf(host, actor) > clock.elapsedMs() + Math.min(2 * intervalMs, NEAR_MS_MAX);
}

/** Whether the actor has no mail, timers, asks, open handlers or WebSockets. Only such an actor expires. */
export function hasNoWork({ socketKeys, deadLetters }: PartitionState, actor: Actor): boolean {
  const { pendingMessages, timers, asks, handlers, address } = actor;
  if (pendingMessages + timers.size + asks.size + handlers.size > 0) return false;
  return !socketKeys.has(actor) && !deadLetters.hasTimersOf(address);
}

function isStored({ phase, turns, newImage, unwritten, isQueued }: Actor): boolean {
  return phase.kind === "idle" && !isQueued && turns.length + unwritten === 0 && !newImage;
}

function isOccupied(actor: Actor): boolean {
  if (actor.answers.length > 0 || actor.mailboxLevel > 0 || actor.creditWait !== undefined)
    return true;
  if (actor.agent.suspended === undefined && actor.next() !== undefined) return true;
  if (actor.lostAnswerSeq > (actor.handlers.keys().next().value ?? Infinity)) return true;
  if (actor.blockingTimers?.revision === actor.target.id) return true;
  return actor.hasOutsideWork || actor.handlers.values().some(({ isCancelled }) => isCancelled);
}

function hasScheduledRun({ inbox, handlers }: Actor): boolean {
  for (const { root } of handlers.values()) if (scheduledAtMs(root.envelope, 0)) return true;
  for (const { bytes, offset } of inbox) if (scheduledAtMs(bytes, offset)) return true;
  return false;
}

/** Whether an upgrade is about to end the actor's work, or needs a deadline that only memory holds. `agent` is the real one, also for a stand-in. */
export function awaitsUpgrade(actor: Actor, agent: AgentShare, servedMs: number): boolean {
  if (!actor.isOutdated || actor.failedUpgrade !== undefined || !actor.isBusy) return false;
  const isBack = agent.boundsWayBack && actor.target.id < actor.revision.id;
  return isBack || agent.drainUntilMs <= servedMs;
}

/** Returns the time of the actor's first timer, deadline or expiry on the `elapsedMs` clock. Downtime can only make a deadline later. */
export function dueMsOf({ state, clock }: PartitionProcessor, actor: Actor): number {
  const { restorePoint: point } = actor;
  let dueMs = point === undefined ? Infinity : point.untilMs - clock.nowMs() + clock.elapsedMs();
  for (const timer of actor.timers.values()) dueMs = Math.min(dueMs, timer.dueMs);
  for (const { deadlineMs } of actor.asks.values())
    dueMs = Math.min(dueMs, deadlineMs + state.time.pausedMs);
  return dueMs;
}

export function traitsOf(actor: Actor, deployment: number): Traits {
  const { revision, pin, restorePoint: point, agent, handlers, asks, inbox } = actor;
  const flagIf = (flag: number, holds: boolean): number => (holds ? flag : 0);
  const isAwaited = unrepliedOf(actor).some(({ flags }) => (flags & FLAG_WANTS_REPLY) !== 0);
  const flags =
    flagIf(TRAIT.memory, actor.hasMemory) |
    flagIf(TRAIT.values, actor.state.size > 0) |
    flagIf(TRAIT.failedUpgrade, actor.failedUpgrade !== undefined) |
    flagIf(TRAIT.nearMemoryLimit, actor.isNearMemoryLimit) |
    flagIf(TRAIT.handlers, handlers.size > 0) |
    flagIf(TRAIT.asks, asks.size > 0) |
    flagIf(TRAIT.promises, actor.hasWaitingPromises) |
    flagIf(
      TRAIT.timers,
      actor.timers.values().some(({ rootSeq }) => rootSeq === 0),
    ) |
    flagIf(TRAIT.mail, inbox.length > 0) |
    flagIf(TRAIT.awaited, agent.suspended === undefined && isAwaited);
  const percent = agent.canary?.percent;
  const isInCanary = agent.assignedTo(actor) !== agent.revision;
  return {
    revision,
    pin,
    flags,
    point: point && { revision: point.saved.revision, replacedBy: point.replacedBy },
    percents: percent === undefined ? [0, 100] : isInCanary ? [0, percent] : [percent, 100],
    deployment,
  };
}
