/**
 * Brings actors to their target revision. The state of an upgrade is the actor's new memory, or what the old code exports for
 * the new code. It is written to the log, because later replays of the actor start from it.
 *
 * Owns the deadlines at which actors are upgraded even if they have open handlers.
 * 1. An actor is upgraded between two turns, when it has no work that the new version could not continue, or when its
 *    deadline has passed. Work that the upgrade cuts off is reported. A rollback to an earlier version always has a deadline.
 *    Answers that had arrived by the deadline are still handled before the upgrade. This stops when one needs a retry, so the delay is bounded.
 * 2. If the upgrade fails, the actor continues with its old version and its old memory.
 * 3. An actor whose restore is due begins no new message (see `Actor.next`). If a message waits, the restore does not wait for the actor's timers.
 * 4. A state that is larger than a frame is written in parts. Only the last part changes the actor.
 */
import { supports } from "../../../base/cluster-version.ts";
import { MinHeap } from "../../../base/collections/heap.ts";
import { TURN_OVERHEAD_BYTES, type UpgradeFields } from "../../../storage/frame-codec.ts";
import { type AgentRevision, passesTimers } from "../../agent/agent-revision.ts";
import { drainBackMs } from "../../agent/upgrade-settings.ts";
import { FLAG_TIMER } from "../../message/envelope-codes.ts";
import { interruptStream } from "../mail/reader-mail.ts";
import { type Actor, dueMsOfCopy } from "../state/actor.ts";
import { shortReason } from "../state/availability.ts";
import { type FiredTimer, firedTimers, wantedTimers } from "../state/fired-timers.ts";
import { mustRestore } from "../state/pending-restore.ts";
import type { IndexedTurn } from "../state/turn-index.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import { HostFailure, orHostFailure } from "./host-failures.ts";
import { ALL_HANDLERS, failHandlers } from "./open-handlers.ts";
import type { HandlerFailure } from "./open-handlers.ts";
import type { UpgradeRequest } from "./turn-batch.ts";
import type { TurnHost } from "./turn-host.ts";

/** Failure of the handlers that are still open when their actor is upgraded. */
export const UPGRADE_FAILURE: HandlerFailure = {
  code: "AGENT_FAILED",
  reason: "its actor was upgraded to another version of the agent",
};

export class Upgrades {
  private readonly host: TurnHost;
  /** Actors that run an older version, by their upgrade deadline. */
  private readonly draining = new MinHeap<Actor>();

  /**
   * Deadlines of busy actors whose revision was rolled back. A later deployment does not cancel them. They are not logged, so the
   * wait begins again when the partition is opened.
   */
  private readonly backDeadlines = new WeakMap<Actor, { revision: number; untilMs: number }>();

  /** Actors that are upgraded without waiting for their next message, because an operator has asked for it, or their work has delayed the upgrade. */
  private readonly eager = new WeakSet<Actor>();

  constructor(host: TurnHost) {
    this.host = host;
  }

  get nextTickMs(): number {
    return this.draining.minKey;
  }

  /**
   * Called when the actor's target revision may have changed, and when the partition starts processing. Schedules the upgrade of a busy
   * actor for the deadline of its agent. An idle actor is upgraded before its next message, but restored at once.
   */
  review(actor: Actor): void {
    const isRestore = mustRestore(actor);
    if (isRestore && actor.phase.kind === "quarantined") this.restore(actor);
    // Messages may have waited for a restore that is no longer due.
    else if (isRestore || actor.inbox.length > 0) this.host.turns.wake(actor);
    if (!actor.delaysUpgrade || !(isRestore || actor.isOutdated)) {
      this.backDeadlines.delete(actor);
      this.eager.delete(actor);
      return;
    }
    this.eager.add(actor);
    const { revision, target } = actor;
    const isBack = actor.agent.boundsWayBack && (isRestore || target.id < revision.id);
    if (isBack && this.backDeadlines.get(actor)?.revision !== revision.id) {
      const drainMs = drainBackMs(revision.manifest.upgrade, target.manifest.upgrade);
      const untilMs = this.host.clock.servedMs() + drainMs;
      this.backDeadlines.set(actor, { revision: revision.id, untilMs });
    }
    const untilMs = this.deadlineOf(actor);
    if (untilMs !== Infinity) this.draining.push(untilMs, actor);
  }

  /** Upgrades the actor now, if it runs another version than its target. */
  hasten(actor: Actor): void {
    this.eager.add(actor);
    this.host.turns.wake(actor);
  }

  private deadlineOf(actor: Actor): number {
    const back = this.backDeadlines.get(actor);
    const backUntilMs = back?.revision === actor.revision.id ? back.untilMs : Infinity;
    return Math.min(actor.agent.drainUntilMs, backUntilMs);
  }

  tick(): void {
    while (this.draining.minKey <= this.host.clock.servedMs()) {
      const actor = this.draining.pop()!;
      const { holdMs } = this.host.oldWork;
      if (holdMs > 0) this.draining.push(this.host.clock.servedMs() + holdMs, actor);
      else if (this.isDue(actor)) this.host.turns.wake(actor);
    }
  }

  /** Whether the actor must be upgraded or restored before its next turn. */
  isDue(actor: Actor): boolean {
    return this.isReadyToUpgrade(actor) && !this.runsLastAnswers(actor);
  }

  /** Whether answers that must run before the upgrade are still queued. The first call after the deadline records them in `actor.lastAnswers`. */
  private runsLastAnswers(actor: Actor): boolean {
    // Runs no last answers before a restore, which would undo them, or after one of them has failed, because its retries would take too long.
    if (
      !actor.hasWorkBesidesTimers ||
      mustRestore(actor) ||
      (actor.answers.first?.attempts ?? 0) > 0
    ) {
      actor.lastAnswers = undefined;
      return false;
    }
    const deadlineMs = this.deadlineOf(actor);
    if (actor.lastAnswers?.deadlineMs !== deadlineMs) {
      const last = [...actor.answers].findLast(({ flags }) => (flags & FLAG_TIMER) === 0);
      actor.lastAnswers = { deadlineMs, seq: last?.seq ?? 0 };
    }
    return actor.hasLastAnswers;
  }

  private isReadyToUpgrade(actor: Actor): boolean {
    if (!mustRestore(actor))
      return this.precedesMessage(actor) && (actor.delaysUpgrade || !this.mayStay(actor));
    // If a message waits, the restore does not wait for timers: it discards them anyway, and an interval would block the message until the deadline.
    return (actor.inbox.length > 0 && !actor.hasWorkBesidesTimers) || this.hasDrained(actor);
  }

  /** Whether an upgrade would replace the actor's memory before a message that arrives now. Called if no restore is due. */
  precedesMessage(actor: Actor): boolean {
    return actor.isOutdated && actor.failedUpgrade === undefined && this.hasDrained(actor);
  }

  /** Whether the actor's work has ended, or its deadline has passed. */
  private hasDrained(actor: Actor): boolean {
    if (!actor.delaysUpgrade) return true;
    // A timeout that has fired, and can't be carried into the new code, gets one attempt before the upgrade. The new code would never receive it.
    const isUntried = ({ id, isTimeout, message }: FiredTimer): boolean =>
      isTimeout && message.attempts === 0 && actor.blockingTimers?.ids.includes(id) === true;
    if (!mustRestore(actor) && firedTimers(actor).some(isUntried)) return false;
    return this.deadlineOf(actor) <= this.host.clock.servedMs() && this.host.oldWork.holdMs <= 0;
  }

  /**
   * Whether an idle actor stays on its version for now. An upgrade would give it a restore point, and a rollback with `--restore` would then restore it
   * as if it had run the new version.
   */
  private mayStay(actor: Actor): boolean {
    if (actor.next() !== undefined || this.eager.has(actor)) return false;
    // An actor without snapshots is upgraded at once if its target has them: it keeps the log from being trimmed, and gets no restore point anyway.
    return !actor.revision.replayOnly || actor.target.replayOnly;
  }

  restore(actor: Actor): void {
    this.backDeadlines.delete(actor);
    if (losesWork(actor) || ownTimers(actor).length > 0) {
      const text = `began to restore the actor, which drops its unfinished work (${workOf(actor)})`;
      this.host.ports.logError(actor.address, text);
    }
    this.host.control({ kind: "restore", actor: actor.address });
  }

  /** Returns the data for an upgrade that happens now. */
  requestFor(actor: Actor, { id, importsTimers }: AgentRevision): UpgradeRequest {
    const { state, clock, ports } = this.host;
    const isLimited = !supports(state.clusterVersion, "upgradesInParts");
    const inputs = { nowMs: clock.nowMs(), seed: ports.random.nextUint32(), revision: id };
    const mayBeMemory = supports(state.clusterVersion, "upgradedMemories");
    const offsetMs = inputs.nowMs - clock.elapsedMs();
    const timersDueMs = new Map(
      actor.timers.values().map((one) => [one.id, Math.round(dueMsOfCopy(one) + offsetMs)]),
    );
    return {
      ...inputs,
      isLimited,
      mayBeMemory,
      timersDueMs,
      wantedTimers: wantedTimers(state, actor, importsTimers === true),
    };
  }

  /** Upgrades an actor whose memory is live. Writes the log entries of the upgrade when frames have space for them. */
  run(actor: Actor): void {
    const { ports, frames } = this.host;
    const { target, addressBytes } = actor;
    // If the actor still delays its upgrade here, its deadline has passed, so the upgrade waits for no timers.
    const awaitedTimers = actor.delaysUpgrade ? [] : ownTimers(actor);
    const request = { ...this.requestFor(actor, target), awaitedTimers };
    const outcome = orHostFailure(() => ports.executor.upgrade(actor, request));
    if (outcome instanceof HostFailure) {
      this.host.turns.hostFailures.retry(actor, outcome);
      return;
    }
    if (outcome.kind === "waits") {
      const attempts =
        actor.blockingTimers?.revision === target.id ? actor.blockingTimers.attempts : 0;
      actor.blockingTimers = { revision: target.id, ids: outcome.timers, attempts: attempts + 1 };
      this.review(actor);
      this.host.turns.wake(actor);
      return;
    }
    if (outcome.kind === "failed") {
      this.fail(actor, request, outcome.reason);
      return;
    }
    ports.upgraded();
    const { state } = outcome;
    const overhead = TURN_OVERHEAD_BYTES + addressBytes.length + SMALL_ENTRY_BYTES;
    const partBytes = frames.writer.entriesBytesMax - overhead;
    const parts: IndexedTurn[] = [];
    actor.unwritten++;
    // All parts are queued for frame space at once, so no turn, control entry or checkpoint can come between them.
    for (let offset = 0; offset === 0 || offset < state.length; offset += partBytes) {
      const part = state.subarray(offset, offset + partBytes);
      const fields = { ...request, offset, bytesLeft: state.length - offset - part.length };
      frames.whenSpace(overhead + part.length, () => {
        const written = frames.writer.upgrade(fields, addressBytes, part);
        const [turn, message] = [frames.position(written.entry), frames.position(written.state)];
        parts.push({ turn, message, messageBytes: part.length });
        if (fields.bytesLeft === 0) this.finish(actor, target, fields, parts);
      });
    }
  }

  private finish(
    actor: Actor,
    revision: AgentRevision,
    { nowMs }: UpgradeFields,
    parts: readonly IndexedTurn[],
  ): void {
    const { state, mail, turns, ports } = this.host;
    actor.unwritten--;
    this.backDeadlines.delete(actor);
    const hadHandlers = actor.handlers.size > 0;
    const broken = failHandlers(state, actor, UPGRADE_FAILURE, nowMs);
    if (losesWork(actor)) {
      const text = `upgraded the actor, and dropped work that no handler awaited (${workOf(actor)})`;
      ports.logError(actor.address, text);
    }
    const hadAnswers = actor.answers.length > 0;
    const hadTimers =
      wantedTimers(state, actor, false).length > 0 && passesTimers(actor.revision, revision);
    actor.blockingTimers = undefined;
    state.upgraded(actor, revision, parts, nowMs, hadHandlers);
    // The new code has imported timers, but can set them only in a turn. This cancel message starts such a turn.
    if (revision.importsTimers === true || hadTimers) mail.cancel(actor, ALL_HANDLERS);
    for (const { handler, code, reason } of broken) {
      mail.failures.sendFailure(actor.address, handler.root, code, reason);
      interruptStream(this.host, actor.address, handler.root);
    }
    turns.wake(actor);
    if (hadAnswers) this.host.crashSuspects.review();
  }

  private fail(actor: Actor, { revision, isLimited }: UpgradeRequest, reason: string): void {
    const { host } = this;
    if (isLimited) {
      host.quarantine(actor, "UPGRADE_FAILED", reason);
      return;
    }
    actor.agent.usageOf(revision)?.countFailedUpgrade();
    const { address } = actor;
    host.ports.logError(address, `kept the actor on its version: UPGRADE_FAILED: ${reason}`);
    host.control({ kind: "upgrade-failed", actor: address, revision, reason: shortReason(reason) });
  }
}

/** Whether an upgrade or restore drops work. Includes the sleeps of earlier runtimes: their timers are unmarked, so they don't delay an upgrade. */
function losesWork(actor: Actor): boolean {
  const hasWaits = actor.timers.values().some(({ rootSeq }) => rootSeq !== 0);
  return actor.delaysUpgrade || (actor.hasPromises && hasWaits);
}

/** Returns the ids of the timers that belong to no handler, and that have yet to run. */
function ownTimers(actor: Actor): bigint[] {
  const running = [...actor.timers.values()].filter(({ rootSeq }) => rootSeq === 0);
  return [...running, ...firedTimers(actor).filter(({ isTimeout }) => isTimeout)].map(
    ({ id }) => id,
  );
}

function workOf({ asks, timers, answers }: Actor): string {
  return `asks, calls and events: ${asks.size}, timers: ${timers.size}, unhandled answers: ${answers.length}`;
}
