/**
 * Holds the result of a turn back while its large contents are logged in parts (see ../mail/part-writer.ts). These are the contents that it sends,
 * and its own message if the log has lost that.
 *
 * Owns the held turns. As with a long turn, the partition's state does not include the turn meanwhile, and other actors go on.
 * 1. The actor's live memory includes the turn, so the actor gets no snapshot and no other turn.
 * 2. If the actor changes meanwhile, the result and that memory are dropped, and the message is handled again.
 */
import { uint32At } from "../../../base/bytes.ts";
import { TURN_OVERHEAD_BYTES } from "../../../storage/frame-codec.ts";
import { contentBytesOf, sparedBytes } from "../../message/content-parts.ts";
import { effectOffsets, sentMessageAt } from "../../message/effects.ts";
import { FLAG_CLIENT } from "../../message/envelope-codes.ts";
import { envelopeFlags, receiverOf } from "../../message/envelope.ts";
import { servedByNode } from "../../message/served-by-node.ts";
import { assembledHere, type LargeMessage } from "../mail/part-writer.ts";
import { type Actor, IDLE } from "../state/actor.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import { type ActorBefore, actorBefore, isAsBefore } from "./long-turns.ts";
import type { TurnHost } from "./turn-host.ts";

export interface HeldTurnsPorts {
  /** Logs a message that was not logged in parts again, if its frame may be trimmed. */
  keepInLog(message: PendingMessage): void;
}

interface Held extends ActorBefore {
  /** Writes the turn's entry. The open frame has space for it. */
  readonly write: (effects: Buffer) => void;
}

/** A message that a turn sends, and the range of its effect. */
interface Sent extends LargeMessage {
  readonly at: number;
  readonly envelopeAt: number;
}

export class HeldTurns {
  readonly #host: TurnHost;
  readonly #ports: HeldTurnsPorts;
  readonly #held = new Map<Actor, Held>();

  constructor(host: TurnHost, ports: HeldTurnsPorts) {
    this.#host = host;
    this.#ports = ports;
  }

  /** Called for a turn that has just run. `effects` must not change afterwards. */
  hold(actor: Actor, message: PendingMessage, effects: Buffer, write: Held["write"]): void {
    const held: Held = { ...actorBefore(actor, message), write };
    actor.phase = held.phase;
    actor.unwritten++;
    this.#held.set(actor, held);
    const large = this.#largest(actor, effects);
    this.#upload(held, large, [], (stubs) => {
      const logged = withStubs(effects, large, stubs);
      const isRoutedAsBefore = (): boolean =>
        large.every((each) => this.#routeOf(actor, each.envelope).receiver === each.receiver);
      this.#keepMessage(held, stubs, () => this.#write(held, logged, stubs, isRoutedAsBefore));
    });
  }

  /** Drops the actor's held turn, if it has one. Called before the actor runs anything else. */
  drop(actor: Actor): void {
    const held = this.#held.size === 0 ? undefined : this.#held.get(actor);
    if (held === undefined) return;
    const { ports, crashSuspects, turns } = this.#host;
    this.#held.delete(actor);
    actor.unwritten--;
    if (actor.live === held.live) ports.executor.drop(actor);
    if (actor.phase === held.phase) actor.phase = IDLE;
    crashSuspects.postponed(actor);
    turns.wake(actor);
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
      chosen.push({ ...this.#routeOf(actor, envelope), at, envelopeAt });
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
    held: Held,
    messages: readonly LargeMessage[],
    earlier: readonly Buffer[],
    then: (stubs: Buffer[]) => void,
  ): void {
    if (messages.length === 0) return then([]);
    this.#host.mail.parts.upload({
      messages,
      isWanted: () => this.#isCurrent(held),
      done: (stubs) => (stubs === undefined ? this.#abandon(held, earlier) : then(stubs)),
    });
  }

  /** Logs the turn's own message again if a replay could not read it. No checkpoint comes between that and the entry that `then` queues. */
  #keepMessage(held: Held, earlier: readonly Buffer[], then: () => void): void {
    const { state, frames, mail } = this.#host;
    const { message } = held;
    if (!message.isAssembled) this.#ports.keepInLog(message);
    if (!message.isAssembled || !message.isBelow(state.logFloor)) return then();
    this.#upload(held, [assembledHere(message.bytes)], earlier, ([stub]) => {
      frames.whenSpace(TURN_OVERHEAD_BYTES + stub!.length, () => {
        if (message.consumed) return mail.parts.abort([stub!]);
        const at = frames.writer.moved(message.seq, stub!, 0, stub!.length);
        state.moved(message, stub!, 0, frames.position(at));
      });
      then();
    });
  }

  #write(held: Held, effects: Buffer, stubs: readonly Buffer[], isRouted: () => boolean): void {
    const { frames, waker } = this.#host;
    const { actor } = held;
    const write = (): void => {
      if (!this.#isCurrent(held) || !isRouted()) return this.#abandon(held, stubs);
      this.#held.delete(actor);
      actor.unwritten--;
      actor.phase = IDLE;
      held.write(effects);
    };
    const isReady = (): boolean => waker.knowsReceivers(effects, 0, effects.length);
    frames.whenSpace(TURN_OVERHEAD_BYTES + effects.length, write, isReady);
  }

  #isCurrent(held: Held): boolean {
    return this.#held.get(held.actor) === held && isAsBefore(held);
  }

  #abandon(held: Held, stubs: readonly Buffer[]): void {
    this.#host.mail.parts.abort(stubs);
    if (this.#held.get(held.actor) === held) this.drop(held.actor);
  }
}

/** Returns the effects with a stub in place of each of the messages. */
function withStubs(effects: Buffer, messages: readonly Sent[], stubs: readonly Buffer[]): Buffer {
  const pieces: Buffer[] = [];
  let rest = 0;
  for (const [i, { at, envelopeAt }] of messages.entries()) {
    // Effects are padded with zeros to a multiple of 4 bytes.
    const effect = Buffer.alloc((envelopeAt - at + stubs[i]!.length + 3) & ~3);
    stubs[i]!.copy(effect, effects.copy(effect, 0, at, envelopeAt));
    effect.writeUInt32LE(effect.length, 0);
    pieces.push(effects.subarray(rest, at), effect);
    rest = at + uint32At(effects, at);
  }
  return Buffer.concat([...pieces, effects.subarray(rest)]);
}
