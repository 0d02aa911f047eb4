/**
 * Passes calls to the owner of each partition, on this node or another one.
 *
 * If the owner can't be reached or has lost the partition, the call is repeated until its time is over, because the
 * partition gets a new owner. A message keeps its id or its ticket, so it takes effect once. Messages keep their order while a partition
 * moves. While connections fail, concurrent calls of one client may overtake each other.
 */
import { randomUUID } from "node:crypto";
import {
  ASK_TIMEOUT_DEFAULT_MS,
  type AskInput,
  type AskResult,
  type RunListener,
  type SendInput,
  type SendResult,
  type SendRun,
} from "../actors/contract/index.ts";
import type {
  BetweenPartitions,
  PartitionAnswers,
  PartitionCalls,
  PartitionQuery,
} from "../actors/pool/index.ts";
import {
  type Control,
  FIRST_NUMBERS,
  NUMBERS_PER_ROUTER,
  type SendTicket,
} from "../actors/partition/index.ts";
import { Packer, type RelayMessages } from "../actors/worker/index.ts";
import { partitionOfReceiver } from "../actors/message/index.ts";
import { supports } from "../base/cluster-version.ts";
import type { Clock } from "../base/clock.ts";
import { afterEffect, CaxtonError } from "../base/errors.ts";
import type { SeededRandom } from "../base/random.ts";
import { pause, type Scheduler } from "../base/scheduler.ts";
import { CallOrder } from "./call-order.ts";
import type { NewestTable } from "./placement/newest-table.ts";
import {
  type Answer,
  isSendOrAsk,
  type NodeRequests,
  type PartitionRequestKind,
  type Transport,
} from "./transport/node-messages.ts";

/** Time for which a call waits for an owner. An ask has a timeout of its own. */
const CALL_MS_MAX = 15_000;
const RETRY_AFTER_MS = 100;
/** Time for the owner's own ASK_TIMEOUT to arrive. Without it, a slow actor would look like a node that does not answer. */
const ASK_GRACE_MS = 1000;
/** The dry run of an upgrade takes seconds for each large actor. A request to a node that is found dead fails at once. */
const DRY_RUN_GRACE_MS = 300_000;
/** Errors of a node that does not own the partition, or owns it no longer. */
const MOVED: ReadonlySet<string> = new Set([
  "PARTITION_UNAVAILABLE",
  "PARTITION_FENCED",
  "NOT_READY",
]);

export interface RouterPorts {
  readonly self: string;
  readonly partitions: number;
  readonly transport: Transport;
  /** Answers the calls to the partitions of this node. */
  readonly answer: Answer;
  readonly placement: Pick<NewestTable, "table" | "version" | "clusterVersion">;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: SeededRandom;
  isAlive(node: string): boolean;
  /** Called for each call that goes to another node. */
  forwarded(): void;
}

export class Router implements PartitionCalls {
  private readonly ports: RouterPorts;
  private readonly order: CallOrder;
  private readonly id: number;
  /** Numbers of the tickets of the sends in flight, by partition and the oldest first. */
  private readonly tickets: (Set<number> | undefined)[] = [];
  private lastTicket: number;
  private isClosed = false;

  constructor(ports: RouterPorts) {
    this.ports = ports;
    this.id = ports.random.nextUint32();
    this.lastTicket = ports.random.below(FIRST_NUMBERS) * NUMBERS_PER_ROUTER;
    this.order = new CallOrder(ports.scheduler);
  }

  async send({ attempts, ...input }: SendInput): Promise<SendResult> {
    const { placement } = this.ports;
    const partition = this.partitionOf(input);
    const hasOwnId = input.id !== undefined;
    const withId = Object.assign(input, { id: input.id ?? randomUUID() });
    // Older nodes know no tickets. They remember the id instead, which takes the space of a client's id.
    const hasTicket = !hasOwnId && supports(placement.clusterVersion, "sendTickets");
    const ticket = hasTicket ? this.newTicket(partition) : undefined;
    try {
      const build = () => ({ partition, version: placement.version, input: withId, ticket });
      const sent = await this.call("send", partition, CALL_MS_MAX, build, attempts);
      // If the client chose no id, it can't have sent the message before. A duplicate is then a repeat by this node.
      return hasOwnId ? sent : { ...sent, duplicate: false };
    } finally {
      if (ticket !== undefined) this.tickets[partition]!.delete(ticket.n);
    }
  }

  /** Makes single sends, because each may have to wait for its partition or be repeated. */
  sendRun({ common, bytes, sends }: SendRun, listener: RunListener): void {
    for (const [index, send] of sends.entries()) {
      const receiver = bytes.toString("latin1", send.receiverFrom, send.receiverTo);
      const id = bytes.toString("latin1", send.idFrom, send.idTo);
      const content = bytes.subarray(send.contentFrom, send.contentTo);
      this.send({ ...common, receiver, id, content }).then(
        ({ duplicate, partition, frame }) => listener.accepted(index, duplicate, partition, frame),
        (error: unknown) => listener.failed(index, error),
      );
    }
  }

  private newTicket(partition: number): SendTicket {
    const n = ++this.lastTicket;
    const inFlight = (this.tickets[partition] ??= new Set()).add(n);
    return { router: this.id, n, floor: inFlight.values().next().value! };
  }

  async ask({ attempts, ...input }: AskInput): Promise<AskResult> {
    const id = input.id ?? randomUUID();
    const timeoutMs = input.timeoutMs ?? ASK_TIMEOUT_DEFAULT_MS;
    const partition = this.partitionOf(input);
    const repeat = { mayHaveEffect: false };
    const build = (leftMs: number, mayHaveEffect: boolean): NodeRequests["ask"]["request"] => {
      repeat.mayHaveEffect = mayHaveEffect;
      const version = this.ports.placement.version;
      return { partition, version, input: { ...input, id, timeoutMs: leftMs } };
    };
    const asked = await this.call("ask", partition, timeoutMs, build, attempts);
    if (input.id === undefined) return { ...asked, duplicate: false };
    return asked.duplicate && repeat.mayHaveEffect ? { ...asked, isRepeatedByNode: true } : asked;
  }

  async query<K extends keyof PartitionAnswers>(
    query: PartitionQuery<K>,
  ): Promise<PartitionAnswers[K]> {
    return (await this.call(
      "query",
      query.partition,
      CALL_MS_MAX,
      () => query,
    )) as PartitionAnswers[K];
  }

  async control(partition: number, control: Control): Promise<void> {
    await this.call("control", partition, CALL_MS_MAX, () => ({ partition, control }));
  }

  /**
   * Stops repeating messages. Called when the node has ended the calls of its clients. Their next messages go through
   * other nodes, and a message that is repeated here could arrive after them. Other calls no longer wait for an owner.
   */
  close(): void {
    this.isClosed = true;
    this.order.releaseAll();
  }

  deliver(message: BetweenPartitions): void {
    if (message.kind !== "relay") {
      this.post(this.ownerOf(message.source), message);
      return;
    }
    const groups = Map.groupBy(message.relays, ({ destination }) => this.ownerOf(destination));
    for (const [owner, relays] of groups) this.post(owner, packed(message, relays));
  }

  private post(owner: string | undefined, message: BetweenPartitions): void {
    // Without an owner, the message is lost. The next owner requests it again.
    if (owner === undefined || owner === this.ports.self) return;
    this.ports.transport.post(owner, { kind: "partitions", message });
  }

  private partitionOf({ receiver }: SendInput): number {
    return partitionOfReceiver(receiver, this.ports.partitions);
  }

  /** Calls the owner of a partition. `build` gets the time that is left, and whether an earlier attempt had an owner. */
  private async call<K extends PartitionRequestKind>(
    kind: K,
    partition: number,
    timeoutMs: number,
    build: (leftMs: number, mayHaveEffect: boolean) => NodeRequests[K]["request"],
    attempts?: AbortController,
  ): Promise<NodeRequests[K]["answer"]> {
    const { clock } = this.ports;
    const endMs = clock.monotonicMs() + timeoutMs;
    const number = this.order.next();
    const isMessage = isSendOrAsk(kind);
    if (this.order.mustWait(partition, this.ownerOf(partition)))
      await this.order.wait(partition, number, attempts?.signal);
    for (let mayHaveEffect = false; ;) {
      attempts?.signal.throwIfAborted();
      const owner = this.ownerOf(partition);
      const flight = isMessage ? this.order.sent(partition, owner) : undefined;
      const leftMs = Math.max(1, Math.ceil(endMs - clock.monotonicMs()));
      try {
        const request = build(leftMs, mayHaveEffect);
        const answer = await this.callOnce(kind, partition, owner, leftMs, request);
        this.order.succeeded(partition);
        return answer;
      } catch (error) {
        const isMoved = error instanceof CaxtonError && MOVED.has(error.code);
        if (!isMoved)
          throw mayHaveEffect && error instanceof CaxtonError ? afterEffect(error) : error;
        if (clock.monotonicMs() >= endMs) {
          // An ask's time ends with its client's, so no retry follows.
          if (kind === "send" && attempts?.signal.aborted === false) {
            attempts.abort(abandoned(partition));
            this.order.releaseAborted(attempts.signal);
          }
          throw error;
        }
        mayHaveEffect ||= owner !== undefined;
      } finally {
        if (flight !== undefined) flight.messages--;
      }
      if (!this.isClosed) await this.order.wait(partition, number, attempts?.signal);
      else if (!isMessage && owner !== undefined) await pause(this.ports.scheduler, RETRY_AFTER_MS);
      if (this.isClosed && (isMessage || this.ownerOf(partition) === undefined))
        throw new CaxtonError("NOT_READY");
    }
  }

  private callOnce<K extends PartitionRequestKind>(
    kind: K,
    partition: number,
    owner: string | undefined,
    leftMs: number,
    request: NodeRequests[K]["request"],
  ): Promise<NodeRequests[K]["answer"]> {
    const { self, transport, answer } = this.ports;
    if (owner === undefined) throw withoutOwner(partition);
    if (owner === self) return answer(kind, request);
    this.ports.forwarded();
    const isDryRun = kind === "query" && (request as PartitionQuery).kind === "rehearse";
    const graceMs = isDryRun ? DRY_RUN_GRACE_MS : kind === "ask" ? ASK_GRACE_MS : 0;
    return transport.request(owner, kind, request, leftMs + graceMs);
  }

  /** Returns the owner of a partition. Undefined if there is none, or if the leader has not replaced a dead one yet. */
  private ownerOf(partition: number): string | undefined {
    const owner = this.ports.placement.table?.partitions[partition]?.owner;
    return owner !== undefined && this.ports.isAlive(owner) ? owner : undefined;
  }
}

function withoutOwner(partition: number): CaxtonError {
  const text = `Partition ${String(partition)} has no owner at the moment.`;
  return new CaxtonError("PARTITION_UNAVAILABLE", text, { retryAfterMs: RETRY_AFTER_MS });
}

function abandoned(partition: number): CaxtonError {
  const text = `A send of this batch or stream has waited too long for partition ${String(partition)}. Retry the failed calls in order.`;
  return new CaxtonError("PARTITION_UNAVAILABLE", text, { retryAfterMs: RETRY_AFTER_MS });
}

/** Returns a message with only these relays and their bytes. */
function packed(message: RelayMessages, relays: RelayMessages["relays"]): RelayMessages {
  if (relays.length === message.relays.length) return message;
  const packer = new Packer();
  const own = relays.map((relay) => ({
    ...relay,
    ...packer.add(message.bytes, relay.offset, relay.length),
  }));
  return { ...message, relays: own, bytes: packer.finish() };
}
