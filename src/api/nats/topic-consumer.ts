/**
 * Reads the topic stream, and delivers each message to the agents that subscribe to its topic.
 *
 * Owns the messages in flight: those that were read from the stream and are not acknowledged.
 * 1. A message is acknowledged when its delivery to each of these agents is durable.
 * 2. Reading starts at the oldest message that was not acknowledged. A message that is in flight or settled is not
 *    delivered again. While a message waits, the progress behind it is saved in the JetStream consumer.
 * 3. The number and the size of the messages in flight are limited. At the limit, nothing more is read.
 * 4. Only settled messages are trimmed. The waiting messages of a stuck subscriber become dead letters (see topic-overflow.ts).
 */
import { isDeepStrictEqual } from "node:util";
import {
  AckPolicy,
  type ConsumerConfig,
  type ConsumerInfo,
  DeliverPolicy,
  JetStreamApiError,
  type JetStreamManager,
  type JsMsg,
  type StreamInfo,
} from "@nats-io/jetstream";
import { nanos } from "@nats-io/transport-node";
import type { WaitingRange } from "../../actors/contract/index.ts";
import { maxOf, minOf } from "../../base/collections/long-lists.ts";
import { CaxtonError } from "../../base/errors.ts";
import { ACK_PENDING_ABOVE_LIMIT, CONSUMER_NOT_FOUND } from "../../base/nats/jetstream-errors.ts";
import type { Tasks } from "../../base/tasks.ts";
import { DeliveryLanes } from "./delivery-lanes.ts";
import { sizeOf } from "./envelope-headers.ts";
import type { KnownLetters } from "./known-letters.ts";
import { rethrow } from "./outages.ts";
import { type ConsumerPorts, StreamConsumer } from "./stream-consumer.ts";
import { firstFrom, originOf, restoredUpTo } from "./streams.ts";
import type { TopicOverflow } from "./topic-overflow.ts";
import { TopicProgress } from "./topic-progress.ts";
import {
  disableJetStreamDeletion,
  type TopicRetentionPorts,
  trimTopics,
} from "./topic-retention.ts";
import type { Topics } from "./topics.ts";

export interface TopicConsumerPorts extends ConsumerPorts, TopicRetentionPorts {
  readonly topics: Topics;
  readonly knownLetters: Pick<KnownLetters, "refresh">;
  readonly overflow: TopicOverflow;
  readonly tasks: Pick<Tasks, "every" | "run">;
}

const IN_FLIGHT_MAX = 2000;
const IN_FLIGHT_BYTES_MAX = 4 * 1024 * 1024;
const ACK_WAIT_MS = 30_000;
const SAVE_EVERY_MS = 1000;
const CONSUMERS = ["topics-0", "topics-1"] as const;
const SAVING = "saving the progress of topics";

export class TopicConsumer extends StreamConsumer<TopicConsumerPorts> {
  private readonly lanes: DeliveryLanes<{ message: JsMsg; served: Set<string> }>;
  private readonly progress = new TopicProgress();
  /**
   * Messages in flight, by their sequence number in the stream. JetStream may deliver a message again. Then only the
   * newest copy of the message can be acknowledged.
   */
  private readonly inFlight = new Map<number, JsMsg>();
  private inFlightBytes = 0;
  private isActive = false;
  /** Sequence number of the first message that the JetStream consumer has not delivered. */
  private next = Infinity;
  /** Name of the JetStream consumer. Undefined while it is replaced. */
  private consumer: string | undefined;
  /** Messages in flight that an agent could not accept. */
  private readonly waiting = new Set<number>();
  private saved: Record<string, string> | undefined;
  private readonly endTasks: readonly (() => Promise<void>)[];

  constructor(ports: TopicConsumerPorts, streamName: string) {
    super(ports, streamName, "topics");
    this.lanes = new DeliveryLanes(ports.scheduler, async ({ message, served }) => {
      const outcome = await ports.topics.deliver(message, served);
      if (outcome === "retry") this.waiting.add(message.seq);
      return outcome;
    });
    const keepAlive = (): void => {
      for (const message of this.inFlight.values()) message.working();
    };
    const checkSpace = (): Promise<void> => this.checkSpace().catch(rethrow);
    this.endTasks = [
      ports.tasks.every("draining the topic stream", SAVE_EVERY_MS, checkSpace),
      ports.tasks.every("delivering topic messages", SAVE_EVERY_MS, () => this.checkSubscribers()),
      ports.tasks.every("extending the deadlines of topic messages", ACK_WAIT_MS / 3, keepAlive),
      ports.tasks.every(SAVING, SAVE_EVERY_MS, () => this.save()),
      ports.tasks.every("noting subscriptions", SAVE_EVERY_MS, () =>
        ports.topics.noteSubscriptions(),
      ),
    ];
  }

  /** Stops reading. Resolves when the deliveries in flight have ended. Other messages stay in the stream. */
  override async stop(): Promise<void> {
    await Promise.all([...this.endTasks.map((end) => end()), this.lanes.stop(), super.stop()]);
    await this.ports.tasks.run(SAVING, () => this.save());
  }

  /** Starts or pauses reading. In a cluster, one node reads the stream for all. */
  setActive(isActive: boolean): void {
    if (isActive === this.isActive) return;
    this.isActive = isActive;
    this.reset();
  }

  /** Returns the time at which the oldest unsettled message was stored: Infinity if there is none, and -Infinity if it was restored. Also works if another node reads the stream, or none. */
  async backlogFromMs(): Promise<number> {
    const { jsm } = this.ports;
    const info = await jsm.streams.info(this.streamName);
    const floor = settledUpTo(await findConsumers(jsm, info));
    const oldest = await firstFrom(jsm, this.streamName, floor + 1);
    if (oldest === null) return Infinity;
    return oldest.seq <= restoredUpTo(originOf(info)) ? -Infinity : oldest.time.getTime();
  }

  protected override isNeeded(): boolean {
    return this.isActive;
  }

  protected override isFull(): boolean {
    return this.inFlight.size >= IN_FLIGHT_MAX || this.inFlightBytes >= IN_FLIGHT_BYTES_MAX;
  }

  protected override take(message: JsMsg): number {
    const { seq } = message;
    const isNew = !this.inFlight.has(seq);
    const from = Math.max(this.next, this.progress.readUpTo + 1);
    if (seq > from) {
      void this.ports.tasks.run("checking a gap in the topic stream", () =>
        this.ports.overflow.skipped(from, seq - 1).catch(rethrow),
      );
    }
    this.next = Math.max(this.next, seq + 1);
    const served = this.progress.read(seq, message.time.getTime());
    if (isNew && served === undefined) {
      message.ack();
      return 0;
    }
    this.inFlight.set(seq, message);
    if (!isNew || served === undefined) return 0;
    const bytes = sizeOf(message);
    this.inFlightBytes += bytes;
    this.lanes.add(message.subject, { message, served }, bytes, () => {
      this.inFlight.get(seq)?.ack();
      this.inFlight.delete(seq);
      this.waiting.delete(seq);
      this.progress.settle(seq);
      this.inFlightBytes -= bytes;
      this.resume();
    });
    return 0;
  }

  /**
   * Replaces the JetStream consumer by a new one, which starts after the messages that were acknowledged.
   *
   * The old consumer is deleted only after the new one is created, because only the old consumer knows which messages
   * were acknowledged. The two have different names. If both exist after a crash, the consumer with more acknowledged
   * messages counts as the old one.
   */
  protected override async createConsumer(): Promise<string> {
    const { consumers, streams } = this.ports.jsm;
    const { streamName: stream } = this;
    this.consumer = undefined;
    const info = await streams.info(stream);
    const found = await findConsumers(this.ports.jsm, info);
    const floors = found.map((each) => (each === undefined ? -1 : floorOf(each)));
    const old = floors[1]! > floors[0]! ? 1 : 0;
    const name = CONSUMERS[1 - old]!;
    const floor = Math.max(0, floors[old]!);
    if (floor < info.state.last_seq) await this.ports.knownLetters.refresh();
    for (const each of found) this.progress.merge(each?.config.metadata, floor);
    if (found[1 - old] !== undefined) await consumers.delete(stream, name);
    const config = configOf(name, floor, this.progress);
    try {
      await consumers.add(stream, { ...config, max_ack_pending: IN_FLIGHT_MAX });
    } catch (error) {
      if (!hasNumber(error, ACK_PENDING_ABOVE_LIMIT)) throw error;
      // The default of the servers is within their limits.
      await consumers.add(stream, config);
    }
    if (found[old] !== undefined) await consumers.delete(stream, CONSUMERS[old]);
    this.consumer = name;
    // Without an old consumer, nothing says which of the deleted messages were read.
    this.next = found[old] === undefined ? Math.max(1, info.state.first_seq) : floor + 1;
    return name;
  }

  private async checkSpace(): Promise<void> {
    if (!this.isActive) return;
    const { ports } = this;
    const settledOf = async (stream: StreamInfo): Promise<number> =>
      settledUpTo(await findConsumers(ports.jsm, stream));
    const info = await trimTopics(ports, this.streamName, settledOf);
    const isFull = ports.overflow.checkSpace(info, minOf(this.inFlight.keys()));
    await disableJetStreamDeletion(ports, info);
    // If this lasts, the node's status has it as a warning.
    if (isFull) throw new CaxtonError("OVERLOADED", "The stream is almost full.");
  }

  private async checkSubscribers(): Promise<void> {
    const late = await this.ports.overflow.checkSubscribers();
    if (late.length > 0)
      throw new CaxtonError("OVERLOADED", `Messages wait for ${late.join(", ")}.`);
  }

  private async save(): Promise<void> {
    const { consumer, streamName } = this;
    if (this.waiting.size === 0 || !this.isActive || consumer === undefined) return;
    const metadata = this.progress.metadata();
    if (isDeepStrictEqual(metadata, this.saved)) return;
    await this.ports.jsm.consumers.update(streamName, consumer, { metadata }).catch(rethrow);
    this.saved = metadata;
  }
}

/** Returns the number up to which all messages are settled, and the progress behind it as the metadata of a consumer. */
export async function savedProgress(
  jsm: JetStreamManager,
  stream: StreamInfo,
): Promise<{ readonly floor: number; readonly metadata: Record<string, string> }> {
  const found = (await findConsumers(jsm, stream)).filter((info) => info !== undefined);
  const floor = settledUpTo(found);
  const progress = new TopicProgress();
  for (const { config } of found) progress.merge(config.metadata, floor);
  return { floor, metadata: progress.metadata() };
}

/** Called when a restore has filled the stream with the messages of the range. */
export async function restoreProgress(
  jsm: JetStreamManager,
  { config, state }: StreamInfo,
  range: WaitingRange,
): Promise<void> {
  const progress = new TopicProgress();
  progress.merge(range.progress, range.first - 1);
  progress.restored(range.last, Date.parse(state.last_ts));
  await jsm.consumers.add(config.name, configOf(CONSUMERS[0], range.first - 1, progress));
}

function configOf(name: string, floor: number, progress: TopicProgress): Partial<ConsumerConfig> {
  return {
    durable_name: name,
    ack_policy: AckPolicy.Explicit,
    ack_wait: nanos(ACK_WAIT_MS),
    deliver_policy: DeliverPolicy.StartSequence,
    opt_start_seq: floor + 1,
    metadata: progress.metadata(),
  };
}

/** Returns undefined only for a consumer that does not exist. Rejects while its position is unknown. */
function findConsumers(
  jsm: JetStreamManager,
  { config }: StreamInfo,
): Promise<(ConsumerInfo | undefined)[]> {
  const find = async (name: string): Promise<ConsumerInfo | undefined> => {
    try {
      const info = await jsm.consumers.info(config.name, name);
      // A server that is still starting answers with an empty state.
      if (config.num_replicas > 1 && !info.cluster?.leader)
        throw new CaxtonError("STORAGE_UNAVAILABLE", `The consumer ${name} has no leader.`);
      return info;
    } catch (error) {
      if (hasNumber(error, CONSUMER_NOT_FOUND)) return undefined;
      throw error;
    }
  };
  return Promise.all(CONSUMERS.map(find));
}

function settledUpTo(consumers: readonly (ConsumerInfo | undefined)[]): number {
  return maxOf(consumers.filter((info) => info !== undefined).map(floorOf), 0);
}

/**
 * Returns the number up to which all messages are acknowledged. Until its first acknowledgement, a consumer may report
 * 0 wherever it has started.
 */
function floorOf({ ack_floor, config }: ConsumerInfo): number {
  return Math.max(ack_floor.stream_seq, (config.opt_start_seq ?? 1) - 1);
}

function hasNumber(error: unknown, number: number): boolean {
  return error instanceof JetStreamApiError && error.code === number;
}
