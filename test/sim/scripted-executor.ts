/** Runs scripted agents in place of WebAssembly. Uses the same batch, ring and host calls as the real executor. */
import { TURN_OVERHEAD_BYTES } from "../../src/storage/frame-codec.ts";
import { CaxtonError, ensureError } from "../../src/base/errors.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import type { Actor, Handler, LiveMemory } from "../../src/actors/partition/state/actor.ts";
import { PendingMessage } from "../../src/actors/partition/state/pending-message.ts";
import {
  cancelHandlers,
  replayHandlers,
  replayedHandler,
} from "../../src/actors/partition/turns/open-handlers.ts";
import {
  LONG_TURN_FUEL,
  TURN_DONE,
  TURN_LEFT_OPEN,
  TurnBatch,
} from "../../src/actors/partition/turns/turn-batch.ts";
import type {
  LongTurn,
  LongTurnResult,
  ReplayImport,
  ReplayResult,
  ReplayTurn,
  TurnExecutor,
  UpgradeOutcome,
  UpgradeRequest,
  RehearsalOutcome,
  ReplayBase,
} from "../../src/actors/partition/turns/turn-batch.ts";
import { countMemory } from "../../src/actors/partition/state/quota-use.ts";
import { envelopeFlags } from "../../src/actors/message/envelope.ts";
import { EffectRing } from "../../src/actors/message/effects.ts";
import { jobOf, outcomeOf, planAlone } from "../../src/actors/wasm/long-turns/job.ts";
import { TurnContext } from "../../src/actors/wasm/host/turn-context.ts";
import type { Coverage } from "./coverage.ts";
import { SimFailure, promise } from "./failure.ts";
import { Guest } from "./guest.ts";
import { TURN_FUEL } from "./quotas.ts";
import { ProcessCrash, newMemory, runScript } from "./script.ts";
import type { Memory } from "./script.ts";

const GUARDED_TURNS = 4;
const SLICE_ENDS = 0.01;
const PASSIVATES = 0.03;
const REFUSES_STATE = 0.3;
/** More than the frames of most runs take. */
const LARGE_STATE_BYTES = 100_000;
const IS_LONG = 0.0005;

class ScriptedMemory implements LiveMemory {
  readonly memoryBytes = 65_536;
  readonly copiedBytes = 65_536;
  memory: Memory;
  undo: Memory | undefined;

  constructor(memory: Memory) {
    this.memory = memory;
  }
}

interface Replay {
  readonly state: Map<string, Buffer>;
  readonly handlers: Map<number, Handler>;
  readonly idPrefix: Buffer;
}

export interface ScriptedPorts {
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  readonly askChainMax: number;
  revision(id: number): AgentRevision;
  /** Called when a replay had other effects than the logged turn. The actor must then be quarantined. */
  diverged(actor: string): void;
  /** Called before the actor's memory is dropped. */
  leaving(actor: Actor): void;
  /** Runs a function after some time, on the worker's thread. */
  later(run: () => void): void;
}

export class ScriptedExecutor implements TurnExecutor {
  /** The actors that the next sweep unloads. */
  private readonly ran = new Set<Actor>();
  private readonly ports: ScriptedPorts;
  private readonly turn: TurnContext;
  private readonly guest: Guest;
  private readonly batch: TurnBatch;
  private readonly replays = new Map<Actor, Replay>();
  /** Runs long turns, like the other thread of a real worker. */
  private longTurns: ScriptedExecutor | undefined;

  constructor(batch: TurnBatch, ports: ScriptedPorts) {
    this.batch = batch;
    this.ports = ports;
    this.turn = new TurnContext(batch.ring, batch.logs, ports.askChainMax);
    this.guest = new Guest(this.turn, () => ports.random.nextUint32());
  }

  run(batch: TurnBatch): void {
    this.turn.replayState = undefined;
    if (this.ports.random.chance(PASSIVATES)) this.passivate(batch);
    for (let i = 0; i < batch.count; i++) {
      const actor = batch.actors[i]!;
      this.ran.add(actor);
      if (this.ports.random.chance(SLICE_ENDS)) {
        this.ports.coverage.hit("batch cut short");
        return;
      }
      if (batch.ring.freeBytes < actor.revision.manifest.limits.effectsBytesMax) return;
      if (actor.stoppedInBatch === batch.number || batch.counters[i]!.freeBytes <= 0) {
        this.ports.coverage.hit("turn skipped");
        batch.skip(i);
      } else if (batch.long[i] !== undefined) {
        const memory = batch.takeResult(i);
        if (memory !== undefined) setLive(actor, new ScriptedMemory(memory as Memory));
        this.ports.coverage.hit("long turn applied");
      } else {
        const isLong = !actor.agent.isEphemeral && this.ports.random.chance(IS_LONG);
        batch.fuel[i] = isLong ? LONG_TURN_FUEL : fuelOf(actor);
        this.runTurn(batch, i, actor);
        if (isLong) batch.stopLong(i);
      }
      batch.ran = i + 1;
    }
  }

  /**
   * Simulates scarce memory: drops the memory of idle actors. The memory of an actor is restored for its next message.
   */
  private passivate(batch: TurnBatch): void {
    for (let i = 0; i < batch.count; i++) {
      for (const actor of batch.actors[i]!.agent.actors) {
        if (actor.live !== undefined && this.ports.random.chance(0.5)) this.leave(actor);
      }
    }
  }

  private leave(actor: Actor): boolean {
    const mayLeave = actor.phase.kind === "idle" && !actor.agent.isEphemeral;
    if (!mayLeave || actor.live === undefined || actor.unwritten > 0) return false;
    this.ports.coverage.hit("actor passivated");
    this.ports.leaving(actor);
    this.drop(actor);
    return true;
  }

  private runTurn(batch: TurnBatch, i: number, actor: Actor): void {
    const { turn } = this;
    const counter = batch.counters[i]!;
    const ringFrom = batch.ring.cursor;
    batch.ringFrom[i] = ringFrom;
    batch.sendNoBase[i] = counter.nextSendNo;
    turn.turnIndex = i;
    turn.nowMs = batch.nowMs;
    turn.random.reseed(batch.seeds[i]!);
    turn.idPrefix = counter.idPrefix;
    turn.sendNo = counter.nextSendNo;
    try {
      turn.begin(actor, batch.messages[i]!, batch.handlers[i], actor.revision);
      const live = liveOf(actor);
      live.undo = undefined;
      if (actor.guardedTurns > 0) {
        actor.guardedTurns--;
        live.undo = structuredClone(live.memory);
      }
      const open = runScript(live.memory, this.guest);
      batch.ringTo[i] = batch.ring.cursor;
      counter.nextSendNo = turn.sendNo;
      counter.freeBytes -= TURN_OVERHEAD_BYTES + batch.ring.cursor - ringFrom;
      batch.status[i] = open ? TURN_LEFT_OPEN : TURN_DONE;
      if (open || this.turn.isDestroying || batch.isLarge(i)) actor.stoppedInBatch = batch.number;
    } catch (thrown) {
      if (thrown instanceof ProcessCrash || thrown instanceof SimFailure) throw thrown;
      const code = thrown instanceof CaxtonError ? thrown.code : "AGENT_TRAPPED";
      batch.fail(i, { code, reason: ensureError(thrown).message });
      this.ports.coverage.hitNamed(`turn failed ${code}`);
    }
  }

  runLong(turn: LongTurn, ended: (result: LongTurnResult) => void): boolean {
    const { effectsBytesMax } = turn.revision.manifest.limits;
    this.longTurns ??= new ScriptedExecutor(
      new TurnBatch(new EffectRing(effectsBytesMax)),
      this.ports,
    );
    const result = this.longTurns.runAlone(turn, structuredClone(liveOf(turn.actor).memory));
    this.ports.later(() => {
      ended(result);
    });
    return true;
  }

  /** Runs one turn in a batch of its own, with a copy of its actor. */
  runAlone(turn: LongTurn, memory: Memory): LongTurnResult {
    const { batch } = this;
    const job = structuredClone(jobOf(turn));
    const actor = planAlone(batch, job);
    setLive(actor, new ScriptedMemory(memory));
    batch.fuel[0] = LONG_TURN_FUEL;
    this.runTurn(batch, 0, actor);
    return { ...outcomeOf(batch), memory };
  }

  rollBack(actor: Actor): boolean {
    const undo = (actor.live as ScriptedMemory | undefined)?.undo;
    const { coverage } = this.ports;
    coverage.hit(undo === undefined ? "turn rolled back by replay" : "turn rolled back by image");
    setLive(actor, undo === undefined ? undefined : new ScriptedMemory(undo));
    actor.guardedTurns = GUARDED_TURNS;
    return undo !== undefined;
  }

  image(actor: Actor): Uint8Array | undefined {
    const live = actor.live as ScriptedMemory | undefined;
    return live === undefined ? undefined : Buffer.from(JSON.stringify(live.memory));
  }

  startReplay(actor: Actor, idPrefix: Buffer, base: ReplayBase | undefined): void {
    setLive(actor, undefined);
    const state = base?.state ?? new Map(actor.baseState);
    const handlers = base?.handlers ?? new Map<number, Handler>();
    this.replays.set(actor, { state, handlers, idPrefix });
    if (base === undefined) return;
    this.ports.coverage.hit("actor restored from an image");
    setLive(actor, new ScriptedMemory(JSON.parse(base.memory.toString()) as Memory));
  }

  replay(actor: Actor, turn: ReplayTurn): ReplayResult {
    const reason = this.replayTurn(actor, turn);
    if (reason === undefined) {
      const { bytes, cursor } = this.batch.ring;
      if (actor.shortRequests > 0) this.ports.coverage.hit("HTTP request completed by a replay");
      return { kind: "ok", effects: bytes.subarray(0, cursor) };
    }
    this.ports.coverage.hit("replay diverged");
    this.ports.diverged(actor.address);
    return { kind: "failed", code: "REPLAY_DIVERGED", reason };
  }

  private replayTurn(actor: Actor, replayed: ReplayTurn): string | undefined {
    const { turn, batch } = this;
    const replay = this.replays.get(actor);
    promise(replay !== undefined, () => `${actor.address} is replayed without a start`);
    this.ports.coverage.hit("turn replayed");
    const { message: bytes, seq, rootSeq } = replayed;
    const message = new PendingMessage(
      seq,
      envelopeFlags(bytes, 0),
      bytes,
      0,
      bytes.length,
      -1,
      rootSeq,
    );
    batch.ring.clear();
    turn.nowMs = replayed.nowMs;
    turn.random.reseed(replayed.seed);
    turn.replayState = replay.state;
    turn.idPrefix = replay.idPrefix;
    turn.sendNo = replayed.sendNoBase;
    try {
      const { handlers } = replay;
      const revision = this.ports.revision(replayed.revision);
      turn.begin(actor, message, replayedHandler(handlers, message), revision, handlers);
      const open = runScript(liveOf(actor).memory, this.guest);
      replayHandlers(handlers, message, open, batch.ring.bytes, 0, batch.ring.cursor);
      const digest = batch.ring.digest(0, batch.ring.cursor);
      const isSame = open === replayed.open && digest === replayed.digest;
      return isSame ? undefined : `the effects of message ${seq} differ`;
    } catch (thrown) {
      if (thrown instanceof SimFailure) throw thrown;
      return `message ${seq} fails in replay: ${ensureError(thrown).message}`;
    } finally {
      turn.replayState = undefined;
    }
  }

  replayCancel(actor: Actor, cancel: Buffer): void {
    cancelHandlers(this.replays.get(actor)!.handlers, cancel, 0);
  }

  replayImport(actor: Actor, { state }: ReplayImport): ReplayResult {
    setLive(actor, new ScriptedMemory(imported(state)));
    return { kind: "ok" };
  }

  upgrade(actor: Actor, { isLimited }: UpgradeRequest): UpgradeOutcome {
    const { random, coverage } = this.ports;
    if (random.chance(0.7)) this.ports.leaving(actor);
    const padding = " ".repeat(!isLimited && random.chance(0.3) ? LARGE_STATE_BYTES : 0);
    const state = Buffer.from(JSON.stringify({ padding, memory: liveOf(actor).memory }));
    if (random.chance(REFUSES_STATE)) {
      coverage.hit("actor could not go over to another version");
      setLive(actor, undefined);
      return {
        kind: "failed",
        code: "UPGRADE_FAILED",
        reason: "the new version refused the state",
      };
    }
    setLive(actor, new ScriptedMemory(imported(state)));
    return { kind: "done", state };
  }

  rehearse(actor: Actor): RehearsalOutcome {
    promise(actor.live !== undefined, () => `${actor.address} is rehearsed without its memory`);
    this.ports.coverage.hit("upgrade rehearsed");
    return { kind: "done", report: undefined };
  }

  missingCode(): undefined {
    return undefined;
  }

  mapTrace(_revision: AgentRevision, text: string): string {
    return text;
  }

  finishReplay(actor: Actor): void {
    this.replays.delete(actor);
  }

  drop(actor: Actor): void {
    setLive(actor, undefined);
  }

  clearPool(): void {
    // Does nothing, because there is no instance pool.
  }

  dropped(): void {
    // Does nothing, because the simulation needs little memory.
  }

  relieve(): void {
    this.sweep();
  }

  sweep(): void {
    for (const actor of this.ran) if (this.leave(actor) || !actor.live) this.ran.delete(actor);
  }
}

/** Returns the memory after an upgrade, without the handlers of the old version. */
function imported(state: Buffer): Memory {
  const { padding, memory } = JSON.parse(state.toString()) as { padding: string; memory: Memory };
  promise(padding.length % LARGE_STATE_BYTES === 0, () => "a part of an exported state is missing");
  return { ...memory, waiting: {}, open: {} };
}

function liveOf(actor: Actor): ScriptedMemory {
  const live = (actor.live as ScriptedMemory | undefined) ?? new ScriptedMemory(newMemory());
  setLive(actor, live);
  return live;
}

function setLive(actor: Actor, live: ScriptedMemory | undefined): void {
  actor.live = live;
  countMemory(actor, live?.memoryBytes ?? 0);
}

function fuelOf({ agent }: Actor): number {
  return agent.meters.some(({ quota }) => quota.fuelPerSecond !== undefined) ? TURN_FUEL : 0;
}
