/**
 * Runs turns as WebAssembly on this thread.
 *
 * Owns the live instances of one worker and the context of the running turn.
 * 1. Guest code ends when its fuel is used up, never because of time. With a time limit, a turn could end differently
 *    in a replay or on a busy machine.
 * 2. While a turn runs, it changes only its batch, the batch's ring buffer of effects, and its instance.
 */
import { TURN_OVERHEAD_BYTES } from "../../storage/frame-codec.ts";
import { invariant } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Scheduler } from "../../base/scheduler.ts";
import type { AgentRevision } from "../agent/agent-revision.ts";
import type { Actor, Handler } from "../partition/state/actor.ts";
import { HostFailure, inHost, orHostFailure } from "../partition/turns/host-failures.ts";
import { PendingMessage } from "../partition/state/pending-message.ts";
import {
  cancelHandlers,
  replayHandlers,
  replayedHandler,
} from "../partition/turns/open-handlers.ts";
import { LONG_TURN_FUEL, TURN_DONE, TURN_LEFT_OPEN } from "../partition/turns/turn-batch.ts";
import type {
  ReplayImport,
  ReplayResult,
  LongTurn,
  LongTurnResult,
  ReplayTurn,
  SendCounter,
  TurnBatch,
  TurnExecutor,
  TurnFailure,
  UpgradeOutcome,
  UpgradeRequest,
  RehearsalOutcome,
  ReplayBase,
} from "../partition/turns/turn-batch.ts";
import { ActorMemories } from "./actor-memories.ts";
import { ActorUpgrades } from "./upgrade/actor-upgrades.ts";
import { mapTrace } from "./guest-adapters.ts";
import { envelopeFlags } from "../message/envelope.ts";
import { digestInFrame2 } from "../message/older-effects.ts";
import { ExceededLimits } from "./exceeded-limits.ts";
import { explainFailure, incidentOf, isFinal } from "./explain-failure.ts";
import { HostTrap, TurnContext } from "./host/turn-context.ts";
import type { WasmInstance } from "./instance.ts";
import type { LoadedModule } from "./loaded-module.ts";
import type { SharedTemplates } from "./sharing/shared-templates.ts";
import { type LongTurnOutcome, withoutResult } from "./long-turns/job.ts";
import type { LongTurnThread } from "./long-turns/long-turn-thread.ts";
import { Upgrader } from "./upgrade/upgrader.ts";
import { LiveInstances } from "./live-instances.ts";
import type { LiveInstanceBounds } from "./live-instances.ts";

/** A long turn in a batch is stopped early only if restoring the actor's memory afterwards needs a replay of at most this many turns. */
const REPLAYED_TURNS_MAX = 100;
/** Otherwise it is stopped after this much fuel, which lasts about a second. */
const BATCH_FUEL_MAX = 100 * LONG_TURN_FUEL;

/**
 * Restoring memory after a stopped or failed turn in a batch would replay the actor's long turns on the worker's thread. So this many turns after a long
 * one get an undo copy. After those, a snapshot is taken if the actor's long turns since its last snapshot have used LENT_FUEL_MAX.
 */
const GUARDED_AFTER_LONG = 4;
const LENT_FUEL_MAX = 10 * LONG_TURN_FUEL;

/** Time without a batch after which the worker counts as idle. Longer than most commits. */
const IDLE_MS = 5;

const OK: ReplayResult = { kind: "ok" };

interface Replay {
  readonly state: Map<string, Buffer>;
  readonly handlers: Map<number, Handler>;
  readonly idPrefix: Buffer;
}

/** Functions of the worker that the executor needs. */
export interface ExecutorHost {
  revision(id: number): AgentRevision;
  /** Returns undefined if the revision is not available. Without this method, upgrades pass through no waypoints (see ../agent/waypoints.ts). */
  findRevision?(id: number): AgentRevision | undefined;
  /** A host that loads modules on demand throws the result of `missingCode` if the module is not loaded. */
  module(revision: AgentRevision): LoadedModule;
  /** See `TurnExecutor.missingCode`. Only a host that loads modules on demand has this method and the next two. */
  missingCode?(revision: AgentRevision): HostFailure | undefined;
  /** Unlike `missingCode`, loads nothing. */
  hasModule?(revision: AgentRevision): boolean;
  /** Called at each sweep with the revisions of the actors that are live or being replayed. Returns whether modules were dropped. */
  releaseModules?(live: readonly AgentRevision[]): boolean;
  /** Called before an actor is evicted from memory. */
  leaving(actor: Actor): void;
  /** Called when a long turn has ended, so that its result is applied. */
  schedulePump(): void;
}

export interface ExecutorOptions {
  readonly askChainMax: number;
  readonly eventKey: string;
  readonly liveInstances: LiveInstanceBounds;
  /** The node's setting, which also bounds the share of `fuelPerMessage` in the fuel of upgrades. */
  readonly fuelPerMessageMax?: number;
  /** Runs long turns. If undefined, these turns run in batches like all others. */
  readonly longTurnThread?: LongTurnThread;
  /** If undefined, each instance gets a copy of its template. */
  readonly templates?: SharedTemplates | undefined;
  /** Schedules evictions in advance, for when the worker is idle. If undefined, actors are evicted only when their space is needed. */
  readonly scheduler?: Scheduler;
}

export class WasmExecutor implements TurnExecutor {
  readonly batch: TurnBatch;
  private readonly clock: Clock;
  private readonly host: ExecutorHost;
  readonly turn: TurnContext;
  readonly memories: ActorMemories;
  private readonly replays = new Map<Actor, Replay>();
  private readonly liveInstances: LiveInstances;
  private readonly exceeded = new ExceededLimits((revision) => this.memories.moduleOf(revision));
  readonly upgrader: Upgrader;
  readonly upgrades: ActorUpgrades;
  private readonly longTurnThread: LongTurnThread | undefined;
  /** Caches the last turn's fuel budget as a bigint, because the conversion is slow and the next turn usually gets the same budget. */
  private lastFuel = { amount: 0, bigint: 0n };

  constructor(batch: TurnBatch, clock: Clock, host: ExecutorHost, options: ExecutorOptions) {
    this.batch = batch;
    this.clock = clock;
    this.host = host;
    const { scheduler } = options;
    this.liveInstances = new LiveInstances(options.liveInstances, {
      leaving: (actor) => host.leaving(actor),
      whenIdle: scheduler && ((work) => this.whenIdle(scheduler, work)),
    });
    this.turn = new TurnContext(batch.ring, batch.logs, options.askChainMax);
    this.turn.eventKey = options.eventKey;
    this.memories = new ActorMemories({
      turn: this.turn,
      live: this.liveInstances,
      templates: options.templates,
      module: (revision) => host.module(revision),
    });
    this.upgrader = new Upgrader(this.turn, {
      fuelMax: options.fuelPerMessageMax ?? Infinity,
      revision: (id) => host.revision(id),
      instantiate: (revision, pages) => this.memories.instantiate(revision, pages),
      workbench: (revision, pages) => this.memories.workbench(revision, pages),
      module: (revision) => this.memories.moduleOf(revision),
      mapTrace: (revision, text) => this.mapTrace(revision, text),
    });
    this.upgrades = new ActorUpgrades(host, this.upgrader, this.memories, this.liveInstances);
    this.longTurnThread = options.longTurnThread;
  }

  private whenIdle(scheduler: Scheduler, work: () => void): void {
    const { number } = this.batch;
    scheduler.after(IDLE_MS, () => {
      const isIdle = this.batch.number === number && this.longTurnThread?.isBusy !== true;
      if (isIdle) work();
      else this.whenIdle(scheduler, work);
    });
  }

  missingCode(revision: AgentRevision): HostFailure | undefined {
    return this.host.missingCode?.(revision);
  }

  /** The thread for long turns leaves it to the worker to explain exceeded limits, because it has no source maps. */
  run(batch: TurnBatch, explains = true): void {
    invariant(batch === this.batch, "an executor runs its own batch");
    this.turn.replayState = undefined;
    this.runTurns(batch);
    this.mapTraces(batch);
    if (explains) this.exceeded.explain(batch);
  }

  /** Runs a batch of one turn outside any partition. If the host fails, throws a HostFailure, because there is no partition to retry the turn later. */
  runAlone(batch: TurnBatch, explains = true): void {
    this.run(batch, explains);
    if (batch.postponed.has(0)) throw new HostFailure(batch.postponed.get(0));
  }

  /** Maps stack traces to the author's files. Runs after the turns, because reading a source map takes time. */
  private mapTraces({ actors, failures, logs }: TurnBatch): void {
    for (const [i, failure] of failures) {
      failures.set(i, { ...failure, reason: this.mapTrace(actors[i]!.revision, failure.reason) });
    }
    for (const [i, line] of logs.entries()) {
      logs[i] = { ...line, text: this.mapTrace(line.actor.revision, line.text) };
    }
  }

  mapTrace(revision: AgentRevision, text: string): string {
    // Only a recovery can lack the module: the revision has no source map, or the main thread has logged that it can't read the module.
    if (this.host.hasModule?.(revision) === false) return text;
    const { guestKind, sourceMap } = this.memories.moduleOf(revision);
    return sourceMap === undefined ? text : mapTrace(guestKind, text, sourceMap);
  }

  private runTurns(batch: TurnBatch): void {
    const startMs = this.clock.monotonicMs();
    let nowMs = startMs;
    for (let i = 0; i < batch.count; i++) {
      const actor = batch.actors[i]!;
      const { revision } = actor;
      const { limits } = revision.manifest;
      if (nowMs - startMs > batch.sliceMs) return;
      if (batch.ring.cursor >= batch.bytesMax) return;
      if (batch.ring.freeBytes < limits.effectsBytesMax) return;
      if (
        actor.stoppedInBatch === batch.number ||
        batch.counters[i]!.freeBytes <= 0 ||
        // Runs the first turn of a batch even if there is no free space. Otherwise nothing would run while all actors
        // are busy.
        (actor.live === undefined && !this.memories.makeSpace(revision) && i > 0)
      ) {
        batch.skip(i);
        batch.ran = i + 1;
        continue;
      }
      if (batch.long[i] !== undefined) {
        const lent = batch.takeResult(i) as WasmInstance | undefined;
        if (lent !== undefined) {
          this.memories.keep(lent);
          lent.lentFuel += batch.fuel[i]!;
          actor.guardedTurns = Math.max(actor.guardedTurns, GUARDED_AFTER_LONG);
        }
        this.liveInstances.ran(actor, true);
        batch.ran = i + 1;
        continue;
      }
      this.runTurn(batch, i, actor, revision);
      const beganMs = nowMs;
      nowMs = this.clock.monotonicMs();
      batch.tookMs[i] = nowMs - beganMs;
      batch.ran = i + 1;
    }
  }

  /**
   * Returns the fuel for a turn in a batch. A turn that needs more is stopped and starts again on the long-turn thread. A turn gets its full
   * budget in the batch if it can't run on that thread.
   */
  private batchFuel({ agent, turns }: Actor, { manifest, replayOnly }: AgentRevision): number {
    const { fuelPerMessage } = manifest.limits;
    if (this.longTurnThread === undefined || replayOnly || agent.isEphemeral) return fuelPerMessage;
    const most = turns.length <= REPLAYED_TURNS_MAX ? LONG_TURN_FUEL : BATCH_FUEL_MAX;
    return Math.min(fuelPerMessage, most);
  }

  private runTurn(batch: TurnBatch, i: number, actor: Actor, revision: AgentRevision): void {
    const { turn } = this;
    const message = batch.messages[i]!;
    const counter = batch.counters[i]!;
    const ringFrom = batch.ring.cursor;
    batch.ringFrom[i] = ringFrom;
    batch.sendNoBase[i] = counter.nextSendNo;
    turn.turnIndex = i;
    const logLines = batch.logs.length;
    const fuel = this.batchFuel(actor, revision);
    let hasBegun = false;
    try {
      const instance = this.memories.instanceOf(actor, revision);
      if (instance.lentFuel >= LENT_FUEL_MAX && actor.guardedTurns === 0)
        this.takeImage(actor, instance);
      turn.nowMs = batch.nowMs;
      turn.random.reseed(batch.seeds[i]!);
      turn.begin(actor, message, batch.handlers[i], revision);
      if (actor.guardedTurns > 0 || instance.undo !== undefined) {
        this.memories.guard(actor, instance, revision);
      }
      hasBegun = true;
      const open = this.call(instance, message, counter, fuel);
      batch.ringTo[i] = batch.ring.cursor;
      counter.nextSendNo = turn.sendNo;
      counter.freeBytes -= TURN_OVERHEAD_BYTES + batch.ring.cursor - ringFrom;
      batch.status[i] = open ? TURN_LEFT_OPEN : TURN_DONE;
      if (open || turn.isDestroying || batch.isLarge(i)) actor.stoppedInBatch = batch.number;
      if (turn.refusedGrowth !== undefined) batch.incidents.set(i, turn.refusedGrowth);
    } catch (thrown) {
      const failure = orHostFailure(() => this.explain(actor, thrown));
      if (failure instanceof HostFailure) {
        batch.logs.length = logLines;
        batch.postpone(i, failure.reason);
        // Drops the memory if the turn may have changed it, or if the actor is durable: a replay restores it, and others can use the space meanwhile.
        if (hasBegun || !actor.agent.isEphemeral) this.liveInstances.drop(actor);
        return;
      }
      if (failure.code === "FUEL_EXHAUSTED" && fuel < revision.manifest.limits.fuelPerMessage) {
        batch.logs.length = logLines;
        batch.stopLong(i);
      } else {
        batch.fail(i, failure);
        const incident = hasBegun && incidentOf(turn, thrown, failure);
        if (incident) batch.incidents.set(i, incident);
      }
    }
    const left = (actor.live as WasmInstance | undefined)?.fuelLeft() ?? fuel;
    batch.fuel[i] = fuel - Math.max(0, left);
    this.liveInstances.ran(actor);
  }

  runLong(turn: LongTurn, ended: (result: LongTurnResult) => void): boolean {
    // The memory of actors that can only be replayed can't be copied to another thread.
    if (this.longTurnThread === undefined || turn.revision.replayOnly) return false;
    const thread = this.longTurnThread;
    inHost(() => {
      const [instance, memory] = this.memories.lend(turn.actor, turn.revision);
      thread.run(turn, instance.loaded, memory, (outcome) => {
        ended(this.takeBack(instance, outcome));
        this.host.schedulePump();
      });
    });
    return true;
  }

  /** Returns a long turn's result. After a host failure the instance stays lent, so the actor later gets a new one with its memory from before the turn. */
  private takeBack(instance: WasmInstance, outcome: LongTurnOutcome): LongTurnResult {
    if (outcome.hostFailure !== undefined) return outcome;
    const hasFailed = outcome.failure !== undefined;
    try {
      this.memories.returned(instance, outcome.memory, hasFailed);
    } catch (thrown) {
      return withoutResult(thrown);
    }
    return { ...outcome, memory: hasFailed ? undefined : instance };
  }

  private takeImage(actor: Actor, instance: WasmInstance): void {
    this.host.leaving(actor);
    // Resets the count even if no snapshot was taken. A retry later in this batch would fail, because the results of earlier turns are unwritten.
    instance.lentFuel = 0;
  }

  /** Delivers the message to the guest. Returns true if the message's handler stays open. */
  private call(
    instance: WasmInstance,
    message: PendingMessage,
    counter: SendCounter,
    fuel: number,
  ): boolean {
    const { turn } = this;
    turn.memory = instance;
    instance.isUsed = true;
    turn.idPrefix = counter.idPrefix;
    turn.sendNo = counter.nextSendNo;
    if (fuel !== this.lastFuel.amount) this.lastFuel = { amount: fuel, bigint: BigInt(fuel) };
    instance.begin(this.lastFuel.bigint);
    const result = instance.adapter.deliver(message.bytes, message.offset, message.length);
    if (turn.hasLargeContent) instance.clearFreePages();
    if (result === 0) return false;
    if (result === 1) return true;
    throw new HostTrap("AGENT_FAILED", `the handler returned ${String(result)}`);
  }

  private explain(actor: Actor, thrown: unknown): TurnFailure {
    const { memory, usedRandomness, lastWords } = this.turn;
    const failure = explainFailure(thrown, actor.revision.manifest.limits, memory, lastWords);
    return { ...failure, isFinal: isFinal(failure.code, usedRandomness) };
  }

  rollBack(actor: Actor): boolean {
    return this.memories.rollBack(actor);
  }

  image(actor: Actor): Uint8Array | undefined {
    return this.memories.image(actor);
  }

  startReplay(actor: Actor, idPrefix: Buffer, base: ReplayBase | undefined): void {
    this.liveInstances.drop(actor);
    this.replays.set(actor, {
      state: base?.state ?? new Map(actor.baseState),
      handlers: base?.handlers ?? new Map<number, Handler>(),
      idPrefix,
    });
    if (base === undefined) return;
    const revision = this.host.revision(base.revision);
    inHost(() => this.memories.load(actor, revision, base.memory));
  }

  replay(actor: Actor, replayed: ReplayTurn): ReplayResult {
    const { turn, batch } = this;
    const replay = this.replays.get(actor);
    invariant(replay !== undefined, "a replay has been started");
    const revision = this.host.revision(replayed.revision);
    const { message: bytes, seq, rootSeq } = replayed;
    const flags = envelopeFlags(bytes, 0);
    const message = new PendingMessage(seq, flags, bytes, 0, bytes.length, -1, rootSeq);
    const { handlers } = replay;
    batch.ring.clear();
    turn.replayState = replay.state;
    if (actor.live === undefined) this.memories.makeSpace(revision);
    try {
      const instance = this.memories.instanceOf(actor, revision);
      turn.nowMs = replayed.nowMs;
      turn.random.reseed(replayed.seed);
      turn.begin(actor, message, replayedHandler(handlers, message), revision, handlers);
      const counter = {
        idPrefix: replay.idPrefix,
        nextSendNo: replayed.sendNoBase,
        freeBytes: 0,
      };
      const { fuelPerMessage } = revision.manifest.limits;
      const open = this.call(instance, message, counter, fuelPerMessage);
      replayHandlers(handlers, message, open, batch.ring.bytes, 0, batch.ring.cursor);
      const isSame =
        batch.ring.digest(0, batch.ring.cursor) === replayed.digest ||
        digestInFrame2(batch.ring, replayed.nowMs) === replayed.digest;
      if (open !== replayed.open || !isSame) {
        return diverged(`the effects of message ${String(seq)} differ`);
      }
      if (actor.shortRequests === 0) return OK;
      return { kind: "ok", effects: batch.ring.bytes.subarray(0, batch.ring.cursor) };
    } catch (thrown) {
      const { code, reason } = this.explain(actor, thrown);
      return diverged(`message ${String(seq)} fails in replay: ${code}: ${reason}`);
    } finally {
      this.liveInstances.ran(actor);
    }
  }

  replayCancel(actor: Actor, cancel: Buffer): void {
    cancelHandlers(this.replays.get(actor)!.handlers, cancel, 0);
  }

  upgrade(actor: Actor, request: UpgradeRequest): UpgradeOutcome {
    this.turn.replayState = undefined;
    return this.upgrades.upgrade(actor, request);
  }

  rehearse(actor: Actor, request: UpgradeRequest): RehearsalOutcome {
    this.turn.replayState = undefined;
    return this.upgrades.rehearse(actor, request);
  }

  replayImport(actor: Actor, imported: ReplayImport): ReplayResult {
    this.turn.replayState = this.replays.get(actor)!.state;
    try {
      this.upgrades.importState(actor, imported);
      return OK;
    } catch (thrown) {
      return diverged(
        `its upgrade fails in replay: ${this.upgrader.failure(thrown, false).reason}`,
      );
    } finally {
      this.turn.replayState = undefined;
    }
  }

  finishReplay(actor: Actor): void {
    this.replays.delete(actor);
    this.liveInstances.add(actor);
  }

  drop(actor: Actor): void {
    this.liveInstances.drop(actor);
  }

  /** Ends the replay of an actor, and pools its instance for another actor. The caller must ensure that no turn has failed in the instance. */
  recycle(actor: Actor): void {
    this.replays.delete(actor);
    this.liveInstances.recycle(actor);
  }

  sweep(): void {
    const { liveInstances, replays } = this;
    const live = [...liveInstances.revisions, ...replays.keys().map(({ revision }) => revision)];
    const hasReleased = this.host.releaseModules?.(live) === true;
    this.memories.dropUnused();
    // V8 does not count the shared memory of modules as garbage, so an idle thread would keep it.
    if (hasReleased) liveInstances.collectGarbage();
    liveInstances.sweep();
  }

  clearPool(): void {
    this.memories.dropUnused();
  }

  dropped(bytes: number): void {
    this.liveInstances.dropped(bytes);
  }

  relieve(): void {
    this.memories.dropUnused();
    this.liveInstances.relieve();
  }
}

function diverged(reason: string): ReplayResult {
  return { kind: "failed", code: "REPLAY_DIVERGED", reason };
}
