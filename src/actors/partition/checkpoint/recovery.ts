/**
 * Rebuilds a partition's state from its newest checkpoint and the log frames after this checkpoint.
 *
 * 1. Frames are numbered without gaps, and each frame has the checksum of the frame that was applied before it.
 *    Recovery fails if a frame is missing or in the wrong place.
 * 2. A frame is applied only if its frame number equals its sequence in the log. The frame number of an epoch frame is
 *    too low if the previous owner was still writing while the new owner read the log. Such an epoch frame is not
 *    applied, but it ends the epoch of the previous owner.
 * 3. Epochs never decrease. The storage engine hides frames that a previous owner sent too late.
 * 4. The result depends on the checkpoint and the frames alone. Recovery has no access to the settings of its node.
 * 5. Recovery fails with STORAGE_CORRUPT if an entry needs a message, an actor or a dead letter that the state lacks.
 */
import { type Control, decodeControl } from "../control.ts";
import type { RecoveredPartition } from "../processor.ts";
import { invariant, InvariantError } from "../../../base/assert.ts";
import { copyOf } from "../../../base/bytes.ts";
import { supports } from "../../../base/cluster-version.ts";
import { CaxtonError } from "../../../base/errors.ts";
import {
  ACCEPTED_DISCARDED,
  ACCEPTED_REMEMBERED,
  FRAME_FLAG_EPOCH,
  SOURCE_MASK,
  SOURCE_PARTITION,
  SOURCE_ROUTER,
  SOURCE_STREAM,
  TURN_OVERHEAD_BYTES,
  readFrameHeader,
} from "../../../storage/frame-codec.ts";
import { EntryCursor } from "../../../storage/frame-entries.ts";
import type {
  CheckpointFields,
  FailureFields,
  FrameHeader,
  TurnFields,
  UpgradeFields,
  WakeFields,
} from "../../../storage/frame-codec.ts";
import type { EntryVisitor } from "../../../storage/frame-entries.ts";
import { refuseFrame2 } from "../../../storage/older-frames.ts";
import type { AgentRevision } from "../../agent/agent-revision.ts";
import type { BlobReading } from "../state/index/reading.ts";
import { RecoveredWakes } from "../sleep/recovered-wakes.ts";
import { type Actor, backOffMs, IDLE } from "../state/actor.ts";
import { loggedRefusal } from "../mail/over-quota.ts";
import { applyControl } from "../apply-control.ts";
import { readCheckpoint } from "./checkpoint-reader.ts";
import { type DurableCheckpoint, durableCheckpoint } from "./durable-checkpoint.ts";
import { clientMessageOf } from "../state/client-message.ts";
import type { PendingMessage } from "../state/pending-message.ts";
import { beginHandler, endHandler, failHandlers, abandonMessage } from "../turns/open-handlers.ts";
import { applyReplacement } from "../replacement/apply-replacement.ts";
import { type Replacement, ReplacementParts } from "../replacement/replacement.ts";
import { UPGRADE_FAILURE } from "../turns/upgrades.ts";
import { type Delivery, type PartitionIdentity, PartitionState } from "../state/partition-state.ts";
import { applyEffects } from "../turns/turn-effects.ts";
import { isCancellationRequest } from "../../message/cancellation.ts";
import { isPart, isStub } from "../../message/content-parts.ts";
import { FLAG_CLIENT } from "../../message/envelope-codes.ts";
import { AT_CORRELATION, envelopeFlags, receiverHash } from "../../message/envelope.ts";
import { EFFECT_AT_FLAGS, EFFECT_UNNUMBERED } from "../../message/effects.ts";
import { type IndexedTurn, logPosition } from "../state/turn-index.ts";
import { type Located, SkippedRetries } from "./skipped-retries.ts";
import { differingParts, digestOf } from "./state-digest.ts";
import { keepUndoneEvent } from "../state/unhandled-events.ts";

/** The fields by which an entry references its message. */
export type MessageReference = Pick<FailureFields, "seq" | "messagePosition">;

export class PartitionRecovery implements EntryVisitor {
  readonly state: PartitionState;
  /** The caller reads the sleepers that a frame wakes before it applies the frame. */
  readonly wakes: RecoveredWakes;
  /** If set, each digest in the log is compared with the state, and a difference is reported. */
  onDivergence: ((reason: string) => void) | undefined;
  /** True if the partition accepted messages before cluster version 8. Its owner may then have evicted dead letters without logging it. */
  private hasUnloggedChanges = false;
  /** Created at the first retry of a dead letter that an earlier release may have skipped. */
  private skippedRetries: SkippedRetries | undefined;
  private readonly revision: (id: number) => AgentRevision;
  private readonly located = new Map<number, Located>();
  private ofFrame: PendingMessage[] = [];
  /** The log entries of the newest upgrade so far. They may be incomplete, if a crash interrupted the upgrade. */
  private upgradeParts: IndexedTurn[] = [];
  private readonly replacementParts = new ReplacementParts();
  private lastFrameNo = 0;
  /** Offset of the entry that is being applied. */
  private entryAt = 0;
  private lastCrc = 0;
  private epoch = 0;
  private checkpointFrameNo = 0;
  /** Hash of the newest checkpoint that recovery has found. */
  private checkpointSha256: string | undefined;
  private turnsBefore = 0;
  /** Number of applied entries, and how many of them change no state: digest, checkpoint and wake entries. */
  private readonly entries = { all: 0, neutral: 0 };
  /** The checkpoint from which the recovery began, and the size of the frames that were applied to it. */
  readonly base: { checkpoint?: DurableCheckpoint; logBytes: number } = { logBytes: 0 };
  /** Size of the newest checkpoint according to its digest entry. 0 makes a standby load it: if the size is unknown, or the state may differ. */
  newestCheckpointBytes = 0;

  constructor(identity: PartitionIdentity, revision: (id: number) => AgentRevision) {
    this.state = new PartitionState(identity);
    this.wakes = new RecoveredWakes(this.state);
    this.revision = revision;
    this.state.local.entryPosition = () => logPosition(this.lastFrameNo, this.entryAt);
  }

  /** Starts from a checkpoint instead of an empty state. Called before the first frame is applied. */
  begin(sha256: string, content: Buffer): void {
    const log = readCheckpoint(this.state, content, this.revision);
    this.lastFrameNo = log.lastFrameNo;
    this.lastCrc = log.lastCrc;
    this.epoch = log.epoch;
    this.checkpointSha256 = sha256;
    this.turnsBefore = this.state.counters.turns;
    const { time, logFloor, images, revisions } = this.state;
    const timeMs = Math.max(time.wallMs, time.lastNowMs);
    const fields = {
      sha256,
      length: content.length,
      stateFrameNo: log.lastFrameNo,
      timeMs,
      logFloor,
    };
    this.base.checkpoint = durableCheckpoint(fields, images.durable, revisions.ids);
    for (const actor of this.state.actors) this.locate(actor);
    for (const { message } of this.state.undelivered()) {
      this.located.set(message.seq, { actor: undefined, message });
    }
  }

  private locate(actor: Actor): void {
    for (const message of [...actor.inbox, ...actor.answers])
      this.located.set(message.seq, { actor, message });
  }

  /** Wakes the actor if it sleeps, without an entry. That changes nothing but where the actor is, so history does it for the actors that it watches. */
  *load(wake: WakeFields): BlobReading<void> {
    yield* this.wakes.read([wake]);
    this.takeWake(wake);
  }

  private takeWake(wake: WakeFields): Actor | undefined {
    const loaded = this.wakes.take(wake);
    const actor = this.state.actorByAddress(wake.address);
    for (const message of loaded) this.located.set(message.seq, { actor, message });
    return actor;
  }

  wake(wake: WakeFields): void {
    this.entries.neutral++;
    const actor = this.takeWake(wake);
    invariant(actor !== undefined || wake.isHeadOnly === true, "an actor that wakes exists");
  }

  /** Applies the next frame. The caller may reuse the frame's buffer afterwards. */
  apply(sequence: number, frame: Buffer): void {
    const header = readFrameHeader(frame);
    if (!this.beginFrame(sequence, frame, header)) return;
    const entries = new EntryCursor(frame, header);
    while (this.applyNext(entries));
    this.endFrame();
  }

  /** Applies the next entry of the frame that has begun. Returns false if there is none. */
  applyNext(entries: EntryCursor): boolean {
    const offset = (this.entryAt = entries.offset);
    try {
      const isApplied = entries.next(this);
      if (isApplied) this.entries.all++;
      return isApplied;
    } catch (cause) {
      if (!(cause instanceof InvariantError)) throw cause;
      const text = `Partition ${this.state.id}: the entry at offset ${offset} of frame ${this.lastFrameNo} does not fit the state before it (${cause.message}).`;
      throw new CaxtonError("STORAGE_CORRUPT", text, { cause });
    }
  }

  /** Returns false if the frame is superseded. Otherwise the caller applies its entries with `applyNext`, and then calls `endFrame`. */
  beginFrame(sequence: number, frame: Buffer, header: FrameHeader): boolean {
    refuseFrame2(frame);
    const isValid = this.checkPlace(sequence, header);
    this.epoch = header.epoch;
    this.lastFrameNo = sequence;
    this.base.logBytes += frame.length;
    if (!isValid) return false;
    this.lastCrc = header.payloadCrc;
    // After `cluster recover`, the log may fall back to an older checkpoint: see src/backup/restore/fit-stores.ts.
    if (header.checkpointFrameNo < this.checkpointFrameNo)
      this.checkpointSha256 = this.base.checkpoint?.sha256;
    this.checkpointFrameNo = header.checkpointFrameNo;
    const { time } = this.state;
    const { elapsedMs, wallMs } = header;
    if ((header.flags & FRAME_FLAG_EPOCH) !== 0) time.pausedMs += elapsedMs - time.elapsedMs;
    // Log entries without a time of their own get the time of their frame, which is slightly later.
    Object.assign(time, { elapsedMs, wallMs, entryMs: elapsedMs });
    return true;
  }

  endFrame(): void {
    // Makes cheap copies in shared buffers, because the next frame consumes most of these messages. `finish` gives the rest buffers of their own.
    for (const message of this.ofFrame) if (!message.consumed) message.evacuate(copyOf);
    this.ofFrame = [];
  }

  /**
   * Returns whether the frame must be applied. Throws STORAGE_CORRUPT if the frame does not follow the previous frame.
   */
  private checkPlace(sequence: number, header: FrameHeader): boolean {
    const { epoch, frameNo, previousCrc, partition, flags } = header;
    const follows =
      partition === this.state.id && sequence === this.lastFrameNo + 1 && epoch >= this.epoch;
    const isOpening = (flags & FRAME_FLAG_EPOCH) !== 0 && epoch > this.epoch;
    if (follows && isOpening && frameNo < sequence) return false;
    if (follows && frameNo === sequence && previousCrc === this.lastCrc) return true;
    throw new CaxtonError(
      "STORAGE_CORRUPT",
      `Partition ${String(this.state.id)}: frame ${String(frameNo)} at sequence ${String(sequence)} does not follow frame ${String(this.lastFrameNo)}; the log has a hole or was mixed up.`,
    );
  }

  finish(): RecoveredPartition {
    // Skips consumed messages: one that was removed in the frame that delivered it still points into that frame's buffer, which a standby has freed.
    for (const { message } of this.located.values()) if (!message.consumed) message.evacuate();
    const { lastFrameNo, lastCrc, epoch } = this;
    const { checkpointFrameNo, checkpointSha256, turnsBefore } = this;
    const log = { lastFrameNo, lastCrc, epoch };
    const checkpointBytes = this.base.checkpoint?.blobs[0]![1] ?? 0;
    const hasChanges = this.entries.all > this.entries.neutral;
    return { log, checkpointFrameNo, checkpointSha256, checkpointBytes, turnsBefore, hasChanges };
  }

  accepted(
    flags: number,
    source: number,
    _incarnation: number,
    n: number,
    frame: Buffer,
    offset: number,
    length: number,
  ): void {
    const kind = flags & SOURCE_MASK;
    if (kind === SOURCE_PARTITION) this.state.advanceCursor(source, n);
    if (kind === SOURCE_ROUTER) {
      this.state.clients.routed.add({ router: source, n, floor: 0 }, this.state.servedMs);
    }
    if (kind === SOURCE_STREAM) this.state.stream.done(n, source);
    if ((flags & ACCEPTED_DISCARDED) !== 0) return;
    if ((flags & ACCEPTED_REMEMBERED) !== 0 && this.state.local.keepsClientIds) {
      const whole = isStub(frame, offset) ? this.state.contents.wholeOf(frame, offset) : undefined;
      const message = clientMessageOf(whole?.envelope ?? frame, whole ? 0 : offset, this.state);
      this.state.rememberClient(message, this.state.servedMs, this.lastFrameNo);
    }
    this.deliver(frame, offset, length, flags);
  }

  protected deliver(frame: Buffer, offset: number, length: number, flags: number): Delivery {
    const log = this.position(offset);
    const delivery = this.state.deliver(frame, offset, length, log, false, loggedRefusal(flags));
    this.remember(delivery);
    return delivery;
  }

  private remember(delivery: Delivery): void {
    if (delivery.kind === "discarded") return;
    const actor = delivery.kind === "enqueued" ? delivery.actor : undefined;
    const located = { actor, message: delivery.message };
    this.located.set(delivery.message.seq, located);
    this.skippedRetries?.add(located);
    this.ofFrame.push(delivery.message);
  }

  protected position(offset: number): number {
    return logPosition(this.lastFrameNo, offset);
  }

  /** Like `pending`, for an entry that also has its message's log position. Throws if the message with this `seq` is at another position. */
  protected take({ seq, messagePosition }: MessageReference): Located {
    this.skippedRetries?.handles(seq, messagePosition);
    const located = this.pending(seq);
    const { logPosition: found } = located.message;
    if (found === messagePosition) return located;
    throw new InvariantError(`message ${seq} has the position ${found}, not ${messagePosition}`);
  }

  private consumed(message: PendingMessage): void {
    this.located.delete(message.seq);
    this.skippedRetries?.forget(message);
  }

  protected pending(seq: number): Located {
    const located = this.located.get(seq);
    if (located === undefined) throw new InvariantError(`message ${seq} is not pending`);
    return located;
  }

  turn(turn: TurnFields, frame: Buffer, from: number, to: number): void {
    const { state } = this;
    const { actor, message } = this.take({
      seq: turn.consumedSeq,
      messagePosition: turn.messagePosition,
    });
    invariant(actor !== undefined, "a turn is an actor's");
    this.consumed(message);
    const entry = this.position(from - TURN_OVERHEAD_BYTES);
    actor.turns.addHandled(entry, message);
    state.turnDone(actor, message, turn.nowMs);
    keepUndoneEvent(state, actor, message, turn.nowMs);
    actor.phase = actor.phase.kind === "quarantined" ? actor.phase : IDLE;
    const { time } = state;
    time.lastNowMs = Math.max(time.lastNowMs, turn.nowMs);
    time.entryMs = turn.elapsedMs;
    state.consume(actor, message.seq);
    const handler = beginHandler(actor, message, turn.open);
    const { sends } = applyEffects(state, actor, handler, turn.nowMs, frame, from, to, this);
    state.nextSendNo = Math.max(state.nextSendNo, turn.sendNoBase + sends);
    if (!turn.open) endHandler(state, actor, handler);
    time.entryMs = time.elapsedMs;
  }

  route(bytes: Buffer, entry: number, offset: number, length: number, hash: number): void {
    const flags = entry < 0 ? 0 : bytes[entry + EFFECT_AT_FLAGS]!;
    if (flags === EFFECT_UNNUMBERED) return;
    const { state } = this;
    const destination = state.destinationOf(hash);
    if (destination === state.id) {
      this.deliver(bytes, offset, length, flags);
    } else {
      state.outbox(destination).add(this.position(offset), length);
    }
  }

  /** Does nothing, because the partition restarts its open HTTP requests when it resumes work after the recovery. */
  request(): void {}

  turnFailed(failure: FailureFields): void {
    const { attempts } = failure;
    const { actor, message } = this.take(failure);
    invariant(actor !== undefined, "a failed turn is an actor's");
    this.state.turnFailed(actor, message, attempts, failure.atMs);
    actor.phase = { kind: "backoff", retryAtMs: this.state.servedMs + backOffMs(actor, attempts) };
  }

  deadLetter(failure: FailureFields, entry: number): void {
    const { seq, attempts, atMs, code, reason } = failure;
    const { actor, message } = this.take(failure);
    this.consumed(message);
    if (actor === undefined) {
      this.state.consume(undefined, seq);
      this.state.deadLetter(message, attempts, atMs, code, reason);
      return;
    }
    abandonMessage(this.state, actor, message, { code, reason }, atMs, this.position(entry));
    if (actor.phase.kind === "backoff") actor.phase = IDLE;
  }

  crashMarker(seq: number, attempt: number): void {
    this.pending(seq).message.crashMarkers = attempt;
  }

  control(json: string): void {
    const { state } = this;
    const control = decodeControl(json);
    if (control.kind === "digest") {
      this.entries.neutral++;
      this.newestCheckpointBytes = this.hasUnloggedChanges ? 0 : (control.checkpointBytes ?? 0);
      this.compare(control);
    }
    const isOld = !supports(state.clusterVersion, "loggedLimits");
    this.hasUnloggedChanges ||= isOld && state.lastSeq > 0;
    if (isOld && control.kind === "dead-letter-retry") {
      this.skippedRetries ??= new SkippedRetries(state, this.located);
    }
    const { deliveries } = applyControl(state, control, this.revision);
    for (const delivery of deliveries) this.remember(delivery);
    if (control.kind !== "cancel") return;
    for (const seq of [control.message, control.request]) this.located.delete(seq ?? 0);
  }

  private compare({ digest, ...bounds }: Extract<Control, { kind: "digest" }>): void {
    if (this.onDivergence === undefined || this.hasUnloggedChanges) return;
    const parts = differingParts(digestOf(this.state, bounds), digest);
    if (parts.length === 0) return;
    this.newestCheckpointBytes = 0;
    const place = `Partition ${this.state.id}, frame ${this.lastFrameNo}`;
    this.onDivergence(
      `${place}: the state in the log differs from the owner's in ${parts.join(", ")}.`,
    );
  }

  systemSend(sendNo: number, frame: Buffer, offset: number, length: number): void {
    this.state.nextSendNo = Math.max(this.state.nextSendNo, sendNo + 1);
    const { contents } = this.state;
    if (isCancellationRequest(envelopeFlags(frame, offset)))
      this.state.owedRequests.delete(Number(frame.readBigUInt64LE(offset + AT_CORRELATION)));
    if (isPart(frame, offset)) contents.sent(frame, offset, this.position(offset));
    // A part of a streamed reply to a client is not routed to a partition. Only the subscribers of the log get it.
    if ((envelopeFlags(frame, offset) & FLAG_CLIENT) !== 0) return;
    this.route(frame, -1, offset, length, receiverHash(frame, offset));
    // After a split, the messages that were in flight are system sends.
    if (isStub(frame, offset)) contents.end(frame, offset);
  }

  moved(seq: number, frame: Buffer, offset: number, length: number): void {
    const position = this.position(offset);
    this.skippedRetries?.moves(seq, frame.subarray(offset, offset + length), position);
    const { message } = this.pending(seq);
    this.skippedRetries?.forget(message);
    this.state.moved(message, frame, offset, position);
  }

  /** Records the checkpoint that a log entry references. The entry does not change the state. */
  checkpoint({ sha256 }: CheckpointFields): void {
    this.entries.neutral++;
    // Ignores the entry of a checkpoint that a restore has left out. The header of such an entry's frame references an older checkpoint.
    if (this.checkpointFrameNo === this.lastFrameNo) this.checkpointSha256 = sha256;
  }

  upgrade(
    fields: UpgradeFields,
    address: string,
    frame: Buffer,
    entry: number,
    from: number,
    to: number,
  ): void {
    const { state } = this;
    const { revision, nowMs, offset, bytesLeft } = fields;
    if (offset === 0) this.upgradeParts = [];
    const part = {
      turn: this.position(entry),
      message: this.position(from),
      messageBytes: to - from,
    };
    this.upgradeParts.push(part);
    if (fields.isReplacement === true) {
      const replacement = this.replacementParts.add(fields, frame.subarray(from, to));
      if (replacement !== undefined) this.replace(address, fields, replacement);
      return;
    }
    if (bytesLeft > 0) return;
    const actor = state.actorByAddress(address);
    invariant(actor !== undefined, "an upgraded actor exists");
    const hadHandlers = actor.handlers.size > 0;
    failHandlers(state, actor, UPGRADE_FAILURE, nowMs);
    state.upgraded(actor, this.revision(revision), this.upgradeParts, nowMs, hadHandlers);
  }

  /** Applies a revert or a fork. */
  replace(address: string, { revision, nowMs }: UpgradeFields, replacement: Replacement): void {
    const logged = { address, revision: this.revision(revision), nowMs, parts: this.upgradeParts };
    applyReplacement(this.state, logged, replacement);
  }
}
