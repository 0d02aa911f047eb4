/**
 * Undoes and postpones a turn that sends to an agent whose mailboxes are nearly full. Its messages would become dead letters,
 * and a flood of those would evict each other. back-pressure.ts does not prevent that if many actors send one message each.
 *
 * 1. A held turn has no entry in the log, and counts as no attempt. Its message stays first in the mailbox.
 * 2. A turn is not held if the receiver may be waiting for it, so there is no deadlock.
 */
import { uint32At } from "../../../base/bytes.ts";
import { LOG_WARN } from "../../contract/watch.ts";
import { agentOf } from "../../message/address.ts";
import {
  EFFECT_ASK,
  EFFECT_ASK_HEADER_BYTES,
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_SEND,
  EFFECT_SEND_HEADER_BYTES,
} from "../../message/effects.ts";
import { FLAG_CANCEL, FLAG_CLIENT } from "../../message/envelope-codes.ts";
import { envelopeParts } from "../../message/envelope.ts";
import type { MailCredit } from "../quota-reports.ts";
import type { Actor } from "../state/actor.ts";
import { isAwaited, type PendingMessage } from "../state/pending-message.ts";
import { TURN_FAILED, type TurnBatch } from "./turn-batch.ts";
import type { TurnHost } from "./turn-host.ts";

/** Interval at which a held actor checks the credit. The receiver has far more than this to do meanwhile. */
const LOOK_MS = 500;

interface Hold extends Pick<MailCredit, "agent" | "partition"> {
  readonly message: PendingMessage;
}

export class HeldTurns {
  readonly #host: TurnHost;
  /** Actors of which only one turn is planned. */
  readonly #watched = new Set<Actor>();
  readonly #holds = new WeakMap<Actor, Hold>();

  constructor(host: TurnHost) {
    this.#host = host;
  }

  /** Called before an actor's turns are planned. Returns true if only one may be planned, because it may be undone. */
  watch(actor: Actor): boolean {
    const isWatched = this.#host.ports.credits.size > 0 && this.#mayNeedCredit(actor);
    if (isWatched) this.#watched.add(actor);
    else if (this.#watched.size > 0) this.#watched.delete(actor);
    return isWatched;
  }

  /** Returns the time at which to check a held actor again, or undefined if it may run its next message. */
  waitsUntil(actor: Actor, next: PendingMessage | undefined): number | undefined {
    if (this.#host.ports.credits.size === 0) return undefined;
    const hold = this.#holds.get(actor);
    if (hold === undefined || hold.message !== next) return undefined;
    const credit = this.#creditOf(hold.agent, hold.partition);
    const mustWait = credit !== undefined && this.#mustWait(actor, credit);
    return mustWait ? this.#host.clock.servedMs() + LOOK_MS : undefined;
  }

  /** Called for a turn with a result, before that is applied. Takes its credit, or removes its effects and returns true. */
  holds(batch: TurnBatch, i: number): boolean {
    const [actor, message] = [batch.actors[i]!, batch.messages[i]!];
    if (this.#watched.size === 0 || !this.#watched.delete(actor)) return false;
    if (batch.status[i] === TURN_FAILED || (message.flags & FLAG_CANCEL) !== 0) return false;
    const sends = this.#rationedSends(batch.ring.bytes, batch.ringFrom[i]!, batch.ringTo[i]!);
    const [lacking] = sends.find(([credit]) => this.#mustWait(actor, credit)) ?? [];
    if (lacking === undefined) {
      for (const [credit, bytes] of sends) credit.bytes -= bytes;
      this.#holds.delete(actor);
      return false;
    }
    const { agent, partition } = lacking;
    const reason = `waits until ${agent} has handled more of its messages (limits.mailboxBytesMax)`;
    if (this.#holds.get(actor)?.message !== message)
      this.#host.ports.logError(actor.address, reason, LOG_WARN);
    this.#holds.set(actor, { agent, partition, message });
    batch.fail(i, { code: "QUOTA_EXHAUSTED", reason });
    return true;
  }

  #mayNeedCredit(actor: Actor): boolean {
    const { sent, isEphemeral, metrics } = actor.agent;
    // An ephemeral actor would lose its memory with the turn.
    if (isEphemeral) return false;
    // The receivers of an agent are unknown until it has had a turn on this node.
    if (metrics === undefined || this.#holds.has(actor)) return true;
    return sent.receivers.some(({ agent }) => this.#host.ports.credits.has(agent));
  }

  #creditOf(agent: string, partition: number): MailCredit | undefined {
    return this.#host.ports.credits.get(agent)?.find((each) => each.partition === partition);
  }

  #rationedSends(effects: Buffer, from: number, to: number): [MailCredit, number][] {
    const sends: [MailCredit, number][] = [];
    for (let at = from; at < to; at += uint32At(effects, at)) {
      const kind = effects[at + EFFECT_AT_KIND];
      if (kind !== EFFECT_SEND && kind !== EFFECT_ASK) continue;
      const envelope =
        at + (kind === EFFECT_ASK ? EFFECT_ASK_HEADER_BYTES : EFFECT_SEND_HEADER_BYTES);
      const { receiver, extensions } = envelopeParts(effects, envelope);
      const agent = agentOf(effects.toString("latin1", receiver, extensions));
      const partition = this.#host.state.destinationOf(uint32At(effects, at + EFFECT_AT_NUMBER));
      const credit = this.#creditOf(agent, partition);
      if (credit !== undefined) sends.push([credit, uint32At(effects, envelope)]);
    }
    return sends;
  }

  #mustWait(actor: Actor, { agent, bytes, reaches }: MailCredit): boolean {
    const { name } = actor.agent;
    if (bytes > 0 || agent === name) return false;
    // Reports lack the asks from before a checkpoint, so the asks themselves are read too.
    if (askersOf(actor).some((asker) => reaches.includes(asker))) return false;
    // If the receiver sends to this agent, directly or not, it may be held too.
    const own = this.#host.ports.credits.get(name) ?? [];
    return !reaches.includes(name) || own.every((credit) => credit.bytes > 0);
  }
}

/** Yields the agents whose asks wait for the actor. */
function* askersOf({ handlers, inbox }: Actor): Generator<string> {
  const isOfAgent = (flags: number): boolean => isAwaited(flags) && (flags & FLAG_CLIENT) === 0;
  const senderOf = (bytes: Buffer, offset: number): string => {
    const { sender, receiver } = envelopeParts(bytes, offset);
    return agentOf(bytes.toString("latin1", sender, receiver));
  };
  for (const { root, replied } of handlers.values())
    if (!replied && isOfAgent(root.flags)) yield senderOf(root.envelope, 0);
  for (const { flags, bytes, offset } of inbox) if (isOfAgent(flags)) yield senderOf(bytes, offset);
}
