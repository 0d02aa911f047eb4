/**
 * The stream of messages that clients send over NATS, and its readers, one in each node's process.
 *
 * 1. A published message is never lost. It is accepted once, in order, or refused.
 * 2. A message is not trimmed while a partition may still need it.
 * 3. A power loss of the servers may remove the newest messages. Later messages reuse their numbers.
 */
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import type { StreamPosition } from "../../src/actors/contract/ingress.ts";
import { FLAG_CLIENT } from "../../src/actors/message/envelope-codes.ts";
import { encodeEnvelope } from "../../src/actors/message/envelope.ts";
import type { FromWorker } from "../../src/actors/worker/from-worker.ts";
import { Packer } from "../../src/actors/worker/packed-bytes.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import { EPHEMERAL } from "./agents.ts";
import type { Coverage } from "./coverage.ts";
import { promise } from "./failure.ts";
import type { SimNode } from "./sim-node.ts";
import { fork, type Swarm } from "./swarm.ts";
import type { Timeline } from "./timeline.ts";
import { Workload } from "./workload.ts";

const INCARNATION = 7;
const LOST_MAX = 6;
/** Maximum time by which the clock of another leader is behind. */
const BEHIND_S_MAX = 1;
/** Minimum downtime of servers after a power loss. */
const AWAY_S = 2;
const READ_EVERY_MS = 8;
const BURIED_AFTER_MS = 30;
const TRIM_EVERY_MS = 100;

interface Streamed {
  readonly n: number;
  readonly storedS: number;
  readonly partition: number;
  readonly token: string;
  readonly ownId: string | undefined;
  readonly envelope: Buffer;
  readonly isUnlogged: boolean;
}

type New = Omit<Streamed, "n" | "storedS">;

interface Parts {
  readonly messages?: readonly Streamed[];
  readonly disposed?: readonly number[];
  readonly abandoned?: readonly number[];
}

export interface SendStreamPorts {
  readonly swarm: Swarm;
  readonly timeline: Timeline;
  readonly random: SeededRandom;
  readonly coverage: Coverage;
}

export class SendStream {
  readonly messages: Streamed[] = [];
  readonly ports: SendStreamPorts;
  private readonly workload: Workload;
  private readonly settled = new Set<number>();
  private readonly buried = new Set<string>();
  private readonly firstMs = new Map<string, number>();
  private readonly repeated = new Set<string>();
  private readonly losses: SeededRandom;
  private unpublished: number;
  private published = 0;
  private trimmed = 0;
  private nowS = 1_700_000_000;

  constructor(ports: SendStreamPorts) {
    this.ports = ports;
    const { swarm } = ports;
    this.unpublished = swarm.streamed;
    // Leaves out poison messages, because the total number of poison messages is limited. Only the other clients send
    // them: see poisonsOf.
    const faults = new Set([...swarm.faults].filter((fault) => fault !== "poison"));
    this.workload = new Workload({ ...swarm, faults }, ports.random);
    this.losses = fork(swarm.seed, "losses of the stream");
  }

  start(): void {
    const { swarm, timeline, random } = this.ports;
    for (let i = 0; i < swarm.streamed; i++) {
      timeline.after(random.nextFloat() * swarm.loadMs, () => {
        this.unpublished--;
        this.publish(i);
      });
    }
    // Never trims the stream if the log can lose acknowledged frames. Partitions may then need old messages again.
    if (swarm.streamed > 0 && !swarm.faults.has("tailLosses")) this.trimNowAndThen();
  }

  private publish(i: number): void {
    const { random, swarm } = this.ports;
    const receiver = this.workload.receiver();
    const token = `s${swarm.seed}-${i}`;
    const place = this.published++;
    const { plan } = this.workload.plan(receiver);
    const isOwn = random.chance(0.3);
    const envelope = encodeEnvelope({
      flags: FLAG_CLIENT,
      id: token,
      sender: "stream",
      receiver,
      content: Buffer.from(JSON.stringify({ ...plan, place, bulk: undefined })),
    });
    const partition = partitionOf(hashAddressText(receiver), swarm.partitions);
    const isUnlogged = receiver.startsWith(EPHEMERAL);
    const message = { partition, token, ownId: isOwn ? token : undefined, envelope, isUnlogged };
    this.firstMs.set(token, this.ports.timeline.nowMs);
    this.append(message);
    if (isOwn && random.chance(0.5)) this.publishAgain(message);
  }

  private publishAgain(message: New): void {
    const { timeline, random } = this.ports;
    this.unpublished++;
    timeline.after(random.nextFloat() ** 2 * 2000, () => {
      this.unpublished--;
      this.repeated.add(message.token);
      this.append(message);
    });
  }

  private append(message: New): void {
    const storedS = this.nowS - this.losses.below(BEHIND_S_MAX + 1);
    this.messages.push({ ...message, n: this.messages.length + 1, storedS });
  }

  /** Simulates a power loss of the servers, which may lose the newest messages. */
  loseEnd(): void {
    const { losses, messages, ports } = this;
    this.nowS += AWAY_S;
    if (losses.chance(0.5)) return;
    const kept = Math.max(this.trimmed, messages.length - losses.below(LOST_MAX + 1));
    const lost = messages.splice(kept);
    for (const { n } of lost) this.settled.delete(n);
    if (lost.length > 0) ports.coverage.hit("end of the stream of sends lost");
  }

  /**
   * Returns the number of the newest stored message that the partition has processed. Works like
   * src/api/nats/send-consumer.ts.
   */
  lastOfKnown(partition: number, { upTo: n, upToS }: StreamPosition): number {
    const { messages, trimmed } = this;
    if (n <= trimmed) return n;
    if (n <= messages.length && messages[n - 1]!.storedS <= upToS) return n;
    const later = (each: Streamed): boolean => each.partition === partition && each.storedS > upToS;
    const anew = upToS === 0 ? undefined : messages.find(later)?.n;
    return anew === undefined ? Math.min(n, messages.length) : Math.min(n, anew - 1);
  }

  firstSentMs(token: string): number {
    return this.firstMs.get(token) ?? 0;
  }

  /** Returns true if the message may be accepted again, after later messages, because its id was forgotten. */
  isOutOfOrder(token: string): boolean {
    return this.repeated.has(token);
  }

  /**
   * Called when the waiting messages of a partition are refused. After a crash, these messages may be delivered again,
   * after later messages.
   */
  abandon(partition: number, upTo: number): void {
    for (const { n, token, partition: own } of this.messages) {
      if (own === partition && n <= upTo && !this.settled.has(n)) this.repeated.add(token);
    }
  }

  /**
   * Called when a message is refused, for example because its agent is not deployed yet. After a crash, the message is
   * delivered again and may be accepted, after later messages.
   */
  refuse({ token }: Streamed): void {
    this.repeated.add(token);
  }

  settle(n: number): void {
    this.settled.add(n);
  }

  bury({ token }: Streamed): void {
    this.buried.add(token);
    this.ports.coverage.hit("streamed message refused");
  }

  /** Called when the log end was lost. Messages that were accepted in the lost frames must be accepted again. */
  tailLost(): void {
    this.settled.clear();
  }

  private trimNowAndThen(): void {
    this.ports.timeline.after(TRIM_EVERY_MS, () => {
      while (this.settled.has(this.trimmed + 1)) this.trimmed++;
      if (!this.isDone) this.trimNowAndThen();
    });
  }

  /**
   * Called when a partition starts to read after message `floor`. If the partition waits for a message that the stream
   * has lost, it may have processed later messages. `isDone` returns true for those.
   */
  begun(partition: number, floor: number, isDone: (n: number) => boolean): void {
    const own = this.messages.filter((message) => message.partition === partition);
    const missing = own.find(({ n }) => n > floor && n <= this.trimmed && !isDone(n));
    promise(missing === undefined, () => `${missing?.token ?? ""} was trimmed and is asked for`);
    for (const { n } of own) if (n <= floor) this.settled.add(n);
  }

  get isDone(): boolean {
    return this.unpublished === 0 && this.settled.size === this.messages.length;
  }

  /** Describes the messages that are not settled, for error texts. */
  get unsettled(): string {
    const left = this.messages.filter(({ n }) => !this.settled.has(n));
    return left.map(({ n, partition, token }) => `${n} ${token} of ${partition}`).join(", ");
  }

  checkEnd(accepted: ReadonlySet<string>): void {
    for (const { token, isUnlogged } of this.messages) {
      promise(
        isUnlogged || accepted.has(token) || this.buried.has(token),
        () => `${token} was published and is lost`,
      );
    }
  }
}

/** Reads the stream on a node's main thread, like src/api/nats/send-consumer.ts. */
export class SimStreamReader {
  private readonly stream: SendStream;
  private readonly node: SimNode;
  /**
   * Next message number to read, for each partition that has begun. `by` is the processor for which the number is
   * valid.
   */
  private readonly next = new Map<number, { readonly n: number; readonly by: unknown }>();
  private readonly beginning = new Set<unknown>();

  constructor(stream: SendStream, node: SimNode) {
    this.stream = stream;
    this.node = node;
  }

  start(): void {
    if (this.stream.ports.swarm.streamed > 0) this.readOn();
  }

  streamed({ settled, refused }: Extract<FromWorker, { kind: "streamed" }>): void {
    const { coverage, timeline } = this.stream.ports;
    for (const each of settled) {
      coverage.hit("streamed message settled", each.settled.length);
      for (const n of each.settled) this.stream.settle(n);
    }
    for (const { partition, n } of refused) {
      const message = this.stream.messages[n - 1]!;
      this.stream.refuse(message);
      timeline.after(BURIED_AFTER_MS, () => {
        this.stream.bury(message);
        if (this.node.alive) this.post(partition, { disposed: [n] });
      });
    }
  }

  private readOn(): void {
    const { random, swarm } = this.stream.ports;
    this.node.after(random.nextFloat() * 2 * READ_EVERY_MS, () => {
      if (this.stream.isDone) return;
      for (let partition = 0; partition < swarm.partitions; partition++) this.read(partition);
      this.readOn();
    });
  }

  private read(partition: number): void {
    const { random, coverage } = this.stream.ports;
    if (!this.node.isReady(partition)) return;
    const next = this.next.get(partition);
    const by = this.node.processor(partition);
    if (next === undefined || next.by !== by || random.chance(0.01)) {
      if (this.beginning.has(by)) return;
      this.beginning.add(by);
      this.node.attempt(this.begin(partition, by).finally(() => this.beginning.delete(by)));
      return;
    }
    const { messages } = this.stream;
    if (random.chance(0.02)) {
      coverage.hit("stream given up on");
      const n = random.below(messages.length + 1);
      this.stream.abandon(partition, n);
      this.post(partition, { abandoned: [n] });
    }
    // Sometimes reads the whole stream again.
    const from = random.chance(0.05) ? 1 : next.n;
    const found = messages.slice(from - 1).filter((m) => m.partition === partition);
    const taken = found.slice(0, 1 + random.below(10));
    if (taken.length === 0) return;
    this.next.set(partition, { n: Math.max(next.n, taken.at(-1)!.n + 1), by });
    this.post(partition, { messages: taken });
  }

  private post(partition: number, { messages = [], disposed = [], abandoned = [] }: Parts): void {
    const packer = new Packer();
    const packed = messages.map(({ n, storedS, ownId, envelope }) => {
      const chosenId = ownId !== undefined;
      return { partition, n, storedS, chosenId, ...packer.add(envelope, 0, envelope.length) };
    });
    this.node.post(partition, {
      kind: "stream",
      messages: packed,
      bytes: packer.finish(),
      disposed: disposed.map((n) => ({ partition, n })),
      abandoned: abandoned.map((upTo) => ({
        partition,
        upTo,
        limits: { stoppedMs: 0, hungMs: 0 },
      })),
    });
  }

  /** Asks the partition for its position in the stream. Starts to read there. */
  private async begin(partition: number, by: unknown): Promise<void> {
    const { stream, node } = this;
    const position = (): Promise<StreamPosition> => node.query({ kind: "stream", partition });
    const found = await position();
    const isKnown = found.incarnation === INCARNATION;
    const last = isKnown ? stream.lastOfKnown(partition, found) : 0;
    let { floor } = found;
    if (!isKnown || last !== found.upTo) {
      if (isKnown) stream.ports.coverage.hit("place in the stream of sends taken back");
      await node.control(partition, { kind: "stream-begin", incarnation: INCARNATION, last });
      ({ floor } = await position());
    }
    if (node.processor(partition) !== by) return;
    stream.ports.coverage.hit("stream begun");
    // Skips the check for a former owner. Its position is outdated, but it can no longer write.
    const { stream: cursor } = node.processor(partition)!.state;
    if (!node.isSuperseded(partition)) stream.begun(partition, floor, (n) => cursor.isDone(n));
    this.next.set(partition, { n: floor + 1, by });
  }
}
