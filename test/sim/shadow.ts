/**
 * The state that a partition would have after a recovery. It is updated with each durable frame. The live state is
 * compared with this state, and the limits are checked on this state.
 */
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import { type Control, decodeControl } from "../../src/actors/partition/control.ts";
import { PartitionRecovery } from "../../src/actors/partition/checkpoint/recovery.ts";
import { erasedKeyOf } from "../../src/actors/partition/state/client-message.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";
import type { PendingMessage } from "../../src/actors/partition/state/pending-message.ts";
import { mustRestore } from "../../src/actors/partition/state/pending-restore.ts";
import { FLAG_FAILURE, FLAG_REPLY, FLAG_TIMER } from "../../src/actors/message/envelope-codes.ts";
import { envelopeFlags, envelopeParts } from "../../src/actors/message/envelope.ts";
import { promise } from "./failure.ts";
import { tokenOf } from "./plan.ts";
import { clientIds } from "./state-dump.ts";
import type { Swarm } from "./swarm.ts";

export interface DeadLettered {
  readonly code: string;
  readonly crashMarkers: number;
}

export class Shadow {
  readonly state: PartitionState;
  frames = 0;
  /** All messages that ever became dead letters, by token. */
  readonly deadLettered = new Map<string, DeadLettered>();
  /** Tokens of the messages that were in the mailbox of an actor when it was removed. */
  readonly removed = new Set<string>();
  /** Tokens of the messages that were cancelled while they waited. */
  readonly withdrawn = new Set<string>();
  /** Erased keys of the ids whose window has ended. Live processing dates a deletion before its frame, and may renew them. */
  readonly lapsed = new Set<string>();
  /** Ids up to this time had outlived an earlier window. A recovery may have kept them, and a longer window renews them. */
  lapsedUpToMs = -Infinity;
  private readonly recovery: PartitionRecovery;
  /** A retry is not refused for `timersMax`, and its turn may set a timer in its place. */
  private readonly retriedTimers = new Map<string, number>();

  constructor(
    id: number,
    swarm: Swarm,
    incarnation: number,
    revision: (id: number) => AgentRevision,
  ) {
    const { partitions, limits } = swarm;
    this.recovery = new PartitionRecovery({ id, partitions, incarnation }, revision);
    this.recovery.onDivergence = (reason) => promise(false, () => reason);
    const { state } = this.recovery;
    this.state = state;
    const deadLetter = state.deadLetter.bind(state);
    state.deadLetter = (message, ...rest) => {
      const { bytes, offset, crashMarkers } = message;
      this.deadLettered.set(tokenOf(bytes, offset), { code: rest[2], crashMarkers });
      deadLetter(message, ...rest);
    };
    const withdraw = state.withdraw.bind(state);
    state.withdraw = (actor, seq) => {
      const message = withdraw(actor, seq);
      this.withdrawn.add(tokenOf(message.bytes, message.offset));
      return message;
    };
    const deliver = state.deliver.bind(state);
    state.deliver = (bytes, offset, length, log, isRetried, overQuota) => {
      if (isRetried && (envelopeFlags(bytes, offset) & FLAG_TIMER) !== 0) {
        const { receiver, extensions } = envelopeParts(bytes, offset);
        const address = bytes.toString("latin1", receiver, extensions);
        this.retriedTimers.set(address, (this.retriedTimers.get(address) ?? 0) + 1);
      }
      return deliver(bytes, offset, length, log, isRetried, overQuota);
    };
    const turnDone = state.turnDone.bind(state);
    state.turnDone = (actor, message, nowMs) => {
      promise(
        actor.inbox.first !== message || !mustRestore(actor),
        () => `${actor.address} began a message while its restore was due`,
      );
      turnDone(actor, message, nowMs);
    };
    const setSettings = state.setSettings.bind(state);
    state.setSettings = (settings) => {
      const { elapsedMs, pausedMs } = state.time;
      const upToMs = elapsedMs - pausedMs - (state.settings?.dedupWindowMs ?? Infinity);
      this.lapsedUpToMs = Math.max(this.lapsedUpToMs, upToMs);
      setSettings(settings);
    };
    const control = this.recovery.control.bind(this.recovery);
    this.recovery.control = (json) => {
      checkEnd(state, decodeControl(json));
      control(json);
    };
    if (!swarm.hasDeletions) return;
    const expire = state.clients.expire.bind(state.clients);
    state.clients.expire = (nowMs) => {
      for (const { key, keptFromMs } of clientIds(state))
        if (keptFromMs + limits.dedupWindowMs <= nowMs) this.lapsed.add(erasedKeyOf(key));
      expire(nowMs);
    };
    const removeActor = state.removeActor.bind(state);
    state.removeActor = (actor) => {
      const left = removeActor(actor);
      for (const { bytes, offset } of left.filter(isLetter))
        this.removed.add(tokenOf(bytes, offset));
      return left;
    };
  }

  apply(sequence: number, frame: Buffer): void {
    this.recovery.apply(sequence, frame);
    this.frames = sequence;
    this.checkBounds();
  }

  private checkBounds(): void {
    const { state } = this;
    for (const actor of state.actors) {
      const { manifest } = actor.agent.revision;
      const letters = [...actor.inbox].filter(isLetter);
      const bytes = letters.reduce((sum, { length }) => sum + length, 0);
      promise(
        bytes <= manifest.limits.mailboxBytesMax,
        () => `${actor.address} holds ${bytes} bytes of messages`,
      );
      promise(
        actor.stateBytes <= manifest.limits.stateBytesMax,
        () => `${actor.address} has ${actor.stateBytes} bytes of state`,
      );
      const timersMax = manifest.limits.timersMax + (this.retriedTimers.get(actor.address) ?? 0);
      promise(actor.timers.size <= timersMax, () => `${actor.address}: timers`);
      promise(actor.asks.size <= manifest.limits.asksPendingMax, () => `${actor.address}: asks`);
      const { next } = { next: actor.next() };
      promise(
        next === undefined || next.attempts <= manifest.attemptsMax,
        () => `${actor.address}: ${next?.attempts ?? 0} attempts`,
      );
    }
  }
}

function isLetter({ flags }: PendingMessage): boolean {
  return (flags & (FLAG_REPLY | FLAG_FAILURE | FLAG_TIMER)) === 0;
}

/** The shadow has all actors in memory, so it can check the decisions that the owner has made from its index. */
function checkEnd(state: PartitionState, control: Control): void {
  if (control.kind !== "expire" && control.kind !== "destroy") return;
  const actor = state.actorByAddress(control.actor);
  if (actor === undefined || actor.agent.isEphemeral) return;
  const { address, handlers, pendingMessages, timers, asks, isEnding } = actor;
  const others =
    control.kind === "expire" ? pendingMessages + timers.size + asks.size : Number(!isEnding);
  promise(handlers.size + others === 0, () => `${address} has ended with work`);
}
