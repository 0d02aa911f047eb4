/**
 * Reads the messages of some partitions from the send stream and passes them to the kernel.
 *
 * Owns the messages in flight: those that were passed to the kernel and are not settled. A settled message is durably
 * accepted, or durably stored as a dead letter.
 * 1. Reading starts at the oldest message that is not settled. The kernel ignores messages that it has seen. A message
 *    in flight is not passed to the kernel again.
 * 2. A refused message becomes a dead letter, unless the kernel has accepted it earlier. The kernel is notified when the dead
 *    letter is durable. A message with a dead letter is never accepted.
 * 3. The number and the size of the messages in flight are limited. At the limit, nothing more is read.
 * 4. Each message of these partitions up to `readUpTo` is settled or in flight.
 * 5. If a stream loses its newest messages, it gives their sequence numbers to new messages. Therefore a position in
 *    the stream consists of a sequence number and the latest store time of the messages seen. A message that was stored
 *    after that time is new.
 */
import type { DeliveryInfo, JsMsg } from "@nats-io/jetstream";
import type { Ingress, StreamOffset } from "../../actors/contract/index.ts";
import { namespaceOf } from "../../actors/message/index.ts";
import { minOf } from "../../base/collections/long-lists.ts";
import { asCaxtonError, type CaxtonError, ensureError } from "../../base/errors.ts";
import { addressOf, sendSubjectOf, sentPartitionOf } from "../../base/nats/subjects.ts";
import { pause } from "../../base/scheduler.ts";
import type { AdmittedSend } from "./admit-send.ts";
import { type DeadLetters, isRefusal } from "./dead-letters.ts";
import { headersIfValid, messageIdIn, sizeOf } from "./envelope-headers.ts";
import type { KnownLetters } from "./known-letters.ts";
import { isPositionIn, type SendStream, type SendStreamState } from "./send-stream.ts";
import { type ConsumerPorts, StreamConsumer } from "./stream-consumer.ts";
import { restoredUpTo } from "./streams.ts";

export interface SendConsumerPorts extends ConsumerPorts {
  readonly stream: SendStream;
  readonly ingress: Ingress;
  readonly deadLetters: DeadLetters;
  readonly knownLetters: Pick<KnownLetters, "refresh" | "errorOf">;
  /** See `admitSend`. */
  admit(message: JsMsg, id: string, isOldWork: boolean): AdmittedSend | number;
}

interface InFlight {
  readonly message: JsMsg;
  readonly partition: number;
  readonly bytes: number;
  readonly user: string | undefined;
  /** Set if the gateway itself refuses the message. */
  refusal?: Promise<CaxtonError>;
}

interface OldestMessage {
  readonly n: number;
  readonly partition: number;
  readonly subject: string;
}

const IN_FLIGHT_MAX = 4096;
const IN_FLIGHT_BYTES_MAX = 4 * 1024 * 1024;
const RETRY_MS = 500;

export class SendConsumer extends StreamConsumer<SendConsumerPorts> {
  private partitions: readonly number[] = [];
  /** Messages in flight, by their sequence number in the stream. */
  private readonly inFlight = new Map<number, InFlight>();
  private inFlightBytes = 0;
  private idPrefix = "";
  /** Number of the newest message that a restore has put into the stream. */
  private restoredUpTo = 0;
  /**
   * Newest message of each partition that was passed to the kernel, with the latest store time of all messages passed.
   */
  private readonly newest = new Map<number, StreamOffset>();
  /** Name of the JetStream consumer. Undefined while the position of one of the partitions is unknown. */
  private consumer: string | undefined;
  private readUpTo = 0;

  constructor(ports: SendConsumerPorts, name: string) {
    super(ports, ports.stream.name, name);
  }

  /** Sets the partitions whose messages are read. */
  setPartitions(partitions: readonly number[]): void {
    if (partitions.join() === this.partitions.join()) return;
    this.forget(this.partitions.filter((partition) => !partitions.includes(partition)));
    this.partitions = partitions;
    this.reset();
  }

  /** Stops reading. Messages that are not settled stay in the stream. */
  override async stop(): Promise<void> {
    await super.stop();
    if (this.consumer !== undefined) await this.ports.stream.deleteConsumer(this.consumer);
  }

  get isIdle(): boolean {
    return this.inFlight.size === 0;
  }

  /** Oldest message in flight. Undefined if no message is in flight. */
  get oldest(): OldestMessage | undefined {
    if (this.inFlight.size === 0) return undefined;
    // Takes the lowest number, not the first key: after a rewind, older messages are added after newer ones.
    const n = minOf(this.inFlight.keys());
    const { partition, message } = this.inFlight.get(n)!;
    return { n, partition, subject: message.subject };
  }

  /**
   * Returns the sequence number up to which the stream may be trimmed. `last` is the number of the stream's newest
   * message.
   *
   * If no message is in flight, asks the stream for unread messages. This is necessary because a JetStream consumer
   * gets a message only some time after JetStream has acknowledged it to the client.
   */
  async floor(last: number): Promise<number> {
    const { consumer, readUpTo } = this;
    if (!this.isNeeded()) return last;
    if (consumer === undefined) return 0;
    if (this.inFlight.size === 0 && readUpTo < last) {
      const { stream } = this.ports;
      const asked = this.partitions.map((partition) => stream.hasAfter(partition, readUpTo));
      const found = await Promise.all(asked);
      // Returns 0 if a new JetStream consumer was created meanwhile, because it may have started at an older message.
      if (this.consumer !== consumer) return 0;
      if (!found.includes(true)) this.markRead(last);
    }
    return Math.min(last, this.readUpTo, (this.oldest?.n ?? Infinity) - 1);
  }

  settled(settled: readonly number[]): void {
    for (const n of settled) this.remove(n);
    this.resume();
  }

  refused(n: number, error: CaxtonError): void {
    const found = this.inFlight.get(n);
    if (found === undefined) return;
    void Promise.resolve(found.refusal ?? error).then((why) => this.deadLetter(n, found, why));
  }

  /**
   * Called when the worker thread of these partitions has ended. Reads the partitions' messages in flight again,
   * because the worker has lost them.
   */
  lost(partitions: readonly number[]): void {
    this.forget(partitions);
    this.reset();
  }

  protected override async createConsumer(): Promise<string> {
    const { stream } = this.ports;
    const { consumer: old, partitions } = this;
    this.consumer = undefined;
    const start = await this.startOffset(partitions);
    const consumer = await stream.createConsumer(this.name, partitions, start);
    this.readUpTo = start - 1;
    // If the partitions have changed meanwhile, a new one may still need messages before `start`.
    if (partitions === this.partitions) this.consumer = consumer;
    if (old !== undefined) await stream.deleteConsumer(old);
    return consumer;
  }

  protected override isNeeded(): boolean {
    return this.partitions.length > 0;
  }

  protected override isFull(): boolean {
    return this.inFlight.size >= IN_FLIGHT_MAX || this.inFlightBytes >= IN_FLIGHT_BYTES_MAX;
  }

  protected override take(message: JsMsg): number {
    const { seq: n, subject, info } = message;
    const partition = sentPartitionOf(subject);
    const newest = this.newest.get(partition) ?? { n: 0, storedS: 0 };
    const id = this.idOf(message);
    const sent = n > newest.n ? this.ports.admit(message, id, n <= this.restoredUpTo) : undefined;
    if (typeof sent === "number") return sent;
    this.markRead(n);
    if (sent === undefined) return 0;
    const offset = { n, storedS: storedSOf(info) };
    this.newest.set(partition, { n, storedS: Math.max(newest.storedS, offset.storedS) });
    const bytes = sizeOf(message);
    const taken: InFlight = { message, partition, bytes, user: sent.user };
    this.inFlight.set(n, taken);
    this.inFlightBytes += bytes;
    const { ingress, knownLetters } = this.ports;
    const refuse = (refusal: Promise<CaxtonError>): void => {
      taken.refusal = refusal;
      ingress.refuse(partition, offset);
    };
    const earlier = knownLetters.errorOf(id);
    try {
      if (earlier !== undefined) refuse(Promise.resolve(earlier));
      else if ("input" in sent) ingress.ingest(partition, offset, sent.input, sent.chosenId);
      else refuse(sent.refusal);
    } catch (thrown) {
      const error = asCaxtonError(thrown);
      if (!isRefusal(error.code)) throw error;
      refuse(Promise.resolve(error));
    }
    return 0;
  }

  private forget(partitions: readonly number[]): void {
    this.consumer = undefined;
    const forgotten = new Set(partitions);
    for (const [n, { partition }] of this.inFlight) if (forgotten.has(partition)) this.remove(n);
    for (const partition of partitions) this.newest.delete(partition);
  }

  private remove(n: number): void {
    const found = this.inFlight.get(n);
    if (found === undefined) return;
    this.inFlight.delete(n);
    this.inFlightBytes -= found.bytes;
  }

  private markRead(n: number): void {
    this.readUpTo = Math.max(this.readUpTo, n);
  }

  /** Returns the number of the first message that one of the partitions still needs. */
  private async startOffset(partitions: readonly number[]): Promise<number> {
    const state = await this.ports.stream.state();
    this.idPrefix = `nats-${state.incarnation.toString(16)}-`;
    this.restoredUpTo = restoredUpTo(state);
    const starts = partitions.map((partition) => this.startOf(partition, state));
    const start = minOf(await Promise.all(starts));
    if (Math.max(start, state.first) <= state.last) await this.ports.knownLetters.refresh();
    return start;
  }

  private async startOf(partition: number, state: SendStreamState): Promise<number> {
    const { ingress } = this.ports;
    const position = await ingress.position(partition);
    const { n, storedS } = this.newest.get(partition) ?? { n: position.upTo, storedS: 0 };
    const seen = { n, storedS: Math.max(storedS, position.upToS) };
    const restored =
      state.earlier.find((each) => each.incarnation === position.incarnation) ??
      state.earlier.find((each) => !each.isCertain);
    if (restored !== undefined && position.incarnation !== state.incarnation) {
      this.forget([partition]);
      return (await ingress.rewind(partition, state.incarnation, restored.upTo, true)).floor + 1;
    }
    const isSameStream = isPositionIn(state, position.incarnation, seen.storedS);
    const { incarnation } = isSameStream ? position : state;
    const last = isSameStream ? await this.lastSeen(partition, seen, state) : 0;
    if (isSameStream && last === n) return position.floor + 1;
    this.forget([partition]);
    return (await ingress.rewind(partition, incarnation, last)).floor + 1;
  }

  /** Returns the number of the newest message that the partition has seen and that the stream still has. */
  private async lastSeen(
    partition: number,
    { n, storedS }: StreamOffset,
    { first, last }: SendStreamState,
  ): Promise<number> {
    // Message `n` was trimmed, not lost.
    if (n < first) return n;
    if (storedS === 0) return Math.min(n, last);
    const { stream } = this.ports;
    // Compares whole seconds. That is precise enough, because a server that lost messages takes more than a second to
    // restart.
    if (n <= last && ((await stream.storedS(n)) ?? 0) <= storedS) return n;
    const firstNew = await stream.firstSince(partition, storedS + 1);
    return firstNew === undefined ? Math.min(n, last) : Math.min(n, firstNew - 1);
  }

  /**
   * Returns an id for a message whose client chose none. The id contains the store time, so it is unique even if the
   * stream has used a sequence number twice.
   */
  private idOf({ seq, info }: JsMsg): string {
    return `${this.idPrefix}${seq}-${storedSOf(info).toString(16)}`;
  }

  /** Stores a dead letter for a refused message. Retries until the dead letter is durable. */
  private async deadLetter(n: number, refused: InFlight, error: CaxtonError): Promise<void> {
    const { deadLetters, ingress, log, scheduler, warnings } = this.ports;
    const { message: sent, partition, user } = refused;
    const headers = headersIfValid(sent);
    const letterId = this.idOf(sent);
    const id = messageIdIn(headers) ?? letterId;
    const subject = sendSubjectOf(sent.subject);
    const namespace = namespaceOf(addressOf(subject));
    while (!this.hasStopped() && this.inFlight.get(n) === refused) {
      try {
        await deadLetters.add({ sent, headers, subject, id, letterId, error, namespace, user });
        ingress.deadLettered(partition, n);
        return;
      } catch (thrown) {
        if (warnings.isDue(performance.now())) {
          log.warn({ err: ensureError(thrown), subject, id }, "a dead letter can't be stored now");
        }
        await pause(scheduler, RETRY_MS);
      }
    }
  }
}

function storedSOf({ timestampNanos }: DeliveryInfo): number {
  return Math.floor(timestampNanos / 1e9);
}
