/**
 * Runs all consumers of the send stream. Trims the stream, and passes each answer of the kernel to the consumer that
 * read the message.
 *
 * 1. The stream keeps each message until it is settled. In a cluster, each node reads the messages of its own partitions,
 *    and the owner of partition 0 trims the stream for all.
 * 2. A message that waits for space in a mailbox keeps all later messages in the stream. If the stream is half full and
 *    the receiver is stuck, its messages become dead letters, because other agents need the space.
 */
import type { IngressListener, StallLimits, StreamPosition } from "../../actors/contract/index.ts";
import { isStuckReceiver } from "../../actors/partition/index.ts";
import { minOf } from "../../base/collections/long-lists.ts";
import { CaxtonError } from "../../base/errors.ts";
import { addressOf } from "../../base/nats/subjects.ts";
import { type AdmissionPorts, admitSend } from "./admit-send.ts";
import { rethrow } from "./outages.ts";
import { SendConsumer, type SendConsumerPorts } from "./send-consumer.ts";
import { isPositionIn, type SendStreamState } from "./send-stream.ts";
import { restoredUpTo } from "./streams.ts";

export interface SendConsumersPorts
  extends Omit<SendConsumerPorts, "ingress" | "admit">, AdmissionPorts {
  readonly partitions: number;
  readonly stall: StallLimits;
}

/**
 * Maximum number of consumers. Of n consumers, number i reads the partitions p of this node with p % n = i. The number of
 * partitions is a power of two.
 */
const CONSUMERS_MAX = 16;
const TRIM_EVERY_MS = 1000;
const TRIMMING = "trimming the send stream";

export class SendConsumers implements IngressListener {
  private readonly ports: SendConsumersPorts;
  readonly ingress: SendConsumerPorts["ingress"];
  private readonly consumers: readonly SendConsumer[];
  private readonly endTrims: () => Promise<void>;
  private readonly unwatch: () => void;
  private open: ReadonlySet<number> = new Set();
  private needsTrim = true;
  private trimmedUpTo = 0;
  /** Number of the oldest message in flight at the last trim, or 0. */
  private oldestN = 0;

  constructor(ports: SendConsumersPorts) {
    this.ports = ports;
    const { api, partitions } = ports;
    this.ingress = api.kernel.messages.openIngress(this);
    const admit: SendConsumerPorts["admit"] = (...args) => admitSend(ports, ...args);
    const count = Math.min(CONSUMERS_MAX, partitions);
    this.consumers = Array.from(
      { length: count },
      (_, i) => new SendConsumer({ ...ports, ingress: this.ingress, admit }, `sends-${i}`),
    );
    this.unwatch = api.kernel.messages.watchPartitions((open) => {
      this.open = new Set(open);
      const own = Map.groupBy(open, (partition) => partition % count);
      for (const [i, consumer] of this.consumers.entries())
        consumer.setPartitions(own.get(i) ?? []);
    });
    const { tasks } = api.kernel;
    this.endTrims = tasks.every(TRIMMING, TRIM_EVERY_MS, () => this.trim());
  }

  start(): void {
    for (const consumer of this.consumers) consumer.start();
  }

  reset(): void {
    for (const consumer of this.consumers) consumer.reset();
  }

  async stop(): Promise<void> {
    this.unwatch();
    await Promise.all([this.endTrims(), ...this.consumers.map((consumer) => consumer.stop())]);
    // Settled messages would count as waiting in a copy of the data. In a cluster, another node trims them.
    if (this.isAlone) await this.ports.api.kernel.tasks.run(TRIMMING, () => this.trim());
  }

  settled(partition: number, settled: readonly number[], accepted: number): void {
    this.needsTrim = true;
    this.ports.api.metrics.messageAccepted(accepted);
    this.consumerOf(partition).settled(settled);
  }

  refused(partition: number, n: number, error: CaxtonError): void {
    this.consumerOf(partition).refused(n, error);
  }

  lost(partitions: readonly number[]): void {
    for (const [consumer, own] of Map.groupBy(partitions, (each) => this.consumerOf(each))) {
      consumer.lost(own);
    }
  }

  /** Returns the time at which the oldest unsettled message of each open partition was stored, or Infinity. */
  async backlogFromMs(): Promise<[partition: number, ms: number][]> {
    const { stream } = this.ports;
    const state = await stream.state();
    const backlogFrom = async (partition: number): Promise<[number, number]> => {
      if (isEmpty(state)) return [partition, Infinity];
      const floor = floorIn(state, await this.ingress.position(partition));
      const storedMs = await stream.storedAfterMs(partition, floor);
      const mayBeRestored = storedMs < Infinity && floor < restoredUpTo(state);
      return [partition, mayBeRestored ? -Infinity : storedMs];
    };
    return Promise.all([...this.open].map(backlogFrom));
  }

  private get isAlone(): boolean {
    return this.open.size === this.ports.partitions;
  }

  private consumerOf(partition: number): SendConsumer {
    return this.consumers[partition % this.consumers.length]!;
  }

  private async trim(): Promise<void> {
    // The node that trims for other nodes must read the stream, because they don't report what they have settled.
    const trimsForOthers = this.open.has(0) && !this.isAlone;
    if (!trimsForOthers && !this.needsTrim && this.consumers.every(({ isIdle }) => isIdle)) return;
    // Clears the flag before trimming, because messages that are settled meanwhile set it again.
    this.needsTrim = false;
    const { stream } = this.ports;
    try {
      const state = await stream.state();
      if (this.open.has(0) && !isEmpty(state)) {
        const floor = await this.floor(state);
        if (floor > this.trimmedUpTo) {
          await stream.trim(floor);
          this.trimmedUpTo = floor;
        }
        if (floor < state.last) this.needsTrim = true;
      }
      await this.abandonIfStuck(state);
    } catch (error) {
      this.needsTrim = true;
      rethrow(error);
    }
  }

  /** Returns the number up to which no partition needs the messages of the stream any more. */
  private async floor(state: SendStreamState): Promise<number> {
    const { partitions } = this.ports;
    const floors = this.consumers.map((consumer) => consumer.floor(state.last));
    for (let partition = 0; partition < partitions; partition++) {
      if (!this.open.has(partition)) floors.push(this.floorElsewhere(partition, state));
    }
    return minOf(await Promise.all(floors));
  }

  /** Returns the number up to which a partition of another node does not need the messages of the stream. */
  private async floorElsewhere(partition: number, state: SendStreamState): Promise<number> {
    const floor = floorIn(state, await this.ingress.knownPosition(partition));
    return (await this.ports.stream.hasAfter(partition, floor)) ? floor : state.last;
  }

  private async abandonIfStuck({ isHalfFull, first, last }: SendStreamState): Promise<void> {
    const { api, stall: limits } = this.ports;
    const inFlight = this.consumers.flatMap(({ oldest }) => oldest ?? []).sort((a, b) => a.n - b.n);
    const [oldest] = inFlight;
    const [before, half] = [this.oldestN, first + Math.floor((last - first) / 2)];
    this.oldestN = oldest?.n ?? 0;
    if (oldest === undefined) return;
    const receiver = addressOf(oldest.subject);
    // Another node may have the messages that fill the stream.
    const fillsStream = isHalfFull && oldest.n <= half;
    const blocksStream = fillsStream || oldest.n === before;
    const stall = blocksStream ? await api.kernel.actors.stall(receiver, limits) : undefined;
    // Dead letters free space only if the oldest message is among them.
    const upTo = fillsStream && isStuckReceiver(stall) ? half : 0;
    // With 0, this only counts the time for which the receivers make no progress.
    for (const { partition } of inFlight) this.ingress.abandon(partition, upTo, limits);
    // If this lasts, the node's status has it as a warning.
    if (blocksStream)
      throw new CaxtonError("OVERLOADED", `Messages wait for ${receiver} (${stall ?? "behind"}).`);
  }
}

/** After a restore, a position is one in the old stream until the gateway of the partition's node has started to read. */
function floorIn(state: SendStreamState, position: StreamPosition): number {
  return isPositionIn(state, position.incarnation, position.upToS) ? position.floor : 0;
}

function isEmpty({ first, last }: SendStreamState): boolean {
  return last < Math.max(1, first);
}
