import { agentOf, namespaceOf } from "../../message/address.ts";
import { envelopeParts } from "../../message/envelope.ts";

/**
 * A message that could not be handled. It is kept so that the operator can inspect, retry or drop it. When there are
 * too many dead letters, the oldest one of the namespace with the most is evicted.
 */
export interface DeadLetterRecord {
  readonly seq: number;
  readonly envelope: Buffer;
  /** Position of the message in the log. */
  readonly logPosition: number;
  readonly code: string;
  readonly reason: string;
  readonly attempts: number;
  readonly atMs: number;
}

export class DeadLetterStore {
  private readonly records = new Map<number, DeadLetterRecord>();
  private bytes = 0;
  /** Bytes by the agent and by the namespace of the receiver. */
  private readonly bytesByName = new Map<string, number>();
  readonly countByAgent = new Map<string, number>();
  /** The records of each namespace, oldest first. */
  private readonly byNamespace = new Map<string, Set<DeadLetterRecord>>();
  /** Number of dead letters that were added since the store was created. */
  added = 0;
  evicted = 0;
  private readonly countMax: number;
  private readonly bytesMax: number;

  constructor(countMax: number, bytesMax: number) {
    this.countMax = countMax;
    this.bytesMax = bytesMax;
  }

  get size(): number {
    return this.records.size;
  }

  get(seq: number): DeadLetterRecord | undefined {
    return this.records.get(seq);
  }

  /** `name` is an agent or a namespace. */
  bytesOf(name: string): number {
    return this.bytesByName.get(name) ?? 0;
  }

  /** Without `isFair`, the oldest dead letters of any namespace are evicted, as before cluster version 4. */
  add(record: DeadLetterRecord, isFair = false): void {
    this.added++;
    this.records.set(record.seq, record);
    this.count(record, 1);
    while (this.records.size > this.countMax || this.bytes > this.bytesMax) {
      const [oldest] = isFair ? this.ofLargestNamespace() : this.records.values();
      this.remove(oldest!.seq);
      this.evicted++;
    }
  }

  /** The name decides between equal namespaces, because a checkpoint does not keep their order. */
  private ofLargestNamespace(): Iterable<DeadLetterRecord> {
    const sizeOf = (name: string): number =>
      this.bytes > this.bytesMax ? this.bytesOf(name) : this.byNamespace.get(name)!.size;
    const largest = this.byNamespace.keys().reduce((a, b) => {
      const more = sizeOf(b) - sizeOf(a);
      return more > 0 || (more === 0 && b < a) ? b : a;
    });
    return this.byNamespace.get(largest)!;
  }

  private count(record: DeadLetterRecord, sign: 1 | -1): void {
    const { envelope } = record;
    const { receiver, extensions } = envelopeParts(envelope, 0);
    const agent = agentOf(envelope.toString("latin1", receiver, extensions));
    const namespace = namespaceOf(agent);
    this.bytes += sign * envelope.length;
    const count = (this.countByAgent.get(agent) ?? 0) + sign;
    if (count === 0) this.countByAgent.delete(agent);
    else this.countByAgent.set(agent, count);
    for (const name of [agent, namespace]) {
      const bytes = this.bytesOf(name) + sign * envelope.length;
      if (bytes === 0) this.bytesByName.delete(name);
      else this.bytesByName.set(name, bytes);
    }
    const records = this.byNamespace.get(namespace) ?? new Set();
    if (sign > 0) this.byNamespace.set(namespace, records.add(record));
    else if (records.delete(record) && records.size === 0) this.byNamespace.delete(namespace);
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
