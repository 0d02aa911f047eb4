/**
 * Runs one partition. The processor accepts messages, runs turns and writes every change into frames. It is synchronous
 * and does no I/O. The worker's loop (shard.ts) passes messages to the processor, passes sealed frames to the log, and
 * sends messages to their receivers when their frame is committed.
 *
 * Owns the partition's state and the parts that change this state: frames, mail, turns, upgrades and crash suspects.
 * 1. Every change of the state is an entry in the open frame. No reply or message leaves before the frame with its
 *    entry is durable.
 * 2. A partition has only one processor at a time, and a processor writes frames of only one epoch.
 */
import { type ClusterFeature, SINCE, supports } from "../../base/cluster-version.ts";
import type { NodeCounts } from "../contract/counts.ts";
import { standInsOf } from "./sleep/stand-ins.ts";
import type { AgentShare } from "./state/agent-share.ts";
import type { StandIn } from "./state/agent-sleepers.ts";
import type { BlobPart } from "./state/blob-ports.ts";
import type { ControlFollowUp } from "./control-follow-up.ts";
import { featureOf } from "./control.ts";
import type { PartitionLogEnd } from "./frames/frame-pipeline.ts";
import { type Clock, skipping } from "../../base/clock.ts";
import type { Span } from "../../base/tracing/trace.ts";
import type { ErrorCode } from "../../base/errors.ts";
import { MinHeap } from "../../base/collections/heap.ts";
import { SOURCE_TIMER } from "../../storage/frame-codec.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";
import type { Unreadable } from "./state/index/reading.ts";
import { Waker } from "./sleep/waker.ts";
import type { ReplayResult } from "./turns/turn-batch.ts";
import type { TurnPorts } from "./turns/turn-host.ts";
import { FLAG_TIMER } from "../message/envelope-codes.ts";
import { encodeEnvelope } from "../message/envelope.ts";
import { IDLE, RECOVERING } from "./state/actor.ts";
import type { Actor } from "./state/actor.ts";
import { BackPressure } from "./turns/back-pressure.ts";
import type { Control } from "./control.ts";
import { FramePipeline } from "./frames/frame-pipeline.ts";
import type { MailboxLevels } from "./state/mailbox-levels.ts";
import { Mail } from "./mail/mail.ts";
import { PartitionClock } from "./state/partition-clock.ts";
import type { PartitionIdentity, PartitionState } from "./state/partition-state.ts";
import { CrashSuspects } from "./crash-suspects.ts";
import type { SuspectLock } from "./crash-suspects.ts";
import { Turns } from "./turns/turns.ts";
import { Rehearsals } from "./turns/rehearsals.ts";
import { Replacements } from "./replacement/replacements.ts";
import { beginQuarantinedReplay } from "./checkpoint/quarantined-images.ts";
import { mustRestore } from "./state/pending-restore.ts";
import { dropRestorePoint, pointsToDrop, type RestorePointsDrop } from "./state/restore-point.ts";
import { Upgrades } from "./turns/upgrades.ts";
import { Cancellations } from "./cancel/cancellations.ts";
import { OldWork } from "./old-work.ts";
import { TaskQueues } from "./tasks/task-queues.ts";
import { OwnerLimits } from "./owner-limits.ts";
import { type ControlDone, followUp, writeControl } from "./write-control.ts";

/** Services of the worker and the node. All partitions of a worker share them. */
export interface PartitionPorts extends TurnPorts {
  readonly clock: Clock;
  readonly suspects: SuspectLock;
  readonly mailboxLevels: MailboxLevels;
  revision(id: number): AgentRevision;
  /** Called when the agents or the namespaces of the partition have changed. */
  reviewQuotas(state: PartitionState): void;
  /** Whether the text is the token of an event of the actor. */
  isEventToken(actor: string, token: string): boolean;
  /** Called when an agent has crashed the server too often. The node then suspends the agent in all partitions. */
  escalate(agent: string, reason: string): void;
  fetch(partition: number, part: BlobPart, done: (bytes: Buffer | undefined) => void): void;
  /** Reports damaged data of sleeping actors, with the address of the actor that was wanted, if any. */
  damaged(address: string | undefined, damage: Unreadable): void;
  /** Whether the process has recently been short of memory. */
  isMemoryScarce(): boolean;
  /** See `skipping`. */
  readonly skippedMs?: Float64Array | undefined;
  /** Set if spans are exported. */
  readonly span?: ((span: Span) => void) | undefined;
}

/** Bounds of the time between two frames while an actor waits for a reply. See `quietEndMs` for the reason. */
const QUIET_MS_MIN = 5000;
const QUIET_MS_MAX = 600_000;
/** Between these bounds, it is this share of the time until the next deadline. */
const QUIET_SHARE = 0.25;

export class PartitionProcessor {
  readonly id: number;
  readonly state: PartitionState;
  readonly clock: PartitionClock;
  readonly ports: PartitionPorts;
  readonly frames: FramePipeline;
  readonly waker: Waker;
  readonly mail: Mail;
  readonly turns: Turns;
  readonly upgrades: Upgrades;
  readonly rehearsals: Rehearsals;
  readonly replacements = new Replacements(this);
  readonly oldWork = new OldWork(this);
  readonly cancellations = new Cancellations(this);
  readonly tasks = new TaskQueues(this);
  readonly ownerLimits = new OwnerLimits(this);
  readonly crashSuspects: CrashSuspects;
  readonly pressure: BackPressure;
  private readonly backoff = new MinHeap<Actor>();
  /** Called after an entry that may have given sleeping actors work, with their agent if the entry names one. */
  onChange: ((agent?: string) => void) | undefined;
  /** Tells whether sends from the NATS stream wait for an actor. The stream's intake sets it. */
  readonly streamed = {
    waitsFor: (_address: string): boolean => false,
  };
  turnsReplayed = 0;
  /** Number of messages that were accepted but not handled when recovery ended. */
  readonly recoveredPending: number;
  /** Counts at the time when recovery ended. */
  private readonly recovered: NodeCounts;

  constructor(
    identity: PartitionIdentity,
    state: PartitionState,
    { log, checkpointFrameNo }: RecoveredPartition,
    ports: PartitionPorts,
  ) {
    this.id = identity.id;
    this.state = state;
    this.ports = ports;
    this.recoveredPending = state.counters.pending;
    ports.reviewQuotas(state);
    this.clock = new PartitionClock(skipping(ports.clock, ports.skippedMs), state.time);
    this.frames = new FramePipeline(
      identity,
      log,
      checkpointFrameNo,
      ports.limits.frameBytesMax,
      this.clock,
    );
    state.local.entryPosition = () => this.frames.position(this.frames.writer.entryAt);
    this.waker = new Waker(this);
    this.mail = new Mail(this, identity.incarnation);
    this.pressure = new BackPressure(ports.mailboxLevels, this.clock);
    this.crashSuspects = new CrashSuspects(this, ports.suspects);
    this.upgrades = new Upgrades(this);
    this.rehearsals = new Rehearsals(this);
    this.turns = new Turns(this);
    this.recovered = this.totals();
  }

  /** Returns what the partition has counted since this node opened it. */
  get counts(): NodeCounts {
    const { recovered } = this;
    const totals = this.totals();
    return {
      turns: totals.turns - recovered.turns,
      turnsFailed: totals.turnsFailed - recovered.turnsFailed,
      turnsReplayed: totals.turnsReplayed,
      frames: totals.frames - recovered.frames,
      deadLettersAdded: totals.deadLettersAdded - recovered.deadLettersAdded,
      deadLettersEvicted: totals.deadLettersEvicted - recovered.deadLettersEvicted,
      wakes: totals.wakes,
    };
  }

  private totals(): NodeCounts {
    const { turns, turnsFailed } = this.state.counters;
    const { deadLetters } = this.state;
    return {
      turns,
      turnsFailed,
      turnsReplayed: this.turnsReplayed,
      frames: this.frames.committedFrameNo,
      deadLettersAdded: deadLetters.added,
      deadLettersEvicted: deadLetters.evicted,
      wakes: this.waker.woken,
    };
  }

  /**
   * Starts the work that recovery found: unhandled messages, delayed retries and undeliverable messages. Called when
   * the epoch frame is durable. If the previous process did not stop cleanly, every pending message is suspected of
   * having crashed the server.
   */
  resume(wasClean: boolean): void {
    this.waker.announce();
    this.ownerLimits.opened();
    this.ports.mailboxLevels.clear(this.id);
    this.oldWork.opened();
    this.tasks.resume();
    if (!wasClean) this.crashSuspects.suspectPending();
    for (const actor of this.state.actors) {
      this.upgrades.review(actor);
      if (actor.handlers.size > 0) this.cancellations.handlers.resume(actor);
      // The previous process may have crashed after the turn that left the handler open, and before it ended the handler.
      this.turns.endStuck(actor);
      if (actor.phase.kind === "backoff") this.backoff.push(actor.phase.retryAtMs, actor);
      else this.turns.wake(actor);
    }
    this.mail.resume();
  }

  // --- Time ---------------------------------------------------------------------------------------------

  /** Time in milliseconds until `tick` has work. Infinity if no work is scheduled. */
  get tickInMs(): number {
    const pollMs = this.tasks.polls.nextTickMs + this.state.time.pausedMs;
    return this.inMs(Math.min(this.quietEndMs, pollMs));
  }

  /** Like `tickInMs`, but only for work that agents notice. */
  get workInMs(): number {
    return this.inMs(Infinity);
  }

  /** `upkeepMs` is on the `elapsedMs` clock. */
  private inMs(upkeepMs: number): number {
    if (this.crashSuspects.isWaiting || this.cancellations.hasWork) return 0;
    const { timerQueue, askDeadlines, time } = this.state;
    const { upgrades, backoff, turns } = this;
    const { isPaused } = this.oldWork;
    const deadlineMs = isPaused ? Infinity : askDeadlines.minKey;
    const servedMs = Math.min(
      deadlineMs,
      backoff.minKey,
      upgrades.nextTickMs,
      turns.endings.nextTickMs,
      this.cancellations.handlers.nextTickMs,
      this.tasks.nextTickMs,
    );
    const dueMs = Math.min(
      isPaused ? Infinity : timerQueue.minKey,
      upkeepMs,
      servedMs + time.pausedMs,
    );
    return dueMs === Infinity ? Infinity : dueMs - this.clock.elapsedMs();
  }

  /**
   * Time at which an idle partition must write a frame while asks are open. After a restart, all time since the newest frame counts
   * as downtime, which extends the deadlines of asks. Writing a frame now and then limits how much idle time is mistaken for downtime.
   */
  private get quietEndMs(): number {
    const { asks, askDeadlines, sleepers, time } = this.state;
    const deadlineMs = asks.size > 0 ? askDeadlines.minKey + time.pausedMs : Infinity;
    const hasOthers = this.tasks.byAsk.size > 0 || (sleepers.hasDeadlines && sleepers.count > 0);
    if (deadlineMs === Infinity && !hasOthers) return Infinity;
    const writtenMs = Math.max(time.entryMs, time.elapsedMs);
    const quietMs = QUIET_SHARE * (deadlineMs - writtenMs);
    return writtenMs + Math.min(QUIET_MS_MAX, Math.max(QUIET_MS_MIN, quietMs));
  }

  /** Handles everything that is due: delayed retries, timers, cancellations, leases, and the deadlines of asks, upgrades and `destroy`. */
  tick(): void {
    const servedMs = this.clock.servedMs();
    this.crashSuspects.tick();
    this.upgrades.tick();
    this.turns.endings.tick();
    this.endBackoffs(servedMs);
    if (!this.oldWork.isPaused) {
      this.fireTimers(this.clock.elapsedMs());
      this.expireAsks(servedMs);
    }
    this.cancellations.tick();
    this.tasks.tick(servedMs);
    const isQuiet = this.clock.elapsedMs() >= this.quietEndMs && !this.frames.hasWaiting;
    if (isQuiet) this.control({ kind: "clock-set" });
  }

  private endBackoffs(servedMs: number): void {
    while (this.backoff.minKey <= servedMs) {
      const actor = this.backoff.pop()!;
      const hasEnded = actor.phase.kind === "backoff" && actor.phase.retryAtMs <= servedMs;
      if (hasEnded) actor.phase = IDLE;
      if (hasEnded || actor.creditWait !== undefined) this.turns.wake(actor);
    }
  }

  private fireTimers(elapsedMs: number): void {
    const { state, frames } = this;
    while (state.timerQueue.minKey <= elapsedMs && !frames.hasWaiting) {
      const timer = state.timerQueue.pop()!;
      if (!state.isSet(timer)) continue;
      const envelope = encodeEnvelope({
        flags: FLAG_TIMER,
        id: "",
        sender: timer.actor.address,
        receiver: timer.actor.address,
        content: timer.payload,
        correlation: timer.id,
      });
      // The timer may be cancelled or replaced while its message waits for space.
      this.mail.acceptOwn(SOURCE_TIMER, timer.actor, envelope, () => state.isSet(timer));
    }
  }

  private expireAsks(servedMs: number): void {
    const { state, frames } = this;
    while (state.askDeadlines.minKey <= servedMs && !frames.hasWaiting) {
      const ask = state.asks.get(state.askDeadlines.pop()!);
      if (ask === undefined) continue;
      const graceMs = this.oldWork.graceMs(ask);
      if (graceMs > 0) {
        state.askDeadlines.push(servedMs + graceMs, ask.number);
        continue;
      }
      if (this.tasks.expire(ask)) continue;
      ask.countTimeout?.();
      this.mail.failures.failAsk(
        ask.actor,
        ask.number,
        "ASK_TIMEOUT",
        "no reply came before the deadline",
      );
    }
  }

  /** Schedules the end of the actor's back-off. */
  backOff(actor: Actor, retryAtMs: number): void {
    this.backoff.push(retryAtMs, actor);
  }

  // --- Replay -------------------------------------------------------------------------------------------

  /**
   * Reserves an idle or quarantined actor without live memory for a replay in the background. Returns false if the actor
   * can't be replayed now.
   */
  warm(actor: Actor): boolean {
    const isCold = actor.live === undefined && actor.hasMemory;
    const isDurable = actor.turns.lastSequence <= this.frames.committedFrameNo;
    if (!isCold || !isDurable || actor.unwritten > 0) return false;
    if (actor.phase.kind !== "idle") return beginQuarantinedReplay(actor);
    actor.phase = RECOVERING;
    return true;
  }

  /** Lets the actor handle messages again after its replay. If the replay failed, quarantines the actor, except in a dry run. */
  replayed(actor: Actor, result: ReplayResult): void {
    if (actor.phase.kind !== "recovering") return;
    actor.phase = IDLE;
    this.turns.hostFailures.replayed(actor, result);
    if (result.kind === "postponed") return;
    // Drops the instance after a failed replay, because its memory lacks the failed turn and all later ones.
    if (result.kind === "failed") this.ports.executor.drop(actor);
    if (result.kind === "ok" || this.rehearsals.takeFailure(actor, result)) {
      this.turns.wake(actor);
      return;
    }
    const owner = this.state.actorByAddress(actor.address);
    if (owner?.restorePoint?.saved !== actor) {
      this.quarantine(actor, result.code, result.reason);
      return;
    }
    // Keeps the restore point if its restore is due. Without it, the actor would continue with the state that the rollback is meant to undo.
    const isDue = mustRestore(owner);
    if (!isDue) this.dropRestorePoints(owner.restorePoint.untilMs, owner.address);
    const what = `${isDue ? "failed to replay" : "dropped"} the state from before the upgrade`;
    this.ports.logError(actor.address, `${what}: ${result.code}: ${result.reason}`);
  }

  // --- Control ------------------------------------------------------------------------------------------

  quarantine({ address }: Actor, code: string, reason: string): void {
    this.ports.logError(address, `quarantined the actor: ${code}: ${reason}`);
    this.control({ kind: "hold", actor: address, code, reason });
  }

  /**
   * Drops restore points (see `RestorePointsDrop`), with a log entry if the cluster version allows it. Without the entry, a recovery would
   * still have the point, and at a later rollback it would restore an actor that live processing did not restore.
   */
  dropRestorePoints(untilMs: number, address?: string): void {
    const control: RestorePointsDrop = { kind: "restore-points-drop", untilMs, address };
    const actors = pointsToDrop(this.state, control);
    if (!supports(this.state.clusterVersion, "restorePointsByDeployment"))
      actors.forEach(dropRestorePoint);
    // An entry without an address would also drop the points of actors that sleep here, but not in some recovery.
    else if (supports(this.state.clusterVersion, "sleepers"))
      for (const actor of actors) this.control({ ...control, address: actor.address });
    else if (actors.length > 0) this.control(control);
  }

  /** Fails all open handlers of the actor. */
  endHandlers({ address }: Actor, code: ErrorCode, reason: string): void {
    const atMs = this.clock.nowMs();
    this.control({ kind: "end-handlers", actor: address, atMs, code, reason });
  }

  standInsOf(share: AgentShare): StandIn[] {
    return standInsOf(this.state, share);
  }

  /**
   * Writes a control entry to the log and applies its change.
   */
  control(control: Control, done?: ControlDone): void {
    const feature = featureOf(control);
    if (feature !== undefined) this.enable(feature);
    writeControl(this, control, done);
  }

  /** Called when a sleeping actor has woken. `follow` has what its missed deployments have left to do. */
  woke(actor: Actor, follow: ControlFollowUp): void {
    this.oldWork.woke(actor);
    followUp(this, follow);
    this.upgrades.review(actor);
    this.turns.wake(actor);
  }

  /** Raises the partition's cluster version for a request that uses the feature. The sender may learn of a new version before the partition does. */
  enable(feature: ClusterFeature): void {
    if (supports(this.state.clusterVersion, feature)) return;
    this.control({ kind: "cluster-version", version: SINCE[feature] });
  }
}

export interface RecoveredPartition {
  readonly log: PartitionLogEnd;
  /** Number of the newest frame that references a checkpoint, or 0 if the partition has no checkpoint. */
  readonly checkpointFrameNo: number;
  readonly checkpointSha256: string | undefined;
  /** Size of the checkpoint with which the recovery has begun, or 0. */
  readonly checkpointBytes: number;
  /** Number of turns that the partition had run when its newest checkpoint was written. */
  readonly turnsBefore: number;
  /** Whether the log has changes after the checkpoint with which the recovery has begun. */
  readonly hasChanges: boolean;
}
