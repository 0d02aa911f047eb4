/**
 * The loop of one worker. Each round (`pump`) runs a batch of turns from all its partitions, and sends the new frames to the main thread.
 * A round does a bounded amount of work, so that messages from the main thread are handled between rounds. worker-main.ts, or the
 * simulation in tests, passes these messages to `handle`.
 */
import { Throttle } from "../../base/throttle.ts";
import { AnnouncedAgents, type Announcement } from "./announced-agents.ts";
import { invariant } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import type { Clock } from "../../base/clock.ts";
import { EFFECTS_BYTES_MAX } from "../../base/config/limit-bounds.ts";
import { SeededRandom } from "../../base/random.ts";
import type { Scheduler } from "../../base/scheduler.ts";
import type { Span } from "../../base/tracing/trace.ts";
import { partitionOf } from "../message/address.ts";
import { isEventToken } from "../message/event-token.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";
import { FrameGroups } from "./frame-groups.ts";
import { failureOf } from "./from-worker.ts";
import { StepReport } from "./step-report.ts";
import type { HostedPartition } from "./hosted-partition.ts";
import type { Actor } from "../partition/state/actor.ts";
import { FairShares } from "../partition/turns/fair-shares.ts";
import { MailboxLevels } from "../partition/state/mailbox-levels.ts";
import type { PartitionPorts } from "../partition/processor.ts";
import type { Moment } from "../partition/state/pending-message.ts";
import { suspectLock } from "../partition/crash-suspects.ts";
import { httpEnded, httpRequested, type Post, ShardOutput } from "./shard-output.ts";
import { Replayer, type ReplayPorts } from "./replayer.ts";
import { Recoveries } from "./recoveries.ts";
import { RefusalCounts } from "./refusal-counts.ts";
import { BatchPlanner, type Planned } from "./batch-planner.ts";
import { WorkerQuotas } from "./quotas/worker-quotas.ts";
import { httpOf, offerStreamed, offerSubmitted } from "./offer-messages.ts";
import { Relays } from "./relays.ts";
import { TurnTraces } from "./turn-traces.ts";
import { TurnBatch, type TurnExecutor } from "../partition/turns/turn-batch.ts";
import { EffectRing } from "../message/effects.ts";
import type { LoadedModule } from "../wasm/loaded-module.ts";
import { HostFailure } from "../partition/turns/host-failures.ts";
import { WorkerModules } from "./worker-modules.ts";
import type { WorkerStart } from "./worker-protocol.ts";
import type { RecoveryStep, ToWorker } from "./to-worker.ts";
import type { AfterRestore } from "../message/old-work.ts";
import { PartitionPhases } from "./partition-phases.ts";
import { dispatchQuery, type QueryPorts } from "./dispatch-query.ts";

/** Size of the buffer for a batch's effects, as a multiple of the maximum size of one turn's effects. */
const RING_TURNS = 8;
/** Longest delay in milliseconds that setTimeout supports. */
const TIMER_MAX_MS = 0x7fffffff;

const DAMAGE_REPORT_MS = 5000;
/** Time for which memory counts as scarce after the main thread has asked for relief, which it repeats each second. */
const SCARCE_MS = 5000;

type Input = Exclude<
  ToWorker,
  {
    kind:
      | Announcement["kind"]
      | RecoveryStep["kind"]
      | "relieve"
      | "forget"
      | "observe"
      | "after-restore";
  }
>;

export interface ShardPorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly seed: number;
  readonly post: Post;
  createExecutor(batch: TurnBatch, shard: Shard): TurnExecutor;
}

export class Shard {
  private readonly start: WorkerStart;
  private readonly ports: ShardPorts;
  private readonly steps: StepReport;
  private readonly announced = new AnnouncedAgents();
  private readonly modules = new WorkerModules((revision) => {
    this.ports.post({ kind: "load-module", revision }, []);
  });
  private readonly shares: FairShares;
  private readonly planner: BatchPlanner;
  private readonly quotas: WorkerQuotas;
  private readonly partitions = new Map<number, HostedPartition>();
  private readonly recoveries: Recoveries;
  private readonly phases: PartitionPhases;
  private readonly queryPorts: QueryPorts;
  private readonly batch: TurnBatch;
  private readonly executor: TurnExecutor;
  private readonly replayer: Replayer;
  private readonly output: ShardOutput;
  private readonly relays: Relays;
  private readonly traces: TurnTraces | undefined;
  private readonly groups: FrameGroups;
  private pumpScheduled = false;
  private scarceUntilMs = 0;
  private cancelTick: () => void = () => undefined;
  private afterRestore: AfterRestore | undefined;
  /** Cached clock reading. Cleared for each message from the main thread, at the start of each round, and after each batch. */
  private moment: Moment | undefined;

  constructor(start: WorkerStart, ports: ShardPorts) {
    this.start = start;
    this.ports = ports;
    this.steps = new StepReport(start.shared);
    this.output = new ShardOutput(ports.post, start.limits.agentLogRateBytesMax);
    this.relays = new Relays(this.partitions, this.output);
    const { effectsBytesMax, frameBytesMax } = start.limits;
    this.shares = new FairShares(frameBytesMax, ports.clock);
    const { partitions, output, relays, shares } = this;
    const partitionCount = start.partitions;
    this.groups = new FrameGroups({ partitions, output, relays, shares, partitionCount });
    const ringBytes = Math.max(RING_TURNS * effectsBytesMax, EFFECTS_BYTES_MAX);
    this.batch = new TurnBatch(new EffectRing(ringBytes));
    this.executor = ports.createExecutor(this.batch, this);
    const replayPorts: ReplayPorts = {
      read: (partition, ranges, done) => output.readLog(partition, ranges, done),
      executor: this.executor,
      monotonicMs: () => ports.clock.monotonicMs(),
      wake: () => this.schedulePump(),
      finished: (tookMs) => {
        this.output.activated(tookMs);
        this.schedulePump();
      },
    };
    this.replayer = new Replayer(replayPorts, start.liveInstances, start.replayBytesMax);
    const span = (ended: Span): void => output.span(ended);
    this.traces = start.tracing ? new TurnTraces({ clock: ports.clock, span }) : undefined;
    this.planner = new BatchPlanner(shares);
    const unload = (actor: Actor): void => {
      this.leaving(actor);
      this.executor.drop(actor);
    };
    this.quotas = new WorkerQuotas(start, { ...ports, partitions, unload });
    const { replayer, quotas } = this;
    const partitionPorts = this.portsOfPartitions();
    this.phases = new PartitionPhases(start, {
      partitions,
      partitionPorts,
      output,
      relays,
      replayer,
      rewriteSlot: { holder: undefined },
      post: ports.post,
    });
    this.recoveries = new Recoveries(start, {
      post: ports.post,
      executor: this.executor,
      replayer: this.replayer,
      revision: (id) => this.revision(id),
      fetch: (id, part, done) => partitionPorts.fetch(id, part, done),
      finished: (recovery, clocksAheadMs) => this.phases.finishRecovery(recovery, clocksAheadMs),
    });
    this.queryPorts = { quotas, partition: (id) => this.partition(id) };
    this.scheduleSweep();
  }

  private portsOfPartitions(): PartitionPorts {
    const { start, ports, output } = this;
    const refusals = new RefusalCounts(ports.scheduler, (counted) => {
      ports.post({ kind: "refusals", refusals: counted }, []);
    });
    const damageReports = new Throttle(DAMAGE_REPORT_MS);
    return {
      limits: start.limits,
      shares: this.shares,
      memory: this.quotas.memory,
      credits: this.quotas.credits,
      reviewQuotas: (state) => this.quotas.review(state),
      mailboxLevels: new MailboxLevels(start.mailboxLevels, start.partitions),
      clock: ports.clock,
      moment: () => (this.moment ??= { wallMs: ports.clock.wallMs() }),
      random: new SeededRandom(ports.seed),
      executor: this.executor,
      revision: (id) => this.revision(id),
      afterRestore: () => this.afterRestore,
      isEventToken: (actor, token) => isEventToken(start.eventKey, actor, token),
      isForEphemeral: (bytes, offset) => this.announced.isForEphemeral(bytes, offset),
      sendUnlogged: (destination, bytes, offset, length) => {
        this.relays.send(-1, destination, 0, bytes, offset, length);
      },
      requestHttp: (partition, ask) => ports.post(httpRequested(partition, ask), []),
      httpEnded: (partition, ask) => ports.post(httpEnded(partition, ask), []),
      suspects: suspectLock(start.suspects),
      upgraded: () => ports.post({ kind: "upgraded" }, []),
      escalate: (agent, reason) => ports.post({ kind: "escalate", agent, reason }, []),
      fetch: (partition, part, done) => output.fetch(partition, part, done),
      schedule: () => this.schedulePump(),
      damaged: (address, { message: reason }) => {
        const nowMs = ports.clock.monotonicMs();
        if (address !== undefined) output.logError(address, `ACTOR_UNREADABLE: ${reason}`, nowMs);
        if (damageReports.isDue(nowMs)) ports.post({ kind: "damaged", reason }, []);
      },
      isMemoryScarce: () =>
        this.scarceUntilMs > 0 && ports.clock.monotonicMs() < this.scarceUntilMs,
      skippedMs: start.skippedMs,
      span: start.tracing ? (span) => output.span(span) : undefined,
      callerRefused: (sender, receiver) => refusals.add(sender, receiver),
      logError: (actor, text, level) => {
        output.logError(actor, text, ports.clock.monotonicMs(), level);
      },
    };
  }

  revision(id: number): AgentRevision {
    return this.announced.revision(id);
  }

  findRevision(id: number): AgentRevision | undefined {
    return this.announced.findRevision(id);
  }

  module(revision: AgentRevision): LoadedModule {
    const found = this.modules.find(revision);
    if (found instanceof HostFailure) throw found;
    return found;
  }

  missingCode(revision: AgentRevision): HostFailure | undefined {
    const found = this.modules.find(revision);
    return found instanceof HostFailure ? found : undefined;
  }

  hasModule(revision: AgentRevision): boolean {
    return this.modules.has(revision);
  }

  releaseModules(live: readonly AgentRevision[]): boolean {
    // A turn that waits for space in a frame needs its source map when it is written, even if its actor has lost its live memory by then.
    if (this.partitions.values().some(({ processor }) => processor.frames.hasWaiting)) return false;
    // A recovery needs source maps for the frames that it has not applied yet.
    if (this.recoveries.hasWaiting) return false;
    return this.modules.release(live, this.announced.allRevisions());
  }

  private partition(id: number): HostedPartition {
    const partition = this.partitions.get(id);
    invariant(partition !== undefined, `partition ${String(id)} is here`);
    return partition;
  }

  handle(message: ToWorker): void {
    switch (message.kind) {
      case "revision":
      case "ephemeral":
        this.announced.take(message);
        return;
      case "retain": {
        const before = this.announced.allRevisions();
        this.announced.take(message);
        this.modules.forget(before, this.announced.allRevisions());
        this.executor.clearPool();
        this.schedulePump();
        return;
      }
      case "relieve":
        this.executor.relieve();
        this.scarceUntilMs = this.ports.clock.monotonicMs() + SCARCE_MS;
        this.schedulePump();
        return;
      case "checkpoint":
      case "frames":
      case "log-end":
        this.recoveries.take(message);
        return;
      case "after-restore":
        this.afterRestore = message.restore;
        for (const { processor, upkeep } of this.partitions.values()) {
          processor.oldWork.pauseEnded();
          processor.tasks.pauseEnded();
          upkeep.background.review();
        }
        this.schedulePump();
        return;
      case "forget":
        this.partitions.get(message.partition)?.intake.forget(message.requestId);
        return;
      case "observe":
        this.groups.observe(message.observation);
        return;
      default:
        this.process(message);
        this.schedulePump();
    }
  }

  /** Handles the messages that give the worker's loop something to do. */
  private process(message: Input): void {
    this.moment = undefined;
    switch (message.kind) {
      case "module":
      case "module-failed":
      case "current-modules":
        this.modules.take(message);
        return;
      case "open":
        this.phases.open(this.partition(message.partition), message);
        return;
      case "cluster-version":
        this.phases.setClusterVersion(message.version);
        return;
      case "growth-refusals":
        this.phases.setGrowthRefusals(message.refusals);
        return;
      case "delivered":
        this.phases.setDelivered(message.times);
        return;
      case "pause":
        this.phases.pause(this.partition(message.partition));
        return;
      case "resume":
        this.phases.resume(this.partition(message.partition));
        return;
      case "close":
        this.recoveries.close(message.partition);
        this.quotas.closed(message.partition);
        this.phases.close(message.partition);
        return;
      case "submit":
        offerSubmitted(this.partitions, message);
        return;
      case "stream":
        offerStreamed(this.partitions, message);
        return;
      case "committed":
        this.groups.committed(message.group);
        return;
      case "relay":
        this.relays.received(message);
        return;
      // A partition in recovery ignores "acknowledged" and "refetch". When it opens, the main thread repeats the acknowledgements, and the
      // partition resends all unacknowledged messages.
      case "acknowledged":
        this.relays.acknowledged(message.source, message.destination, message.n);
        return;
      case "refetch":
        this.relays.refetched(message.source, message.destination, message.n);
        return;
      case "probe-outboxes":
        for (const { catchUp, phase } of this.partitions.values())
          if (phase === "open") catchUp.probe();
        return;
      case "request-checkpoint":
        this.partitions.get(message.partition)?.checkpointer.request();
        return;
      case "ranges":
        this.output.rangesRead(message.requestId, asBuffer(message.bytes), message.lengths);
        return;
      case "stored":
        this.executor.dropped(this.output.stored(message.requestId, message.sha256));
        return;
      case "fetched":
        this.output.fetched(message.requestId, message.bytes && asBuffer(message.bytes));
        this.executor.dropped(message.bytes?.length ?? 0);
        return;
      case "http-responded":
        // A recovering partition ignores the response. It posts its open requests again after the recovery, and the main thread then repeats the response.
        httpOf(this.partitions, message)?.responded(message.ask, message.result);
        return;
      case "http-piped":
        httpOf(this.partitions, message)?.piped(message.ask, message.bytes);
        return;
      case "control":
        this.partition(message.partition).upkeep.background.control(message.control, (result) => {
          this.answer(message.requestId, result);
        });
        return;
      case "query":
        dispatchQuery(this.queryPorts, message.query, (value) =>
          this.answer(message.requestId, value),
        );
        return;
    }
  }

  private answer(requestId: number, value: unknown): void {
    const answer =
      value instanceof Error ? { value: undefined, failure: failureOf(value) } : { value };
    this.ports.post({ kind: "answer", requestId, ...answer }, []);
  }

  /** Called before an idle actor is unloaded. Takes a snapshot, so that the actor can be restored without a replay. */
  leaving(actor: Actor): void {
    // Skips the snapshot while too many blobs are in flight. The actor's memory is then restored from the log.
    if (!this.output.canStore) return;
    const id = partitionOf(actor.hash, this.start.partitions);
    this.partitions.get(id)?.images.take(actor);
  }

  schedulePump(): void {
    if (this.pumpScheduled) return;
    this.pumpScheduled = true;
    this.ports.scheduler.soon(() => {
      this.pumpScheduled = false;
      this.pump();
    });
  }

  private scheduleSweep(): void {
    this.ports.scheduler.after(this.start.snapshots.idleMs, () => {
      this.executor.sweep();
      this.scheduleSweep();
    });
  }

  private pump(): void {
    this.moment = undefined;
    this.steps.begin();
    for (const { processor, intake, stream, upkeep, phase } of this.partitions.values()) {
      if (phase === "open" || phase === "paused") processor.waker.step(phase === "open");
      if (phase !== "open") continue;
      upkeep.step();
      if (processor.tickInMs <= 0) processor.tick();
      intake.mailboxWaits.step();
      stream.step();
      processor.mail.parts.step();
    }
    this.quotas.advance();
    this.shares.noteOverruns();
    this.runBatch();
    this.steps.begin();
    this.replayer.step();
    this.phases.finishClosing();
    this.quotas.memory.step();
    for (const { processor, phase } of this.partitions.values()) {
      if (phase === "open") processor.ownerLimits.step();
    }
    this.groups.submit();
    this.output.flush();
    let hasWork = this.replayer.hasWork;
    for (const hosted of this.partitions.values()) {
      const { processor, images, checkpointer, stream, upkeep, phase } = hosted;
      const { frames } = processor;
      const { stateFrameNo, isQuiescing } = frames;
      if (phase !== "recovered" && phase !== "opening") checkpointer.step();
      // Only another round seals the entries that this step has written, or has begun to wait for.
      hasWork ||= frames.stateFrameNo > stateFrameNo || (frames.isQuiescing && !isQuiescing);
      if (processor.rehearsals.step()) hasWork = true;
      for (const actor of processor.turns.takeReplays()) {
        this.replayer.request({ processor, images, actor });
      }
      hasWork ||= (phase !== "paused" && processor.turns.hasReady) || checkpointer.hasWork;
      hasWork ||= phase === "open" && (stream.hasWork || upkeep.hasWork);
    }
    if (hasWork) this.schedulePump();
    else this.scheduleTick();
    this.steps.end();
  }

  private runBatch(): void {
    const { batch } = this;
    const settled = this.planner.plan(batch, [...this.partitions.values()]);
    if (settled.length === 0) return;
    this.executor.run(batch);
    this.moment = undefined;
    this.output.slowTurns(batch, this.start.slowTurnMs);
    for (const [processor, from, to] of settled) processor.turns.settle(batch, from, to);
    this.checkpointLongTurns(settled);
    this.traces?.record(batch, settled);
    this.output.logs(batch, this.ports.clock.monotonicMs());
  }

  /** A replay runs on this thread. So a checkpoint follows each turn that is longer than the node allows here. */
  private checkpointLongTurns(settled: readonly Planned[]): void {
    const { fuelPerMessageMax } = this.start.limits;
    for (const [{ id }, from, to] of settled) {
      for (let i = from; i < to; i++) {
        const result = this.batch.long[i]?.result;
        if (result && !result.failure && result.fuel > fuelPerMessageMax)
          this.partition(id).checkpointer.request();
      }
    }
  }

  private scheduleTick(): void {
    // Scans that pause while memory is scarce continue when that ends.
    const scarceMs =
      this.scarceUntilMs > 0 ? this.scarceUntilMs - this.ports.clock.monotonicMs() : 0;
    let afterMs = Math.min(
      this.quotas.wakeInMs,
      this.shares.overrunInMs,
      scarceMs > 0 ? scarceMs : Infinity,
    );
    for (const hosted of this.partitions.values()) {
      const { processor, checkpointer, intake, stream, upkeep, phase } = hosted;
      if (phase !== "open") continue;
      const stepInMs = checkpointer.nextStepMs - this.ports.clock.monotonicMs();
      afterMs = Math.min(
        afterMs,
        processor.tickInMs,
        stream.tickInMs,
        intake.mailboxWaits.tickInMs,
        upkeep.tickInMs,
        stepInMs,
      );
    }
    this.cancelTick();
    if (afterMs === Infinity) return;
    const delay = Math.min(TIMER_MAX_MS, Math.max(1, afterMs));
    this.cancelTick = this.ports.scheduler.after(delay, () => this.schedulePump());
  }
}
