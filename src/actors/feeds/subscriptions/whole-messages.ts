/** Gives a subscriber whole messages, in order. The content of a large one is read from the log, and the later ones wait meanwhile. */
import { setTimeout as wait } from "node:timers/promises";
import { Queue } from "../../../base/collections/queue.ts";
import { CaxtonError, ensureError } from "../../../base/errors.ts";
import type { MessageEvent, MessageFilter, Subscriber } from "../../contract/watch.ts";
import { type PartsLog, readWhole } from "../../log/read-parts.ts";
import { isStub } from "../../message/content-parts.ts";
import { decodeMessage } from "../../message/envelope.ts";

/** A subscriber that reads nothing for this long is dropped, to free the memory that waits for it. */
const STALL_MS_MAX = 30_000;
const WAITING_BYTES_MAX = 16 * 1024 * 1024;
/** Estimated memory of a message besides its content. */
const MESSAGE_BYTES = 512;

/** An event as the log has it. With `stub`, the message has only the start of its content. */
export interface LoggedEvent extends MessageEvent {
  readonly stub: Buffer | undefined;
}

type LoggedSubscriber = Subscriber<MessageFilter, LoggedEvent>;

/** Returns a copy of the envelope at `offset` if it is a stub. */
export function stubAt(bytes: Buffer, offset: number): Buffer | undefined {
  if (!isStub(bytes, offset)) return undefined;
  return Buffer.from(bytes.subarray(offset, offset + bytes.readUInt32LE(offset)));
}

/** Waits until the subscriber's buffer is empty. Rejects with SUBSCRIBER_TOO_SLOW. */
export async function untilDrained(subscriber: Pick<LoggedSubscriber, "drained">): Promise<void> {
  const stalled = wait(STALL_MS_MAX, "stalled" as const, { ref: false });
  if ((await Promise.race([subscriber.drained(), stalled])) === "stalled") {
    throw new CaxtonError("SUBSCRIBER_TOO_SLOW");
  }
}

export class WholeMessages implements LoggedSubscriber {
  readonly filter: MessageFilter;
  readonly #subscriber: Subscriber<MessageFilter, MessageEvent>;
  readonly #log: PartsLog;
  readonly #leave: () => void;
  readonly #waiting = new Queue<LoggedEvent>();
  #waitingBytes = 0;
  /** Set from a large message on, until the subscriber has read all that followed it. */
  #reading: Promise<void> | undefined;
  hasLeft = false;

  /** `leave` ends the subscription. */
  constructor(
    subscriber: Subscriber<MessageFilter, MessageEvent>,
    log: PartsLog,
    leave: () => void,
  ) {
    this.filter = subscriber.filter;
    this.#subscriber = subscriber;
    this.#log = log;
    this.#leave = leave;
  }

  deliver(event: LoggedEvent): boolean {
    if (this.#reading === undefined && event.stub === undefined)
      return this.#subscriber.deliver(event);
    if (this.#waitingBytes > WAITING_BYTES_MAX) return false;
    this.#waitingBytes += MESSAGE_BYTES + event.message.content.length;
    // Copies the event, because its resume token is computed on demand.
    this.#waiting.push({ ...event });
    this.#reading ??= this.#read().catch((error: unknown) => {
      this.closed(ensureError(error));
      this.#leave();
    });
    return true;
  }

  async drained(): Promise<void> {
    await this.#reading;
    await this.#subscriber.drained();
  }

  closed(error: Error | undefined): void {
    if (this.hasLeft) return;
    this.hasLeft = true;
    this.#subscriber.closed(error);
  }

  async #read(): Promise<void> {
    do {
      const event = this.#waiting.shift()!;
      const whole = await this.#whole(event);
      while (!this.hasLeft && !this.#subscriber.deliver(whole))
        await untilDrained(this.#subscriber);
      this.#waitingBytes -= MESSAGE_BYTES + event.message.content.length;
      // A large message exceeds the subscriber's buffer, so the next one would find it full.
      if (event.stub !== undefined) await this.#sent();
    } while (this.#waiting.length > 0 && !this.hasLeft);
    this.#reading = undefined;
  }

  async #sent(): Promise<void> {
    await Promise.race([this.#subscriber.drained(), wait(STALL_MS_MAX, undefined, { ref: false })]);
  }

  async #whole(event: LoggedEvent): Promise<MessageEvent> {
    if (event.stub === undefined) return event;
    const envelope = await readWhole(this.#log, event.partition, event.stub);
    if (envelope === undefined) throw new CaxtonError("RESUME_TOKEN_EXPIRED");
    return { ...event, message: decodeMessage(envelope, 0, true) };
  }
}
