/**
 * A batch of turns. Partitions add turns to the batch, an executor runs the turns, and the partitions write the results
 * to the log. The data is in parallel arrays that are reused, because there are hundreds of thousands of turns a
 * second.
 *
 * 1. Only turns with an index below `ran` have run. The executor increases `ran` after each turn.
 * 2. The effects of a turn are the bytes [ringFrom, ringTo) in `ring`. A failed turn has no effects.
 */
import type { ErrorCode } from "../../../base/errors.ts";
import { TURN_OVERHEAD_BYTES } from "../../../storage/frame-codec.ts";
import type { VariablesReport } from "../../contract/upgrades.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import type { AgentLimits } from "../../agent/manifest.ts";
import type { StackFrame } from "../../contract/stack-frame.ts";
import type { Actor, Handler } from "../state/actor.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import type { EffectRing } from "../../message/effects.ts";

export const TURN_DONE = 0;
export const TURN_LEFT_OPEN = 1;
export const TURN_FAILED = 2;
/**
 * The turn did not run. The same actor had failed or left a handler open earlier in the batch, or there was no space
 * for the turn. Or the turn was undone (see credit-waits.ts). The turn's message stays in the mailbox.
 */
const TURN_SKIPPED = 3;
/**
 * The turn used LONG_TURN_FUEL and was stopped. It starts again on another thread (see long-turns.ts), with the memory
 * that the actor had before.
 */
const TURN_TOO_LONG = 4;
/** The host has failed during the turn (see host-failures.ts). The actor has lost its live memory. */
const TURN_POSTPONED = 5;

/**
 * Limit of the fuel that a turn may use in a batch, where all other turns wait for it. It lasts 10 to 35 ms in TypeScript. Unlike a time limit, it does not
 * depend on how busy the machine is.
 */
export const LONG_TURN_FUEL = 50_000_000;

const BATCH_TURNS_MAX = 4096;
const BATCH_TURNS_MIN = 64;
/** Factor by which `turnsMax` grows after a full batch whose turns all ran in time. */
const GROWTH = 1.25;

export interface TurnFailure {
  readonly code: ErrorCode;
  readonly reason: string;
  /**
   * Whether further attempts are useless, because they would fail in the same way or because the agent has refused the
   * message.
   */
  readonly isFinal?: boolean;
}

/** The keys of the limits that a turn can exceed. `askChainMax` is a setting of the node, and the others are in the manifest. */
export type TurnLimit = keyof AgentLimits | "askChainMax";

/** Says where the host has ended a turn, or has refused it memory. A turn may go on after that refusal. */
export interface TurnIncident {
  /** Undefined if the turn has made an invalid host call. */
  readonly limit: TurnLimit | undefined;
  /** Empty for compiled agents. */
  readonly stack: readonly StackFrame[];
}

export interface LogLine {
  readonly actor: Actor;
  readonly level: number;
  readonly text: string;
  /** Index of the turn in its batch. */
  readonly turn: number;
}

/**
 * Numbers for sent messages and free frame space for the turns of one partition. The partition sets these values before
 * a batch, and the executor updates them after each turn.
 */
export interface SendCounter {
  readonly idPrefix: Buffer;
  nextSendNo: number;
  /**
   * Free space in the partition's open frame, in bytes. If a turn needs more space, its entry is written to a later
   * frame, and the partition's other turns in the batch are skipped.
   */
  freeBytes: number;
}

/** A turn that runs on another thread, see long-turns.ts. */
export interface LongTurn {
  readonly actor: Actor;
  readonly message: PendingMessage;
  readonly revision: AgentRevision;
  readonly nowMs: number;
  readonly seed: number;
  readonly idPrefix: Buffer;
  /** Number of the first message that the turn sends. The following numbers are reserved for its other messages. */
  readonly sendNo: number;
}

export interface LongTurnResult {
  /** Undefined if the turn succeeded. */
  readonly failure: TurnFailure | undefined;
  readonly incident?: TurnIncident | undefined;
  /** Set if the host has failed. The turn has no result then. */
  readonly hostFailure?: string;
  readonly open: boolean;
  /** Effects in the format of the ring buffer. */
  readonly effects: Buffer;
  /** Computed on the other thread, because that takes long for large contents. */
  readonly digest?: number;
  readonly fuel: number;
  readonly tookMs: number;
  readonly logs: readonly Pick<LogLine, "level" | "text">[];
  /** The actor's memory after the turn. Only the executor knows its type. */
  readonly memory: object | undefined;
}

export interface EndedLongTurn extends LongTurn {
  readonly result: LongTurnResult;
}

export class TurnBatch {
  readonly ring: EffectRing;
  number = 0;
  nowMs = 0;
  count = 0;
  ran = 0;
  readonly actors: (Actor | undefined)[] = new Array<undefined>(BATCH_TURNS_MAX).fill(undefined);
  readonly messages: (PendingMessage | undefined)[] = new Array<undefined>(BATCH_TURNS_MAX).fill(
    undefined,
  );
  /** Open handler that each turn continues, or undefined if the turn begins a new handler. */
  readonly handlers: (Handler | undefined)[] = new Array<undefined>(BATCH_TURNS_MAX).fill(
    undefined,
  );
  readonly counters: SendCounter[] = [];
  /** Set for the turns that already ran on another thread. The executor only copies their results. */
  readonly long: (EndedLongTurn | undefined)[] = [];
  readonly seeds = new Uint32Array(BATCH_TURNS_MAX);
  readonly status = new Uint8Array(BATCH_TURNS_MAX);
  readonly ringFrom = new Int32Array(BATCH_TURNS_MAX);
  readonly ringTo = new Int32Array(BATCH_TURNS_MAX);
  readonly sendNoBase = new Float64Array(BATCH_TURNS_MAX);
  /** Duration and fuel of each turn. */
  readonly tookMs = new Float64Array(BATCH_TURNS_MAX);
  readonly fuel = new Float64Array(BATCH_TURNS_MAX);
  /** Failures by the index of the failed turn. */
  readonly failures = new Map<number, TurnFailure>();
  /** Incidents by the index of their turn. */
  readonly incidents = new Map<number, TurnIncident>();
  /** Reasons by the index of the postponed turn. */
  readonly postponed = new Map<number, string>();
  readonly logs: LogLine[] = [];

  /**
   * Size of the batch's effects, in bytes, after which no further turn starts. Agents that write much may then have to
   * wait for a commit.
   */
  bytesMax = Infinity;
  /** Time after which no further turn starts, so that other work is not delayed. */
  sliceMs = Infinity;

  constructor(ring: EffectRing) {
    this.ring = ring;
  }

  /**
   * Maximum number of turns to plan. It follows the number of turns that the last batches completed in time, because
   * planning more turns would be wasted work.
   */
  private turnsMax = BATCH_TURNS_MAX;

  get isFull(): boolean {
    return this.count >= this.turnsMax;
  }

  start(nowMs: number): void {
    if (this.ran < this.count) this.turnsMax = Math.max(BATCH_TURNS_MIN, this.ran);
    else if (this.isFull) this.turnsMax = Math.min(BATCH_TURNS_MAX, this.turnsMax * GROWTH);
    this.number++;
    this.nowMs = nowMs;
    this.count = 0;
    this.ran = 0;
    this.ring.clear();
    if (this.failures.size > 0) this.failures.clear();
    if (this.incidents.size > 0) this.incidents.clear();
    if (this.postponed.size > 0) this.postponed.clear();
    this.logs.length = 0;
  }

  plan(
    actor: Actor,
    message: PendingMessage,
    handler: Handler | undefined,
    seed: number,
    counter: SendCounter,
    long?: EndedLongTurn,
  ): void {
    const at = this.count++;
    this.long[at] = long;
    this.handlers[at] = handler;
    this.counters[at] = counter;
    this.actors[at] = actor;
    this.messages[at] = message;
    this.seeds[at] = seed;
  }

  /** Returns the time that the turn's code has read from the clock. */
  nowMsOf(i: number): number {
    return this.long[i]?.nowMs ?? this.nowMs;
  }

  /**
   * Copies the result of a long turn into the batch, as if the turn had run in this batch. Called by the executor.
   * Returns the actor's new memory, or undefined if the turn failed and has not changed the memory.
   */
  takeResult(i: number): object | undefined {
    const { ring } = this;
    const { result, sendNo } = this.long[i]!;
    const actor = this.actors[i]!;
    const counter = this.counters[i]!;
    this.ringFrom[i] = ring.cursor;
    this.tookMs[i] = result.tookMs;
    this.fuel[i] = result.fuel;
    for (const line of result.logs) this.logs.push({ ...line, actor, turn: i });
    if (result.incident !== undefined) this.incidents.set(i, result.incident);
    if (result.failure !== undefined) {
      this.sendNoBase[i] = counter.nextSendNo;
      this.fail(i, result.failure);
      return undefined;
    }
    this.sendNoBase[i] = sendNo;
    ring.append(result.effects);
    this.ringTo[i] = ring.cursor;
    counter.freeBytes -= TURN_OVERHEAD_BYTES + result.effects.length;
    this.status[i] = result.open ? TURN_LEFT_OPEN : TURN_DONE;
    return result.memory;
  }

  /** Whether the turn has sent more than fits into a frame. It is then its actor's last one in the batch (see deferred-turns.ts). */
  isLarge(i: number): boolean {
    const { effectsBytesMax } = this.actors[i]!.revision.manifest.limits;
    return this.ringTo[i]! - this.ringFrom[i]! > effectsBytesMax;
  }

  /** Whether the turn ran to its end, successfully or not. */
  hasResult(i: number): boolean {
    return i < this.ran && this.status[i]! < TURN_SKIPPED;
  }

  isTooLong(i: number): boolean {
    return this.status[i] === TURN_TOO_LONG;
  }

  /** Marks a turn that starts again on another thread, and removes its effects. */
  stopLong(i: number): void {
    this.removeEffects(i);
    this.status[i] = TURN_TOO_LONG;
  }

  /** Marks a turn in which the host has failed, and removes its effects. */
  postpone(i: number, reason: string): void {
    this.removeEffects(i);
    this.status[i] = TURN_POSTPONED;
    this.postponed.set(i, reason);
  }

  /** Skips a turn. The actor's later turns in the batch are skipped too, because they would overtake it. */
  skip(i: number): void {
    this.status[i] = TURN_SKIPPED;
    this.ringFrom[i] = this.ringTo[i] = this.ring.cursor;
    this.actors[i]!.stoppedInBatch = this.number;
  }

  /** Treats a turn that has run as one that has not. The caller restores the actor's memory. */
  undo(i: number): void {
    this.removeEffects(i);
    this.status[i] = TURN_SKIPPED;
  }

  /** Marks a turn as failed and removes its effects. */
  fail(i: number, failure: TurnFailure): void {
    this.removeEffects(i);
    this.status[i] = TURN_FAILED;
    this.failures.set(i, failure);
  }

  private removeEffects(i: number): void {
    const from = this.ringFrom[i]!;
    const sendNo = this.sendNoBase[i]!;
    this.ring.cursor = from;
    this.ringTo[i] = from;
    this.counters[i]!.nextSendNo = sendNo;
    this.actors[i]!.stoppedInBatch = this.number;
  }
}

/** A turn from the log, to run again in a replay. */
export interface ReplayTurn {
  readonly revision: number;
  readonly nowMs: number;
  readonly seed: number;
  readonly sendNoBase: number;
  readonly digest: number;
  readonly open: boolean;
  readonly seq: number;
  readonly rootSeq: number;
  readonly message: Buffer;
}

/** Exported state from the log, to import again in a replay. */
export interface ReplayImport {
  readonly revision: number;
  readonly nowMs: number;
  readonly seed: number;
  readonly state: Buffer;
}

export interface UpgradeRequest extends Omit<ReplayImport, "state"> {
  /** True while nodes of earlier releases may replay the upgrade. They know only small states from `exportState`. */
  readonly isLimited: boolean;
  /** Whether the state may be the new memory itself. Otherwise it is what the old code exports. */
  readonly mayBeMemory: boolean;
  /** Ids of the timers that the old code may pass on. By default, all. */
  readonly wantedTimers?: readonly bigint[];
  /** Due times of the actor's timers by id, on the same clock as `nowMs`. */
  readonly timersDueMs?: ReadonlyMap<bigint, number> | undefined;
  /** Ids of the timers that delay the upgrade if they can't be carried into the new code. Other timers that can't be carried are dropped. */
  readonly awaitedTimers?: readonly bigint[];
  /** Overrides `rolledBackFrom` in the actor's `RollbackRecord`. */
  readonly rolledBackFrom?: readonly number[];
  /** If true, variables that the target code lacks are parked for a later version, and none is dropped. Default: true if the target revision is older. */
  readonly isRollback?: boolean;
  /** See `VariableChanges`. */
  readonly isDetour?: boolean;
  /** Overrides the `upgrade.keep` lists of the target's manifest and of the versions between the actor's revision and the target. */
  readonly keep?: readonly string[];
}

export interface UpgradeFailure {
  readonly kind: "failed";
  readonly code: ErrorCode;
  readonly reason: string;
  /** Whether the old code has failed, and not the new one. */
  readonly isInExport?: boolean;
  /** Set if the host has failed during an upgrade dry run. */
  readonly isOfHost?: boolean;
}

export type UpgradeOutcome =
  | { readonly kind: "done"; readonly state: Buffer }
  /** These timers can't be carried. The actor keeps its memory. */
  | { readonly kind: "waits"; readonly timers: readonly bigint[] }
  | UpgradeFailure;

/** Result of upgrading a copy of an actor. `report` is undefined for compiled agents. */
export type RehearsalOutcome =
  /** With `waits`, the actor has timers that can't be carried. */
  (
    | { readonly kind: "done"; readonly report: VariablesReport | undefined; readonly waits?: true }
    | UpgradeFailure
  ) & {
    /** Set if the actor was idle during a rollback, and its upgrade for that rollback would have failed with the same problem. */
    readonly failsLikeRollback?: true;
  };

/** Says why work can't run now, and how to wait for its code. */
export interface MissingCode {
  readonly reason: string;
  readonly whenLoaded: WhenLoaded | undefined;
}

/** Registers a function that is called once, when the wait for missing code has ended. It gets the reason if the code can't be loaded. */
export type WhenLoaded = (goOn: (failure?: string) => void) => void;

export type ReplayResult =
  | {
      readonly kind: "ok";
      /** Effects of the turn, if the actor has HTTP requests that were shortened in the log. Valid until the next replay of a turn. */
      readonly effects?: Buffer;
    }
  /** The host has failed. Executors never return this: they throw a HostFailure, which their caller converts. */
  | {
      readonly kind: "postponed";
      readonly reason: string;
      readonly whenLoaded?: WhenLoaded | undefined;
    }
  | {
      readonly kind: "failed";
      readonly code: "REPLAY_DIVERGED" | "SNAPSHOT_DAMAGED";
      readonly reason: string;
    };

/**
 * Runs guest code: WebAssembly in the server, scripted agents in the simulation. If the host fails, `run` postpones the turn,
 * and the methods for long turns, replays and upgrades throw a HostFailure.
 */
export interface TurnExecutor {
  /** Returns undefined if the revision's code is loaded, which `run` requires. Otherwise starts to load the code. */
  missingCode(revision: AgentRevision): MissingCode | undefined;
  run(batch: TurnBatch): void;
  /**
   * Starts a turn on another thread and calls `ended` later. Returns false if the actor's turns can run only in a
   * batch.
   */
  runLong(turn: LongTurn, ended: (result: LongTurnResult) => void): boolean;
  /**
   * Returns the actor's live memory as bytes that `startReplay` accepts. The bytes are valid until the next call.
   * Returns undefined if only a replay can restore the memory.
   */
  image(actor: Actor): Uint8Array | undefined;
  /** Drops the actor's live memory and begins to rebuild it, from an image if there is one. */
  startReplay(actor: Actor, idPrefix: Buffer, base: ReplayBase | undefined): void;
  /** Runs the actor's next turn again, after startReplay. */
  replay(actor: Actor, turn: ReplayTurn): ReplayResult;
  /** Ends handlers, as part of a replay. `cancel` is a cancel message that the actor has never handled. */
  replayCancel(actor: Actor, cancel: Buffer): void;
  /** Imports the exported state of an upgrade again, as part of a replay. */
  replayImport(actor: Actor, imported: ReplayImport): ReplayResult;
  /**
   * Upgrades an actor. The present version of its agent exports the state, and the requested revision imports this
   * state. After a failure, the actor has no live memory.
   */
  upgrade(actor: Actor, request: UpgradeRequest): UpgradeOutcome;
  /** Upgrades a copy of an actor whose memory is live. The actor does not change. */
  rehearse(actor: Actor, request: UpgradeRequest): RehearsalOutcome;
  /** Maps stack traces in a text to the author's files. */
  mapTrace(revision: AgentRevision, text: string): string;
  /** Ends the replay of an actor. */
  finishReplay(actor: Actor): void;
  /**
   * Called after a failed turn. Returns true if the actor's memory from before the turn is restored, or false if its
   * live memory is lost.
   */
  rollBack(actor: Actor): boolean;
  /** Drops the actor's live memory. */
  drop(actor: Actor): void;
  /** Drops the live memory of idle actors, and the code of old revisions, that were not used since the last sweep. */
  sweep(): void;
  /** Drops the instances in the pool, and unused templates. Called when modules may have been deleted. */
  clearPool(): void;
  /** Called after buffers of this size were dropped, so that their memory is collected in time. */
  dropped(bytes: number): void;
  /** Drops the live memory of some idle actors. Called when the process is short of memory. */
  relieve(): void;
}

/** An actor's image, from which a replay starts. */
export interface ReplayBase {
  /** Id of the agent revision that the memory belongs to. */
  readonly revision: number;
  /** Bytes that `TurnExecutor.image` returned. */
  readonly memory: Buffer;
  readonly state: Map<string, Buffer>;
  readonly handlers: Map<number, Handler>;
}
