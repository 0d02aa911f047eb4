/**
 * Decides which waiting messages of a stuck subscriber become dead letters: those that fill the topic stream, and those that are
 * too old. A stuck subscriber could otherwise stop all topics for ever. Other subscribers make the publishers wait.
 */
import type { JetStreamManager, JsMsg, StreamInfo } from "@nats-io/jetstream";
import { isMailboxCode } from "../../actors/index.ts";
import { type ErrorCode, ERRORS } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { bytesMaxOf } from "./streams.ts";
import type { StuckReceivers } from "./stuck-receivers.ts";

export interface TopicOverflowPorts {
  readonly jsm: JetStreamManager;
  readonly log: Logger;
  readonly ageMs: number;
  readonly stuck: StuckReceivers;
}

/** Shares of the stream's size and age from which a message may no longer wait. */
const FULL_SHARE = 0.9;
const AGE_SHARE = 0.95;
/** Share of the messages from the oldest unsettled one on that may become dead letters after one check. */
const ABANDONED_SHARE = 0.25;

export class TopicOverflow {
  readonly #ports: TopicOverflowPorts;
  readonly #stream: string;
  /** Number of the last message that must make space. */
  #upTo = 0;

  constructor(ports: TopicOverflowPorts, stream: string) {
    this.#ports = ports;
    this.#stream = stream;
  }

  /** Called when a receiver can't accept a message now. Returns false if the message must become a dead letter. */
  mayWait({ seq, time }: JsMsg, receiver: string, code: ErrorCode): boolean {
    const { stuck, ageMs } = this.#ports;
    // Outages and a full table of ids end by themselves, and all receivers wait for them.
    if (ERRORS[code].retryable && !isMailboxCode(code) && code !== "STORAGE_FULL") return true;
    if (stuck.waits(receiver, code) === undefined) return true;
    return seq > this.#upTo && Date.now() - time.getTime() <= ageMs * AGE_SHARE;
  }

  /**
   * Called every second with the trimmed stream, and with the oldest message that is not settled. Returns a text for the
   * operator while a subscriber makes no progress or the stream is almost full.
   */
  async check(info: StreamInfo, oldest: number): Promise<string | undefined> {
    const { bytes, last_seq: last } = info.state;
    const isFull = bytes >= bytesMaxOf(info) * FULL_SHARE;
    const mustFree = isFull && oldest <= last;
    this.#upTo = mustFree ? oldest + Math.floor((last - oldest) * ABANDONED_SHARE) : 0;
    return (await this.#ports.stuck.check()) ?? (isFull ? "The stream is almost full." : undefined);
  }

  /** Called when reading has skipped messages. Erasures leave gaps too, though rarely at the stream's beginning. */
  async skipped(from: number, to: number): Promise<void> {
    const { jsm, log } = this.#ports;
    if ((await jsm.streams.info(this.#stream)).state.first_seq > to)
      log.error({ from, to }, "lost topic messages: they were deleted or erased unread");
  }
}
