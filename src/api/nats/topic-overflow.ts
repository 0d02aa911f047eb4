/**
 * The topic stream deletes its oldest messages when it is full or they are too old, also those that are not settled. Decides which
 * waiting messages become dead letters before that. Otherwise one subscriber could make all others lose messages.
 */
import type { JetStreamManager, JsMsg, StreamInfo, StreamState } from "@nats-io/jetstream";
import type { Logger } from "../../base/log/log.ts";
import { limitsOf } from "./streams.ts";

/** Shares of the stream's size and age from which a message may soon be deleted. */
const FULL_SHARE = 0.9;
const AGE_SHARE = 0.95;
/** Number of checks that an abandonment may take to have an effect, because deliveries are retried with delays. */
const CHECKS_AHEAD = 3;
/** Share of the waiting messages that may become dead letters after one check. */
const ABANDONED_SHARE = 0.25;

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

  /** Called every second, with the oldest message that is not settled. `isWaiting` says that an agent has refused one. */
  async check(oldest: number, isWaiting: boolean): Promise<void> {
    const previous = this.#previous;
    this.#previous = undefined;
    // Abandoned messages don't wait, so the decision must be checked until they are settled.
    if (!isWaiting && oldest > this.#abandoned.upTo) return;
    const { jsm, log } = this.#ports;
    const info = await jsm.streams.info(this.#stream);
    const { last_seq: last } = (this.#previous = info.state);
    const isEndangered = previous !== undefined && isSoonDeleted(oldest, info, previous);
    const upTo = isEndangered ? oldest + Math.floor((last - oldest) * ABANDONED_SHARE) : 0;
    const beforeMs = Date.now() - limitsOf(info).ageMs * AGE_SHARE;
    this.#abandoned = { agents: new Set(this.#refusing), upTo, beforeMs };
    if (isEndangered) log.warn({ upTo }, "topic messages waited too long");
  }

  /** Called when reading has skipped messages. Erasures leave gaps too, though rarely at the stream's beginning. */
  async skipped(from: number, to: number): Promise<void> {
    const { jsm, log } = this.#ports;
    if ((await jsm.streams.info(this.#stream)).state.first_seq > to)
      log.error({ from, to }, "lost topic messages: they were deleted or erased unread");
  }
}

/** The stream tells only its whole size, not that of the settled messages before `seq`, which it deletes first. */
function isSoonDeleted(seq: number, info: StreamInfo, previous: StreamState): boolean {
  const { state } = info;
  if (state.last_seq === previous.last_seq) return false;
  const comingBytes = CHECKS_AHEAD * Math.max(0, state.bytes - previous.bytes);
  if (state.bytes + comingBytes < limitsOf(info).bytes * FULL_SHARE) return false;
  const settled = seq - state.first_seq;
  const deleted = state.first_seq - previous.first_seq;
  return (
    settled <= CHECKS_AHEAD * deleted || (settled * state.bytes) / state.messages <= comingBytes
  );
}
