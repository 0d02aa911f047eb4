/**
 * Simulated clients. They send and ask, time out, repeat messages with the same id, and check the results. Some
 * messages get their id from a count for each client and actor, so that different clients use the same ids.
 * In a cluster, most clients call any node, whose router finds the owner. The others call the partition directly.
 *
 * 1. A repeat within the window gets the first result. Another message with the same id is refused.
 * 2. Every request is answered in the end.
 */
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import { FLAG_CLIENT, FLAG_WANTS_REPLY } from "../../src/actors/message/envelope-codes.ts";
import { decodeMessage, encodeEnvelope } from "../../src/actors/message/envelope.ts";
import type { Actor } from "../../src/actors/partition/state/actor.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import { EPHEMERAL, TEMPORARY } from "./agents.ts";
import type { Coverage } from "./coverage.ts";
import { promise } from "./failure.ts";
import { contentOf, tokenOf } from "./plan.ts";
import type { SimNode } from "./sim-node.ts";
import type { ClientAnswer } from "./sim-requests.ts";
import { pick } from "./swarm.ts";
import { MAILBOX_WAIT_MS } from "../../src/actors/partition/intake/mailbox-waits.ts";
import type { Swarm } from "./swarm.ts";
import type { Timeline } from "./timeline.ts";
import type { LostTail } from "./history.ts";
import { Workload } from "./workload.ts";
import { seriesPrefix } from "../support/series.ts";

const CLIENTS = 3;
const RETRY_MS = 40;
const RETRY_MS_MAX = 1500;
/**
 * Maximum time until a send is answered. Storage counts as unreachable after 5 s, and each append may take another 5 s.
 * A send of a batch may also wait for the mailbox.
 */
const SEND_MS_MAX = 15_000 + MAILBOX_WAIT_MS;
const ASK_TIMEOUTS_MS = [100, 3000, 20_000];
/** Failures after which the message is kept. A later ask with the same id may then get a reply. */
const KEPT_FAILURES = new Set(["AGENT_SUSPENDED", "ACTOR_QUARANTINED"]);
const FINAL_REFUSALS = new Set([
  "AGENT_NOT_FOUND",
  "MESSAGE_TOO_LARGE",
  "ACTOR_QUOTA_EXCEEDED",
  "STORAGE_QUOTA_EXCEEDED",
]);

/** Trace of every second request. Messages that result from the request have the same trace, also in replay. */
const TRACEPARENT = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

interface Series {
  readonly free: Series[];
  readonly prefix: string;
  n: number;
}

interface Request {
  readonly token: string;
  readonly partition: number;
  readonly receiver: string;
  readonly envelope: Buffer;
  readonly chosenId: boolean;
  readonly asks: boolean;
  readonly waitsForMailbox: boolean;
  /** Set if the id is of a series. */
  readonly series: Series | undefined;
  readonly remembered: boolean;
  /** Position among the messages from its sender to its receiver. */
  readonly place: number;
  readonly isRouted: boolean;
  /** True if the client sent its next message to the receiver without waiting for the result of this one. */
  isConcurrent: boolean;
  /** The request before this one, from its sender to its receiver. */
  readonly previous: Request | undefined;
  /** True if it may wait for the mailbox, while a later request that does not wait finds space. */
  mayBeOvertaken: boolean;
  firstSentMs: number;
  tries: number;
  repeatsLeft: number;
  /** The first result of the request. */
  outcome: string | undefined;
}

export interface ClientPorts {
  readonly swarm: Swarm;
  readonly timeline: Timeline;
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  /** Returns a node that accepts messages for the partition. */
  at(partition: number): SimNode | undefined;
  /** Returns a node of a cluster that passes calls to the owners of partitions. */
  entrance(): SimNode | undefined;
  /** Returns the awake actors, and copies of the sleeping ones. */
  actorsIn(state: PartitionState): Actor[];
  /** Whether an operator retried the dead letter of the message. Repeats then get the outcome of the retry. */
  isRetried(token: string): boolean;
}

export class Clients {
  private readonly ports: ClientPorts;
  private readonly workload: Workload;
  private readonly requests = new Map<string, Request>();
  /** The newest request from each sender to each receiver. */
  private readonly newest = new Map<string, Request>();
  /** Series of ids whose last request has succeeded, by client and receiver. */
  private readonly freeSeries = new Map<string, Series[]>();
  readonly poison = new Set<string>();
  /** Tokens of acknowledged sends. */
  readonly acked = new Set<string>();
  active = 0;

  constructor(ports: ClientPorts) {
    this.ports = ports;
    this.workload = new Workload(ports.swarm, ports.random);
  }

  start(): void {
    const { swarm, timeline, random } = this.ports;
    for (let i = 0; i < swarm.requests; i++) {
      this.active++;
      timeline.after(random.nextFloat() * swarm.loadMs, () => {
        this.attempt(this.draw(i));
      });
    }
  }

  /**
   * Called when the log end was lost. Forgets the results that were in the lost frames, because a repeat may get
   * another result.
   */
  tailLost({ accepted, replies }: LostTail): void {
    for (const [id, request] of this.requests) {
      const { outcome } = request;
      if (outcome === undefined) continue;
      if (accepted.has(id)) this.ports.coverage.hit("acknowledged message lost with the tail");
      else this.ports.coverage.hit("acknowledged message kept though a tail was lost");
      if (accepted.has(id)) this.acked.delete(id);
      const isVoid = accepted.has(id) || replies.has(outcome.replace(/^reply /, ""));
      if (isVoid || outcome.startsWith("failure")) request.outcome = undefined;
    }
  }

  isOutOfOrder(token: string): boolean {
    const request = this.requests.get(token);
    if (request === undefined) return false;
    return (
      request.tries > 1 || request.mayBeOvertaken || (request.isRouted && request.isConcurrent)
    );
  }

  firstSentMs(token: string): number {
    return this.requests.get(token)?.firstSentMs ?? 0;
  }

  isUnlogged(token: string): boolean {
    return this.requests.get(token)?.receiver.startsWith(EPHEMERAL) ?? false;
  }

  private draw(i: number): Request {
    const { random, swarm } = this.ports;
    const receiver = this.workload.receiver();
    const { plan, poison } = this.workload.plan(receiver);
    const token = `c${swarm.seed}-${i}`;
    if (poison) this.poison.add(token);
    const asks = random.chance(0.4);
    const chosenId = random.chance(0.6);
    const client = random.below(CLIENTS);
    const sender = `client-${client}`;
    const previous = this.newest.get(`${sender} ${receiver}`);
    if (previous !== undefined && previous.outcome === undefined) previous.isConcurrent = true;
    const place = (previous?.place ?? 0) + 1;
    const counts = chosenId && random.chance(0.5);
    const free = this.freeSeries.get(`${client} ${receiver}`) ?? [];
    this.freeSeries.set(`${client} ${receiver}`, free);
    const isInSeries = counts && i % 3 > 0;
    const prefix = seriesPrefix(receiver, i);
    const series = isInSeries ? (free.pop() ?? { free, prefix, n: 0 }) : undefined;
    const envelope = encodeEnvelope({
      flags: FLAG_CLIENT | (asks ? FLAG_WANTS_REPLY : 0),
      id: series ? series.prefix + ++series.n : counts ? String(place) : token,
      sender,
      receiver,
      content: Buffer.from(contentOf({ ...plan, place, ...(counts ? { token } : {}) })),
      ...(i % 2 === 0 ? {} : { headers: { traceparent: TRACEPARENT } }),
    });
    const request: Request = {
      token,
      partition: partitionOf(hashAddressText(receiver), swarm.partitions),
      receiver,
      envelope,
      chosenId,
      asks,
      waitsForMailbox: i % 3 === 1,
      series,
      remembered: (chosenId || asks) && !receiver.startsWith(EPHEMERAL),
      place,
      isRouted: swarm.nodes > 1 && client > 0 && canRoute(receiver),
      isConcurrent: false,
      previous,
      mayBeOvertaken: false,
      firstSentMs: this.ports.timeline.nowMs,
      tries: 0,
      repeatsLeft: chosenId ? random.below(3) : 0,
      outcome: undefined,
    };
    for (let earlier = previous; earlier && !request.waitsForMailbox; earlier = earlier.previous) {
      earlier.mayBeOvertaken ||= earlier.waitsForMailbox && earlier.outcome === undefined;
    }
    this.requests.set(token, request);
    this.newest.set(`${sender} ${receiver}`, request);
    return request;
  }

  private retry(request: Request): void {
    this.again(request, Math.min(RETRY_MS_MAX, RETRY_MS * 2 ** Math.min(request.tries, 10)));
  }

  private again(request: Request, delayMs: number): void {
    this.ports.timeline.after(delayMs, () => {
      this.attempt(request);
    });
  }

  private attempt(request: Request): void {
    const { coverage, random, timeline } = this.ports;
    const { partition, token, chosenId, asks } = request;
    const node = request.isRouted ? this.ports.entrance() : this.ports.at(partition);
    request.tries++;
    if (node === undefined) {
      this.retry(request);
      return;
    }
    if (request.isRouted) {
      this.route(request, node);
      return;
    }
    const sentAtMs = timeline.nowMs;
    let isOver = false;
    const { waitsForMailbox } = request;
    const submission = { partition, chosenId, wantsReply: asks, waitsForMailbox };
    const requestId = node.requests.submit(submission, request.envelope, (answer, reply) => {
      if (isOver) return;
      isOver = true;
      const waitedMs = timeline.nowMs - sentAtMs;
      promise(
        asks || waitedMs <= SEND_MS_MAX,
        () => `${token} was not answered for ${waitedMs} ms`,
      );
      this.answered(request, answer, reply);
    });
    if (!asks) return;
    timeline.after(pick(random, ASK_TIMEOUTS_MS), () => {
      if (isOver) return;
      isOver = true;
      coverage.hit("client gave up waiting");
      node.requests.forget(partition, requestId);
      // Repeats the ask only if the id is remembered. Ephemeral agents remember no ids, so a repeated ask would be a
      // new message.
      if (request.remembered && !this.waitsForNobody(request)) this.attempt(request);
      else this.finish(request);
    });
  }

  /** Sends a request through the router of a node, which ends it at its timeout. */
  private route(request: Request, { member }: SimNode): void {
    const timeoutMs = request.asks ? pick(this.ports.random, ASK_TIMEOUTS_MS) : undefined;
    member!.requests.submit(request, timeoutMs, (answer, reply) => {
      if (answer.kind === "lost" && this.waitsForNobody(request)) this.finish(request);
      else this.answered(request, answer, reply);
    });
  }

  /** Returns true if the actor's open handlers wait for a message that may never come. */
  private waitsForNobody({ partition, receiver }: Request): boolean {
    const state = this.ports.at(partition)?.processor(partition)?.state;
    if (state === undefined) return false;
    const actor =
      state.actorByAddress(receiver) ??
      this.ports.actorsIn(state).find(({ address }) => address === receiver);
    if (actor === undefined || !actor.revision.manifest.reentrant) return false;
    const { handlers, asks, timers, pendingMessages } = actor;
    return handlers.size > 0 && asks.size + timers.size + pendingMessages === 0;
  }

  private answered(request: Request, answer: ClientAnswer, reply: Buffer | undefined): void {
    const { coverage } = this.ports;
    switch (answer.kind) {
      case "lost":
        coverage.hit("client request lost");
        if (request.remembered) this.retry(request);
        else this.finish(request);
        return;
      case "refused":
        coverage.hitNamed(`client refused ${answer.code}`);
        // Does not repeat the message, because the node may have accepted it before the refusal.
        if (answer.code === "STORAGE_UNAVAILABLE" && !request.remembered) {
          this.finish(request);
          return;
        }
        if (FINAL_REFUSALS.has(answer.code)) this.finish(request);
        else this.retry(request);
        return;
      case "accepted":
        coverage.hit("client send accepted");
        this.acked.add(request.token);
        this.told(request, answer.duplicate, `accepted`);
        return;
      case "reply":
        coverage.hit("client ask replied");
        this.told(request, answer.duplicate, `reply ${tokenOf(reply!, 0)}`);
        return;
      case "failure":
        coverage.hit("client ask failed");
        if (KEPT_FAILURES.has(answer.code) && request.outcome === undefined) {
          this.finish(request);
          return;
        }
        this.told(request, answer.duplicate, `failure ${answer.code} ${answer.reason}`);
    }
  }

  private told(request: Request, duplicate: boolean, outcome: string): void {
    const { coverage } = this.ports;
    if (duplicate) coverage.hit("client told duplicate");
    const isDeleted = outcome.startsWith("failure ACTOR_DELETED");
    if (isDeleted) coverage.hit("client told that the actor was deleted");
    const isFinal = !this.ports.isRetried(request.token) && !isDeleted;
    if (isFinal && this.isInWindow(request) && request.outcome !== undefined) {
      promise(
        duplicate && outcome === request.outcome,
        () => `${request.token} was told "${request.outcome ?? ""}", then "${outcome}"`,
      );
    }
    request.outcome = outcome;
    this.finish(request);
  }

  private finish(request: Request): void {
    const { random } = this.ports;
    if (request.repeatsLeft-- > 0 && request.outcome !== undefined && request.remembered) {
      this.again(request, random.nextFloat() ** 2 * 4000);
      return;
    }
    if (/^(accepted|reply)/.test(request.outcome ?? "")) request.series?.free.push(request.series);
    if (request.chosenId && this.isInWindow(request) && random.chance(0.5)) this.misuse(request);
    else this.active--;
  }

  /** Returns true if the node still remembers the id. A deleted agent forgets its ids. */
  private isInWindow({ remembered, receiver, firstSentMs }: Request): boolean {
    const { ports } = this;
    const isKept = remembered && !receiver.startsWith(TEMPORARY);
    return isKept && ports.timeline.nowMs - firstSentMs < ports.swarm.limits.dedupWindowMs;
  }

  /** Sends another message with the id of an answered message. The node must refuse this message. */
  private misuse(request: Request): void {
    const { partition, envelope, token, outcome } = request;
    const node = this.ports.at(partition);
    if (node === undefined || outcome === undefined) {
      this.active--;
      return;
    }
    const { sender, id, receiver } = decodeMessage(envelope, 0);
    const content = Buffer.from(JSON.stringify({ token: `${token}-other`, ops: [] }));
    const other = encodeEnvelope({ flags: FLAG_CLIENT, id, sender, receiver, content });
    node.requests.submit({ partition, chosenId: true, wantsReply: false }, other, (answer) => {
      this.active--;
      if (answer.kind === "refused") this.ports.coverage.hitNamed(`client refused ${answer.code}`);
      promise(
        answer.kind === "lost" || answer.kind === "refused" || !this.isInWindow(request),
        () => `${token}: another message with its id was ${answer.kind}`,
      );
    });
  }
}

/**
 * The router repeats calls, and an ephemeral agent would take a repeat for a new message. The long keys of `addressOf` are
 * escaped in a way that no client can write.
 */
function canRoute(receiver: string): boolean {
  return !receiver.startsWith(EPHEMERAL) && !receiver.includes("~");
}
