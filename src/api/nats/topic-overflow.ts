/**
 * The topic stream deletes its oldest messages when it is full or they are too old, also those that are not settled. Decides which
 * waiting messages become dead letters before that. Otherwise one subscriber could make all others lose messages.
 */
import type { JetStreamManager, JsMsg } from "@nats-io/jetstream";
import type { Logger } from "../../base/log/log.ts";

const FULL_SHARE = 0.75;
/** Share of the stream's messages that become dead letters at a time. */
const ABANDONED_SHARE = 0.25;
const AGE_SHARE = 0.95;

export class TopicOverflow {
  readonly #ports: { readonly jsm: JetStreamManager; readonly log: Logger };
  readonly #stream: string;
  /** The newest message at the last check. */
  #last = Infinity;
  #abandonedUpTo = 0;
  #abandonedBeforeMs = 0;

  constructor(ports: { readonly jsm: JetStreamManager; readonly log: Logger }, stream: string) {
    this.#ports = ports;
    this.#stream = stream;
  }

  /** Whether a message must not wait any longer. */
  isAbandoned({ seq, time }: JsMsg): boolean {
    return seq <= this.#abandonedUpTo || time.getTime() < this.#abandonedBeforeMs;
  }

  /** Called every second, with the oldest message that is not settled while messages wait. */
  async check(oldest: number | undefined): Promise<void> {
    const before = this.#last;
    this.#last = Infinity;
    if (oldest === undefined) {
      this.#abandonedBeforeMs = 0;
      return;
    }
    const { jsm, log } = this.#ports;
    const { config, state } = await jsm.streams.info(this.#stream);
    const { first_seq: first, last_seq: last } = state;
    this.#last = last;
    this.#abandonedBeforeMs = Date.now() - (config.max_age / 1e6) * AGE_SHARE;
    if (state.bytes < config.max_bytes * FULL_SHARE) return;
    // Settled messages make space first. The size then shows how much waits.
    if (first < oldest) await jsm.streams.purge(this.#stream, { seq: oldest });
    const { bytes } = first < oldest ? (await jsm.streams.info(this.#stream)).state : state;
    if (bytes < config.max_bytes * FULL_SHARE || last <= before) return;
    this.#abandonedUpTo = oldest + Math.floor((last - oldest) * ABANDONED_SHARE);
    log.warn({ upTo: this.#abandonedUpTo }, "topic messages waited too long");
  }
}
