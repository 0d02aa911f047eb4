/**
 * A copy of an actor that runs new code. Tracks what a partition would track for it: key-value state, open handlers,
 * asks and timers. Like live turns, its turns run with all limits and are charged fuel for host calls.
 */
import { copyOf } from "../../base/bytes.ts";
import { AT_CORRELATION, envelopeFlags, messageIdPrefix } from "../../actors/message/index.ts";
import {
  type Actor,
  ActorFlags,
  FlagTest,
  type Handler,
  newAsk,
  PendingMessage,
  replayedHandler,
  replayHandlers,
  TURN_LEFT_OPEN,
  type Variant,
} from "../../actors/partition/index.ts";
import type { ReplaySandbox } from "./replay-sandbox.ts";
import {
  emptyOutcome,
  outcomeOfEffects,
  type StartedWait,
  type TurnOutcome,
  waitKeyOf,
} from "./turn-outcome.ts";

const ID_PREFIX = messageIdPrefix(0, 0);
const NO_BYTES = Buffer.alloc(0);

/** All inputs of a turn, apart from the actor's own state. */
export interface TurnInput {
  readonly envelope: Buffer;
  readonly seq: number;
  readonly rootSeq: number;
  readonly nowMs: number;
  readonly seed: number;
  readonly sendNo: number;
  readonly variants: readonly Variant[];
}

export interface OpenWait extends Pick<StartedWait, "id" | "rootSeq"> {
  /** Undefined for an ask. `dueMs` uses the same clock as `TurnInput.nowMs`. */
  readonly timer?: { readonly dueMs: number; readonly everyMs: number } | undefined;
}

export class ShadowActor {
  readonly actor: Actor;
  readonly waits = new Map<string, OpenWait>();
  fuel = 0;
  readonly #sandbox: ReplaySandbox;
  readonly #handlers = new Map<number, Handler>();
  /** Flag variants from the new manifest. They are used only for flags that have no variant in the logged turn. */
  readonly #declared: readonly Variant[];
  #nextSendNo = 0;

  constructor(sandbox: ReplaySandbox, actor: Actor) {
    this.#sandbox = sandbox;
    this.actor = actor;
    actor.handlers = this.#handlers;
    actor.flags = new ActorFlags();
    this.#declared = (actor.revision.manifest.variantFlags ?? []).map((rule) => ({
      flag: rule.name,
      variant: FlagTest.begin(rule).variantFor(actor.address, undefined),
    }));
  }

  /** Runs a turn. If `wait` is given, the input answers that ask or timer instead of the one in its envelope. */
  run(input: TurnInput, wait?: OpenWait): TurnOutcome {
    const { actor } = this;
    const { batch, executor } = this.#sandbox;
    const message = this.#deliver(input, wait);
    const handler = replayedHandler(this.#handlers, message);
    // Event tokens derive from the send number. The logged number gives unchanged code the same tokens, and `max` ensures that no number is used twice.
    const nextSendNo = Math.max(this.#nextSendNo, input.sendNo);
    const counter = { idPrefix: ID_PREFIX, nextSendNo, freeBytes: Infinity };
    actor.flags!.variants = [...input.variants, ...this.#declared];
    actor.guardedTurns = 1;
    batch.start(input.nowMs);
    batch.plan(actor, message, handler, input.seed, counter);
    executor.runAlone(batch);
    this.#nextSendNo = counter.nextSendNo;
    this.fuel = batch.fuel[0]!;
    const failure = batch.failures.get(0);
    if (failure !== undefined) {
      actor.dropDrafts();
      executor.rollBack(actor);
      if (handler !== undefined) this.#fail(handler);
      return emptyOutcome(failure);
    }
    const effects = batch.ring.bytes.subarray(0, batch.ringTo[0]);
    const outcome = outcomeOfEffects(effects, handler?.rootSeq ?? message.seq);
    const isOpen = batch.status[0] === TURN_LEFT_OPEN;
    replayHandlers(this.#handlers, message, isOpen, effects, 0, effects.length);
    this.#keepState();
    for (const { key, id, rootSeq, timer } of outcome.waits) {
      const due = timer && { dueMs: input.nowMs + timer.delayMs, everyMs: timer.everyMs };
      this.wait(key, { id, rootSeq, timer: due });
    }
    for (const key of outcome.cancels) this.#forget(key);
    if (outcome.failure !== undefined) {
      const reason = executor.mapTrace(actor.revision, outcome.failure.reason);
      outcome.failure = { ...outcome.failure, reason };
    }
    return outcome;
  }

  wait(key: string, wait: OpenWait): void {
    const { actor } = this;
    const { id, rootSeq, timer } = wait;
    this.waits.set(key, wait);
    // Adds a placeholder timer or ask to the actor. Host calls only count these, to enforce the agent's limits.
    if (timer !== undefined)
      actor.timers.set(id, { id, actor, rootSeq, ...timer, payload: NO_BYTES });
    else actor.asks.set(Number(id), newAsk(Number(id), actor, rootSeq, Infinity));
  }

  end(): void {
    this.#sandbox.executor.drop(this.actor);
  }

  #deliver({ envelope, seq, rootSeq, nowMs }: TurnInput, wait?: OpenWait): PendingMessage {
    const bytes = Buffer.from(envelope);
    if (wait !== undefined) {
      bytes.writeBigUInt64LE(wait.id, AT_CORRELATION);
      const key = waitKeyOf(bytes)!;
      const everyMs = wait.timer?.everyMs ?? 0;
      if (everyMs === 0) this.#forget(key);
      else if (this.waits.has(key))
        this.wait(key, { ...wait, timer: { dueMs: nowMs + everyMs, everyMs } });
    }
    const flags = envelopeFlags(bytes, 0);
    return new PendingMessage(seq, flags, bytes, 0, bytes.length, -1, wait?.rootSeq ?? rootSeq);
  }

  #forget(key: string): void {
    const wait = this.waits.get(key);
    if (wait === undefined) return;
    this.waits.delete(key);
    if (wait.timer === undefined) this.actor.asks.delete(Number(wait.id));
    else this.actor.timers.delete(wait.id);
  }

  #fail({ rootSeq }: Handler): void {
    this.#handlers.delete(rootSeq);
    for (const [key, wait] of this.waits) if (wait.rootSeq === rootSeq) this.#forget(key);
  }

  #keepState(): void {
    const { actor } = this;
    for (const [key, value] of actor.stateDraft ?? []) {
      if (value === null) actor.state.delete(key);
      else actor.state.set(key, copyOf(value, 0, value.length));
    }
    actor.stateBytes += actor.stateDraftBytes;
    actor.dropDrafts();
  }
}
