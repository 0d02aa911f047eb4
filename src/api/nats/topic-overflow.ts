/**
 * The topic stream deletes its oldest messages when it is full or they are too old, also those that are not settled. Decides which
 * waiting messages become dead letters before that. Otherwise one subscriber could make all others lose messages.
 */
import type { JetStreamManager, JsMsg, StreamInfo, StreamState } from "@nats-io/jetstream";
import type { Logger } from "../../base/log/log.ts";

/** Shares of the stream's size and age from which a message may soon be deleted. */
const FULL_SHARE = 0.9;
const AGE_SHARE = 0.95;
/** Number of checks that an abandonment may take to have an effect, because deliveries are retried with delays. */
const CHECKS_AHEAD = 3;
/** Share of the waiting messages that may become dead letters after one check. */
const ABANDONED_SHARE = 0.25;

export interface Backlog {
  readonly oldest: number;
  /** The newest message that was read, if reading has stopped at its limit. */
  readonly stoppedAt: number | undefined;
}

export class TopicOverflow {
  readonly #ports: { readonly jsm: JetStreamManager; readonly log: Logger };
  readonly #stream: string;
  /** Agents that have accepted nothing since they refused a message. */
  readonly #refusing = new Set<string>();
  #abandoned = { agents: new Set<string>(), upTo: 0, beforeMs: 0 };
  #previous: StreamState | undefined;

  constructor(ports: { readonly jsm: JetStreamManager; readonly log: Logger }, stream: string) {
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

  /** Called every second. `waiting` is undefined if no message waits. */
  async check(waiting: Backlog | undefined): Promise<void> {
    const previous = this.#previous;
    this.#previous = undefined;
    if (waiting === undefined) return;
    const { jsm, log } = this.#ports;
    const { oldest, stoppedAt = Infinity } = waiting;
    const info = await jsm.streams.info(this.#stream);
    const { first_seq: first, last_seq: last } = (this.#previous = info.state);
    if (first > stoppedAt + 1 && first !== previous?.first_seq)
      log.error({ from: stoppedAt + 1, to: first - 1 }, "lost topic messages: the stream was full");
    const isEndangered = previous !== undefined && isSoonDeleted(oldest, info, previous);
    const upTo = isEndangered ? oldest + Math.floor((last - oldest) * ABANDONED_SHARE) : 0;
    const beforeMs = Date.now() - (info.config.max_age / 1e6) * AGE_SHARE;
    this.#abandoned = { agents: new Set(this.#refusing), upTo, beforeMs };
    if (isEndangered) log.warn({ upTo }, "topic messages waited too long");
  }
}

function isSoonDeleted(seq: number, { state, config }: StreamInfo, previous: StreamState): boolean {
  const { first_seq: first, last_seq: last, bytes, messages } = state;
  const added = last - previous.last_seq;
  if (added === 0) return false;
  // The stream tells only its whole size. If the new messages are larger than the settled ones, the second test notices it.
  const expectedBytes = ((last - seq + 1 + CHECKS_AHEAD * added) * bytes) / messages;
  const isFull = bytes >= config.max_bytes * FULL_SHARE;
  const isNear = first + CHECKS_AHEAD * (first - previous.first_seq) >= seq;
  return expectedBytes >= config.max_bytes * FULL_SHARE || (isFull && isNear);
}
