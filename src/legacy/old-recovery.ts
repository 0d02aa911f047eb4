/**
 * Applies the first release's frames as that release's recovery did. Today's recovery has other rules for accepting messages, so it would assign sequence
 * numbers that don't match the log. The rules in this file must never change.
 */
import { invariant } from "../base/assert.ts";
import { ownCopyOf } from "../base/bytes.ts";
import { CaxtonError } from "../base/errors.ts";
import {
  ACCEPTED_DISCARDED,
  ACCEPTED_REMEMBERED,
  type FailureFields,
  FRAME_FLAG_EPOCH,
  readFrameHeader,
  SOURCE_MASK,
  SOURCE_PARTITION,
  SOURCE_STREAM,
  type TurnFields,
  type UpgradeFields,
} from "../storage/frame-codec.ts";
import { type EntryVisitor, visitEntries } from "../storage/frame-entries.ts";
import { FRAME_2_TURN_OVERHEAD_BYTES } from "../storage/older-frames.ts";
import {
  ASK_AT_DEADLINE,
  AT_CORRELATION,
  EFFECT_ASK,
  EFFECT_AT_FLAGS,
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_AT_SHORT,
  EFFECT_KEYED_HEADER_BYTES,
  EFFECT_REPLY,
  EFFECT_STATE_DELETE,
  EFFECT_STATE_PUT,
  EFFECT_TIMER_AT_ID,
  EFFECT_TIMER_CANCEL,
  EFFECT_TIMER_SET,
  EFFECT_UNNUMBERED,
  envelopeFlags,
  FLAG_CLIENT,
  partitionOf,
  receiverHash,
  sentMessageAt,
  TIMER_AT_DUE,
  TIMER_AT_PAYLOAD,
} from "../actors/message/index.ts";
import { clientMessageOf, logPosition } from "../actors/partition/index.ts";
import { applyOldControl, passStreamed } from "./old-controls.ts";
import { latin1IdOf, OldMail, type Revisions } from "./old-mail.ts";
import type { OldActor, OldHandler, OldState } from "./old-state.ts";

export class OldRecovery implements EntryVisitor {
  private readonly state: OldState;
  private readonly partitions: number;
  private readonly revision: Revisions;
  private readonly mail: OldMail;

  constructor(state: OldState, partitions: number, revision: Revisions) {
    this.state = state;
    this.partitions = partitions;
    this.revision = revision;
    this.mail = new OldMail(state, revision);
  }

  /** Applies the next frame. Throws STORAGE_CORRUPT if it does not follow the previous one. */
  apply(sequence: number, frame: Buffer): void {
    const { state } = this;
    const header = readFrameHeader(frame);
    const { epoch, frameNo, payloadCrc } = header;
    const last = state.frame;
    const follows =
      header.partition === state.partition && sequence === last.number + 1 && epoch >= last.epoch;
    const isSuperseded =
      (header.flags & FRAME_FLAG_EPOCH) !== 0 && epoch > last.epoch && frameNo < sequence;
    if (!follows || !(isSuperseded || (frameNo === sequence && header.previousCrc === last.crc))) {
      const text = `Frame ${sequence} of partition ${state.partition} does not follow frame ${last.number}.`;
      throw new CaxtonError("STORAGE_CORRUPT", text);
    }
    Object.assign(last, { number: sequence, epoch });
    if (isSuperseded) return;
    last.crc = payloadCrc;
    state.nowMs = Math.max(state.nowMs, header.timeMs);
    visitEntries(frame, header, this);
  }

  accepted(
    flags: number,
    source: number,
    _incarnation: number,
    n: number,
    frame: Buffer,
    offset: number,
  ): void {
    const { state } = this;
    if ((flags & SOURCE_MASK) === SOURCE_PARTITION) state.cursors.set(source, n);
    if ((flags & SOURCE_MASK) === SOURCE_STREAM) passStreamed(state, n, source);
    if ((flags & ACCEPTED_DISCARDED) !== 0) return;
    const envelope = envelopeAt(frame, offset);
    if ((flags & ACCEPTED_REMEMBERED) !== 0) {
      const [id, message] = [latin1IdOf(envelope), clientMessageOf(envelope, 0)];
      // Deletes first, to keep the map in the order in which the ids were accepted.
      state.clientIds.delete(id);
      state.clientIds.set(id, {
        acceptedAtMs: state.nowMs,
        frame: state.frame.number,
        wantsReply: message.wantsReply,
        outcome: undefined,
        message,
      });
    }
    this.mail.deliver(envelope, this.position(offset));
  }

  turn(turn: TurnFields, frame: Buffer, from: number, to: number): void {
    const { state } = this;
    const { actor, message } = this.mail.consume(turn.consumedSeq);
    invariant(actor !== undefined, "a turn is an actor's");
    const entry = this.position(from - FRAME_2_TURN_OVERHEAD_BYTES);
    actor.turns.push([entry, message.position, message.envelope.length]);
    state.turns++;
    actor.turnsTotal++;
    actor.agent.handled++;
    if (actor.phase.kind === "backoff") actor.phase = { kind: "idle" };
    state.nowMs = Math.max(state.nowMs, turn.nowMs);
    const handler = actor.handlers.get(message.rootSeq) ?? { root: message, replied: false };
    // Opens or closes the handler before applying effects, because the open handlers decide how a message from the actor to itself is queued or refused.
    if (turn.open) actor.handlers.set(handler.root.seq, handler);
    else actor.handlers.delete(handler.root.seq);
    let sendNo = turn.sendNoBase;
    for (let at = from; at < to; at += frame.readUInt32LE(at)) {
      const sent = sentMessageAt(frame, at);
      if (sent === undefined) change(actor, handler, frame.subarray(at));
      else {
        this.send(actor, handler, frame, at, sent);
        sendNo++;
      }
    }
    state.nextSendNo = Math.max(state.nextSendNo, sendNo);
    if (turn.open) return;
    this.mail.endHandler(actor, handler, "NO_REPLY", "the handler ended without a reply");
  }

  /** Applies an effect that sends a message. `at` is the effect's offset in the frame, and `sent` the message's. */
  private send(actor: OldActor, own: OldHandler, frame: Buffer, at: number, sent: number): void {
    const kind = frame[at + EFFECT_AT_KIND];
    if (kind === EFFECT_ASK) {
      const number = Number(frame.readBigUInt64LE(sent + AT_CORRELATION));
      const deadlineMs = frame.readDoubleLE(at + ASK_AT_DEADLINE);
      this.state.asks.set(number, { actor, rootSeq: own.root.seq, deadlineMs });
    }
    own.replied ||= kind === EFFECT_REPLY;
    if ((envelopeFlags(frame, sent) & FLAG_CLIENT) !== 0) {
      this.mail.complete(own.root, { kind: "reply", envelope: envelopeAt(frame, sent) });
    } else if (frame[at + EFFECT_AT_FLAGS] !== EFFECT_UNNUMBERED) this.route(frame, sent);
  }

  private route(frame: Buffer, offset: number): void {
    const { state } = this;
    const destination = partitionOf(receiverHash(frame, offset), this.partitions);
    if (destination === state.partition) {
      this.mail.deliver(envelopeAt(frame, offset), this.position(offset));
      return;
    }
    const outbox = state.outboxes.get(destination) ?? { acknowledged: 0, entries: [] };
    outbox.entries.push([this.position(offset), frame.readUInt32LE(offset)]);
    state.outboxes.set(destination, outbox);
  }

  turnFailed({ seq, attempts, atMs }: FailureFields): void {
    const { actor, message } = this.mail.find(seq);
    invariant(actor !== undefined, "a failed turn is an actor's");
    Object.assign(message, { attempts, crashMarkers: 0 });
    this.state.turnsFailed++;
    actor.agent.failed++;
    actor.restartsTotal++;
    actor.phase = { kind: "backoff", retryAtMs: atMs };
  }

  deadLetter(failure: FailureFields): void {
    const { actor, message } = this.mail.consume(failure.seq);
    if (actor === undefined) {
      this.mail.deadLetter(message, failure);
      return;
    }
    const handler = actor.handlers.get(message.rootSeq);
    if (handler !== undefined) this.mail.endHandler(actor, handler, failure.code, failure.reason);
    if (actor.phase.kind === "backoff") actor.phase = { kind: "idle" };
    if (this.revision(actor.agent.revision).manifest.durability === "ephemeral") return;
    this.mail.deadLetter(message, { ...failure, attempts: message.attempts });
  }

  crashMarker(seq: number, attempt: number): void {
    this.mail.find(seq).message.crashMarkers = attempt;
  }

  control(json: string): void {
    applyOldControl(this.state, this.mail, this.revision, json);
  }

  systemSend(sendNo: number, frame: Buffer, offset: number): void {
    this.state.nextSendNo = Math.max(this.state.nextSendNo, sendNo + 1);
    this.route(frame, offset);
  }

  moved(seq: number, _frame: Buffer, offset: number): void {
    this.mail.find(seq).message.position = this.position(offset);
  }

  checkpoint(): void {}

  wake(): void {}

  upgrade(
    { revision }: UpgradeFields,
    address: string,
    _frame: Buffer,
    entry: number,
    from: number,
    to: number,
  ): void {
    const actor = this.state.actors.get(address);
    invariant(actor !== undefined, "an upgraded actor exists");
    this.mail.reset(
      actor,
      "AGENT_FAILED",
      "its actor was upgraded to another version of the agent",
    );
    actor.revision = revision;
    actor.turns.push([this.position(entry), this.position(from), to - from]);
  }

  private position(offset: number): number {
    return logPosition(this.state.frame.number, offset);
  }
}

function change({ state, timers }: OldActor, { root }: OldHandler, effect: Buffer): void {
  const kind = effect[EFFECT_AT_KIND];
  const length = effect.readUInt32LE(EFFECT_AT_NUMBER);
  if (kind === EFFECT_STATE_PUT || kind === EFFECT_STATE_DELETE) {
    const valueAt = EFFECT_KEYED_HEADER_BYTES + effect.readUInt16LE(EFFECT_AT_SHORT);
    const key = effect.toString("latin1", EFFECT_KEYED_HEADER_BYTES, valueAt);
    if (kind === EFFECT_STATE_PUT) state.set(key, ownCopyOf(effect, valueAt, length));
    else state.delete(key);
  } else if (kind === EFFECT_TIMER_SET) {
    timers.set(effect.readBigUInt64LE(EFFECT_TIMER_AT_ID), {
      rootSeq: root.seq,
      dueMs: effect.readDoubleLE(TIMER_AT_DUE),
      payload: ownCopyOf(effect, TIMER_AT_PAYLOAD, length),
    });
  } else if (kind === EFFECT_TIMER_CANCEL)
    timers.delete(effect.readBigUInt64LE(EFFECT_TIMER_AT_ID));
}

function envelopeAt(frame: Buffer, offset: number): Buffer {
  return ownCopyOf(frame, offset, frame.readUInt32LE(offset));
}
