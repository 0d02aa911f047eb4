/**
 * Sends messages and requests between nodes over NATS. Each node has a subject of its own, and there is one subject for
 * all nodes. Messages go through a third node while a link is cut (links.ts).
 *
 * Owns the requests in flight. Each ends exactly once: with its answer, after its timeout, or when the other node is
 * dead. NATS may lose a request or its answer between two living nodes. So reports name the requests that have waited long,
 * and a receiver fails those that it does not work on. The caller repeats them then, and not only after its timeout.
 */
import type { Subscription } from "@nats-io/transport-node";
import type { AskResult, SendInput } from "../../actors/contract/index.ts";
import { checkClusterVersion, supports } from "../../base/cluster-version.ts";
import { InFlight } from "../../base/collections/in-flight.ts";
import {
  CaxtonError,
  decodeError,
  encodeError,
  ensureError,
  hasCode,
  overloaded,
} from "../../base/errors.ts";
import { nodeSubjectsOf, type NodeSubjects } from "../../base/nats/subjects.ts";
import type { SeededRandom } from "../../base/random.ts";
import { Throttle } from "../../base/throttle.ts";
import { maxPayloadOf } from "../../base/nats/max-payload.ts";
import type { ClusterOptions } from "../cluster-options.ts";
import type { NodeReport } from "../membership/members.ts";
import { EVERYONE } from "../raft/messages.ts";
import { Beats, isBeat, type Pulse } from "./beats.ts";
import { CallBatches } from "./call-batches.ts";
import {
  type CallContent,
  type Content,
  decodeEnvelope,
  encodeEnvelope,
  type Envelope,
  isUrgent,
} from "./envelope.ts";
import { Links } from "./links.ts";
import {
  type Addressed,
  isSendOrAsk,
  type NodeMessage,
  type NodeRequestKind,
  type NodeRequests,
  type Transport,
  type TransportHandler,
} from "./node-messages.ts";
import { Pacer, type Traffic } from "./pacer.ts";
import { PartJoiner, split } from "./parts.ts";

const RETRY_AFTER_MS = 100;
const IDS_PER_PROCESS = 2 ** 20;
const WARNING_MS = 10_000;
/** Age from which a request is named in a report, and the time between two such reports. */
const AWAITED_MS = 2000;
/** Longer than a living node can be silent. */
const RECEIPT_MS = 5000;
/** Longest time for which a call holds back later ones after a change of route, and that for an ask which a report has named. */
const HOLD_MS_MAX = 5000;
const NAMED_HOLD_MS = 500;
/**
 * Share of `limits.memoryBytesMax` that may wait for one node, for calls and for messages each. Beyond it, new sends and asks are refused,
 * and messages without an answer are dropped, as NATS may drop them.
 */
const WAITING_SHARE = 1 / 8;

interface Pending {
  readonly to: string;
  /** The node to which the request is published: `to`, or a bridge. */
  readonly hop: string;
  readonly sentAtMs: number;
  /** Set at the first change of route, so that a route that keeps changing does not stop all calls. */
  holdsUntilMs?: number;
  readonly kind: NodeRequestKind;
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: CaxtonError) => void;
}

type TransportOptions = Pick<
  ClusterOptions,
  "config" | "connection" | "clock" | "scheduler" | "log"
>;

export class NatsTransport implements Transport {
  readonly links: Links;
  private readonly options: TransportOptions;
  private readonly self: string;
  private readonly subjects: NodeSubjects;
  private readonly random: SeededRandom;
  private readonly handler: TransportHandler;
  private readonly subscriptions: readonly Subscription[];
  private readonly batches: CallBatches;
  private readonly beats = new Beats();
  private readonly joiner = new PartJoiner();
  private readonly pacer = new Pacer({
    publish: (to, part) => this.publishPart(to, part),
    receipt: (to) => this.request(to, "receipt", undefined, RECEIPT_MS).catch(() => undefined),
  });
  private readonly warnings = new Throttle(WARNING_MS);
  /** Ids begin at random. An answer to a request of an earlier process of this node must not answer another request. */
  private readonly pending: InFlight<Pending>;
  private readonly reminders = new Throttle(AWAITED_MS);
  /** Senders and ids of the requests that this node works on. */
  private readonly working = new Set<string>();
  /**
   * Requests that were in flight when the route to their node changed. They may be lost or still on the old route, so sends and asks hold
   * back later ones. Failing them all would repeat large contents to a busy node, which looks like a cut link.
   */
  private readonly rerouted = new Set<Pending>();
  private isClosed = false;

  constructor(options: TransportOptions, random: SeededRandom, handler: TransportHandler) {
    const { connection, config } = options;
    this.options = options;
    this.self = config.node.id;
    this.subjects = nodeSubjectsOf(config.storage.nats.cluster);
    this.random = random;
    this.handler = handler;
    this.batches = new CallBatches(options.scheduler, (to, batch) => this.sendNow(to, batch));
    this.links = new Links(this.self);
    this.pending = new InFlight(random.nextUint32() * IDS_PER_PROCESS);
    this.subscriptions = [this.subjects.node(this.self), this.subjects.allNodes].map((subject) =>
      connection.subscribe(subject, {
        callback: (error, { data }) => {
          if (error === null) this.arrived(data);
        },
      }),
    );
    void this.failAfterReconnects();
  }

  /** Fails all requests after each reconnect, because their answers may be lost. Returns when the connection is closed. */
  private async failAfterReconnects(): Promise<void> {
    for await (const { type } of this.options.connection.status()) {
      if (type !== "reconnect") continue;
      this.failRequests();
      this.handler.reconnected();
    }
  }

  post(to: string, message: NodeMessage): void {
    if (message.kind === "report") this.beats.sent(message.report);
    const awaited = message.kind === "report" ? this.awaited() : undefined;
    this.send(to, { type: "message", message, ...(awaited !== undefined && { awaited }) });
  }

  /** Sends a report to all nodes in its short form. Returns false if only a full report will do, for example because it must name requests. */
  postBeat(report: NodeReport, pulse: Pulse | undefined): boolean {
    const isPlain = this.pending.isEmpty && !this.hasDetours;
    if (!isPlain || !supports(this.handler.clusterVersion(), "beats")) return false;
    const beat = this.beats.encode(report, pulse);
    if (beat === undefined) return false;
    this.batches.flush();
    this.publishPart(EVERYONE, beat);
    return true;
  }

  private awaited(): Map<string, number[]> | undefined {
    const nowMs = this.options.clock.monotonicMs();
    const isDue = this.reminders.isDue(nowMs);
    if (!isDue && this.rerouted.size === 0) return undefined;
    const awaited = new Map<string, number[]>();
    for (const [id, request] of this.pending.entries()) {
      const { to, hop, sentAtMs, kind, holdsUntilMs } = request;
      if (!this.rerouted.has(request) && (!isDue || nowMs - sentAtMs < AWAITED_MS)) continue;
      // The report would overtake the request.
      if (this.pacer.waitingBytes(hop, "calls") > 0) continue;
      // An ask that the receiver does not fail has arrived, and its reply may depend on a later message.
      if (kind === "ask" && holdsUntilMs !== undefined)
        request.holdsUntilMs = Math.min(holdsUntilMs, nowMs + NAMED_HOLD_MS);
      if (!awaited.has(to)) awaited.set(to, []);
      awaited.get(to)!.push(id);
    }
    return awaited.size > 0 ? awaited : undefined;
  }

  /** Whether a new message to the node takes a bridge, while earlier calls still wait for the direct link. */
  private bypassesBacklog(to: string): boolean {
    return this.links.bridges.has(to) && this.pacer.waitingBytes(to, "calls") > 0;
  }

  private isRerouting(node: string): boolean {
    if (this.rerouted.size === 0) return false;
    return this.rerouted.values().some(({ to, kind }) => to === node && isSendOrAsk(kind));
  }

  private isFull(to: string, traffic: Traffic): boolean {
    const bytesMax = this.options.config.limits.memoryBytesMax * WAITING_SHARE;
    return this.pacer.waitingBytes(to, traffic) >= bytesMax;
  }

  request<K extends NodeRequestKind>(
    to: string,
    kind: K,
    request: NodeRequests[K]["request"],
    timeoutMs: number,
  ): Promise<NodeRequests[K]["answer"]> {
    const hop = this.links.bridges.get(to) ?? to;
    // The router retries the call, after the earlier ones that fail.
    if (isSendOrAsk(kind) && this.isRerouting(to))
      return Promise.reject(unanswered(to, `The route to node ${to} has changed.`));
    // The bytes of a failed request stay in the backlog, so retries would pile up.
    if (isSendOrAsk(kind) && this.isFull(hop, "calls"))
      return Promise.reject(overloaded(`Too many calls wait to be sent to node ${to}.`));
    const { promise, ...ends } = Promise.withResolvers<NodeRequests[K]["answer"]>();
    const bytes =
      (request as Partial<Addressed<SendInput>> | undefined)?.input?.content.length ?? 0;
    const pending = { to, hop, sentAtMs: this.options.clock.monotonicMs(), kind, ...ends };
    const id = this.pending.add(pending);
    const timeOut = (): void => this.pending.take(id)?.reject(unanswered(to));
    const cancelTimeout = this.options.scheduler.after(timeoutMs, timeOut);
    const end = (): void => {
      cancelTimeout();
      this.rerouted.delete(pending);
    };
    promise.then(end, end);
    this.sendCall(to, kind, { type: "request", id, kind, request }, bytes);
    return promise;
  }

  /** Called when a node counts as dead. */
  lose(node: string): void {
    this.pacer.drop(node);
    this.failRequests(node);
  }

  /** Fails the requests to a node, or to all nodes. */
  failRequests(node?: string): void {
    this.fail(({ to }) => node === undefined || to === node);
  }

  private fail(isLost: (request: Pending) => boolean): void {
    for (const { to, reject } of this.pending.takeAll(isLost)) reject(unanswered(to));
  }

  /** Whether a bridge is in use, or requests remain from before a change of route. */
  get hasDetours(): boolean {
    return this.links.bridges.size + this.rerouted.size > 0;
  }

  /** Called several times a second, unless the cluster is quiet. After a change of route, reports name the earlier requests at once, so that the lost ones fail. */
  chooseBridges(nowMs: number): void {
    // A call in an open batch would take the new route, ahead of the retries.
    this.batches.flush();
    for (const node of this.links.update(nowMs)) {
      for (const request of this.pending) {
        if (request.to !== node) continue;
        request.holdsUntilMs ??= nowMs + HOLD_MS_MAX;
        this.rerouted.add(request);
      }
      // A lost receipt would stall the pacer until its timeout, and reports name no request to a node with a backlog.
      this.fail(({ to, kind }) => to === node && kind === "receipt");
    }
    for (const request of this.rerouted)
      if (request.holdsUntilMs! <= nowMs) this.rerouted.delete(request);
  }

  close(): void {
    this.isClosed = true;
    this.batches.flush();
    this.pacer.close();
    for (const subscription of this.subscriptions) subscription.unsubscribe();
    this.failRequests();
  }

  /** `bytes` is the size of the message's content. */
  private sendCall(to: string, kind: NodeRequestKind, call: CallContent, bytes: number): void {
    if (isSendOrAsk(kind) && supports(this.handler.clusterVersion(), "callBatches"))
      this.batches.add(to, call, bytes);
    else this.send(to, call);
  }

  private send(to: string, content: Content): void {
    this.batches.flush();
    this.sendNow(to, content);
  }

  private sendNow(to: string, content: Content): void {
    const envelope = { ...content, from: this.self, version: this.handler.clusterVersion() };
    const relay = (relayTo: string, bridge: string): void => {
      this.publish(bridge, encodeEnvelope({ ...envelope, relayTo }), content);
    };
    const { bridges } = this.links;
    if (bridges.has(to)) relay(to, bridges.get(to)!);
    else this.publish(to, encodeEnvelope(envelope), content);
    if (to === EVERYONE) for (const [node, bridge] of bridges) relay(node, bridge);
  }

  private publish(to: string, bytes: Uint8Array, content: Content): void {
    const parts = split(bytes, this.random.nextUint32(), maxPayloadOf(this.options.connection));
    if (to === EVERYONE || isUrgent(content)) for (const part of parts) this.publishPart(to, part);
    else if (content.type !== "message") this.pacer.add(to, parts, "calls");
    else if (!this.isFull(to, "messages")) this.pacer.add(to, parts, "messages");
  }

  private publishPart(to: string, part: Uint8Array): void {
    const { connection } = this.options;
    if (connection.isClosed()) return;
    const subject = to === EVERYONE ? this.subjects.allNodes : this.subjects.node(to);
    connection.publish(subject, part);
  }

  /** An exception would end the NATS client's loop, so a message that can't be handled is logged. */
  private arrived(data: Uint8Array): void {
    try {
      if (isBeat(data)) {
        this.handleBeat(data);
        return;
      }
      const bytes = this.joiner.add(data);
      if (bytes === undefined) return;
      const envelope = decodeEnvelope(bytes, this.options.config.partitions.count);
      const { relayTo = this.self, version, from } = envelope;
      checkClusterVersion(version, `A message of node ${from}`);
      if (relayTo === this.self) this.handle(envelope);
      else this.publish(relayTo, bytes, envelope);
    } catch (error) {
      const { clock, log } = this.options;
      if (hasCode(error, "STORAGE_FORMAT_NEWER")) this.handler.outdated(error);
      else if (this.warnings.isDue(clock.monotonicMs())) {
        log.error({ err: ensureError(error) }, "refused a message of another node");
      }
    }
  }

  private handleBeat(data: Uint8Array): void {
    const beat = this.beats.decode(data);
    if (beat === undefined) return;
    const { from, processId, report, pulse } = beat;
    if (report === undefined) {
      this.handler.lacksReport(from, processId);
      return;
    }
    this.links.reported(from, report.hears, true, this.options.clock.monotonicMs());
    this.handler.received(from, { kind: "report", report });
    if (pulse !== undefined) this.handler.received(from, { kind: "election", message: pulse });
  }

  private handle(envelope: Envelope): void {
    if (envelope.type !== "message") {
      const calls = envelope.type === "batch" ? envelope.calls : [envelope];
      for (const call of calls) this.handleCall(call, envelope);
      return;
    }
    this.checkSender(envelope);
    const { from, message, relayTo } = envelope;
    if (message.kind === "report" && from !== this.self) {
      const nowMs = this.options.clock.monotonicMs();
      this.links.reported(from, message.report.hears, relayTo === undefined, nowMs);
      this.beats.received(message.report);
    }
    // A failure must not overtake the answer.
    const awaited = this.bypassesBacklog(from) ? undefined : envelope.awaited;
    for (const id of awaited?.get(this.self) ?? []) {
      if (!this.working.has(`${from} ${id}`)) this.send(from, failureOf(id, unanswered(this.self)));
    }
    this.handler.received(from, message);
  }

  private handleCall(call: CallContent, sender: Envelope): void {
    if (call.type === "request") return void this.answer(call, sender.from, sender.versionMax);
    this.checkSender(sender);
    switch (call.type) {
      case "answer":
        return this.pending.take(call.id)?.resolve(call.answer);
      case "error": {
        // Nodes of earlier releases don't say whether the work was done.
        const { isAfterEffect = true } = call.error;
        return this.pending.take(call.id)?.reject(decodeError({ ...call.error, isAfterEffect }));
      }
      default:
        throw new Error(`this node does not know the type "${(call as CallContent).type}"`);
    }
  }

  /** Throws if the sender can't read what the cluster writes. Such a node gets no partitions, and its votes don't count. */
  private checkSender({ from, versionMax }: Pick<Envelope, "from" | "versionMax">): void {
    const version = this.handler.clusterVersion();
    if (versionMax >= version) return;
    // The sender can't read beats, and learns from a full report that it must stop.
    this.beats.interrupt();
    const text = `Node ${from} supports cluster version ${versionMax}, but the cluster has version ${version}. Upgrade Caxton on ${from}.`;
    throw new CaxtonError("STORAGE_FORMAT_OLDER", text);
  }

  private async answer(
    { id, kind, request }: CallContent & { type: "request" },
    from: string,
    versionMax: number,
  ): Promise<void> {
    const key = `${from} ${id}`;
    this.working.add(key);
    try {
      this.checkSender({ from, versionMax });
      const answer = await this.handler.answer(kind, request as never);
      const bytes =
        kind === "ask" ? ((answer as Partial<AskResult>).reply?.content.length ?? 0) : 0;
      const mark = kind === "receipt" && { isReceipt: true };
      this.sendCall(from, kind, { type: "answer", id, answer, ...mark }, bytes);
    } catch (thrown) {
      // The reason for which this node has left, such as a duplicate id, is not the caller's error. It retries at the next owner.
      const failure = failureOf(id, this.isClosed ? unanswered(this.self) : thrown);
      // A node that is refused for its version could not read a batch.
      if (!supports(versionMax, "callBatches")) this.send(from, failure);
      else this.sendCall(from, kind, failure, 0);
    } finally {
      this.working.delete(key);
    }
  }
}

function failureOf(id: number, thrown: unknown): CallContent {
  return { type: "error", id, error: encodeError(thrown) };
}

function unanswered(node: string, text = `Node ${node} does not answer.`): CaxtonError {
  return new CaxtonError("PARTITION_UNAVAILABLE", text, { retryAfterMs: RETRY_AFTER_MS });
}
