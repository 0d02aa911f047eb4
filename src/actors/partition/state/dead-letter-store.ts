/** The dead letters of a partition. The store enforces no limits itself: the partition's owner chooses the letters to evict, and logs that choice. */
import { ownCopyOf } from "../../../base/bytes.ts";
import { Counts } from "../../../base/collections/counts.ts";
import { sum } from "../../../base/collections/long-lists.ts";
import type { NodeLimits } from "../../../base/config/config-schema.ts";
import { SMALL_MESSAGE_BYTES_MAX } from "../../../base/config/limit-bounds.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { largestShare } from "../../../base/reserved-share.ts";
import { agentOf, namespaceOf } from "../../message/address.ts";
import { FLAG_CLIENT, FLAG_TIMER } from "../../message/envelope-codes.ts";
import {
  AT_CORRELATION,
  AT_FLAGS,
  envelopeFlags,
  envelopeParts,
  receiverOf,
} from "../../message/envelope.ts";
import { isQuotaCode } from "./quota-use.ts";

/** Envelope flag that marks a timer's dead letter as not retriable (see `hasLostCallback`). Only earlier releases have retried such letters. */
const FLAG_CALLBACK_LOST = 128;

/** The `reason` of messages that became dead letters because their agent was deleted. */
export const AGENT_DELETED = "the agent was deleted";

/**
 * A message that could not be handled. It is kept so that the operator can inspect, retry or drop it.
 */
export interface DeadLetterRecord {
  readonly seq: number;
  envelope: Buffer;
  /** Position of the message in the log. */
  readonly logPosition: number;
  readonly code: string;
  readonly reason: string;
  readonly attempts: number;
  readonly atMs: number;
}

export type DeadLetterLimits = Pick<
  NodeLimits,
  "deadLettersMax" | "deadLetterBytesMax" | "largeDeadLetterBytesMax"
>;

/**
 * Codes of failures that are only reported to the sender of the ask. The message does not become a dead letter, because
 * the operator could do nothing about the failure.
 */
const ANSWERED_ONLY: ReadonlySet<string> = new Set<ErrorCode>([
  "REENTRANT_ASK",
  "CALLER_NOT_ALLOWED",
  "AGENT_REFUSED",
  "AGENT_SUSPENDED",
  "ACTOR_QUARANTINED",
]);

/** Whether a failure leaves no dead letter. A later retry may overcome a quota failure, so that leaves a letter unless the sender waits and gets it. */
export function isAnsweredOnly(code: string, senderWaits: boolean): boolean {
  return isQuotaCode(code) ? senderWaits : ANSWERED_ONLY.has(code);
}

/** Whether the message comes from a timer whose callback is no longer in the actor's memory, or must not run. */
export function hasLostCallback(envelope: Buffer): boolean {
  return (envelopeFlags(envelope, 0) & FLAG_CALLBACK_LOST) !== 0;
}

export function withLostCallback(envelope: Buffer): Buffer {
  const copy = ownCopyOf(envelope, 0, envelope.length);
  copy.writeUInt16LE(envelopeFlags(copy, 0) | FLAG_CALLBACK_LOST, AT_FLAGS);
  return copy;
}

function sizeOf(records: readonly DeadLetterRecord[]): number {
  return sum(records.map(({ envelope }) => envelope.length));
}

export class DeadLetterStore {
  private readonly records = new Map<number, DeadLetterRecord>();
  bytes = 0;
  /** The letters above SMALL_MESSAGE_BYTES_MAX, oldest first. */
  private readonly large = new Set<DeadLetterRecord>();
  private largeBytes = 0;
  /** Total size of the dead letters, by name. Each letter is counted twice: under its receiver's agent, and under its receiver's namespace. */
  private readonly bytesByName = new Counts();
  readonly countByAgent = new Counts();
  /** By namespace: the records that are charged to it when letters are chosen for eviction, oldest first, and their total size. */
  private readonly shares = new Map<string, { records: Set<DeadLetterRecord>; bytes: number }>();
  private countsForSenders = false;
  /** The dead letters of timers, by actor address. Leaves out those whose callback is lost. */
  private readonly ofTimers = new Map<string, Set<DeadLetterRecord>>();
  /** Number of dead letters that were added since the store was created. */
  added = 0;
  evicted = 0;

  get size(): number {
    return this.records.size;
  }

  get(seq: number): DeadLetterRecord | undefined {
    return this.records.get(seq);
  }

  /** `name` is an agent or a namespace. */
  bytesOf(name: string): number {
    return this.bytesByName.of(name);
  }

  add(record: DeadLetterRecord): void {
    this.added++;
    this.records.set(record.seq, record);
    this.count(record, 1);
  }

  /** Returns the bytes that count against `deadLetterBytesMax`. */
  countedBytes({ largeDeadLetterBytesMax }: DeadLetterLimits): number {
    return this.bytes - Math.min(this.largeBytes, largeDeadLetterBytesMax);
  }

  exceeds(limits: DeadLetterLimits): boolean {
    const { deadLettersMax, deadLetterBytesMax } = limits;
    return this.records.size > deadLettersMax || this.countedBytes(limits) > deadLetterBytesMax;
  }

  /**
   * Returns the `seq`s of the letters to evict, at most `countMax`. Repeatedly picks the oldest letter of the namespace that has the most
   * bytes or letters left, depending on which limit is exceeded. If large letters exceed their own space, returns only the oldest of them.
   */
  excess(limits: DeadLetterLimits, countMax: number): number[] {
    const { deadLettersMax, deadLetterBytesMax } = limits;
    let bytes = this.countedBytes(limits);
    if (bytes > deadLetterBytesMax && this.largeBytes > limits.largeDeadLetterBytesMax) {
      const shares = Map.groupBy(this.large, ({ envelope }) => namespaceOf(receiverOf(envelope)));
      return [largestShare(shares, sizeOf)[0]!.seq];
    }
    // Evicting a large letter would free no counted bytes.
    const spared = bytes > deadLetterBytesMax ? this.large : new Set<DeadLetterRecord>();
    const namespaces = new Map(
      Array.from(this.shares, ([name, share]) => {
        const own = [...spared.intersection(share.records)];
        const oldest = share.records.values().filter((record) => !spared.has(record));
        const [count, ownBytes] = [share.records.size - own.length, share.bytes - sizeOf(own)];
        return [name, { count, bytes: ownBytes, oldest }];
      }),
    );
    const seqs: number[] = [];
    while (seqs.length < countMax) {
      const measure = bytes > deadLetterBytesMax ? "bytes" : "count";
      if (measure === "count" && this.size - spared.size - seqs.length <= deadLettersMax) break;
      const largest = largestShare(namespaces, (share) => share[measure]);
      const { seq, envelope } = largest.oldest.next().value!;
      largest.count--;
      largest.bytes -= envelope.length;
      bytes -= envelope.length;
      seqs.push(seq);
    }
    return seqs;
  }

  evict(seq: number): void {
    if (this.remove(seq) !== undefined) this.evicted++;
  }

  hasTimersOf(address: string): boolean {
    return this.ofTimers.has(address);
  }

  /** Returns the ids of the actor's timers whose dead letters have not lost their callbacks. */
  timerIdsOf(address: string): bigint[] {
    const records = this.ofTimers.get(address) ?? [];
    return Array.from(records, ({ envelope }) => envelope.readBigUInt64LE(AT_CORRELATION));
  }

  /**
   * Marks the dead letters of an actor's timers as not retriable, if their `seq` is above `afterSeq`. All of them are marked when the actor
   * loses the memory that holds the callbacks, because a later timer may get the same id.
   */
  loseCallbacks(address: string, afterSeq = 0): void {
    const records = this.ofTimers.get(address) ?? new Set();
    for (const record of records) {
      if (record.seq <= afterSeq) continue;
      record.envelope = withLostCallback(record.envelope);
      records.delete(record);
    }
    if (records.size === 0) this.ofTimers.delete(address);
  }

  private count(record: DeadLetterRecord, sign: 1 | -1): void {
    const { envelope } = record;
    const address = receiverOf(envelope);
    const agent = agentOf(address);
    const namespace = namespaceOf(agent);
    this.bytes += sign * envelope.length;
    if (envelope.length > SMALL_MESSAGE_BYTES_MAX) {
      this.largeBytes += sign * envelope.length;
      if (sign > 0) this.large.add(record);
      else this.large.delete(record);
    }
    this.countByAgent.add(agent, sign);
    for (const name of [agent, namespace]) this.bytesByName.add(name, sign * envelope.length);
    this.countShare(record, sign);
    if ((envelopeFlags(envelope, 0) & FLAG_TIMER) === 0 || hasLostCallback(envelope)) return;
    const timers = this.ofTimers.get(address) ?? new Set();
    if (sign > 0) this.ofTimers.set(address, timers.add(record));
    else if (timers.delete(record) && timers.size === 0) this.ofTimers.delete(address);
  }

  /**
   * From now on, an actor's message to a missing agent is charged to the sender's namespace. Otherwise an actor could spread its letters over
   * invented namespaces. Called once no node is left that evicts by the earlier rule, which always charges the receiver's namespace.
   */
  countForSenders(): void {
    if (this.countsForSenders) return;
    this.countsForSenders = true;
    this.shares.clear();
    for (const record of this.records.values()) this.countShare(record, 1);
  }

  private countShare(record: DeadLetterRecord, sign: 1 | -1): void {
    const { envelope, code, reason } = record;
    const { sender, receiver, extensions } = envelopeParts(envelope, 0);
    const isStray = code === "AGENT_NOT_FOUND" && reason !== AGENT_DELETED;
    const isOfActor = (envelopeFlags(envelope, 0) & FLAG_CLIENT) === 0;
    const [from, to] =
      this.countsForSenders && isStray && isOfActor ? [sender, receiver] : [receiver, extensions];
    const name = namespaceOf(envelope.toString("latin1", from, to));
    const share = this.shares.get(name) ?? { records: new Set(), bytes: 0 };
    share.bytes += sign * envelope.length;
    if (sign > 0) share.records.add(record);
    else share.records.delete(record);
    if (share.records.size === 0) this.shares.delete(name);
    else this.shares.set(name, share);
  }

  remove(seq: number): DeadLetterRecord | undefined {
    const record = this.records.get(seq);
    if (record === undefined) return undefined;
    this.records.delete(seq);
    this.count(record, -1);
    return record;
  }

  /** Returns the dead letters, oldest first. */
  values(): MapIterator<DeadLetterRecord> {
    return this.records.values();
  }
}
