/**
 * Defers the result of a turn while its large contents are logged in parts (see ../mail/part-writer.ts). These are the contents that it sends,
 * and its own message if the log has lost that.
 *
 * Owns the deferred turns. As with a long turn, the partition's state does not include the turn meanwhile, and other actors go on.
 * 1. The actor's live memory includes the turn, so the actor gets no snapshot and no other turn.
 * 2. If the actor changes meanwhile or the log is full, the result and that memory are dropped, and the message is handled again.
 */
import { uint32At } from "../../../base/bytes.ts";
import { TURN_OVERHEAD_BYTES } from "../../../storage/frame-codec.ts";
import { LOG_WARN } from "../../contract/watch.ts";
import { contentBytesOf, partsOf, sparedBytes } from "../../message/content-parts.ts";
import {
  effectOffsets,
  replaceEffects,
  sentMessageAt,
  withEnvelope,
} from "../../message/effects.ts";
import { FLAG_CLIENT } from "../../message/envelope-codes.ts";
import { envelopeFlags, receiverOf } from "../../message/envelope.ts";
import { servedByNode } from "../../message/served-by-node.ts";
import { assembledHere, type LargeMessage } from "../mail/part-writer.ts";
import { type Actor, IDLE } from "../state/actor.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import { sequenceOf } from "../state/turn-index.ts";
import type { Account } from "./fair-shares.ts";
import { type ActorBefore, actorBefore, isAsBefore } from "./long-turns.ts";
import type { TurnHost } from "./turn-host.ts";

const LOG_IS_FULL =
  "the turn runs again later, because the log has no space for its large contents: raise storage.sizeBytesMax";
const FIRST_RETRY_MS = 1000;
const RETRY_MS_MAX = 60_000;

export interface DeferredTurnsPorts {
  /** Logs a message that was not logged in parts again, if its frame may be trimmed. */
  keepInLog(message: PendingMessage): void;
}

interface Deferred extends ActorBefore {
  readonly account: Account;
  readonly bytes: number;
  /** Writes the turn's entry. The open frame has space for it. */
  readonly write: (effects: Buffer) => void;
}

/** Kept from a dropped turn of an actor until one is written. */
interface Retry {
  /** Upper bound of the next delay. */
  delayMsMax: number;
  mustWait: boolean;
}

/** A message that a turn sends, and the offset of its effect. */
interface Sent extends LargeMessage {
  readonly at: number;
}

export class DeferredTurns {
  readonly #host: TurnHost;
  readonly #ports: DeferredTurnsPorts;
  readonly #turns = new Map<Actor, Deferred>();
  readonly #retries = new WeakMap<Actor, Retry>();

  constructor(host: TurnHost, ports: DeferredTurnsPorts) {
    this.#host = host;
    this.#ports = ports;
  }

  /** Called for a turn that has just run. `effects` must not change afterwards. */
  defer(actor: Actor, message: PendingMessage, effects: Buffer, write: Deferred["write"]): void {
    const account = this.#host.ports.shares.accountOf(actor.agent.name);
    const deferred = { ...actorBefore(actor, message), write, account, bytes: effects.length };
    account.deferredBytes += deferred.bytes;
    actor.phase = deferred.phase;
    actor.unwritten++;
    this.#turns.set(actor, deferred);
    const large = this.#largest(actor, effects);
    this.#upload(deferred, large, [], (stubs) => {
      const logged = replaceEffects(
        effects,
        large.map(({ at }, i) => [at, withEnvelope(effects, at, stubs[i]!)]),
      );
      const { state } = this.#host;
      const isUsable = (sent: Sent, i: number): boolean =>
        this.#routeOf(actor, sent.envelope).receiver === sent.receiver &&
        (sent.isRouted || sequenceOf(partsOf(stubs[i]!, 0)[0]!.position) >= state.logFloor);
      const mayWrite = (): boolean => large.every(isUsable) && !message.isBelow(state.logFloor);
      this.#keepMessage(deferred, stubs, () => this.#write(deferred, logged, stubs, mayWrite));
    });
  }

  /** Drops the actor's deferred turn, if it has one. Called before the actor runs anything else. */
  drop(actor: Actor): void {
    const deferred = this.#turns.size === 0 ? undefined : this.#turns.get(actor);
    if (deferred === undefined) return;
    const { ports, crashSuspects, turns } = this.#host;
    this.#remove(deferred);
    this.#retries.getOrInsert(actor, { delayMsMax: FIRST_RETRY_MS, mustWait: false });
    if (actor.live === deferred.live) ports.executor.drop(actor);
    if (actor.phase === deferred.phase) actor.phase = IDLE;
    crashSuspects.postponed(actor);
    turns.wake(actor);
  }

  /** Called when the log is full. The log can be trimmed only after a snapshot of each actor, which needs its memory without the turn. */
  dropForFullLog(): void {
    const { state, turns, ports } = this.#host;
    for (const actor of [...this.#turns.keys()]) {
      ports.logError(actor.address, LOG_IS_FULL, LOG_WARN);
      this.drop(actor);
      this.#retries.get(actor)!.mustWait = true;
    }
    for (const actor of state.actors) {
      const lacksMemory = actor.phase.kind === "ready" && actor.live === undefined;
      if (lacksMemory && actor.hasMemory && this.#retries.has(actor)) turns.requestReplay(actor);
    }
  }

  /** Returns the end of a delay, once for each turn that a full log has dropped. It is random, so that the same turns don't fill the log again. */
  waitsUntil(actor: Actor): number | undefined {
    const retry = this.#retries.get(actor);
    if (retry?.mustWait !== true) return undefined;
    const { clock, ports } = this.#host;
    const delayMs = ports.random.nextUint32() % retry.delayMsMax;
    retry.delayMsMax = Math.min(2 * retry.delayMsMax, RETRY_MS_MAX);
    retry.mustWait = false;
    return clock.servedMs() + delayMs;
  }

  /** Called when the partition is closed. */
  close(): void {
    for (const deferred of this.#turns.values()) this.#remove(deferred);
  }

  #remove({ actor, account, bytes }: Deferred): void {
    this.#turns.delete(actor);
    actor.unwritten--;
    account.deferredBytes -= bytes;
  }

  /** Returns the largest messages of the turn, until the rest fits into a frame. They are in the order of the effects. */
  #largest(actor: Actor, effects: Buffer): Sent[] {
    const all = [...effectOffsets(effects)].flatMap((at) => {
      const envelopeAt = sentMessageAt(effects, at);
      if (envelopeAt === undefined) return [];
      return { at, envelopeAt, spared: sparedBytes(contentBytesOf(effects, envelopeAt)) };
    });
    const chosen: Sent[] = [];
    let excess = effects.length - actor.revision.manifest.limits.effectsBytesMax;
    for (const { at, envelopeAt, spared } of all.sort((a, b) => b.spared - a.spared)) {
      if (excess <= 0 || spared === 0) break;
      excess -= spared;
      const envelope = effects.subarray(envelopeAt, envelopeAt + uint32At(effects, envelopeAt));
      chosen.push({ ...this.#routeOf(actor, envelope), at });
    }
    return chosen.sort((a, b) => a.at - b.at);
  }

  #routeOf({ address }: Actor, envelope: Buffer): LargeMessage {
    const own = assembledHere(envelope, address);
    if ((envelopeFlags(envelope, 0) & FLAG_CLIENT) !== 0) return { ...own, isRouted: false };
    const leavesWhole =
      servedByNode(envelope, 0) !== undefined || this.#host.ports.isForEphemeral(envelope, 0);
    return leavesWhole ? own : { ...own, receiver: receiverOf(envelope) };
  }

  /** Logs the parts of `messages`. `earlier` has the turn's other stubs, which are aborted with these. */
  #upload(
    deferred: Deferred,
    messages: readonly LargeMessage[],
    earlier: readonly Buffer[],
    then: (stubs: Buffer[]) => void,
  ): void {
    if (messages.length === 0) {
      then([]);
      return;
    }
    this.#host.mail.parts.upload({
      messages,
      isWanted: () => this.#isCurrent(deferred),
      done: (stubs) => (stubs === undefined ? this.#abandon(deferred, earlier) : then(stubs)),
    });
  }

  /** Logs the turn's own message again if a replay could not read it. No checkpoint comes between that and the entry that `then` queues. */
  #keepMessage(deferred: Deferred, earlier: readonly Buffer[], then: () => void): void {
    const { state, frames, mail } = this.#host;
    const { message } = deferred;
    if (!message.isAssembled) this.#ports.keepInLog(message);
    if (!message.isAssembled || !message.isBelow(state.logFloor)) {
      then();
      return;
    }
    this.#upload(deferred, [assembledHere(message.bytes)], earlier, ([stub]) => {
      frames.whenSpace(TURN_OVERHEAD_BYTES + stub!.length, () => {
        if (message.consumed) {
          mail.parts.abort([stub!]);
          return;
        }
        const at = frames.writer.moved(message.seq, stub!, 0, stub!.length);
        state.moved(message, stub!, 0, frames.position(at));
      });
      then();
    });
  }

  /** `mayWrite` is false if a receiver has changed its durability, or if a full log has lost parts. */
  #write(
    deferred: Deferred,
    effects: Buffer,
    stubs: readonly Buffer[],
    mayWrite: () => boolean,
  ): void {
    const { frames, waker } = this.#host;
    const { actor } = deferred;
    const write = (): void => {
      if (!this.#isCurrent(deferred) || !mayWrite()) {
        this.#abandon(deferred, stubs);
        return;
      }
      this.#remove(deferred);
      this.#retries.delete(actor);
      actor.phase = IDLE;
      deferred.write(effects);
    };
    const isReady = (): boolean => waker.knowsReceivers(effects, 0, effects.length);
    frames.whenSpace(TURN_OVERHEAD_BYTES + effects.length, write, isReady);
  }

  #isCurrent(deferred: Deferred): boolean {
    return this.#turns.get(deferred.actor) === deferred && isAsBefore(deferred);
  }

  #abandon(deferred: Deferred, stubs: readonly Buffer[]): void {
    this.#host.mail.parts.abort(stubs);
    if (this.#turns.get(deferred.actor) === deferred) this.drop(deferred.actor);
  }
}
