/**
 * Decides which waiting messages of the topic stream become dead letters: those that fill the stream, and those that are too old.
 * Otherwise one subscriber could stop all topics for ever.
 */
import type { JetStreamManager, JsMsg, StreamInfo } from "@nats-io/jetstream";
import type { Logger } from "../../base/log/log.ts";
import { bytesMaxOf } from "./streams.ts";

export interface TopicOverflowPorts {
  readonly jsm: JetStreamManager;
  readonly log: Logger;
  readonly ageMs: number;
}

/** Shares of the stream's size and age from which a message may no longer wait. */
const FULL_SHARE = 0.9;
const AGE_SHARE = 0.95;
/** Share of the waiting messages that may become dead letters after one check. */
const ABANDONED_SHARE = 0.25;

export class TopicOverflow {
  readonly #ports: TopicOverflowPorts;
  readonly #stream: string;
  /** Agents that have accepted nothing since they refused a message. */
  readonly #refusing = new Set<string>();
  #abandoned = { agents: new Set<string>(), upTo: 0, beforeMs: 0 };

  constructor(ports: TopicOverflowPorts, stream: string) {
    this.#ports = ports;
    this.#stream = stream;
  }

  /** Called when an agent can't accept a message now. Returns false if the message must become a dead letter. */
  mayWait({ seq, time }: JsMsg, agent: string): boolean {
    const { agents, upTo, beforeMs } = this.#abandoned;
    this.#refusing.add(agent);
    return !agents.has(agent) || (seq > upTo && time.getTime() >= beforeMs);
  }

  accepted(agent: string): void {
    this.#refusing.delete(agent);
  }

  /**
   * Called every second with the trimmed stream, and with the oldest message that is not settled. `isWaiting` says that an agent
   * has refused one.
   */
  check(info: StreamInfo, oldest: number, isWaiting: boolean): void {
    // Abandoned messages don't wait, so the decision must be checked until they are settled.
    if (!isWaiting && oldest > this.#abandoned.upTo) return;
    const { log, ageMs } = this.#ports;
    const { bytes, last_seq: last } = info.state;
    const isFull = bytes >= bytesMaxOf(info) * FULL_SHARE;
    const upTo = isFull ? oldest + Math.floor((last - oldest) * ABANDONED_SHARE) : 0;
    const beforeMs = Date.now() - ageMs * AGE_SHARE;
    this.#abandoned = { agents: new Set(this.#refusing), upTo, beforeMs };
    if (isFull) log.warn({ upTo }, "topic messages waited too long");
  }

  /** Called when reading has skipped messages. Erasures leave gaps too, though rarely at the stream's beginning. */
  async skipped(from: number, to: number): Promise<void> {
    const { jsm, log } = this.#ports;
    if ((await jsm.streams.info(this.#stream)).state.first_seq > to)
      log.error({ from, to }, "lost topic messages: they were deleted or erased unread");
  }
}
