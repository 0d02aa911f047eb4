/**
 * Chooses the turns that run next, and writes the results of finished turns.
 *
 * Owns the queue of actors that are ready to run. The worker's loop (shard.ts) calls `plan`, runs the batch, and calls
 * `settle`.
 * 1. An actor whose phase is `ready` is in the ready queue or in the running batch, or waits for its code or for the memory quota.
 * 2. No turn starts while entries wait for space in a frame, or while the outboxes for other partitions are too large.
 * 3. A failed turn changes only the number of attempts at its message. Other messages and other actors are not
 *    affected.
 */
import { copyOf } from "../../../base/bytes.ts";
import { SINCE, supports } from "../../../base/cluster-version.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { MOVED_OVERHEAD_BYTES, TURN_OVERHEAD_BYTES } from "../../../storage/frame-codec.ts";
import type { FailureFields } from "../../../storage/frame-codec.ts";
import { TURN_DONE, TURN_FAILED, TURN_LEFT_OPEN } from "./turn-batch.ts";
import type { SendCounter, TurnBatch, TurnFailure } from "./turn-batch.ts";
import { EFFECT_AT_KIND, EFFECT_DESTROY, effectOffsets } from "../../message/effects.ts";
import { FLAG_CANCEL, FLAG_REPLY } from "../../message/envelope-codes.ts";
import { shortenRequests } from "../../message/logged-requests.ts";
import { TurnMetrics } from "../state/turn-metrics.ts";
import { LOG_ERROR, LOG_WARN } from "../../contract/watch.ts";
import { shortReason } from "../state/availability.ts";
import { IDLE, READY, RECOVERING, backOffMs } from "../state/actor.ts";
import type { Actor, Handler } from "../state/actor.ts";
import { describeFailedTurn, inputsOfTurn } from "./failed-turn.ts";
import type { Account } from "./fair-shares.ts";
import type { FramePipeline } from "../frames/frame-pipeline.ts";
import { CreditWaits } from "./credit-waits.ts";
import { Endings } from "./endings.ts";
import { DeferredTurns } from "./deferred-turns.ts";
import { HostFailures } from "./host-failures.ts";
import { LongTurns } from "./long-turns.ts";
import { checkHeadroom } from "./memory-headroom.ts";
import type { Mail, SendRouter } from "../mail/mail.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import {
  abandonMessage,
  beginHandler,
  endHandler,
  isStuck,
  isTick,
  stuckReason,
} from "./open-handlers.ts";
import type { BrokenPromise } from "./open-handlers.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { chargeFuel } from "../state/quota-use.ts";
import { OutboxShares } from "./outbox-shares.ts";
import { ReadyQueue } from "./ready-queue.ts";
import { StoredGrowth } from "./stored-growth.ts";
import { type AppliedEffects, applyEffects } from "./turn-effects.ts";
import type { TurnHost } from "./turn-host.ts";
import { mustRestore } from "../state/pending-restore.ts";
import { keepUndoneEvent } from "../state/unhandled-events.ts";
import { countFailure, countOpen, countTurn } from "./turn-usage.ts";
import { hasFlags } from "../state/flags/agent-flags.ts";
import { countUsage, withFuel } from "../state/flags/flag-counting.ts";

/** Maximum number of messages that an actor handles before the next actor runs. */
const QUANTUM = 16;
const PLANNED_PER_BATCH_MAX = 1024;

/** A turn that ran and did not fail. */
interface FinishedTurn {
  readonly actor: Actor;
  readonly message: PendingMessage;
  readonly handler: Handler | undefined;
  readonly open: boolean;
  readonly sendNoBase: number;
  readonly nowMs: number;
  readonly elapsedMs: number;
  readonly seed: number;
  readonly revision: number;
  readonly digest: number;
  /** The full HTTP requests that were shortened for the log, by the number of the ask. */
  readonly requests: ReadonlyMap<number, Buffer>;
}

const NO_REQUESTS: ReadonlyMap<number, Buffer> = new Map();

export class Turns {
  readonly hostFailures: HostFailures;
  readonly endings: Endings;
  readonly deferred: DeferredTurns;
  private readonly host: TurnHost;
  private readonly state: PartitionState;
  private readonly frames: FramePipeline;
  private readonly mail: Mail;
  private readonly counter: SendCounter;
  private readonly outbox: OutboxShares;
  private readonly ready: ReadyQueue;
  private readonly longTurns: LongTurns;
  private readonly growth: StoredGrowth;
  private readonly credit: CreditWaits;
  private needReplay: Actor[] = [];
  private planned = 0;
  /** Value of the partition's `elapsedMs` clock when the batch began. */
  private beganMs = 0;

  constructor(host: TurnHost) {
    this.host = host;
    this.state = host.state;
    this.frames = host.frames;
    this.mail = host.mail;
    const { limits, shares } = host.ports;
    this.outbox = new OutboxShares(host.state, limits.outboxBytesMax);
    const deferredBytesMax = limits.largeInflightBytesMax || limits.inflightBytesMax;
    this.ready = new ReadyQueue(shares, host.crashSuspects, this.outbox, deferredBytesMax);
    this.growth = new StoredGrowth(host.ports.executor, host.state);
    this.credit = new CreditWaits(host);
    this.hostFailures = new HostFailures(host);
    this.endings = new Endings(host);
    this.longTurns = new LongTurns(host);
    this.deferred = new DeferredTurns(host, { keepInLog: (message) => this.keepInLog(message) });
    this.counter = { idPrefix: host.state.idPrefix, nextSendNo: 0, freeBytes: 0 };
  }

  /** Puts the actor into the ready queue if it has something to handle. */
  wake(actor: Actor): void {
    this.host.pressure.measure(actor);
    if (actor.phase.kind !== "idle" || actor.agent.suspended !== undefined) return;
    const hasWork = (actor.isEnding && this.endings.review(actor)) || actor.next() !== undefined;
    if (!hasWork && !this.host.upgrades.isDue(actor) && actor.shortRequests === 0) return;
    actor.phase = READY;
    actor.isUsed = true;
    // An actor that was quarantined and released may still be in the queue. If it were queued twice, it would run a
    // message twice.
    if (actor.isQueued) return;
    actor.isQueued = true;
    this.ready.push(actor);
  }

  get hasReady(): boolean {
    return (this.longTurns.hasEnded || this.ready.hasWork) && this.mayRun;
  }

  private get mayRun(): boolean {
    const { frames } = this;
    return !frames.isQuiescing && frames.hasSpace(SMALL_ENTRY_BYTES) && !this.outbox.isFull;
  }

  // --- Before the batch ---------------------------------------------------------------------------------

  offer(ready: Account[], held: Account[]): void {
    if (this.mayRun) this.ready.offer(ready, held);
  }

  /** Adds turns to the batch, but only turns of the agents that FairShares has chosen. */
  plan(batch: TurnBatch): void {
    if (!this.mayRun) return;
    this.planned = 0;
    this.beganMs = this.host.clock.elapsedMs();
    for (const actor of this.longTurns.plan(batch, this.counter)) this.wake(actor);
    let looks = this.ready.length;
    while (looks-- > 0 && this.planned < PLANNED_PER_BATCH_MAX && !batch.isFull) {
      const actor = this.ready.take();
      if (actor === undefined) break;
      if (!this.planActor(batch, actor)) continue;
      // An upgrade takes as long as many turns, and its entries may fill the frame.
      const tookMs = this.host.clock.elapsedMs() - this.beganMs;
      if (tookMs > batch.sliceMs || this.frames.hasWaiting) break;
    }
    // Sets these values after the planning, because an upgrade during the planning may have sent messages and written
    // entries.
    this.counter.nextSendNo = this.state.nextSendNo;
    this.counter.freeBytes = this.frames.writer.freeBytes - TURN_OVERHEAD_BYTES;
  }

  /** Plans the actor's turns, or does what must happen before them. Returns true if it ran an upgrade instead. */
  private planActor(batch: TurnBatch, actor: Actor): boolean {
    const { upgrades, pressure } = this.host;
    actor.isQueued = false;
    if (actor.phase.kind !== "ready") return false;
    this.deferred.drop(actor);
    if (actor.isEnding && this.endings.review(actor)) {
      actor.phase = IDLE;
      this.endings.advance(actor);
      return false;
    }
    // Must run before `actor.next()`: once an upgrade deadline has passed, `isDue` sets `lastAnswers`, which changes the next message.
    const mustUpgrade = upgrades.isDue(actor);
    const next = actor.next();
    const hasWork = next !== undefined || mustUpgrade || actor.shortRequests > 0;
    if (actor.agent.suspended !== undefined || !hasWork) {
      actor.phase = IDLE;
      return false;
    }
    const retryAtMs = pressure.waitsUntil(actor) ?? this.deferred.waitsUntil(actor);
    if (retryAtMs !== undefined) {
      actor.phase = { kind: "backoff", retryAtMs };
      this.host.backOff(actor, retryAtMs);
    } else if (!mustUpgrade && this.credit.waits(actor, next)) {
      actor.phase = IDLE;
    } else if (mustUpgrade && mustRestore(actor)) {
      actor.phase = IDLE;
      upgrades.restore(actor);
    } else if (this.hostFailures.waitForCode(actor)) {
      return false;
    } else if (actor.live === undefined && !this.mayLoad(actor)) {
      actor.isQueued = true;
    } else if (actor.live === undefined && actor.hasMemory) {
      // Restores the actor's memory before a crash marker for the message is written. A crash during the replay then does
      // not count against this message.
      this.requestReplay(actor);
    } else if (actor.shortRequests > 0) {
      actor.phase = IDLE;
      this.mail.http.failShortRequests(actor);
    } else if (mustUpgrade || next === undefined) {
      actor.phase = IDLE;
      upgrades.run(actor);
      return true;
    } else this.planTurns(batch, actor, next);
    return false;
  }

  private mayLoad(actor: Actor): boolean {
    const { crashSuspects, ports } = this.host;
    return actor.agent === crashSuspects.tried || ports.memory.admit(actor, this.queueAgain);
  }

  private readonly queueAgain = (actor: Actor): void => this.ready.push(actor);

  /** Requests a replay that rebuilds the actor's memory. The actor handles no messages meanwhile. */
  requestReplay(actor: Actor): void {
    actor.phase = RECOVERING;
    this.needReplay.push(actor);
  }

  private planTurns(batch: TurnBatch, actor: Actor, next: PendingMessage): void {
    if (actor.inbox.endsFront(next)) {
      this.hostFailures.waitForPage(actor);
      return;
    }
    if (actor.inbox.needsPage) this.host.waker.pages.load(actor);
    if (!this.host.crashSuspects.isCleared(actor, next)) {
      actor.phase = IDLE;
      return;
    }
    const mayNotGrow = this.growth.watch(actor);
    const isWatched = this.credit.watch(actor) || mayNotGrow;
    if (this.longTurns.tryStart(actor, next)) return;
    const single = actor.handlers.size > 0 || actor.answers.length > 0 || actor.guardedTurns > 0;
    // The turn of a large message may be deferred, and no later turn must run in its memory.
    const most = single || isWatched || actor.isEnding || next.isAssembled ? 1 : QUANTUM;
    let message: PendingMessage | undefined = next;
    for (let k = 0; k < most && message !== undefined && !batch.isFull; k++) {
      if (k > 0 && (actor.inbox.endsFront(message) || !this.host.crashSuspects.mayRun(message)))
        return;
      if (k > 0 && message.isAssembled) return;
      const handler = actor.handlers.get(message.rootSeq);
      batch.plan(actor, message, handler, this.host.ports.random.nextUint32(), this.counter);
      this.planned++;
      message = message.next;
    }
  }

  /** Removes and returns the actors that need a replay and whose turns are all durable. */
  takeReplays(): Actor[] {
    if (this.needReplay.length === 0) return this.needReplay;
    const isDurable = (actor: Actor): boolean =>
      actor.unwritten === 0 && actor.turns.lastSequence <= this.frames.committedFrameNo;
    const now = this.needReplay.filter(isDurable);
    this.needReplay = this.needReplay.filter((actor) => !isDurable(actor));
    return now;
  }

  // --- After the batch ----------------------------------------------------------------------------------

  /** Writes and applies the results of the turns with the indexes [from, to) in the batch. */
  settle(batch: TurnBatch, from: number, to: number): void {
    const ran = Math.min(to, batch.ran);
    // Updates `nextSendNo` first, so that messages that the partition itself sends never get a number that a turn of the
    // batch has used.
    this.state.nextSendNo = Math.max(this.state.nextSendNo, this.counter.nextSendNo);
    const { shares } = this.host.ports;
    const { wallMs } = this.host.ports.moment();
    this.outbox.beginBatch();
    for (let i = from; i < ran; i++) {
      if (batch.isTooLong(i)) this.startAgain(batch, i);
      if (!batch.hasResult(i)) {
        if (batch.postponed.has(i)) this.settlePostponed(batch, i);
        continue;
      }
      this.growth.check(batch, i);
      if (!supports(this.state.clusterVersion, "actorEnds")) this.refuseDestroy(batch, i);
      if (this.credit.undoes(batch, i)) {
        this.settleWithoutCredit(batch, i);
        continue;
      }
      const status = batch.status[i];
      if (batch.long[i] !== undefined) this.longTurns.applied(batch.actors[i]!);
      else chargeFuel(batch.actors[i]!.agent, batch.fuel[i]!);
      const { agent, live } = batch.actors[i]!;
      const writtenBytes =
        agent.isEphemeral || batch.isLarge(i) ? 0 : batch.ringTo[i]! - batch.ringFrom[i]!;
      const ownMs = batch.long[i] === undefined ? batch.tookMs[i]! : 0;
      const copiedBytes = live?.copiedBytes ?? 0;
      const continues = batch.handlers[i] !== undefined;
      const account = shares.charge(agent.name, ownMs, batch.fuel[i]!, copiedBytes, continues);
      shares.wrote(account, writtenBytes, this.frames.openFrame.written);
      const metrics = (agent.metrics ??= new TurnMetrics());
      metrics.count(batch.tookMs[i]!, batch.fuel[i]!);
      countTurn(batch, i, wallMs);
      checkHeadroom(batch, i);
      const { accepted } = batch.messages[i]!;
      if (status === TURN_FAILED) metrics.countFailure();
      else if (accepted !== undefined) metrics.countLatency(wallMs - accepted.wallMs);
      if (status === TURN_DONE || status === TURN_LEFT_OPEN) this.settleDone(batch, i);
      else if (status === TURN_FAILED) this.settleFailed(batch, i);
      this.outbox.charge(agent);
    }
    for (let i = from; i < to; i++) {
      const actor = batch.actors[i]!;
      actor.dropDrafts();
      if (actor.phase !== READY || actor.settledInBatch === batch.number) continue;
      actor.settledInBatch = batch.number;
      actor.phase = IDLE;
      if (batch.hasResult(i)) this.host.ports.memory.ran(actor);
      // A rollback deployed while this long turn ran could not see the work that the turn began, so the upgrade's deadline is reviewed again.
      if (batch.long[i] !== undefined && actor.delaysUpgrade) this.host.upgrades.review(actor);
      this.wake(actor);
    }
  }

  /** Fails a turn that has called `destroy`, because earlier nodes could not read its entry. */
  private refuseDestroy(batch: TurnBatch, i: number): void {
    // A turn that has called it is its actor's last one in the batch.
    if (batch.actors[i]!.stoppedInBatch !== batch.number && batch.long[i] === undefined) return;
    const { bytes } = batch.ring;
    const effects = effectOffsets(bytes, batch.ringFrom[i], batch.ringTo[i]);
    if (!effects.some((at) => bytes[at + EFFECT_AT_KIND] === EFFECT_DESTROY)) return;
    if (batch.long[i] !== undefined) this.host.ports.executor.drop(batch.actors[i]!);
    const reason = `destroy needs cluster version ${SINCE.actorEnds}: upgrade all nodes`;
    batch.fail(i, { code: "CLUSTER_VERSION_TOO_OLD", reason });
  }

  /** Charges and rolls back a turn that was stopped as too long or lacks credit, so that it can run again. A stopped turn runs on another thread then. */
  private startAgain(batch: TurnBatch, i: number): void {
    const actor = batch.actors[i]!;
    const continues = batch.handlers[i] !== undefined;
    this.host.ports.shares.charge(actor.agent.name, batch.tookMs[i]!, batch.fuel[i]!, 0, continues);
    chargeFuel(actor.agent, batch.fuel[i]!);
    this.host.ports.executor.rollBack(actor);
  }

  /** Undoes the memory changes of a turn that lacks credit (see credit-waits.ts). `settle` then wakes the actor, which starts to wait for credit. */
  private settleWithoutCredit(batch: TurnBatch, i: number): void {
    const actor = batch.actors[i]!;
    if (batch.long[i] === undefined) this.startAgain(batch, i);
    else {
      // Drops the memory instead of rolling it back, because it was already replaced by the other thread's result.
      this.host.ports.executor.drop(actor);
      this.longTurns.applied(actor);
    }
    this.host.crashSuspects.postponed(actor);
  }

  private settleDone(batch: TurnBatch, i: number): void {
    const actor = batch.actors[i]!;
    const message = batch.messages[i]!;
    const { ring } = batch;
    const from = batch.ringFrom[i]!;
    const to = batch.ringTo[i]!;
    const isLogged = !actor.agent.isEphemeral;
    const open = batch.status[i] === TURN_LEFT_OPEN;
    // Shortens requests only while the handler is open. After that, the actor may be upgraded, and a replay of the new version could not rebuild them.
    const short = isLogged && open ? shortenRequests(ring.bytes, from, to) : undefined;
    const { time } = this.state;
    const turnNowMs = batch.nowMsOf(i);
    time.lastNowMs = Math.max(time.lastNowMs, turnNowMs);
    const turn: FinishedTurn = {
      actor,
      message,
      handler: batch.handlers[i],
      open,
      sendNoBase: batch.sendNoBase[i]!,
      nowMs: turnNowMs,
      elapsedMs: this.beganMs,
      seed: batch.seeds[i]!,
      revision: actor.revision.id,
      digest: isLogged ? (batch.long[i]?.result.digest ?? ring.digest(from, to)) : 0,
      requests: short?.requests ?? NO_REQUESTS,
    };
    let changed = short?.effects;
    if (hasFlags(actor.agent)) {
      changed = withFuel(changed ?? ring.bytes.subarray(from, to), batch.fuel[i]!);
    }
    const effects = changed ?? ring.bytes;
    const start = changed === undefined ? from : 0;
    const end = changed?.length ?? to;
    const sendsLarge =
      batch.isLarge(i) && end - start > actor.revision.manifest.limits.effectsBytesMax;
    const lacksParts = message.isAssembled && message.isBelow(this.state.logFloor);
    if (isLogged && (sendsLarge || lacksParts)) {
      this.defer(turn, changed ?? ring.take(from, to));
      return;
    }
    this.host.oldWork.turn(turn, effects, start, end);
    if (isLogged) this.log(turn, effects, start, end);
    else this.finish(turn, effects, start, end, this.mail.unlogged);
  }

  private defer(turn: FinishedTurn, whole: Buffer): void {
    const { actor, message } = turn;
    const { clock, oldWork, ports, upgrades } = this.host;
    this.deferred.defer(actor, message, whole, (effects) => {
      oldWork.turn(turn, effects, 0, effects.length);
      this.write({ ...turn, elapsedMs: clock.elapsedMs() }, effects, 0, effects.length);
      ports.memory.ran(actor);
      if (actor.delaysUpgrade) upgrades.review(actor);
      this.wake(actor);
    });
  }

  /** Writes the turn to the log, now or when a frame has space and its receivers in this partition are awake. */
  private log(turn: FinishedTurn, effects: Buffer, from: number, to: number): void {
    const { actor, message } = turn;
    const need = TURN_OVERHEAD_BYTES + to - from;
    this.keepInLog(message);
    const { waker } = this.host;
    if (this.frames.hasSpace(need) && waker.knowsReceivers(effects, from, to)) {
      this.write(turn, effects, from, to);
      return;
    }
    const copy = copyOf(effects, from, to - from);
    actor.unwritten++;
    const write = (): void => {
      actor.unwritten--;
      this.write(turn, copy, 0, copy.length);
    };
    this.frames.whenSpace(need, write, () => waker.knowsReceivers(copy, 0, copy.length));
  }

  /**
   * Writes a pending message to the log again if the frame that contains it may be deleted, because a replay of the message's turn needs the message.
   * Not for large messages.
   */
  private keepInLog(message: PendingMessage): void {
    if (!message.isBelow(this.state.logFloor)) return;
    this.frames.whenSpace(MOVED_OVERHEAD_BYTES + message.length, () => {
      if (message.consumed) return;
      const { seq, bytes, offset, length } = message;
      const at = this.frames.writer.moved(seq, bytes, offset, length);
      message.logPosition = this.frames.position(at);
    });
  }

  private write(turn: FinishedTurn, effects: Buffer, from: number, to: number): void {
    const { actor, message, handler } = turn;
    const { writer } = this.frames;
    const at = writer.turn(
      message.seq,
      handler?.rootSeq ?? 0,
      turn.sendNoBase,
      turn.nowMs,
      turn.elapsedMs,
      turn.seed,
      turn.revision,
      turn.digest,
      turn.open,
      message.logPosition,
      effects,
      from,
      to,
    );
    const entry = this.frames.position(at - TURN_OVERHEAD_BYTES);
    actor.turns.addHandled(entry, message);
    const asksBefore = actor.asks.size;
    const { events } = this.finish(turn, writer.bytes, at, at + to - from, this.mail.logged);
    if (turn.requests.size > 0) writer.hasShortRequests = true;
    for (const [ask, request] of turn.requests) this.state.completeRequest(ask, request);
    if (events > 0) this.frames.openFrame.hasEvents = true;
    this.mail.failures.disposeUndelivered();
    if (message.isCrashSuspect) this.host.crashSuspects.hasResult(message);
    // Does not leave this to the next batch, so that the entry is in the same frame as the reply.
    if (actor.isEnding)
      this.endings.afterTurn(actor, message, turn.open || actor.asks.size > asksBefore);
  }

  private finish(
    turn: FinishedTurn,
    bytes: Buffer,
    from: number,
    to: number,
    router: SendRouter,
  ): AppliedEffects {
    const { state } = this;
    const { actor, message, open, nowMs } = turn;
    state.time.entryMs = turn.elapsedMs;
    state.turnDone(actor, message, nowMs);
    keepUndoneEvent(state, actor, message, nowMs);
    state.consume(actor, message.seq);
    const handler = beginHandler(actor, message, open);
    const applied = applyEffects(state, actor, handler, nowMs, bytes, from, to, router);
    if (open && turn.handler === undefined && message.attempts === 0) countOpen(actor, handler);
    if (applied.sends > 0) {
      this.host.pressure.sent(actor, bytes, from, to);
    }
    for (const broken of applied.broken) this.reportBroken(actor, broken);
    if (!open) this.reportBroken(actor, endHandler(state, actor, handler));
    if (actor.handlers.size > 0) this.host.cancellations.handlers.afterTurn(actor, message);
    this.endStuck(actor);
    return applied;
  }

  /** Ends the actor's open handlers if nothing can settle them any more. */
  endStuck(actor: Actor): void {
    if (isStuck(actor))
      this.host.endHandlers(actor, "HANDLER_NEVER_SETTLES", stuckReason(this.state, actor));
  }

  /**
   * Ends the open handlers of an ephemeral actor that has lost its live memory, because these handlers can't continue.
   */
  private lostMemory(actor: Actor): void {
    if (!actor.agent.isEphemeral || actor.handlers.size === 0) return;
    this.host.endHandlers(actor, "AGENT_FAILED", "the actor's memory was lost when a turn failed");
  }

  /** Called for a handler that has ended without its reply, although the turn has not failed. */
  private reportBroken(actor: Actor, broken: BrokenPromise | undefined): void {
    if (broken !== undefined) countFailure(actor, broken.code);
    this.notifyAsker(actor, broken);
  }

  private notifyAsker(actor: Actor, broken: BrokenPromise | undefined): void {
    if (broken === undefined) return;
    this.mail.failures.sendFailure(actor.address, broken.handler.root, broken.code, broken.reason);
  }

  // --- Failures -----------------------------------------------------------------------------------------

  private settlePostponed(batch: TurnBatch, i: number): void {
    const actor = batch.actors[i]!;
    actor.settledInBatch = batch.number;
    if (actor.live === undefined) this.lostMemory(actor);
    this.hostFailures.postpone(actor, batch.postponed.get(i)!);
  }

  private settleFailed(batch: TurnBatch, i: number): void {
    const actor = batch.actors[i]!;
    const failure = batch.failures.get(i)!;
    const { code, reason } = failure;
    actor.settledInBatch = batch.number;
    // A turn that failed on another thread has not changed the actor's memory.
    const hasMemory = batch.long[i] !== undefined || this.host.ports.executor.rollBack(actor);
    if (!hasMemory) this.lostMemory(actor);
    const message = batch.messages[i]!;
    const attempts = message.attempts + 1;
    const { attemptsMax } = actor.revision.manifest;
    // The tick of an interval timer has one attempt. `abandonMessage` schedules the next tick.
    const isLast = failure.isFinal === true || attempts >= attemptsMax || isTick(actor, message);
    const text = describeFailedTurn(batch, i, { ...failure, attempts, isLast });
    const level = code === "AGENT_REFUSED" ? LOG_WARN : LOG_ERROR;
    batch.logs.push({ actor, level, text, turn: i });
    const inputs = inputsOfTurn(batch, i, this.state.clusterVersion);
    this.fail(actor, message, { code, reason: shortReason(reason), ...inputs }, isLast);
    if (!hasFlags(actor.agent)) return;
    const usage = { kind: "flag-usage", address: actor.address, fuel: batch.fuel[i]! } as const;
    if (actor.agent.isEphemeral) countUsage(actor, usage);
    else this.host.control(usage);
  }

  /** Schedules another attempt at the message of a failed turn, or abandons the message. */
  private fail(
    actor: Actor,
    message: PendingMessage,
    turn: TurnFailure & Pick<FailureFields, "inputs">,
    isLast: boolean,
  ): void {
    const { code, reason } = turn;
    const { clock } = this.host;
    const attempts = message.attempts + 1;
    const delayMs = backOffMs(actor, attempts);
    const retryAtMs = clock.servedMs() + delayMs;
    actor.phase = { kind: "backoff", retryAtMs };
    if (isLast) this.keepForReplay(actor, message);
    this.whenWritable(actor, () => {
      const atMs = clock.nowMs() + delayMs;
      if (!actor.agent.isEphemeral) {
        const { seq, logPosition } = message;
        const failure = { seq, messagePosition: logPosition, attempts, ...turn };
        this.frames.writer.turnFailed({ ...failure, atMs });
      }
      this.state.turnFailed(actor, message, attempts, atMs);
      // Writes the dead letter in the same frame as the failure, because a crash between the two entries would give the message another attempt.
      if (isLast)
        this.writeDeadLetter(actor, message, finalCode(code, this.state.clusterVersion), reason);
      else this.host.backOff(actor, retryAtMs);
      if (message.isCrashSuspect) this.host.crashSuspects.hasResult(message);
    });
  }

  /**
   * Calls `write` when the open frame has space for a failed turn, a dead letter and a cancellation. For an ephemeral actor, calls `write` at once,
   * because nothing is logged.
   */
  private whenWritable(actor: Actor, write: () => void): void {
    if (actor.agent.isEphemeral) write();
    else this.frames.whenSpace(3 * SMALL_ENTRY_BYTES, write);
  }

  /** Makes the message a dead letter. The actor continues with its next message. */
  abandon(actor: Actor, message: PendingMessage, code: ErrorCode, reason: string): void {
    this.keepForReplay(actor, message);
    this.whenWritable(actor, () => {
      this.writeDeadLetter(actor, message, code, reason);
    });
  }

  private keepForReplay(actor: Actor, message: PendingMessage): void {
    if (isReplayed(actor, message)) this.keepInLog(message);
  }

  private writeDeadLetter(
    actor: Actor,
    message: PendingMessage,
    code: ErrorCode,
    reason: string,
  ): void {
    const { flags, rootSeq } = message;
    // A deletion that was waiting for frame space ahead of this entry may have removed the message.
    if (message.consumed) return;
    const nowMs = this.host.clock.nowMs();
    let entry = 0;
    if (!actor.agent.isEphemeral) {
      const { seq, logPosition, attempts } = message;
      // Pads the reason: a replay reads this entry like the entry of a turn, so it must have at least TURN_OVERHEAD_BYTES.
      const text = isReplayed(actor, message) ? reason.padEnd(TURN_OVERHEAD_BYTES) : reason;
      const failure = { seq, messagePosition: logPosition, attempts, code, reason: text };
      entry = this.frames.position(this.frames.writer.deadLetter({ ...failure, atMs: nowMs }));
    }
    this.state.time.entryMs = this.host.clock.elapsedMs();
    const endsHandler = actor.handlers.has(rootSeq);
    const broken = abandonMessage(this.state, actor, message, { code, reason }, nowMs, entry);
    // Writes the cancel message first, because the failure messages below could use up the frame space that `whenWritable` has ensured.
    if (endsHandler) this.mail.cancel(actor, rootSeq);
    this.mail.failures.answerFailure(message, code, reason);
    this.notifyAsker(actor, broken);
    if (!endsHandler && (flags & FLAG_REPLY) !== 0)
      this.mail.failures.replaceReply(actor, message, code, reason);
    if (actor.phase.kind === "backoff") actor.phase = IDLE;
    this.endStuck(actor);
    this.wake(actor);
  }
}

/** Whether a replay reads the message even though it becomes a dead letter. */
function isReplayed(actor: Actor, message: PendingMessage): boolean {
  return (message.flags & FLAG_CANCEL) !== 0 && !actor.agent.isEphemeral;
}

/**
 * Returns the code for the dead letter and the caller. Replaces OVERLOADED, which would blame the node when the actor itself has too many timers or asks.
 * The failed attempts keep their code in the log, because replays compare it.
 */
function finalCode(code: ErrorCode, clusterVersion: number): ErrorCode {
  const isLimit = code === "OVERLOADED" && supports(clusterVersion, "turnLimitCode");
  return isLimit ? "TURN_LIMIT_EXCEEDED" : code;
}
