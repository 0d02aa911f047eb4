/**
 * Tells stuck receivers from slow ones. All receivers share the NATS streams of sends and topics, so the messages of a stuck one
 * become dead letters when they fill a stream. A slow one only makes the publishers wait.
 *
 * Only turns show progress. A waiting message proves nothing: other senders may take all space that becomes free.
 */
import { sum } from "../../../base/collections/long-lists.ts";
import type { Stall, StallLimits } from "../../contract/kernel.ts";
import { agentOf } from "../../message/address.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { unavailabilityOf } from "../state/availability.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { sendRefusal } from "../state/quota-use.ts";

/** A value that changes with each progress, and the time for which it has not changed. */
interface Progress {
  readonly value: number | "stopped";
  readonly waitedMs: number;
  readonly seenMs: number;
}

/** Longer gaps between two checks don't count, because the storage was unreachable or full. */
const GAP_MS_MAX = 5000;

export class Stalls {
  readonly #processor: PartitionProcessor;
  readonly #progress = new WeakMap<Actor | AgentShare, Progress>();

  constructor(processor: PartitionProcessor) {
    this.#processor = processor;
  }

  /** Called every second while a message waits for the receiver. Returns undefined if it has made progress within `stoppedMs`. */
  check(receiver: string, { stoppedMs, hungMs }: StallLimits): Stall | undefined {
    const { state } = this.#processor;
    const [share, actor] = [state.agents.get(agentOf(receiver)), state.actorByAddress(receiver)];
    if (share === undefined) return undefined;
    if (unavailabilityOf(share, actor) !== undefined) {
      const stopped = share.suspended === undefined ? actor! : share;
      return this.#waitedMs(stopped, "stopped") >= stoppedMs ? "stopped" : undefined;
    }
    const progress = progressOf(state, share, actor);
    if (progress === undefined) return undefined;
    const waitedMs = this.#waitedMs(progress[0], progress[1]);
    if (waitedMs >= hungMs) return "hung";
    return waitedMs >= stoppedMs ? "busy" : undefined;
  }

  #waitedMs(holder: Actor | AgentShare, value: Progress["value"]): number {
    const { clock, oldWork } = this.#processor;
    const [known, seenMs] = [this.#progress.get(holder), clock.elapsedMs()];
    const gapMs = seenMs - (known?.seenMs ?? -Infinity);
    const isGap = gapMs > GAP_MS_MAX;
    // In a gap, a stopped receiver may have been resumed and suspended again.
    const isSame = known?.value === value && !(isGap && value === "stopped");
    // In the pause after a restore, handlers wait for their timers and HTTP calls.
    const counts = !isGap && (value === "stopped" || !oldWork.isPaused);
    const waitedMs = isSame ? known.waitedMs + (counts ? gapMs : 0) : 0;
    this.#progress.set(holder, { value, waitedMs, seenMs });
    return waitedMs;
  }
}

/** Returns the holder of the space that a message waits for, and a value that changes while the holder works. */
function progressOf(
  state: PartitionState,
  share: AgentShare,
  actor: Actor | undefined,
): [holder: Actor | AgentShare, value: number] | undefined {
  const turns = share.heldBytes === 0 ? undefined : share.messagesHandled + share.messagesFailed;
  // Other agents or partitions may have the messages that fill a quota.
  if (sendRefusal(share, state)?.isBacklog === true)
    return [share, sum([turns ?? 0, ...share.meters.map(({ grant }) => grant.heldBytes ?? 0)])];
  // Each actor has its own limit of messages, but the actors of an agent share the limit of bytes.
  if (
    actor !== undefined &&
    actor.inbox.length >= share.revision.manifest.limits.mailboxMessagesMax
  )
    return [actor, actor.turnsTotal + actor.inbox.first!.seq];
  return turns === undefined ? undefined : [share, turns];
}

export function isStuckReceiver(stall: Stall | undefined): boolean {
  return stall === "stopped" || stall === "hung";
}
