/**
 * The logged state of a partition. It changes only through the methods of this class, each of which corresponds to one
 * log entry. Live processing calls these methods while it writes entries, and recovery calls them while it reads
 * entries.
 *
 * 1. The same entries in the same order always give the same state, on any node. Node-specific settings are kept
 *    separately, in `local`.
 * 2. All messages are numbered (`seq`) in the order of acceptance. Messages that are not logged get numbers from a
 *    separate range.
 * 3. The cursor of a source partition is the number of the last accepted message from this partition. It advances by
 *    exactly one for each accepted message.
 */
import { invariant } from "../../../base/assert.ts";
import { FIRST_CLUSTER_VERSION, supports } from "../../../base/cluster-version.ts";
import { MinHeap } from "../../../base/collections/heap.ts";
import { hasAgentsOutside } from "../../../base/reserved-share.ts";
import { agentOf, hashAddress, partitionOf } from "../../message/address.ts";
import { waitsForAsker } from "../../message/ask-chain.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import {
  FLAG_CANCEL,
  FLAG_CLIENT,
  FLAG_FAILURE,
  FLAG_REPLY,
  FLAG_TIMER,
  FLAG_WANTS_REPLY,
} from "../../message/envelope-codes.ts";
import {
  AT_CORRELATION,
  envelopeFlags,
  envelopeParts,
  isClientAsk,
} from "../../message/envelope.ts";
import {
  FLAG_CANCELLATION,
  handlerOfNotice,
  isCancellationNotice,
  isCancellationRequest,
} from "../../message/cancellation.ts";
import { FLAG_PART, FLAG_STUB, isStub } from "../../message/content-parts.ts";
import { messageIdPrefix } from "../../message/message-id.ts";
import { backOffMs, endQuarantine, hasPromises, newAsk, rootOf } from "./actor.ts";
import type { Actor, HttpRequest, PendingAsk, PendingTimer, RootMessage } from "./actor.ts";
import { ActorTable } from "./actor-table.ts";
import type { AgentShare } from "./agent-share.ts";
import type { OwedRequest } from "./ask-cancellation.ts";
import { type Unavailability, unavailabilityOf } from "./availability.ts";
import { isCallerAllowed } from "./callers.ts";
import { ClientIds } from "./client-ids.ts";
import type { ClientOutcome } from "./client-ids.ts";
import { type ClientMessage, clientKeyOf } from "./client-message.ts";
import { DeadLetterStore, isAnsweredOnly } from "./dead-letter-store.ts";
import type { DeadLetterRecord } from "./dead-letter-store.ts";
import { endFiredTimers, rearmImported } from "./fired-timers.ts";
import type { MessageQueue } from "./message-queue.ts";
import type { NamespaceRules, NamespacesControl } from "./namespace-rules.ts";
import { FLAG_RETRIED, isAwaited, PendingMessage, wasDeadLetter } from "./pending-message.ts";
import { ImagePacks } from "./image-packs.ts";
import { memoryOf, type PendingTask } from "./pending-task.ts";
import { Outbox } from "./outbox.ts";
import { PartialContents } from "./partial-contents.ts";
import { dropPages } from "./paged-mail.ts";
import type { LoggedTime } from "./partition-clock.ts";
import type { QuotaCode } from "./quota-use.ts";
import { keepRestorePoint } from "./restore-point.ts";
import { Sleepers } from "./sleepers.ts";
import type { IndexedTurn } from "./turn-index.ts";
import { keepEvents } from "./unhandled-events.ts";
import { RevisionReferences } from "./revision-references.ts";
import { SocketKeys } from "./socket-keys.ts";
import type { StateSettings } from "./state-settings.ts";
import { StreamCursor } from "./stream-cursor.ts";
import { enterFlags } from "./flags/actor-flags.ts";
import { countFlagFailure, countFlagTurn } from "./flags/flag-counting.ts";
import { isMarkedAsOld, markAsOld } from "../../message/old-work.ts";
import {
  ACTOR_BYTES,
  ITEM_BYTES,
  LocalSettings,
  PartitionCounters,
} from "./counters-and-settings.ts";

/**
 * Result of a delivery. An `enqueued` message is in its receiver's mailbox. An `undeliverable` message needs a log
 * entry with the reason. So does a cancellation request, whose code is MESSAGE_CANCELLED. A reply that comes too late is `discarded`.
 */
export type Delivery =
  | { readonly kind: "enqueued"; readonly actor: Actor; readonly message: PendingMessage }
  | { readonly kind: "discarded" }
  | Undeliverable;

export interface Undeliverable {
  readonly kind: "undeliverable";
  readonly message: PendingMessage;
  readonly code:
    | "AGENT_NOT_FOUND"
    | "MAILBOX_FULL"
    | "REENTRANT_ASK"
    | "CALLER_NOT_ALLOWED"
    | "ACTOR_UNREADABLE"
    | "STORAGE_CORRUPT"
    | "MESSAGE_CANCELLED"
    | QuotaCode
    | Unavailability["code"];
}

/** The owner's reason to refuse a message, which recovery learns from a flag in its entry. */
export type LoggedRefusal = QuotaCode | "ACTOR_UNREADABLE";

const ANSWERS = FLAG_REPLY | FLAG_FAILURE | FLAG_TIMER;
const DISCARDED: Delivery = { kind: "discarded" };
/** First `seq` of unlogged messages. A separate range lets recovery give logged messages the same numbers again. */
const UNLOGGED_SEQ_FIRST = 2 ** 52;

export interface PartitionIdentity {
  readonly id: number;
  /** Number of partitions of the node, which is a power of two. */
  readonly partitions: number;
  readonly incarnation: number;
}

export class PartitionState {
  readonly id: number;
  readonly partitions: number;
  readonly idPrefix: Buffer;
  /** The most recently logged settings. Undefined before cluster version 8. */
  settings: StateSettings | undefined;
  /** The actors that are awake. */
  readonly actors = new ActorTable();
  readonly sleepers = new Sleepers();
  readonly agents = new Map<string, AgentShare>();
  /** The declared namespaces. Each change replaces the map. */
  namespaces: ReadonlyMap<string, NamespaceRules> = new Map();
  namespaceGeneration = 0;
  readonly revisions = new RevisionReferences();
  readonly clients = new ClientIds();
  readonly deadLetters = new DeadLetterStore();
  readonly outboxes = new Map<number, Outbox>();
  readonly asks = new Map<number, PendingAsk>();
  /** Ask numbers, ordered by deadline. An ask that has ended stays here until its deadline. */
  readonly askDeadlines = new MinHeap<number>();
  /** The cancellation requests to send, by the number of the ask that has ended. */
  readonly owedRequests = new Map<number, OwedRequest>();
  readonly timerQueue = new MinHeap<PendingTimer>();
  private timersLive = 0;
  /** Number of the last accepted message from each source partition. */
  readonly cursors = new Map<number, number>();
  readonly contents = new PartialContents();
  readonly stream = new StreamCursor();
  readonly socketKeys = new SocketKeys();
  /** Actor snapshots. They are stored in packs: blobs that each hold the snapshots of several actors. */
  readonly images = new ImagePacks();
  /** Oldest frame that must be kept. A pending message in an older frame is logged again before its turn. */
  logFloor = 1;
  nextSendNo = 1;
  /** Cluster version, which decides the formats that the partition may write. The value is logged, so recovery and replay may depend on it. */
  clusterVersion = FIRST_CLUSTER_VERSION;
  readonly time: LoggedTime = { lastNowMs: 0, entryMs: 0, elapsedMs: 0, wallMs: 0, pausedMs: 0 };
  /** Undeliverable messages that have no log entry with the reason yet, by `seq`. */
  private readonly orphans = new Map<number, Undeliverable>();
  /** `seq` of the newest logged message. */
  lastSeq = 0;
  private lastUnloggedSeq = UNLOGGED_SEQ_FIRST;
  readonly counters = new PartitionCounters();
  readonly local = new LocalSettings();

  constructor(identity: PartitionIdentity) {
    this.id = identity.id;
    this.partitions = identity.partitions;
    this.idPrefix = messageIdPrefix(identity.incarnation, identity.id);
  }

  /** Value of the `servedMs` clock for the log entry that is being applied (see partition-clock.ts). */
  get servedMs(): number {
    return this.time.entryMs - this.time.pausedMs;
  }

  get outboxBytes(): number {
    let bytes = 0;
    for (const outbox of this.outboxes.values()) bytes += outbox.bytes;
    return bytes;
  }

  hasAgentsOutside(namespace: string): boolean {
    return hasAgentsOutside(this.agents.values(), [namespace]);
  }

  setNamespaces({ generation, rules }: Omit<NamespacesControl, "kind">): void {
    this.namespaces = new Map(rules);
    this.namespaceGeneration = generation;
  }

  setSettings(settings: StateSettings): void {
    this.settings = settings;
    this.clients.configure(settings);
  }

  outbox(destination: number): Outbox {
    let outbox = this.outboxes.get(destination);
    if (outbox === undefined) {
      outbox = new Outbox();
      this.outboxes.set(destination, outbox);
    }
    return outbox;
  }

  /** Records that the next message from a source partition is accepted. `n` is the number of this message. */
  advanceCursor(source: number, n: number): void {
    invariant(n === (this.cursors.get(source) ?? 0) + 1, "a cursor advances by one");
    this.cursors.set(source, n);
  }

  /**
   * Returns the ask that a reply or failure answers, if the asking actor still waits. Checks the actor's address as well as the ask's number,
   * because the numbers of asks that were not logged are used again after a crash.
   */
  awaited(bytes: Buffer, offset: number): PendingAsk | undefined {
    const ask = this.asks.get(Number(bytes.readBigUInt64LE(offset + AT_CORRELATION)));
    if (ask === undefined) return undefined;
    const { receiver, extensions } = envelopeParts(bytes, offset);
    return ask.actor.hasAddress(bytes, receiver, extensions) ? ask : undefined;
  }

  /**
   * Puts a message into its receiver's mailbox. `log` is the message's position in the log, or -1 if the message is not
   * logged. `isRetried` says that the message was a dead letter, so that its sender no longer waits for a reply.
   * `refusal` says that a quota forbids creating the receiver, or that the receiver can't be read.
   */
  deliver(
    bytes: Buffer,
    offset: number,
    length: number,
    log: number,
    isRetried = false,
    refusal?: LoggedRefusal,
  ): Delivery {
    const isMarked = isRetried && supports(this.clusterVersion, "quotaKeepsWork");
    const flags = envelopeFlags(bytes, offset) | (isMarked ? FLAG_RETRIED : 0);
    if ((flags & (FLAG_PART | FLAG_STUB)) !== 0)
      return this.deliverLarge(bytes, offset, length, log, refusal);
    if (isCancellationRequest(flags))
      return this.orphan(flags, bytes, offset, length, log, "MESSAGE_CANCELLED");
    // Comes first, because a recovery may have the receiver in memory, and must not see more of it than the owner did.
    if (refusal === "ACTOR_UNREADABLE")
      return this.orphan(flags, bytes, offset, length, log, refusal);
    const parts = envelopeParts(bytes, offset);
    const hash = hashAddress(bytes, parts.receiver, parts.extensions - parts.receiver);
    const found = this.actors.find(hash, bytes, parts.receiver, parts.extensions - parts.receiver);
    if (found === undefined)
      this.assertAbsent(bytes.toString("latin1", parts.receiver, parts.extensions));
    let rootSeq = 0;
    if ((flags & (FLAG_REPLY | FLAG_FAILURE)) !== 0) {
      const continued = this.answer(flags, bytes, offset);
      if (continued === undefined) return DISCARDED;
      rootSeq = continued;
    }
    if (found !== undefined && (flags & FLAG_CLIENT) !== 0 && this.local.keepsClientIds)
      this.socketKeys.accepted(found, bytes, offset);
    // A retried dead letter skips the check: an operator of the receiver's team has approved it by retrying.
    if (!isRetried && !isCallerAllowed(this, flags, bytes, parts, found?.agent)) {
      return this.orphan(flags, bytes, offset, length, log, "CALLER_NOT_ALLOWED");
    }
    if (refusal !== undefined) return this.orphan(flags, bytes, offset, length, log, refusal);
    const actor = found ?? this.createActor(bytes, parts.receiver, parts.extensions, hash);
    if (actor === undefined) {
      return this.orphan(flags, bytes, offset, length, log, "AGENT_NOT_FOUND");
    }
    if ((flags & FLAG_WANTS_REPLY) !== 0 && !isRetried) {
      const unavailability = unavailabilityOf(actor.agent, actor);
      if (unavailability !== undefined) {
        return this.orphan(flags, bytes, offset, length, log, unavailability.code);
      }
    }
    if ((flags & FLAG_TIMER) !== 0) {
      rootSeq = this.fire(actor, bytes.readBigUInt64LE(offset + AT_CORRELATION));
    }
    if (this.isReentrant(actor, flags, bytes, offset)) {
      return this.orphan(flags, bytes, offset, length, log, "REENTRANT_ASK");
    }
    if (this.isFull(actor, flags, length)) {
      return this.orphan(flags, bytes, offset, length, log, "MAILBOX_FULL");
    }
    const message = new PendingMessage(
      this.nextSeq(log),
      flags,
      bytes,
      offset,
      length,
      log,
      rootSeq,
    );
    if ((flags & FLAG_CANCEL) !== 0) actor.answers.unshift(message);
    else if ((flags & ANSWERS) !== 0) actor.answers.push(message);
    else actor.inbox.push(message);
    this.count(actor, message);
    if (log >= 0 && supports(this.clusterVersion, "sleepers")) actor.newestSeq = message.seq;
    return { kind: "enqueued", actor, message };
  }

  /** Ends the ask that a reply or failure answers. Returns the `rootSeq` of the handler to continue, or undefined if the answer is late. */
  private answer(flags: number, bytes: Buffer, offset: number): number | undefined {
    const isCancelled = (flags & FLAG_CANCELLATION) !== 0;
    if (isCancelled && isCancellationNotice(bytes, offset)) return handlerOfNotice(bytes, offset);
    const ask = this.awaited(bytes, offset);
    if (ask === undefined) return undefined;
    this.takeAsk(ask, isCancelled || (ask.cancelsReceiver && (flags & FLAG_FAILURE) !== 0));
    return ask.rootSeq;
  }

  /** Collects a part, or delivers the message of a stub. */
  private deliverLarge(
    bytes: Buffer,
    offset: number,
    length: number,
    log: number,
    refusal: LoggedRefusal | undefined,
  ): Delivery {
    if (!isStub(bytes, offset)) {
      this.contents.received(bytes, offset, { position: log, length });
      return DISCARDED;
    }
    const whole = this.contents.end(bytes, offset);
    if (whole === undefined)
      return this.orphan(
        envelopeFlags(bytes, offset),
        bytes,
        offset,
        length,
        log,
        "STORAGE_CORRUPT",
      );
    const delivery = this.deliver(whole.envelope, 0, whole.envelope.length, log, false, refusal);
    if (delivery.kind !== "discarded") delivery.message.parts = whole.parts;
    return delivery;
  }

  /** Records that a pending message is in the log again. For a large message, the copy at `offset` is a stub. */
  moved(message: PendingMessage, bytes: Buffer, offset: number, position: number): void {
    message.logPosition = position;
    if (!message.isAssembled) return;
    const whole = this.contents.end(bytes, offset);
    invariant(whole !== undefined, "a moved message has its parts");
    message.parts = whole.parts;
  }

  /** Called for an address without an actor in memory. Stops the worker rather than take a sleeping actor for a missing one. */
  assertAbsent(address: string): void {
    const { lookUps } = this.local;
    if (lookUps === undefined || this.sleepers.count === 0) return;
    const isAbsent = lookUps.isLookedUp(address) && lookUps.damageOf(address) === undefined;
    invariant(isAbsent, "an address without an actor was looked up");
  }

  private nextSeq(log: number): number {
    return log < 0 ? ++this.lastUnloggedSeq : ++this.lastSeq;
  }

  /**
   * Restores a message from a checkpoint. `lane` is one of the actor's two queues, `inbox` or `answers`. The messages
   * of each queue are restored in order.
   */
  restore(actor: Actor, lane: MessageQueue, message: PendingMessage): void {
    lane.push(message);
    this.count(actor, message);
  }

  private count(actor: Actor, { flags, length }: PendingMessage): void {
    actor.agent.pendingBytes += length;
    if ((flags & FLAG_TIMER) !== 0) actor.timersFired++;
    this.counters.pending++;
    this.counters.grownBytes += ITEM_BYTES + length;
  }

  restoreUndelivered(message: PendingMessage, code: Undeliverable["code"]): void {
    this.orphans.set(message.seq, { kind: "undeliverable", message, code });
  }

  private orphan(
    flags: number,
    bytes: Buffer,
    offset: number,
    length: number,
    log: number,
    code: Undeliverable["code"],
  ): Delivery {
    const message = new PendingMessage(this.nextSeq(log), flags, bytes, offset, length, log, 0);
    const undeliverable: Undeliverable = { kind: "undeliverable", message, code };
    this.orphans.set(message.seq, undeliverable);
    return undeliverable;
  }

  actorByAddress(address: string): Actor | undefined {
    const bytes = Buffer.from(address, "latin1");
    return this.actors.find(hashAddress(bytes, 0, bytes.length), bytes, 0, bytes.length);
  }

  /** Undeliverable messages whose reason is not logged yet. After recovery, `Mail` writes the missing entries. */
  undelivered(): IterableIterator<Undeliverable> {
    return this.orphans.values();
  }

  /** Creates the actor with the address in the bytes [from, to). Returns undefined if its agent is not deployed. */
  createActor(bytes: Buffer, from: number, to: number, hash: number): Actor | undefined {
    const address = bytes.toString("latin1", from, to);
    const share = this.agents.get(agentOf(address));
    if (share === undefined) return undefined;
    share.countActor(this.id, 1);
    this.assertAbsent(address);
    this.local.lookUps?.created(address);
    const actor = this.addActor(address, hash, share);
    actor.activeMs = Math.max(this.time.lastNowMs, this.time.wallMs);
    actor.firstPosition = this.local.entryPosition();
    return actor;
  }

  /** Adds an actor that is new, or that comes from a checkpoint or from sleep. */
  addActor(address: string, hash: number, share: AgentShare): Actor {
    this.counters.grownBytes += ACTOR_BYTES;
    return this.actors.create(address, hash, share);
  }

  /**
   * Whether the actor's mailbox is too full for a message of `length` bytes. Replies and timers are never refused,
   * because the actor's limits on asks and timers also limit their number.
   */
  isFull(actor: Actor, flags: number, length: number): boolean {
    if ((flags & (ANSWERS | FLAG_CANCEL)) !== 0) return false;
    const { mailboxMessagesMax, mailboxBytesMax } = actor.revision.manifest.limits;
    const bytes = actor.agent.pendingBytes + length;
    if (bytes > mailboxBytesMax && !supports(this.clusterVersion, "mailCredits")) return true;
    if (bytes > mailboxBytesMax && bytes > actor.mailboxBytesMax + actor.mailboxReserveBytes)
      return true;
    // While the actor handles messages, the mailbox accepts more messages than its limit. Backpressure then slows down
    // the senders instead (../turns/back-pressure.ts).
    const isEmptied = unavailabilityOf(actor.agent, actor) === undefined;
    return !isEmptied && actor.inbox.length >= mailboxMessagesMax;
  }

  /**
   * Whether a message is an ask that would cause a deadlock. This happens if the receiver has an open handler that
   * waits for the sender of the ask, directly or through other actors.
   */
  private isReentrant(actor: Actor, flags: number, bytes: Buffer, offset: number): boolean {
    if (!isAwaited(flags) || actor.handlers.size === 0) return false;
    return !actor.isReentrant && waitsForAsker(actor, bytes, offset);
  }

  /** Called when a client's message is accepted. Stores its id for deduplication. */
  rememberClient(message: ClientMessage, servedMs: number, frame: number): void {
    this.clients.expire(servedMs);
    this.clients.accept(message, servedMs, frame);
  }

  /** Removes a message from its mailbox, or from the undeliverable messages. */
  consume(actor: Actor | undefined, seq: number): PendingMessage {
    const orphan = this.orphans.get(seq);
    if (orphan !== undefined) {
      this.orphans.delete(seq);
      orphan.message.consumed = true;
      return orphan.message;
    }
    invariant(actor !== undefined, "a consumed message is somewhere");
    const queue = actor.answers.first?.seq === seq ? actor.answers : actor.inbox;
    const message = queue.shift();
    invariant(message !== undefined && message.seq === seq, "messages are consumed in order");
    return this.uncount(actor, message);
  }

  /** Removes a message from any position in an actor's `inbox`. */
  withdraw(actor: Actor, seq: number): PendingMessage {
    return this.uncount(actor, actor.inbox.remove(seq));
  }

  private uncount(actor: Actor, message: PendingMessage): PendingMessage {
    actor.agent.pendingBytes -= message.length;
    if ((message.flags & FLAG_TIMER) !== 0) actor.timersFired--;
    this.counters.pending--;
    this.counters.grownBytes -= ITEM_BYTES + message.length;
    message.consumed = true;
    actor.creditWait = undefined;
    return message;
  }

  /** Swaps the `seq`s of two messages, for ../checkpoint/skipped-retries.ts only. `other` may be a dead letter by now, if its agent was deleted. */
  exchangeNumbers(own: PendingMessage, other: PendingMessage): void {
    const orphans = [own, other].flatMap(({ seq }) => this.orphans.get(seq) ?? []);
    for (const { message } of orphans) this.orphans.delete(message.seq);
    const letter = this.deadLetters.remove(other.seq);
    [own.seq, other.seq] = [other.seq, own.seq];
    for (const orphan of orphans) this.orphans.set(orphan.message.seq, orphan);
    if (letter !== undefined) this.deadLetters.add({ ...letter, seq: other.seq });
  }

  addAsk(
    number: number,
    actor: Actor,
    rootSeq: number,
    deadlineMs: number,
    request?: HttpRequest,
  ): PendingAsk {
    const ask = newAsk(number, actor, rootSeq, deadlineMs, request);
    this.asks.set(number, ask);
    if (deadlineMs !== Infinity) this.askDeadlines.push(deadlineMs, number);
    actor.asks.set(number, ask);
    if (request !== undefined) {
      actor.agent.openBytes += request.envelope.length;
      if (request.isShort) actor.shortRequests++;
    }
    return ask;
  }

  /** Makes a new ask a task. */
  addTask(ask: PendingAsk, task: PendingTask): void {
    ask.task = task;
    ask.actor.agent.openBytes += task.envelope.length;
    this.counters.grownBytes += memoryOf(task);
    this.local.tasks?.added(ask);
  }

  /** Supplies the full envelope of an HTTP request that was logged truncated. Returns the request's ask, or undefined if it has ended or is complete. */
  completeRequest(number: number, envelope: Buffer): PendingAsk | undefined {
    const ask = this.asks.get(number);
    if (ask?.request?.isShort !== true) return undefined;
    ask.actor.agent.openBytes += envelope.length - ask.request.envelope.length;
    ask.actor.shortRequests--;
    if (isMarkedAsOld(ask.request.envelope, 0)) markAsOld(envelope, 0);
    ask.request.envelope = envelope;
    ask.request.isShort = false;
    return ask;
  }

  /** Ends an ask. With `cancelsReceiver`, a cancellation request follows it. */
  takeAsk(ask: PendingAsk, cancelsReceiver = ask.cancelsReceiver): void {
    if (cancelsReceiver && ask.receiver !== "")
      this.owedRequests.set(ask.number, { sender: ask.actor.address, receiver: ask.receiver });
    this.asks.delete(ask.number);
    ask.actor.asks.delete(ask.number);
    if (ask.task !== undefined) {
      ask.actor.agent.openBytes -= ask.task.envelope.length;
      this.counters.grownBytes -= memoryOf(ask.task);
      this.local.tasks?.ended(ask);
    }
    if (ask.request === undefined) return;
    ask.actor.agent.openBytes -= ask.request.envelope.length;
    if (ask.request.isShort) ask.actor.shortRequests--;
    this.local.requestEnded?.(ask);
  }

  /** Records whether an HTTP request may have been sent. Does nothing if the actor no longer waits for the response. */
  recordDeparture(ask: number, mayHaveLeft: boolean): void {
    const request = this.asks.get(ask)?.request;
    if (request !== undefined) request.mayHaveLeft = mayHaveLeft;
  }

  setTimer(timer: PendingTimer): void {
    // Removes an existing timer with the same id first, so that the new timer becomes the newest one in the map.
    this.takeTimer(timer.actor, timer.id);
    this.timersLive++;
    this.counters.grownBytes += ITEM_BYTES + timer.payload.length;
    timer.actor.timers.set(timer.id, timer);
    if (timer.dueMs === Infinity) return;
    this.timerQueue.push(timer.dueMs, timer);
    // Replaced and cancelled timers stay in the queue until they are due. They are removed earlier if there are too
    // many of them.
    if (this.timerQueue.size > 1024 && this.timerQueue.size > 4 * this.timersLive) {
      this.timerQueue.keep((queued) => this.isSet(queued));
    }
  }

  /** Whether this timer is still set. A timer that was cancelled or replaced, or that has fired, is no longer set. */
  isSet(timer: PendingTimer): boolean {
    return timer.actor.timers.get(timer.id) === timer;
  }

  /**
   * Removes a timer that fires. An interval timer is not removed, but pauses until `rearm` is called. Returns the
   * `rootSeq` of the handler that the timer belongs to.
   */
  private fire(actor: Actor, id: bigint): number {
    const timer = actor.timers.get(id);
    if (timer === undefined || timer.everyMs === 0) return this.takeTimer(actor, id);
    this.setTimer({ ...timer, dueMs: Infinity });
    return timer.rootSeq;
  }

  /** Schedules the next tick of an interval timer. Called when the previous tick has ended. */
  rearm(actor: Actor, id: bigint, delayMsMax = Infinity): void {
    const timer = actor.timers.get(id);
    if (timer?.dueMs !== Infinity) return;
    this.setTimer({ ...timer, dueMs: this.time.entryMs + Math.min(timer.everyMs, delayMsMax) });
  }

  /** Removes a timer. Returns the `rootSeq` of the timer's handler, or 0 if it has none. */
  takeTimer(actor: Actor, id: bigint): number {
    const timer = actor.timers.get(id);
    if (timer === undefined) return 0;
    actor.timers.delete(id);
    this.timersLive--;
    this.counters.grownBytes -= ITEM_BYTES + timer.payload.length;
    return timer.rootSeq;
  }

  putState(actor: Actor, key: string, value: Buffer | undefined): void {
    const before = actor.state.get(key);
    const bytesBefore = before === undefined ? 0 : key.length + before.length;
    const grown = (value === undefined ? 0 : key.length + value.length) - bytesBefore;
    if (value === undefined) actor.state.delete(key);
    else actor.state.set(key, value);
    this.socketKeys.changed(actor, key, value !== undefined);
    actor.stateBytes += grown;
    this.counters.grownBytes += grown + ITEM_BYTES * (Number(!!value) - Number(!!before));
    actor.agent.countData(actor, grown);
  }

  /** Makes the message a dead letter. If the message is an ask from a client, the ask fails. */
  deadLetter(
    message: PendingMessage,
    attempts: number,
    atMs: number,
    code: string,
    reason: string,
  ): void {
    const { seq, logPosition } = message;
    const envelope = message.ownBytes();
    const record = { seq, logPosition, envelope, code, reason, attempts, atMs };
    this.keepDeadLetter(record, isAwaited(message.flags), wasDeadLetter(message.flags));
    this.completeClient(rootOf(message), { kind: "failure", code, reason });
  }

  /** Stores the dead letter, unless the failure is only reported to the sender of the ask. `hadAnswer` says that the sender has had a reply or an earlier failure, and won't get this one. */
  keepDeadLetter(record: DeadLetterRecord, senderWaits: boolean, hadAnswer: boolean): void {
    // An outside event may already have a dead letter (see unhandled-events.ts). Keeps that one, with its original reason.
    if (this.deadLetters.get(record.seq) !== undefined) return;
    const isUnreported = hadAnswer && supports(this.clusterVersion, "lettersAfterReplies");
    if (isUnreported || !isAnsweredOnly(record.code, senderWaits)) this.deadLetters.add(record);
  }

  /** Completes a client's ask with a reply or a failure. Does nothing if the message is not an ask from a client. */
  completeClient(root: RootMessage, outcome: ClientOutcome, frame?: number): void {
    if (!isClientAsk(root.flags) || !this.local.keepsClientIds) return;
    const key = this.clients.complete(
      clientKeyOf(root.envelope, 0, this),
      outcome,
      this.servedMs,
      frame,
    );
    this.local.completed?.(key, outcome);
  }

  /**
   * Tells a waiting client why the reply is delayed. The message stays in the mailbox, so the client can retry the ask
   * with the same id to get the reply later.
   */
  postponeClient(root: RootMessage, outcome: ClientOutcome): void {
    if (!isClientAsk(root.flags)) return;
    this.local.completed?.(clientKeyOf(root.envelope, 0, this), outcome);
  }

  turnDone(actor: Actor, message: PendingMessage, nowMs: number): void {
    actor.activeMs = nowMs;
    this.counters.turns++;
    actor.turnsTotal++;
    actor.agent.messagesHandled++;
    const { length } = actor.turns;
    if (length > this.counters.longestReplay && !actor.revision.replayOnly)
      this.counters.longestReplay = length;
    countFlagTurn(actor, message);
  }

  /** Counts a failed turn. Its message stays in the mailbox. */
  turnFailed(actor: Actor, message: PendingMessage, attempts: number, retryAtMs: number): void {
    message.attempts = attempts;
    message.crashMarkers = 0;
    // An actor must not expire while a bug fails all its messages.
    actor.activeMs = retryAtMs - backOffMs(actor, attempts);
    actor.agent.messagesFailed++;
    this.counters.turnsFailed++;
    countFlagFailure(actor);
  }

  /** Deletes the actor's memory but keeps its key-value state. The caller has already ended its open handlers. */
  resetMemory(actor: Actor, atMs: number): void {
    actor.forgetMemory();
    keepEvents(this, actor, actor.answers, atMs, "its actor's memory was replaced first");
    if (actor.hasPromises || hasPromises(actor.target)) {
      endFiredTimers(this, actor, atMs);
      this.deadLetters.loseCallbacks(actor.address);
    }
    // Promises are deleted with the memory, so the asks and sleeps that would have settled them end too. Cluster version 1 keeps those asks and sleeps.
    const endsAll = actor.hasPromises && supports(this.clusterVersion, "resetEndsPromises");
    if (endsAll) for (const ask of actor.asks.values()) this.takeAsk(ask);
    for (const { id, rootSeq } of actor.timers.values()) {
      if (rootSeq === 0 || endsAll) this.takeTimer(actor, id);
    }
    const hasBase = actor.state.size > 0 && !actor.agent.isEphemeral;
    actor.baseState = hasBase ? new Map(actor.state) : undefined;
    if (actor.phase.kind === "quarantined") endQuarantine(actor, atMs);
    actor.failedUpgrade = undefined;
    actor.revision = actor.target;
  }

  /**
   * Switches the actor's revision after an upgrade. Later replays of the actor start at the upgrade's log entries.
   * `parts` has the positions of these entries, including the chunks of the exported state. The old memory becomes the
   * actor's restore point, unless the upgrade ended open handlers.
   */
  upgraded(
    actor: Actor,
    revision: AgentRevision,
    parts: readonly IndexedTurn[],
    atMs: number,
    hadHandlers: boolean,
  ): void {
    rearmImported(this, actor, revision);
    keepRestorePoint(this, actor, revision, hadHandlers ? undefined : atMs);
    this.resetMemory(actor, atMs);
    actor.revision = revision;
    for (const { turn, message, messageBytes } of parts)
      actor.turns.add(turn, message, messageBytes);
    enterFlags(actor, true);
  }

  /**
   * Removes an actor with its asks, timers and memory. Returns the actor's unhandled messages, except those in pages. Queues may still contain
   * the actor, but without memory and messages it has nothing to run, replay or upgrade.
   */
  removeActor(actor: Actor): PendingMessage[] {
    dropPages(this, actor);
    const left: PendingMessage[] = [];
    for (let next = actor.nextInOrder(); next !== undefined; next = actor.nextInOrder()) {
      left.push(this.consume(actor, next.seq));
    }
    for (const ask of actor.asks.values()) this.takeAsk(ask);
    this.timersLive -= actor.timers.size;
    actor.timers.clear();
    for (const handler of actor.handlers.values()) actor.close(handler);
    this.resetMemory(actor, this.time.lastNowMs);
    actor.isEnding = false;
    this.actors.remove(actor);
    return left;
  }

  destinationOf(hash: number): number {
    return partitionOf(hash, this.partitions);
  }
}
