/**
 * Tells stuck receivers from slow ones. All receivers share the NATS streams of sends and topics, so the messages of a stuck one
 * become dead letters when they fill a stream. A slow one only makes the publishers wait.
 *
 * Only turns show progress. A waiting message proves nothing: other senders may take all space that becomes free.
 */
import type { Stall, StallLimits } from "../../contract/kernel.ts";
import { agentOf } from "../../message/address.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { unavailabilityOf } from "../state/availability.ts";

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
    if (share.heldBytes === 0) return undefined;
    // Each actor has its own limit of messages, but the actors of an agent share the limit of bytes.
    const waitedMs =
      actor !== undefined && actor.inbox.length >= share.revision.manifest.limits.mailboxMessagesMax
        ? this.#waitedMs(actor, actor.turnsTotal + actor.inbox.first!.seq)
        : this.#waitedMs(share, share.messagesHandled + share.messagesFailed);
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

export function isStuckReceiver(stall: Stall | undefined): boolean {
  return stall === "stopped" || stall === "hung";
}
