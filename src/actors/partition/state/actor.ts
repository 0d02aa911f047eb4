/** The state of one actor in its partition. */
import { copyOf } from "../../../base/bytes.ts";
import { type AgentRevision, passesTimers } from "../../agent/agent-revision.ts";
import type { AgentShare } from "./agent-share.ts";
import {
  FLAG_CANCEL,
  FLAG_TIMER,
  FLAG_WANTS_REPLY,
  SLEEP_TIMER_ID_MIN,
} from "../../message/envelope-codes.ts";
import { FLAG_ASSEMBLED } from "../../message/content-parts.ts";
import { envelopeParts } from "../../message/envelope.ts";
import type { AskCancellation } from "./ask-cancellation.ts";
import { delaysEnd, type EndDeadline, socketUpkeepOf } from "./ending.ts";
import type { ImageRef } from "./image-packs.ts";
import { MessageQueue } from "./message-queue.ts";
import { correlationOf, type PendingMessage } from "./pending-message.ts";
import { mustRestore } from "./pending-restore.ts";
import type { PendingTask } from "./pending-task.ts";
import type { RestorePoint } from "./restore-point.ts";
import { TurnIndex } from "./turn-index.ts";
import type { TurnLog } from "./turn-index.ts";
import type { ActorFlags } from "./flags/actor-flags.ts";

/** A timeout that blocks an upgrade may set another one when it fires. So after this many blocked attempts, the upgrade waits for all timeouts. */
const CARRY_ATTEMPTS_MAX = 8;

/**
 * Phases of an actor:
 * - `idle`: the actor has no message that it may handle now.
 * - `ready`: the actor is in the partition's ready queue, or its turns are in the running batch.
 * - `running`: the actor's turn runs on another thread (see ../turns/long-turns.ts).
 * - `backoff`: the actor waits until `retryAtMs`, because a turn failed or because a receiver's mailbox is overfull.
 * - `recovering`: the actor's memory is being rebuilt by replay.
 * - `quarantined`: the actor handles no messages until it is released or reset. It has live memory only while `replay` is `running`, that is,
 *   while it is replayed so that its image can be taken. The code that ends the quarantine must drop that memory.
 */
export type ActorPhase =
  | { readonly kind: "idle" }
  | { readonly kind: "ready" }
  | { readonly kind: "running" }
  | { readonly kind: "backoff"; readonly retryAtMs: number }
  | { readonly kind: "recovering" }
  | {
      readonly kind: "quarantined";
      readonly code: string;
      readonly reason: string;
      /** Status of the replay for the actor's image. It is not stored, so the next owner of the partition tries a failed replay again. */
      readonly replay?: "running" | "failed" | undefined;
    };

export const IDLE: ActorPhase = { kind: "idle" };
export const READY: ActorPhase = { kind: "ready" };
export const RECOVERING: ActorPhase = { kind: "recovering" };

/**
 * The handling of one message, which is called the root message. The handler stays open after its first turn if it
 * waits for replies or timers.
 */
export class Handler {
  readonly rootSeq: number;
  /** Flags of the message that began the handler. */
  readonly flags: number;
  replied = false;
  /** Whether the handler's message was cancelled (see ../cancel/). */
  isCancelled = false;
  private readonly message: PendingMessage | RootMessage;
  private copied: RootMessage | undefined;
  private isKept = false;

  constructor(message: PendingMessage | RootMessage) {
    this.rootSeq = message.seq;
    this.flags = message.flags;
    this.message = message;
  }

  /** Restores a handler from an image or a checkpoint. */
  static restored(root: RootMessage, replied: boolean): Handler {
    const handler = new Handler(root);
    handler.replied = replied;
    return handler;
  }

  /**
   * The message that began the handler, copied at the first use. Most handlers end with their first turn and need no
   * copy.
   */
  get root(): RootMessage {
    this.copied ??= "envelope" in this.message ? this.message : rootOf(this.message);
    return this.copied;
  }

  /**
   * Copies the whole message that began the handler. Called if the handler stays open. The buffer that contains the
   * message will be reused, and a dead letter would need the message's content.
   */
  keep(): this {
    if (this.isKept) return this;
    this.isKept = true;
    if (!("envelope" in this.message)) this.copied = wholeOf(this.message);
    return this;
  }
}

/**
 * Copy of the message that began a handler. The handler needs this copy after the buffer of the message's frame is
 * reused.
 */
export interface RootMessage {
  readonly seq: number;
  readonly flags: number;
  /** Position of the message in the log (see turn-index.ts). */
  readonly logPosition: number;
  /** Envelope of the message. Its content is included only if the handler stayed open after a turn. */
  readonly envelope: Buffer;
}

export interface PendingTimer {
  readonly id: bigint;
  readonly actor: Actor;
  /** `rootSeq` of the handler that the timer belongs to, or 0 if the timer belongs to the actor. */
  readonly rootSeq: number;
  /**
   * Time at which the timer fires. Infinity while a tick of an interval timer is being handled, because the next tick
   * is scheduled after that.
   */
  readonly dueMs: number;
  /** Interval between two ticks, or 0 for a timer that fires once. */
  readonly everyMs: number;
  readonly payload: Buffer;
}

export interface PendingAsk extends AskCancellation {
  readonly number: number;
  readonly actor: Actor;
  readonly rootSeq: number;
  readonly deadlineMs: number;
  /** Set if the ask is a request to an HTTP server (see ../../message/served-by-node.ts). */
  readonly request?: HttpRequest | undefined;
  /** Set if the ask is a task for an outside program. */
  task?: PendingTask | undefined;
  /** Counts a timeout of this ask against the receiver's revision. Set only if the receiver's agent had a rollout when the ask was sent. */
  countTimeout?: (() => void) | undefined;
}

/** Returns an ask that takes no part in cancellations yet. */
export function newAsk(
  number: number,
  actor: Actor,
  rootSeq: number,
  deadlineMs: number,
  request?: HttpRequest,
): PendingAsk {
  return {
    number,
    actor,
    rootSeq,
    deadlineMs,
    request,
    task: undefined,
    countTimeout: undefined,
    receiver: "",
    isShielded: false,
    cancelsReceiver: false,
  };
}

export interface HttpRequest {
  envelope: Buffer;
  /** Whether the envelope has only the start of the request (see ../../message/logged-requests.ts). */
  isShort: boolean;
  /**
   * Whether the request may have left the node. Only set for POST and PATCH, before they leave. See
   * the control entry `http-leaving`.
   */
  mayHaveLeft: boolean;
  /** Time of its turn on the agents' clock, for its idempotency key. Undefined if the cluster version was too old for that. */
  readonly turnNowMs: number | undefined;
}

/** Location of an actor's image. */
export interface ActorImage {
  readonly ref: ImageRef;
  /** Number of the newest turn that the image includes (see turn-index.ts). */
  readonly newestTurn: number;
}

/** Live memory of an actor. Only the executor knows its real type. */
export interface LiveMemory {
  readonly memoryBytes: number;
  /** Number of bytes that must be copied before a turn can run on another thread. */
  readonly copiedBytes: number;
  /** Whether it is larger than the agent's initial memory. */
  readonly hasGrown?: boolean;
}

/** Empty map that all actors without open handlers share, so that their turns need not read a separate map per actor. Never changed. */
const NO_HANDLERS: ReadonlyMap<number, Handler> = new Map();

/** See `Actor.hasPromises`. */
export function hasPromises({ guestKind = "" }: AgentRevision): boolean {
  return guestKind === "python" || guestKind.startsWith("quickjs");
}

interface CreditWait {
  readonly message: PendingMessage;
  readonly revision: AgentRevision;
  readonly flags: object | undefined;
  readonly agent: string;
  readonly partition: number;
  readonly bytes: number;
  lookAtMs: number;
}

export class Actor {
  readonly address: string;
  readonly hash: number;
  readonly agent: AgentShare;
  /** Next actor whose address has the same hash. */
  nextSameHash: Actor | undefined = undefined;

  /** Agent revision that the actor runs. This is its `target`, or another one until the actor is upgraded. */
  revision: AgentRevision;
  /** Pins the actor to a revision, regardless of what is deployed. Set by an operator, or by a manifest's `spec.upgrade.existingActors`. */
  pin: { readonly revision: AgentRevision; readonly isByManifest: boolean } | undefined = undefined;
  #failedUpgrade: string | undefined = undefined;
  #nearLimitPages = 0;
  /** The timers that the last upgrade attempt could not carry over to `revision`, and the number of attempts that timers have blocked. */
  blockingTimers:
    | { readonly revision: number; readonly ids: readonly bigint[]; readonly attempts: number }
    | undefined = undefined;
  restorePoint: RestorePoint | undefined = undefined;
  #phase: ActorPhase = IDLE;
  /**
   * Open handlers by the `seq` of the message that began them. There is at most one open handler unless the agent is
   * reentrant. Use `open` and `close` to change this map.
   */
  handlers = NO_HANDLERS;
  /**
   * Messages that wait for the actor, in the order of acceptance. Replies, failures, timers and cancel messages are in
   * `answers`.
   */
  readonly inbox = new MessageQueue();
  /**
   * Replies, failures, timers and cancel messages. The actor handles them even while a handler is open. Messages in
   * `inbox` must wait meanwhile.
   */
  readonly answers = new MessageQueue();

  live: LiveMemory | undefined = undefined;
  /** Size of `live` as it is currently counted in the quota meters of the agent and its namespace. */
  countedBytes = 0;
  /** Turns since the durable image was taken, or all turns if the actor has no durable image. */
  turns: TurnIndex;
  #image: ActorImage | undefined = undefined;
  /** Image that is newer than `image`, but whose blob is not durable yet. */
  newImage: ActorImage | undefined = undefined;
  /**
   * Number of turns and upgrades that have run, but whose log entries wait for space in a frame. These turns are
   * included in the actor's live memory, but not yet in the partition's state.
   */
  unwritten = 0;
  turnsTotal = 0;
  /** Time of the newest turn, failed turn or revert on the agents' clock. Before the first turn, about the time of the actor's creation. */
  activeMs = 0;
  /** `seq` of the newest message that has entered the mailbox, from cluster version 9 on. */
  newestSeq = 0;
  /** Log position at which the actor began to exist, or 0 if unknown. Earlier turns at its address were those of an actor that has ended. */
  firstPosition = 0;
  /** Set by a turn that has called `destroy`. The actor takes no new message, and ends as soon as `mayEnd` is true. */
  isEnding = false;
  endDeadline: EndDeadline | undefined = undefined;
  /** Set whenever the actor is looked up or gets work. A batch of sleepers clears it, to learn whether its stored record is still true. */
  isUsed = false;
  flags: ActorFlags | undefined = undefined;

  readonly state = new Map<string, Buffer>();
  stateBytes = 0;
  /**
   * Key-value state before the first turn in `turns`, or undefined if this state was empty. Used only for replays
   * without an image, and deleted when the actor has one.
   */
  baseState: ReadonlyMap<string, Buffer> | undefined = undefined;
  /** Changes of `state` by the batch of turns that is running now. The value null means that the key is deleted. */
  stateDraft: Map<string, Buffer | null> | undefined = undefined;
  stateDraftBytes = 0;
  /** Numbers of asks and timers that the actor has added in the batch of turns that is running now. */
  asksDraft = 0;
  timersDraft = 0;
  /** Timers that the running batch has changed, by id: true if the last change set the timer, false if it cancelled the timer. */
  timerChanges: Map<bigint, boolean> | undefined = undefined;

  readonly timers = new Map<bigint, PendingTimer>();
  /**
   * `seq` of the newest failure, timer or cancel message that was abandoned. Promises that this message should have
   * settled stay pending.
   */
  lostAnswerSeq = 0;
  /** The `answers` up to `seq` had arrived by an upgrade's deadline, so they are still handled before the upgrade. Only used in live processing. */
  lastAnswers: { readonly deadlineMs: number; readonly seq: number } | undefined = undefined;
  /** Number of timers that have fired and whose messages are not handled yet. */
  timersFired = 0;
  /** Fill level of the actor's mailbox, as defined in mailbox-levels.ts. 0 unless the mailbox is full. */
  mailboxLevel = 0;
  /**
   * Set while the actor waits because the mailbox of a receiver is overfull (see back-pressure.ts). `hash` is the hash
   * of the receiver's address. The wait ends at `untilMs` at the latest.
   */
  waitsFor: { readonly hash: number; readonly untilMs: number } | undefined = undefined;
  /** Set while the actor waits to run a turn again, because it lacked credit for the bytes that the turn sends (see ../turns/credit-waits.ts). */
  creditWait: CreditWait | undefined = undefined;
  readonly asks = new Map<number, PendingAsk>();
  /** Number of open HTTP requests that are known only in their truncated, logged form. They are sent after a replay has rebuilt them in full. */
  shortRequests = 0;
  /**
   * Times at which messages of the actor were abandoned because they had crashed the server, oldest first. Contains
   * only times within the supervision window.
   */
  restartTimesMs: number[] = [];
  #restartsTotal = 0;
  /**
   * Number of further turns before which the actor's memory is copied, so that a failed turn can be undone. Set after
   * each failed turn.
   */
  guardedTurns = 0;
  /**
   * Number of the last batch in which a turn of the actor was skipped, failed or left a handler open. The actor's later
   * turns in the same batch are skipped.
   */
  stoppedInBatch = 0;
  /** Number of the last batch after which the actor's phase was updated. */
  settledInBatch = 0;
  /** Whether the ready queue contains the actor. This can be true even if the actor's phase is no longer `ready`. */
  isQueued = false;

  constructor(address: string, hash: number, agent: AgentShare, turnLog: TurnLog) {
    this.address = address;
    this.turns = new TurnIndex(turnLog);
    this.hash = hash;
    this.agent = agent;
    this.revision = agent.assignedTo(this);
  }

  get phase(): ActorPhase {
    return this.#phase;
  }

  set phase(phase: ActorPhase) {
    const matters = phase.kind === "quarantined" || this.#phase.kind === "quarantined";
    this.#phase = phase;
    if (matters) this.agent.classify(this);
  }

  /** Reason why the upgrade to the current `target` has failed. While this is set, the upgrade is not tried again. */
  get failedUpgrade(): string | undefined {
    return this.#failedUpgrade;
  }

  set failedUpgrade(reason: string | undefined) {
    if (reason === this.#failedUpgrade) return;
    this.#failedUpgrade = reason;
    this.agent.classify(this);
  }

  /** The memory limit that the newest turn came near, or 0 (see ../turns/memory-headroom.ts). Stored in checkpoints, but not logged. */
  get nearLimitPages(): number {
    return this.#nearLimitPages;
  }

  set nearLimitPages(pages: number) {
    if (pages === this.#nearLimitPages) return;
    this.#nearLimitPages = pages;
    this.agent.classify(this);
  }

  /** False as soon as a version with a higher limit is deployed for the actor. */
  get isNearMemoryLimit(): boolean {
    const pages = this.#nearLimitPages;
    return pages > 0 && pages >= this.target.manifest.limits.memoryPagesMax;
  }

  get restartsTotal(): number {
    return this.#restartsTotal;
  }

  set restartsTotal(restarts: number) {
    if (restarts === this.#restartsTotal) return;
    this.#restartsTotal = restarts;
    this.agent.classify(this);
  }

  /** Newest durable image of the actor's memory. */
  get image(): ActorImage | undefined {
    return this.#image;
  }

  set image(image: ActorImage | undefined) {
    this.agent.countData(this, (image?.ref.length ?? 0) - (this.#image?.ref.length ?? 0));
    this.#image = image;
  }

  get addressBytes(): Buffer {
    return Buffer.from(this.address, "latin1");
  }

  /** Whether the bytes [from, to) are the actor's address. */
  hasAddress(bytes: Buffer, from: number, to: number): boolean {
    const { address } = this;
    if (address.length !== to - from) return false;
    // Compares from the end, because the addresses of an agent's actors differ only in the keys, which come last.
    for (let i = address.length - 1; i >= 0; i--) {
      if (address.charCodeAt(i) !== bytes[from + i]) return false;
    }
    return true;
  }

  /** Stores an open handler and its message until `close` is called. */
  open(handler: Handler): void {
    if (this.handlers.has(handler.rootSeq)) return;
    if (this.handlers === NO_HANDLERS) this.handlers = new Map();
    (this.handlers as Map<number, Handler>).set(handler.rootSeq, handler.keep());
    this.agent.openBytes += handler.root.envelope.length;
  }

  close(handler: Handler): void {
    if (this.handlers === NO_HANDLERS) return;
    if (!(this.handlers as Map<number, Handler>).delete(handler.rootSeq)) return;
    this.agent.openBytes -= handler.root.envelope.length;
    if (this.handlers.size === 0) this.handlers = NO_HANDLERS;
  }

  /** Whether the actor's memory differs from its agent's initial memory. */
  get hasMemory(): boolean {
    return this.turns.length > 0 || this.image !== undefined;
  }

  /** Whether the live memory is being rebuilt, and therefore incomplete. */
  get isReplaying(): boolean {
    const { phase } = this;
    return (
      phase.kind === "recovering" || (phase.kind === "quarantined" && phase.replay === "running")
    );
  }

  get newestImage(): ActorImage | undefined {
    return this.newImage ?? this.image;
  }

  /** Whether the actor had turns since its newest image. */
  get isDirty(): boolean {
    const { newestImage, turns } = this;
    return turns.length > 0 && (newestImage === undefined || turns.newest > newestImage.newestTurn);
  }

  /**
   * Whether replies and timers settle promises in the actor's memory, as in TypeScript and Python. In other languages they are plain messages,
   * which any version can handle.
   */
  get hasPromises(): boolean {
    return hasPromises(this.revision);
  }

  /** Whether the actor has unfinished work that its `target` revision could not continue. Includes work that no open handler awaits. */
  get isBusy(): boolean {
    if (this.hasWorkBesidesTimers) return true;
    for (const { id, rootSeq } of this.timers.values())
      if (this.needsTimer(id, rootSeq)) return true;
    if (!this.hasPromises) return false;
    for (const message of this.answers)
      if (this.needsTimer(correlationOf(message), message.rootSeq)) return true;
    return false;
  }

  /** Whether a promise waits for an ask or a sleep, which no other version could settle. */
  get hasWaitingPromises(): boolean {
    if (!this.hasPromises) return false;
    const isSleep = ({ id, rootSeq }: PendingTimer): boolean =>
      rootSeq !== 0 && this.needsTimer(id, rootSeq);
    return this.asks.size > 0 || this.timers.values().some(isSleep);
  }

  /** Like `isBusy`, but also true while `blockingTimers` delay the upgrade. `blockingTimers` is not logged, so no logged state may depend on this. */
  get delaysUpgrade(): boolean {
    const { blockingTimers: blocking } = this;
    if (this.isBusy || blocking?.revision !== this.target.id) return this.isBusy;
    const mayBlock =
      blocking.attempts >= CARRY_ATTEMPTS_MAX &&
      this.timers.values().some(({ everyMs }) => everyMs === 0);
    return mayBlock || blocking.ids.some((id) => this.timers.has(id)) || this.timersFired > 0;
  }

  /** Whether the actor has an open handler, or a promise that waits for the answer to an ask. */
  get hasWorkBesidesTimers(): boolean {
    if (this.handlers.size > 0) return true;
    return this.hasPromises && (this.asks.size > 0 || this.hasAnswersBesidesTimers);
  }

  /** Whether only the actor's current revision can handle a timer. The timer of an `AbortSignal.timeout` does not count as work to wait for. */
  private needsTimer(id: bigint, rootSeq: number): boolean {
    if (rootSeq === 0) return !passesTimers(this.revision, this.target);
    return this.revision.guestKind === "python" || (this.hasPromises && id >= SLEEP_TIMER_ID_MIN);
  }

  /** Revision that the actor should run. */
  get target(): AgentRevision {
    return this.pin?.revision ?? this.agent.assignedTo(this);
  }

  get isOutdated(): boolean {
    return this.revision.id !== this.target.id;
  }

  /** Clears the draft changes of the running batch. Called when the changes are being applied, or when their turns have failed. */
  dropDrafts(): void {
    this.stateDraft = undefined;
    this.stateDraftBytes = 0;
    this.asksDraft = 0;
    this.timersDraft = 0;
    this.timerChanges = undefined;
  }

  /** Exchanges the turns and images from which the memory of two actors is restored. */
  swapMemory(other: Actor): void {
    [this.turns, other.turns] = [other.turns, this.turns];
    [this.image, other.image] = [other.image, this.image];
    [this.newImage, other.newImage] = [other.newImage, this.newImage];
    [this.baseState, other.baseState] = [other.baseState, this.baseState];
  }

  /** Forgets the turns and images from which the actor's memory could be restored. */
  forgetMemory(): void {
    this.creditWait = undefined;
    this.turns.clear();
    this.image = undefined;
    this.newImage = undefined;
    this.lostAnswerSeq = 0;
    this.nearLimitPages = 0;
  }

  /** Whether the actor handles new messages while a handler is open. */
  get isReentrant(): boolean {
    return this.revision.manifest.reentrant && !this.isEnding;
  }

  get hasAnswersBesidesTimers(): boolean {
    for (const { flags } of this.answers) if ((flags & FLAG_TIMER) === 0) return true;
    return false;
  }

  /** Whether the actor waits for an HTTP call or a task. */
  get hasOutsideWork(): boolean {
    return this.asks.size > 0 && this.asks.values().some(({ request, task }) => request ?? task);
  }

  get pendingMessages(): number {
    return this.inbox.length + this.answers.length;
  }

  /**
   * Returns the message that the actor handles next. While a handler is open, only messages from `answers` are allowed,
   * unless the agent is reentrant. The same holds for any actor whose restore is due, because the restore would undo the work of a new message.
   * An ending actor takes only the events of its sockets from `inbox`.
   */
  next(): PendingMessage | undefined {
    const answer = this.answers.first;
    // A cancel message comes first: the guest must not continue a handler that the host has ended.
    if (answer !== undefined && (answer.flags & FLAG_CANCEL) !== 0) return answer;
    if (this.handlers.size > 0 && !this.isReentrant) return answer;
    if (mustRestore(this) || this.hasLastAnswers) return answer;
    if (!this.isEnding) return this.nextInOrder();
    // Holds back fired timers while the actor waits for nothing but its sockets.
    return (delaysEnd(this) ? answer : undefined) ?? socketUpkeepOf(this);
  }

  /** The agent's actors share this limit. So if a deployment raises it, the higher limit also applies to actors that still run an earlier version. */
  get mailboxBytesMax(): number {
    const own = this.revision.manifest.limits.mailboxBytesMax;
    return Math.max(own, this.agent.revision.manifest.limits.mailboxBytesMax);
  }

  get mailboxReserveBytes(): number {
    return this.agent.revision.manifest.limits.mailboxReserveBytes ?? 0;
  }

  get hasLastAnswers(): boolean {
    if (this.lastAnswers === undefined) return false;
    // Apart from cancel messages, the queue is in `seq` order, so the first other answer decides.
    for (const { seq, flags } of this.answers)
      if ((flags & FLAG_CANCEL) === 0) return seq <= this.lastAnswers.seq;
    return false;
  }

  /** Returns the oldest message in `inbox` and `answers`. */
  nextInOrder(): PendingMessage | undefined {
    const answer = this.answers.first;
    const message = this.inbox.first;
    if (answer === undefined) return message;
    if (message === undefined) return answer;
    return answer.seq < message.seq ? answer : message;
  }
}

/** Counts as activity, so that the actor does not expire before the operator has retried its dead letters. */
export function endQuarantine(actor: Actor, atMs: number): void {
  actor.phase = IDLE;
  actor.endDeadline = undefined;
  actor.activeMs = Math.max(actor.activeMs, atMs);
}

/** Returns the delay before the next attempt at a message that has failed `attempts` times. */
export function backOffMs({ revision }: Actor, attempts: number): number {
  const { initialMs, maxMs, factor } = revision.manifest.backoff;
  return Math.min(maxMs, initialMs * factor ** (attempts - 1));
}

export function rootOf(message: PendingMessage): RootMessage {
  const { seq, flags, logPosition, bytes, offset } = message;
  const content = envelopeParts(bytes, offset).content;
  // Copies the bytes, because the handler needs this message after the buffer of the message's frame is reused.
  return { seq, flags, logPosition, envelope: copyOf(bytes, offset, content - offset) };
}

function wholeOf(message: PendingMessage): RootMessage {
  const { seq, flags, logPosition } = message;
  return { seq, flags, logPosition, envelope: message.ownBytes() };
}

/** Returns the root for guest code that runs elsewhere or later. Only a dead letter needs the content. */
export function withoutLargeContent(root: RootMessage): RootMessage {
  if ((root.flags & FLAG_ASSEMBLED) === 0) return root;
  return { ...root, envelope: copyOf(root.envelope, 0, envelopeParts(root.envelope, 0).content) };
}

/**
 * Whether the timer is an interval whose tick is being handled. It gets its next due time afterwards.
 * Also true for an interval whose `everyMs` is Infinity, because the logs of earlier releases contain ticks of such intervals.
 */
export function isHandlingTick(
  timer: Pick<PendingTimer, "dueMs" | "everyMs"> | undefined,
): boolean {
  return timer?.dueMs === Infinity && timer.everyMs > 0;
}

/** Returns the due time for a copy of a timer. If a tick is being handled, the copy repeats it at once, unless the interval is infinite and never ticks. */
export function dueMsOfCopy(timer: Pick<PendingTimer, "dueMs" | "everyMs">): number {
  return isHandlingTick(timer) && timer.everyMs !== Infinity ? 0 : timer.dueMs;
}

/** Returns the messages to which the actor may still reply: those of its open handlers, and the asks in its inbox. */
export function unrepliedOf({ handlers, inbox }: Actor): RootMessage[] {
  const open = [...handlers.values()].filter(({ replied }) => !replied);
  const asks = [...inbox].filter(({ flags }) => (flags & FLAG_WANTS_REPLY) !== 0);
  return [...open.map(({ root }) => root), ...asks.map(rootOf)];
}
