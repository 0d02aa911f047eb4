/**
 * Decides which waiting messages of a stuck subscriber become dead letters: those that fill the topic stream, and those that are
 * too old. A stuck subscriber could otherwise stop all topics for ever. Other subscribers make the publishers wait.
 */
import type { JetStreamManager, JsMsg, StreamInfo } from "@nats-io/jetstream";
import type { Logger } from "../../base/log/log.ts";
import { bytesMaxOf } from "./streams.ts";

export interface TopicOverflowPorts {
  readonly jsm: JetStreamManager;
  readonly log: Logger;
  readonly ageMs: number;
  readonly stuckMs: number;
}

/** Shares of the stream's size and age from which a message may no longer wait. */
const FULL_SHARE = 0.9;
const AGE_SHARE = 0.95;
/** Share of the messages from the oldest unsettled one on that may become dead letters after one check. */
const ABANDONED_SHARE = 0.25;
/** Time without a refusal after which an agent is forgotten. A waiting message is retried every 2 s. */
const FORGET_MS = 60_000;

interface Refusals {
  readonly firstMs: number;
  readonly lastMs: number;
  /** Size of the smallest content that was refused. */
  readonly bytes: number;
}

export class TopicOverflow {
  readonly #ports: TopicOverflowPorts;
  readonly #stream: string;
  /** Agents that have refused a message, and have accepted none at least as large since. */
  readonly #refusing = new Map<string, Refusals>();
  #abandoned = { upTo: 0, beforeMs: 0 };

  constructor(ports: TopicOverflowPorts, stream: string) {
    this.#ports = ports;
    this.#stream = stream;
  }

  /** Called when an agent can't accept a message now. Returns false if the message must become a dead letter. */
  mayWait({ seq, time, data }: JsMsg, agent: string): boolean {
    const { upTo, beforeMs } = this.#abandoned;
    const lastMs = performance.now();
    const { firstMs = lastMs, bytes = Infinity } = this.#refusing.get(agent) ?? {};
    this.#refusing.set(agent, { firstMs, lastMs, bytes: Math.min(bytes, data.length) });
    return !this.#isStuck(agent) || (seq > upTo && time.getTime() >= beforeMs);
  }

  /** Called when an agent has accepted a message. A message smaller than the refused ones may fit a mailbox that is never emptied. */
  accepted({ data }: JsMsg, agent: string): void {
    if (data.length >= (this.#refusing.get(agent)?.bytes ?? 0)) this.#refusing.delete(agent);
  }

  /**
   * Called every second with the trimmed stream, and with the oldest message that is not settled. Returns a text for the
   * operator while a subscriber is stuck or the stream is almost full.
   */
  check(info: StreamInfo, oldest: number): string | undefined {
    const { log, ageMs } = this.#ports;
    for (const [agent, { lastMs }] of this.#refusing) {
      if (performance.now() - lastMs > FORGET_MS) this.#refusing.delete(agent);
    }
    const stuck = [...this.#refusing.keys()].filter((agent) => this.#isStuck(agent));
    const { bytes, last_seq: last } = info.state;
    const isFull = bytes >= bytesMaxOf(info) * FULL_SHARE;
    const mustFree = isFull && stuck.length > 0 && oldest <= last;
    const upTo = mustFree ? oldest + Math.floor((last - oldest) * ABANDONED_SHARE) : 0;
    this.#abandoned = { upTo, beforeMs: Date.now() - ageMs * AGE_SHARE };
    if (mustFree) log.warn({ upTo }, "topic messages waited too long");
    if (stuck.length > 0) return `Topics wait for subscribers that are stuck: ${stuck.join(", ")}.`;
    return isFull ? "The stream is almost full." : undefined;
  }

  #isStuck(agent: string): boolean {
    return (
      performance.now() - (this.#refusing.get(agent)?.firstMs ?? Infinity) >= this.#ports.stuckMs
    );
  }

  /** Called when reading has skipped messages. Erasures leave gaps too, though rarely at the stream's beginning. */
  async skipped(from: number, to: number): Promise<void> {
    const { jsm, log } = this.#ports;
    if ((await jsm.streams.info(this.#stream)).state.first_seq > to)
      log.error({ from, to }, "lost topic messages: they were deleted or erased unread");
  }
}
