/**
 * Feeds an actor's logged inputs to new code, from one starting state, until that code waits for an answer that the log lacks.
 *
 * 1. A logged reply or timer goes to the ask or timer (a **wait**) that the new code started in the same turn, with the same effect text.
 *    Waits with equal texts are matched in order. The ids of waits are ignored, because they depend on other actors of the partition.
 * 2. No answer is invented, and no answer is given to a call that differs from the logged one.
 */
import { wayBetween } from "../../actors/agent/index.ts";
import type { TrialCode } from "../../compile/index.ts";
import {
  encodeEnvelope,
  envelopeFlags,
  FLAG_CANCEL,
  isCancellationNotice,
} from "../../actors/message/index.ts";
import type { MemoryImage } from "../../actors/wasm/index.ts";
import {
  CarryFailure,
  type ExportingCode,
  type ReplaySandbox,
  type UpgradeWay,
} from "./replay-sandbox.ts";
import { type OpenWait, ShadowActor, type TurnInput } from "./shadow-actor.ts";
import {
  emptyOutcome,
  type StartedWait,
  TIMER_CANCELLED,
  timerKey,
  type TurnOutcome,
  type Wait,
  waitKeyOf,
} from "./turn-outcome.ts";

/** The initial state of a session: an actor at a point without open handlers or asks. */
export interface SessionStart {
  readonly address: string;
  readonly state: ReadonlyMap<string, Buffer>;
  readonly timers: readonly { id: bigint; rootSeq: number; everyMs: number }[];
  /** A snapshot of the whole memory, if the new code can use it unchanged. */
  readonly image?: MemoryImage | undefined;
  /** The state after an upgrade to the new code, if the host carried the variables over itself (`ReplaySandbox.carry`). */
  readonly carried?: Buffer | undefined;
  /** The old code's exported state. If this, `image` and `carried` are all unset, the session starts with the memory of a new actor. */
  readonly exported?:
    | { readonly from: ExportingCode; readonly ways: { [Way in UpgradeWay]?: Buffer | undefined } }
    | undefined;
}

/** The input of a logged turn, and the asks and timers that the turn started or cancelled. Later inputs refer to these asks and timers. */
export interface SessionTurn {
  readonly input: TurnInput;
  readonly waits: readonly Wait[];
  readonly cancels: readonly string[];
  /** True if the logged turn failed, which ended its handler. */
  readonly isUndone: boolean;
}

export interface PlayedTurn {
  /** Undefined if the session ended before the turn could run. */
  readonly outcome?: TurnOutcome;
  readonly fuel?: number;
  /** Why no further turn can be compared. */
  readonly end?: string | undefined;
}

export class ReplaySession {
  readonly #shadow: ShadowActor;
  /** Maps each logged ask or timer to the one that the new code started in its place, or to null if it started none. */
  readonly #matches = new Map<string, { key: string; wait: OpenWait } | null>();
  /** Keys of the new code's timers that never fire in the log. */
  readonly #unlogged = new Set<string>();
  /** Keys of the timers that were cancelled in the log. Such a timer may have fired just before its cancellation. */
  readonly #cancelled = new Set<string>();
  /** Timers that the new code set when it imported the state, and that the real actor did not have at that point. Keyed by `timerKey`. */
  readonly #extra = new Map<string, StartedWait>();
  #hasCommitted = false;

  /** Throws CarryFailure if the code can't import the state. `first` is the input of the first turn. */
  constructor(sandbox: ReplaySandbox, code: TrialCode, start: SessionStart, first: TurnInput) {
    const { address, state, image, carried, exported } = start;
    const actor = sandbox.actorFor(address, code, state);
    this.#shadow = new ShadowActor(sandbox, actor);
    if (image !== undefined) sandbox.executor.memories.recreate(actor, actor.revision, image);
    if (carried !== undefined)
      sandbox.executor.upgrades.importState(actor, {
        ...first,
        revision: actor.revision.id,
        state: carried,
      });
    if (exported !== undefined) {
      const way = wayBetween(exported.from, code.revision);
      const bytes = way && exported.ways[way];
      if (bytes === undefined) throw new CarryFailure("the code has no way to take this state");
      try {
        sandbox.import(actor, exported.from, way!, bytes, first.nowMs);
      } catch (error) {
        this.end();
        throw error;
      }
    }
    if (image !== undefined || !actor.hasPromises) this.#keepTimers(start);
    else if ((carried ?? exported) !== undefined) this.#startTimers(start, first);
  }

  #keepTimers({ timers }: SessionStart): void {
    for (const { id, rootSeq, everyMs } of timers) {
      const [key, wait] = [timerKey(id), { id, rootSeq, timer: { dueMs: Infinity, everyMs } }];
      this.#shadow.wait(key, wait);
      this.#matches.set(key, { key, wait });
    }
  }

  /** Runs a turn in which the new code sets its top-level timers and those of `importTimers`. Matches them to the old code's timers by interval. */
  #startTimers({ address, timers }: SessionStart, first: TurnInput): void {
    const fields = { flags: FLAG_CANCEL, id: "", sender: address, receiver: address };
    const envelope = encodeEnvelope({ ...fields, content: Buffer.alloc(0) });
    const { waits } = this.#shadow.run({ ...first, envelope, seq: 0, rootSeq: 0 });
    const byInterval = (id: bigint, everyMs = -1): Wait => ({
      key: timerKey(id),
      digest: String(everyMs),
    });
    const logged = timers.filter(({ rootSeq }) => rootSeq === 0);
    const unmatched = this.#match(
      logged.map(({ id, everyMs }) => byInterval(id, everyMs)),
      waits.map(({ id, timer }) => byInterval(id, timer?.everyMs)),
    );
    for (const wait of waits) if (unmatched.has(wait.key)) this.#extra.set(wait.key, wait);
    // Forgets logged timers that the new code did not set, so that the session ends if the log fires one of them.
    for (const [key, match] of this.#matches) if (match === null) this.#matches.delete(key);
  }

  play(turn: SessionTurn): PlayedTurn {
    const shadow = this.#shadow;
    const key = waitKeyOf(turn.input.envelope);
    const obstacle = this.#obstacle(turn.input, key);
    if (obstacle !== undefined) return { end: obstacle };
    const match = key === undefined ? undefined : this.#matches.get(key);
    const isAwaited = !match || shadow.waits.has(match.key) || this.#cancelled.has(key!);
    const isRun = match !== null && isAwaited;
    const outcome = isRun ? shadow.run(turn.input, match?.wait) : emptyOutcome();
    if (key?.startsWith("ask") === true && !turn.isUndone) this.#matches.delete(key);
    this.#alignExtraTimers(turn, outcome);
    const unmatched = this.#match(turn.waits, outcome.waits);
    for (const cancelled of turn.cancels) this.#cancel(cancelled, outcome);
    const call = outcome.waits.find((wait) => wait.timer === undefined && unmatched.has(wait.key));
    const end = call
      ? `the log has no answer to the call "${call.effect.name}", which is new or different`
      : this.#endAfterFailure(turn, outcome, key !== undefined);
    return { outcome, fuel: isRun ? shadow.fuel : 0, end };
  }

  end(): void {
    this.#shadow.end();
  }

  /** Adjusts the outcome, so that timers that exist only because the replay began with an upgrade are not reported as differences. */
  #alignExtraTimers(turn: SessionTurn, outcome: TurnOutcome): void {
    if (!this.#hasCommitted && !outcome.isUndone) {
      // The real actor set its top-level timers in the turn after its upgrade. The replay set them earlier, when it imported the state.
      // Prepends them to the replayed outcome, so that both sides show them in the same turn.
      const missing = Map.groupBy(turn.waits, ({ digest }) => digest);
      for (const { digest } of outcome.waits) missing.get(digest)?.pop();
      const late = [...this.#extra.values()].filter(({ digest }) => missing.get(digest)?.pop());
      for (const { key } of late) this.#extra.delete(key);
      for (const wait of late.toReversed()) {
        outcome.waits.unshift(wait);
        outcome.effects.unshift(wait.effect);
      }
    }
    this.#hasCommitted ||= !turn.isUndone;
    // Hides cancellations of `#extra` timers, which the real actor never had. `pop` is enough: cancellations are the last effects, and all look alike.
    for (const key of outcome.cancels) if (this.#extra.delete(key)) outcome.effects.pop();
  }

  #obstacle({ envelope, nowMs }: TurnInput, key: string | undefined): string | undefined {
    const { actor, waits } = this.#shadow;
    for (const timer of this.#unlogged) {
      const dueMs = waits.get(timer)?.timer?.dueMs;
      if (dueMs === undefined) this.#unlogged.delete(timer);
      else if (dueMs < nowMs) return "a timer of the new code is due, which the log does not have";
    }
    if (key !== undefined) {
      if (this.#matches.has(key)) return undefined;
      return "the input belongs to a timer or a call from before the start, which the new code does not have";
    }
    const isCancel =
      (envelopeFlags(envelope, 0) & FLAG_CANCEL) !== 0 || isCancellationNotice(envelope, 0);
    if (isCancel || actor.handlers.size === 0 || actor.revision.manifest.reentrant)
      return undefined;
    return "a handler of the new code still waits, and the log has no answer for it";
  }

  #endAfterFailure(turn: SessionTurn, outcome: TurnOutcome, isAnswer: boolean): string | undefined {
    const { actor } = this.#shadow;
    if (outcome.isUndone && actor.revision.replayOnly)
      return "the memory of this module can't be restored after a failure";
    if (outcome.isUndone && !turn.isUndone && (isAnswer || turn.waits.length > 0))
      return "the handler has failed, and the log goes on with it";
    if (turn.isUndone && !outcome.isUndone && actor.handlers.has(turn.input.rootSeq))
      return "the handler goes on, and it has failed in the log";
    return undefined;
  }

  /** Pairs each logged ask or timer with one of the new code that has the same digest. Returns the keys of the new code's unpaired asks and timers. */
  #match(logged: readonly Wait[], own: readonly Wait[]): Set<string> {
    const free = Map.groupBy(own, ({ digest }) => digest);
    const unmatched = new Set(own.map(({ key }) => key));
    for (const { key, digest } of logged) {
      const found = free.get(digest)?.shift();
      const wait = found && this.#shadow.waits.get(found.key);
      this.#matches.set(key, wait ? { key: found.key, wait } : null);
      this.#cancelled.delete(key);
      if (found === undefined) continue;
      unmatched.delete(found.key);
      this.#unlogged.delete(found.key);
    }
    for (const key of unmatched) if (key.startsWith("timer")) this.#unlogged.add(key);
    return unmatched;
  }

  #cancel(key: string, outcome: TurnOutcome): void {
    const match = this.#matches.get(key);
    this.#cancelled.add(key);
    if (match) this.#unlogged.add(match.key);
    // The log cancels a timer that the new code never had, because the upgrade dropped it. Adds the effect, so that no difference shows.
    const isLost = match === undefined && this.#shadow.actor.hasPromises;
    if (isLost && !outcome.isUndone) outcome.effects.push(TIMER_CANCELLED);
  }
}
