/**
 * Accepts messages from the NATS stream that clients publish to. Each message is accepted once, and messages to the
 * same actor are accepted in the order of the stream.
 *
 * Owns the messages in flight, which the main thread has delivered but whose outcome is not durable yet.
 * 1. Messages are processed once, in the order of their numbers. If the main thread delivers a message again, the
 *    duplicate is not processed. If the message is already settled, that is reported again.
 * 2. If a message can't be accepted yet, later messages to the same receiver wait as well. Messages to other receivers
 *    may overtake the waiting message as soon as a log entry records that it waits.
 * 3. A message is reported as settled when the log entry that accepts or settles the message is durable.
 */
import { Queue } from "../../../base/collections/queue.ts";
import { ERRORS } from "../../../base/errors.ts";
import { ACCEPTED_OVERHEAD_BYTES, ACCEPTED_REMEMBERED } from "../../../storage/frame-codec.ts";
import { receiverOf } from "../../message/envelope.ts";
import { type Refusal, refusalOf, reuseOf } from "./admission.ts";
import { ExpiredIds } from "./expired-ids.ts";
import { isStuckReceiver, Stalls } from "./stalls.ts";
import type { StallLimits, StreamOffset } from "../../contract/ingress.ts";
import { type ClientMessage, clientMessageOf, isErased } from "../state/client-message.ts";
import { isMailboxCode } from "../state/quota-use.ts";
import type { PartitionProcessor } from "../processor.ts";
import { CONTROL_OVERHEAD_BYTES } from "../write-control.ts";

export interface StreamedMessage extends StreamOffset {
  /** Whether the client chose the message's id. A repeat of the message is then not accepted again. */
  readonly chosenId: boolean;
  /** Bytes of the message. Undefined if the main thread has already refused the message. */
  readonly envelope: Buffer | undefined;
}

export interface StreamIntakePorts {
  settled(settled: readonly number[], accepted: number): void;
  /** Reports a message that will never be accepted. The message is settled when `dispose` is called with its number. */
  refused(n: number, refusal: Refusal): void;
}

interface Comparison {
  /** Identity of the new message. */
  readonly known?: ClientMessage;
  readonly reuse?: Refusal | undefined;
  readonly isRepeat: boolean;
}

const WITHOUT_ID: Comparison = { isRepeat: false };

/** The waiting messages of one receiver. A message has a `key` if it is listed in `waitingIds`. */
type Lane = Queue<StreamedMessage & { readonly key?: string }>;

/** `no space` also stands for a receiver that is still being read. */
type Outcome = "taken" | "waits" | "no space";

/**
 * Free space that is required before an entry about the position in the stream is written. If such an entry had to wait
 * for space, entries of later messages could be written first.
 */
const NOTE_BYTES = CONTROL_OVERHEAD_BYTES + 256;
/**
 * Interval at which waiting messages are tried again even if no frame is committed. An ephemeral actor can empty its
 * mailbox without a frame, and client ids expire with time.
 */
const RETRY_MS = 20;
/** Refusal for a message that the NATS gateway has already rejected. A placeholder: the gateway replaces it with its own error. */
const REFUSED_BY_GATEWAY: Refusal = { code: "INVALID_ARGUMENT", reason: "The message is invalid." };

export class StreamIntake {
  readonly stalls: Stalls;
  private readonly processor: PartitionProcessor;
  private readonly ports: StreamIntakePorts;
  private readonly arrived = new Queue<StreamedMessage>();
  /** Messages that can't be accepted yet, by receiver. */
  private readonly lanes = new Map<string, Lane>();
  /** Numbers of the messages for which `dispose` was called before the messages were processed. */
  private readonly disposed = new Set<number>();
  /** The first waiting message with each client id, by its key. */
  private readonly waitingIds = new Map<string, ClientMessage>();
  private readonly expiredIds = new ExpiredIds();
  private newest: number;
  private begins: number;
  private settled: number[] = [];
  private accepted = 0;
  /** Number of the newest message that needs no further processing but has no log entry yet. */
  private passed = 0;
  /**
   * Latest time at which the stream stored one of the messages seen so far, in seconds since 1970. Includes messages
   * without a log entry.
   */
  private latestS: number;
  private retryAtMs = Infinity;
  /** Time at which the newest id from the stream was accepted, or the partition was opened. */
  private lastIdMs: number;

  constructor(processor: PartitionProcessor, ports: StreamIntakePorts) {
    this.processor = processor;
    this.ports = ports;
    this.stalls = new Stalls(processor);
    const { stream } = processor.state;
    this.newest = stream.floor;
    this.begins = stream.begins;
    this.latestS = stream.upToS;
    this.lastIdMs = processor.clock.servedMs();
    processor.streamed.waitsFor = (address) => this.lanes.has(address);
    processor.state.clients.onExpired = (entry, endMs) => {
      if (stream.upTo === 0 || entry.wantsReply) return;
      // An id that is newer than `lastIdMs` came by another protocol and need not be kept. Ids of a deleted actor may only look newer: deletion renews them.
      if (entry.keptFromMs > this.lastIdMs && stream.waiting.size === 0 && !isErased(entry.key))
        return;
      const agoMs = processor.clock.servedMs() - endMs;
      this.expiredIds.add(entry, (processor.ports.clock.wallMs() - agoMs) / 1000);
    };
  }

  offer(message: StreamedMessage): void {
    this.followBegin();
    if (message.n > this.newest) {
      this.newest = message.n;
      this.arrived.push(message);
      // Begins to read the receiver now, so that the messages don't wait for their receivers one after another.
      this.isReceiverKnown(message);
    } else if (this.processor.state.stream.isDone(message.n)) {
      // A NATS consumer that serves several partitions starts at the oldest message that any of them needs, so it may redeliver settled ones.
      this.settled.push(message.n);
    }
  }

  /**
   * Records that a refused message needs no further processing. Called by the main thread when the dead letter of the
   * message is durable.
   */
  dispose(n: number): void {
    const { stream } = this.processor.state;
    this.followBegin();
    if (stream.waiting.has(n)) {
      this.processor.control({ kind: "stream-done", n }, () => {
        this.ports.settled([n], 0);
      });
    } else if (!stream.isDone(n)) {
      this.disposed.add(n);
    }
  }

  /** Refuses the waiting messages of stuck receivers up to number `upTo`, because the stream can't be trimmed while they wait. */
  abandon(upTo: number, limits: StallLimits): void {
    this.followBegin();
    for (const [receiver, lane] of this.lanes) {
      if (!isStuckReceiver(this.stalls.check(receiver, limits))) continue;
      for (let next = lane.peek(); next !== undefined && next.n <= upTo; next = lane.peek()) {
        const refusal = refusalOf(this.processor, next.envelope!, next.chosenId);
        if (
          refusal === undefined ||
          !(refusal.endsWithBacklog === true || isMailboxCode(refusal.code))
        )
          break;
        this.endWait(lane);
        this.ports.refused(next.n, refusal);
      }
      if (lane.length === 0) this.lanes.delete(receiver);
    }
  }

  get hasWork(): boolean {
    const next = this.arrived.peek();
    const { frames } = this.processor;
    // If the message is too large for any frame, the space of an empty frame is enough, because the message will be
    // refused.
    if (next !== undefined) {
      const bytes = Math.min(spaceFor(next), frames.writer.entriesBytesMax);
      return frames.hasSpace(bytes) && this.isReceiverKnown(next);
    }
    return this.settled.length > 0 && frames.hasSpace(NOTE_BYTES);
  }

  private isReceiverKnown({ envelope }: StreamedMessage): boolean {
    return envelope === undefined || this.processor.waker.knowsReceiver(envelope, 0);
  }

  /** Time in milliseconds until the waiting messages are tried again. Infinity if no message waits. */
  get tickInMs(): number {
    const { retryAtMs } = this;
    return retryAtMs === Infinity ? Infinity : retryAtMs - this.processor.clock.servedMs();
  }

  /** Lets the next step try the waiting messages again, because mailboxes may have space now. Called after a commit. */
  retry(): void {
    if (this.lanes.size > 0) this.retryAtMs = 0;
  }

  step(): void {
    if (this.arrived.length === 0 && this.settled.length === 0 && this.lanes.size === 0) return;
    this.followBegin();
    if (this.lanes.size > 0 && this.retryAtMs <= this.processor.clock.servedMs()) this.retryLanes();
    for (let next = this.arrived.peek(); next !== undefined; next = this.arrived.peek()) {
      if (!this.process(next)) break;
      this.arrived.shift();
    }
    if (this.notePassed()) this.report();
    if (this.processor.state.stream.waiting.size === 0) this.expiredIds.settledUpTo(this.latestS);
  }

  /**
   * Drops the messages in flight if a `stream-begin` entry has changed the position in the stream. The main thread will
   * deliver these messages again.
   */
  private followBegin(): void {
    const { stream } = this.processor.state;
    if (stream.begins === this.begins) return;
    this.begins = stream.begins;
    this.newest = stream.floor;
    this.passed = 0;
    this.latestS = stream.upToS;
    this.arrived.clear();
    this.lanes.clear();
    this.waitingIds.clear();
    this.disposed.clear();
    this.retryAtMs = Infinity;
  }

  /**
   * Processes the next message of the stream. Returns false if the open frame has no space for the message's log entry, or its receiver is still being read.
   */
  private process(message: StreamedMessage): boolean {
    const { n, storedS, envelope } = message;
    if (this.processor.state.stream.isDone(n)) {
      this.settled.push(n);
      return true;
    }
    this.latestS = Math.max(this.latestS, storedS);
    if (this.disposed.delete(n)) return this.pass(n) === "taken";
    if (envelope === undefined) return this.refuse(n, REFUSED_BY_GATEWAY) === "taken";
    const lane = this.lanes.size === 0 ? undefined : this.lanes.get(receiverOf(envelope));
    if (lane !== undefined) {
      // Checks for a duplicate now, because the remembered id may expire while this message waits. First drops the ids that have already expired.
      this.processor.state.clients.expire(this.processor.clock.servedMs());
      if (!this.processor.frames.hasSpace(NOTE_BYTES)) return false;
      const { known, isRepeat } = this.compare(message);
      const first = known && this.waitingIds.get(known.key);
      const isDuplicate = isRepeat || (first !== undefined && reuseOf(first, known!) === undefined);
      return isDuplicate ? this.pass(n) === "taken" : this.wait(message, lane, known);
    }
    const outcome = this.take(message);
    if (outcome !== "waits") return outcome === "taken";
    const opened: Lane = new Queue();
    if (!this.wait(message, opened, this.compare(message).known)) return false;
    this.lanes.set(receiverOf(envelope), opened);
    this.retryAtMs = Math.min(this.retryAtMs, this.processor.clock.servedMs() + RETRY_MS);
    return true;
  }

  private wait(message: StreamedMessage, lane: Lane, known: ClientMessage | undefined): boolean {
    if (!this.noteWaiting(message.n)) return false;
    const isFirst = known !== undefined && !this.waitingIds.has(known.key);
    if (isFirst) this.waitingIds.set(known.key, known);
    lane.push(isFirst ? { ...message, key: known.key } : message);
    return true;
  }

  private endWait(lane: Lane): void {
    const { key } = lane.shift()!;
    if (key !== undefined) this.waitingIds.delete(key);
  }

  /**
   * Writes an entry which records that the message waits. Later messages may then overtake this message. Returns false
   * if the open frame has no space for the entry.
   */
  private noteWaiting(n: number): boolean {
    const { frames, state } = this.processor;
    if (state.stream.waiting.has(n)) return true;
    if (!frames.hasSpace(NOTE_BYTES)) return false;
    this.processor.control({ kind: "stream-wait", n, storedS: this.latestS });
    return true;
  }

  private take(message: StreamedMessage): Outcome {
    const { n, chosenId } = message;
    const envelope = message.envelope!;
    const { processor } = this;
    const { state, frames, mail } = processor;
    if (!frames.hasSpace(NOTE_BYTES) || !this.isReceiverKnown(message)) return "no space";
    const { known, reuse, isRepeat } = this.compare(message);
    if (isRepeat || processor.oldWork.isForDeleted(envelope)) return this.pass(n);
    const refusal = reuse ?? refusalOf(processor, envelope, chosenId);
    if (refusal !== undefined) return this.refuse(n, refusal);
    if (!frames.hasSpace(spaceFor(message))) return "no space";
    if (processor.ports.isForEphemeral(envelope, 0)) {
      mail.acceptUnlogged(envelope, 0, envelope.length);
      this.accepted++;
      return this.pass(n);
    }
    if (known !== undefined) {
      this.lastIdMs = processor.clock.servedMs();
      state.rememberClient(known, this.lastIdMs, frames.frameNo);
    }
    const flags = known === undefined ? 0 : ACCEPTED_REMEMBERED;
    mail.acceptStreamed(flags, n, this.latestS, envelope);
    this.accepted++;
    this.settled.push(n);
    return "taken";
  }

  /** Compares the message with the earlier one that had its id, if any. */
  private compare({ chosenId, envelope, storedS }: StreamedMessage): Comparison {
    if (!chosenId) return WITHOUT_ID;
    const { state } = this.processor;
    const known = clientMessageOf(envelope!, 0, state);
    const first = state.clients.get(known.key) ?? this.expiredIds.get(known.key, storedS);
    const reuse = first && reuseOf(first, known);
    return {
      known,
      reuse,
      isRepeat: first ? reuse === undefined : state.clients.isSuperseded(known),
    };
  }

  private refuse(n: number, refusal: Refusal): Outcome {
    if (ERRORS[refusal.code].retryable || refusal.endsWithBacklog === true) return "waits";
    if (!this.noteWaiting(n)) return "no space";
    this.ports.refused(n, refusal);
    return "taken";
  }

  private pass(n: number): Outcome {
    if (this.processor.state.stream.waiting.has(n)) {
      this.processor.control({ kind: "stream-done", n });
    } else {
      this.passed = n;
    }
    this.settled.push(n);
    return "taken";
  }

  /**
   * Writes one entry for all messages that were settled without an entry of their own. Returns false if the open frame
   * has no space for this entry.
   */
  private notePassed(): boolean {
    const { processor, passed } = this;
    if (passed <= processor.state.stream.upTo) return true;
    if (!processor.frames.hasSpace(NOTE_BYTES)) return false;
    processor.control({ kind: "stream-done", n: passed, storedS: this.latestS });
    return true;
  }

  private retryLanes(): void {
    for (const [receiver, lane] of this.lanes) {
      for (let next = lane.peek(); next !== undefined; next = lane.peek()) {
        if (this.take(next) !== "taken") break;
        this.endWait(lane);
      }
      if (lane.length === 0) this.lanes.delete(receiver);
    }
    this.retryAtMs = this.lanes.size === 0 ? Infinity : this.processor.clock.servedMs() + RETRY_MS;
  }

  private report(): void {
    if (this.settled.length === 0) return;
    const { settled, accepted } = this;
    this.settled = [];
    this.accepted = 0;
    this.processor.frames.afterCommit(() => {
      this.ports.settled(settled, accepted);
    });
  }
}

/**
 * Returns the space that the log entry of a message needs. The entry accepts the message, or records that the message
 * waits or is settled.
 */
function spaceFor({ envelope }: StreamedMessage): number {
  return Math.max(NOTE_BYTES, ACCEPTED_OVERHEAD_BYTES + (envelope?.length ?? 0));
}
