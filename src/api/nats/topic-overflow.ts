/**
 * Decides which waiting messages of a stuck subscriber become dead letters: those that fill the topic stream, and those that are
 * too old. A stuck subscriber could otherwise stop all topics for ever. Other subscribers make the publishers wait.
 */
import type { JetStreamManager, JsMsg, StreamInfo } from "@nats-io/jetstream";
import { isMailboxCode, isStuckReceiver } from "../../actors/partition/index.ts";
import type { NodeKernel, Stall, StallLimits } from "../../actors/contract/index.ts";
import { type CaxtonError, type ErrorCode, ERRORS } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { bytesMaxOf } from "./streams.ts";

export interface TopicOverflowPorts {
  readonly jsm: JetStreamManager;
  readonly log: Logger;
  readonly ageMs: number;
  readonly stall: StallLimits;
  readonly actors: Pick<NodeKernel["actors"], "stall">;
}

/** Shares of the stream's size and age from which a message may no longer wait. */
const FULL_SHARE = 0.9;
const AGE_SHARE = 0.95;
/** Share of the messages from the oldest unsettled one on that may become dead letters after one check. */
const ABANDONED_SHARE = 0.25;
/** Time without a refusal after which a subscriber is forgotten. A waiting message is retried every 2 s. */
const FORGET_MS = 10_000;

interface Refusals {
  readonly code: ErrorCode;
  readonly isGrowthRefusal: boolean;
  /** Time of the first refusal with this code since the last acceptance. */
  sinceMs: number;
  lastMs: number;
  stall?: Stall | undefined;
}

export class TopicOverflow {
  readonly #ports: TopicOverflowPorts;
  readonly #stream: string;
  /** By the address of the subscribing actor. */
  readonly #refusing = new Map<string, Refusals>();
  /** Number of the last message that must make space. */
  #upTo = 0;

  constructor(ports: TopicOverflowPorts, stream: string) {
    this.#ports = ports;
    this.#stream = stream;
  }

  /** Called when a subscriber can't accept a message now. Returns false if the message must become a dead letter. */
  mayWait({ seq, time }: JsMsg, receiver: string, error: CaxtonError): boolean {
    const { code, isGrowthRefusal } = error;
    const [known, lastMs] = [this.#refusing.get(receiver), performance.now()];
    const isSameCause =
      known?.isGrowthRefusal === isGrowthRefusal &&
      (known.code === code || [known.code, code].every(isMailboxCode));
    const refusals = isSameCause ? known : { code, isGrowthRefusal, sinceMs: lastMs, lastMs };
    refusals.lastMs = lastMs;
    this.#refusing.set(receiver, refusals);
    if (isGrowthRefusal || !this.#isStuck(refusals)) return true;
    return seq > this.#upTo && Date.now() - time.getTime() <= this.#ports.ageMs * AGE_SHARE;
  }

  /** Called when a subscriber has accepted a message. */
  accepted(receiver: string): void {
    const refusals = this.#refusing.get(receiver);
    if (refusals === undefined) return;
    refusals.sinceMs = performance.now();
    refusals.stall = undefined;
  }

  /** Called every second with the trimmed stream, and with the oldest message that is not settled. Returns whether it is almost full. */
  checkSpace(info: StreamInfo, oldest: number): boolean {
    const { bytes, last_seq: last } = info.state;
    const isFull = bytes >= bytesMaxOf(info) * FULL_SHARE;
    const mustFree = isFull && oldest <= last;
    this.#upTo = mustFree ? oldest + Math.floor((last - oldest) * ABANDONED_SHARE) : 0;
    return isFull;
  }

  /** Called every second. Returns the subscribers that make no progress or fill the stream, each with the reason. */
  async checkSubscribers(): Promise<string[]> {
    const { actors, stall: limits } = this.#ports;
    const checks = Array.from(this.#refusing, async ([receiver, refusals]) => {
      const { code, sinceMs, lastMs } = refusals;
      if (performance.now() - lastMs > FORGET_MS) {
        this.#refusing.delete(receiver);
        return [];
      }
      if (isMailboxCode(code))
        refusals.stall = await actors.stall(receiver, limits).catch(() => undefined);
      const isLate =
        this.#upTo > 0 || refusals.stall !== undefined || lastMs - sinceMs >= limits.stoppedMs;
      return isLate ? [`${receiver} (${refusals.stall ?? code})`] : [];
    });
    return (await Promise.all(checks)).flat();
  }

  #isStuck({ code, sinceMs, lastMs, stall }: Refusals): boolean {
    const { stoppedMs, hungMs } = this.#ports.stall;
    if (isMailboxCode(code)) return isStuckReceiver(stall);
    // A full log stops all turns, and the events that fill it may need space in the stream.
    if (code === "STORAGE_FULL") return lastMs - sinceMs >= stoppedMs;
    // Outages end and ids expire. Other causes, such as a quota, may last for ever.
    return !ERRORS[code].retryable && lastMs - sinceMs >= hungMs;
  }

  /** Called when reading has skipped messages. Erasures leave gaps too, though rarely at the stream's beginning. */
  async skipped(from: number, to: number): Promise<void> {
    const { jsm, log } = this.#ports;
    if ((await jsm.streams.info(this.#stream)).state.first_seq > to)
      log.error({ from, to }, "lost topic messages: they were deleted or erased unread");
  }
}
