/**
 * Moves the turns of agents that compute for a long time to another thread. A turn can't be paused, so on the worker's own thread, other agents
 * would have to wait until it ends.
 *
 * FairShares decides which agents these are, and lets a worker run one long and one medium turn at a time, besides those that overrun.
 * 1. The actor's memory and state do not change while its turn runs. They change when the result is planned in a batch,
 *    where it is treated like a turn that ran in this batch.
 * 2. If the actor has changed meanwhile, for example because its agent was deployed, the result is dropped and the
 *    message is handled again.
 */
import { type Actor, type ActorPhase, IDLE, type LiveMemory, READY } from "../state/actor.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import { chargeFuel } from "../state/quota-use.ts";
import { HostFailure, orHostFailure } from "./host-failures.ts";
import type { EndedLongTurn, LongTurn, SendCounter, TurnBatch } from "./turn-batch.ts";
import type { TurnHost } from "./turn-host.ts";
import type { AgentFlags } from "../state/flags/agent-flags.ts";

/** A turn with a message of this size takes some milliseconds. */
const MOVED_BYTES_MIN = 1024 * 1024;
const GUEST_COPIES = 3;

/** An actor's state when its turn ran. A result that is applied later is valid only if this state has not changed. */
export interface ActorBefore extends Pick<LongTurn, "actor" | "message" | "revision"> {
  /** The actor's phase until then. */
  readonly phase: ActorPhase;
  readonly live: LiveMemory | undefined;
  readonly openHandlers: number;
  readonly flags: AgentFlags | undefined;
}

type Ended = EndedLongTurn & ActorBefore;

export class LongTurns {
  private readonly host: TurnHost;
  /** Turns that have ended and whose results are not applied yet. */
  private readonly ended = new Map<Actor, Ended>();

  constructor(host: TurnHost) {
    this.host = host;
  }

  get hasEnded(): boolean {
    return this.ended.size > 0;
  }

  /** Starts the actor's next turn on the other thread. Returns false if the turn must run in a batch. */
  tryStart(actor: Actor, message: PendingMessage): boolean {
    const { state, clock, ports } = this.host;
    const { shares, executor, random } = ports;
    const account = shares.accountOf(actor.agent.name);
    const isMoved =
      shares.movesTurn(account, actor.handlers.has(message.rootSeq)) ||
      (isWorthMoving(actor, message) && shares.hasThread(account));
    if (!isMoved) return false;
    const { revision } = actor;
    const turn: LongTurn = {
      actor,
      message,
      revision,
      nowMs: clock.nowMs(),
      seed: random.nextUint32(),
      idPrefix: state.idPrefix,
      sendNo: state.nextSendNo,
    };
    const isStarted = orHostFailure(() =>
      executor.runLong(turn, (result) => {
        charge(result.tookMs);
        chargeFuel(actor.agent, result.fuel);
        this.ended.set(actor, { ...turn, ...before, result });
      }),
    );
    if (isStarted instanceof HostFailure) {
      this.host.turns.hostFailures.postpone(actor, isStarted.reason);
      return true;
    }
    if (!isStarted) return false;
    // A new actor gets its memory when the turn starts.
    const before = actorBefore(actor, message);
    const charge = shares.beginLong(account);
    actor.phase = before.phase;
    // Reserves numbers for the messages that the turn may send. Each message takes more than one byte of effects, so `effectsBytesMax` numbers are enough.
    state.nextSendNo += revision.manifest.limits.effectsBytesMax;
    return true;
  }

  /** Adds the turns that have ended to the batch. Returns the actors whose results were dropped. */
  plan(batch: TurnBatch, counter: SendCounter): readonly Actor[] {
    const dropped: Actor[] = [];
    for (const [actor, turn] of this.ended) {
      if (batch.isFull) break;
      const { hostFailure } = turn.result;
      if (hostFailure === undefined && isAsBefore(turn)) {
        const handler = actor.handlers.get(turn.message.rootSeq);
        batch.plan(actor, turn.message, handler, turn.seed, counter, turn);
        continue;
      }
      this.ended.delete(actor);
      if (actor.phase !== turn.phase) continue;
      actor.phase = IDLE;
      if (hostFailure === undefined) dropped.push(actor);
      else this.host.turns.hostFailures.postpone(actor, hostFailure);
    }
    return dropped;
  }

  /** Called when the result of the actor's turn is about to be applied. */
  applied(actor: Actor): void {
    this.ended.delete(actor);
    actor.phase = READY;
  }
}

/** Whether the message alone makes its turn slow: the guest copies it several times, which costs more than moving the actor. */
function isWorthMoving({ live }: Actor, { length }: PendingMessage): boolean {
  return length >= MOVED_BYTES_MIN && length * GUEST_COPIES >= (live?.copiedBytes ?? 0);
}

export function actorBefore(actor: Actor, message: PendingMessage): ActorBefore {
  const { revision, live, handlers, agent } = actor;
  const phase: ActorPhase = { kind: "running" };
  return { actor, message, revision, phase, live, openHandlers: handlers.size, flags: agent.flags };
}

export function isAsBefore(before: ActorBefore): boolean {
  const { actor, message, revision, phase, live, openHandlers, flags } = before;
  return (
    actor.phase === phase &&
    actor.live === live &&
    actor.revision === revision &&
    actor.agent.flags === flags &&
    actor.handlers.size === openHandlers &&
    actor.agent.suspended === undefined &&
    actor.next() === message
  );
}
