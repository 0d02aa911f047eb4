/**
 * Accepts messages into mailboxes, routes the messages that turns send, and sends failures in place of replies.
 *
 * Owns the number of the newest message that was taken from each other partition, and the undeliverable messages.
 * 1. A message from another partition is accepted only if its number follows the number of the last accepted message
 *    from this partition.
 * 2. For each undeliverable message, a log entry with the reason is written. If the message is an ask, its sender gets
 *    a failure.
 */
import { copyOf } from "../../../base/bytes.ts";
import {
  ACCEPTED_DISCARDED,
  ACCEPTED_OVERHEAD_BYTES,
  SOURCE_CLIENT,
  SOURCE_EPHEMERAL,
  SOURCE_PARTITION,
  SOURCE_STREAM,
  SOURCE_SYSTEM,
} from "../../../storage/frame-codec.ts";
import {
  FLAG_CANCEL,
  FLAG_CLIENT,
  FLAG_FAILURE,
  FLAG_REPLY,
  FLAG_WANTS_REPLY,
  TAG_CONVERSATION_ID,
  TAG_REPLY_WITH,
} from "../../message/envelope-codes.ts";
import {
  AT_CORRELATION,
  encodeEnvelope,
  envelopeFlags,
  envelopeParts,
  findExtension,
  isClientAsk,
  receiverHash,
} from "../../message/envelope.ts";
import { shortenRequests } from "../../message/logged-requests.ts";
import { HTTP_CONTENT_TYPE } from "../../message/served-by-node.ts";
import { ACTOR_MESSAGE_ID_BYTES, writeMessageId } from "../../message/message-id.ts";
import type { Actor, PendingAsk, RootMessage } from "../state/actor.ts";
import { rootOf } from "../state/actor.ts";
import { unavailabilityOf } from "../state/availability.ts";
import type { PartitionClock } from "../state/partition-clock.ts";
import type { FramePipeline } from "../frames/frame-pipeline.ts";
import type { Moment, PendingMessage } from "../state/pending-message.ts";
import type { Delivery, PartitionState, Undeliverable } from "../state/partition-state.ts";
import { EFFECT_AT_FLAGS, EFFECT_UNNUMBERED } from "../../message/effects.ts";

/**
 * Maximum size of a log entry that contains no message. Such entries record failures, dead letters and crash markers.
 */
export const SMALL_ENTRY_BYTES = 2048;

export interface MailPorts {
  /** Returns the time at which the worker began its present work. */
  moment(): Moment;
  /** Whether the receiver of the message at `offset` is an ephemeral actor. */
  isForEphemeral(bytes: Buffer, offset: number): boolean;
  /** Delivers a message that is not logged, because its sender or its receiver is ephemeral. */
  sendUnlogged(destination: number, bytes: Buffer, offset: number, length: number): void;
  /**
   * Starts a request to an HTTP server. The result comes back through `Mail.responded`. Called for ephemeral actors, and
   * after each recovery while the actor waits for the response. Other requests leave with their frame.
   */
  requestHttp(partition: number, ask: PendingAsk): void;
  /** Called when an ephemeral actor no longer waits for a response. Other requests end with a frame. */
  httpEnded(partition: number, ask: PendingAsk): void;
}

/** Result of a request to an HTTP server. The response is an HTTP/1.1 message. */
export type HttpResult =
  | { readonly kind: "done"; readonly response: Uint8Array }
  | { readonly kind: "failed"; readonly code: string; readonly reason: string };

/** Parts of the partition's processor that `Mail` uses. */
export interface MailHost {
  readonly state: PartitionState;
  readonly frames: FramePipeline;
  readonly clock: PartitionClock;
  readonly turns: { wake(actor: Actor): void };
  readonly ports: MailPorts;
}

export class Mail {
  private readonly host: MailHost;
  private readonly state: PartitionState;
  private readonly frames: FramePipeline;
  private readonly ports: MailPorts;
  private readonly incarnation: number;
  private readonly undelivered: Undeliverable[] = [];
  /**
   * Number of the newest message taken from each source partition, including messages that wait for space in a frame.
   */
  private readonly relayCursors = new Map<number, number>();

  constructor(host: MailHost, incarnation: number) {
    this.host = host;
    this.state = host.state;
    this.frames = host.frames;
    this.ports = host.ports;
    this.incarnation = incarnation;
    this.state.requestEnded = (ask) => {
      if (ask.actor.agent.isEphemeral) this.ports.httpEnded(this.state.id, ask);
      // The open frame has the entry that ends the request.
      else this.frames.openFrame.requests.push(ask);
    };
  }

  // --- Incoming messages --------------------------------------------------------------------------------

  relayCursor(source: number): number {
    return this.relayCursors.get(source) ?? this.state.cursors.get(source) ?? 0;
  }

  /**
   * Accepts a message from another partition, now or when a frame has space. Returns `known` if the message was
   * accepted before, so that it can be acknowledged again. Returns `behind` if earlier messages from the same partition
   * are missing.
   */
  acceptRelay(
    source: number,
    n: number,
    bytes: Buffer,
    offset: number,
    length: number,
  ): "taken" | "known" | "behind" {
    if (n <= (this.state.cursors.get(source) ?? 0)) return "known";
    const cursor = this.relayCursor(source);
    // The message with this number has already arrived from the source partition.
    // It waits for space, and its source is told when it is accepted.
    if (n <= cursor) return "taken";
    if (n > cursor + 1) return "behind";
    this.relayCursors.set(source, n);
    const need = ACCEPTED_OVERHEAD_BYTES + length;
    if (this.frames.hasRelayedSpace(need)) {
      this.writeRelay(source, n, bytes, offset, length);
    } else {
      const copy = copyOf(bytes, offset, length);
      this.frames.whenRelayedSpace(need, () => {
        this.writeRelay(source, n, copy, 0, length);
      });
    }
    return "taken";
  }

  private writeRelay(
    source: number,
    n: number,
    bytes: Buffer,
    offset: number,
    length: number,
  ): void {
    this.accept(SOURCE_PARTITION, source, n, bytes, offset, length);
    this.frames.openFrame.accepted.set(source, n);
    this.frames.openFrame.relayedBytes += ACCEPTED_OVERHEAD_BYTES + length;
  }

  /**
   * Writes an entry that accepts the message, and puts the message into its receiver's mailbox. The caller has checked
   * that the open frame has space.
   */
  accept(
    kind: number,
    source: number,
    n: number,
    bytes: Buffer,
    offset: number,
    length: number,
  ): void {
    const { state, frames } = this;
    const isLate = this.isLateAnswer(bytes, offset);
    const flags = isLate ? kind | ACCEPTED_DISCARDED : kind;
    const { writer } = frames;
    const at = writer.accepted(flags, source, this.incarnation, n, bytes, offset, length);
    if (kind === SOURCE_PARTITION) state.advanceCursor(source, n);
    if (isLate) return;
    this.delivered(state.deliver(writer.bytes, at, length, frames.position(at)));
    this.disposeUndelivered();
  }

  /**
   * Accepts a message from the NATS stream that clients publish to. The caller has checked that the open frame has
   * space.
   */
  acceptStreamed(flags: number, n: number, storedS: number, envelope: Buffer): void {
    const { state, frames } = this;
    const { stream } = state;
    const { length } = envelope;
    const { writer } = frames;
    const kind = SOURCE_STREAM | flags;
    const at = writer.accepted(kind, storedS, stream.incarnation, n, envelope, 0, length);
    stream.done(n, storedS);
    this.delivered(state.deliver(writer.bytes, at, length, frames.position(at)));
    this.disposeUndelivered();
  }

  /**
   * Accepts the message of a schedule. The caller has checked that the open frame has space, and has written the
   * schedule's progress into this frame.
   */
  acceptScheduled(envelope: Buffer): void {
    const { length } = envelope;
    if (this.ports.isForEphemeral(envelope, 0)) {
      this.acceptUnlogged(envelope, 0, length);
    } else this.accept(SOURCE_CLIENT, 0, 0, envelope, 0, length);
  }

  /**
   * Accepts a message that the partition itself has created for a timer or an ask, now or when a frame has space. If
   * `isDue` then returns false, the timer or ask has ended meanwhile, and the message is dropped.
   */
  acceptOwn(kind: number, actor: Actor, envelope: Buffer, isDue: () => boolean): void {
    const { length } = envelope;
    if (actor.agent.isEphemeral) {
      this.delivered(this.state.deliver(envelope, 0, length, -1));
      return;
    }
    this.frames.whenSpace(ACCEPTED_OVERHEAD_BYTES + length, () => {
      if (isDue()) this.accept(kind, 0, 0, envelope, 0, length);
    });
  }

  /** Answers an open ask of the actor with a failure. */
  failAsk(actor: Actor, number: number, code: string, reason: string): void {
    const { asks } = this.state;
    const ask = asks.get(number);
    const envelope = failureEnvelope({
      id: "",
      sender: actor.address,
      receiver: actor.address,
      inReplyTo: undefined,
      correlation: BigInt(number),
      code,
      reason,
    });
    this.acceptOwn(SOURCE_SYSTEM, actor, envelope, () => asks.get(number) === ask);
  }

  /** Gives an actor the result of its HTTP request, unless the actor no longer waits for it. */
  responded(number: number, result: HttpResult): void {
    const { asks } = this.state;
    const ask = asks.get(number);
    if (ask?.request === undefined) return;
    const { actor, request } = ask;
    if (result.kind === "failed") {
      this.failAsk(actor, number, result.code, result.reason);
      return;
    }
    const { receiver, extensions } = envelopeParts(request.envelope, 0);
    const envelope = encodeEnvelope({
      flags: FLAG_REPLY,
      id: "",
      sender: request.envelope.toString("latin1", receiver, extensions),
      receiver: actor.address,
      contentType: HTTP_CONTENT_TYPE,
      content: result.response,
      correlation: BigInt(number),
    });
    this.acceptOwn(SOURCE_SYSTEM, actor, envelope, () => asks.get(number) === ask);
  }

  /** Sends a piece of an HTTP response to the client that waits for the handler's reply, as a part of this reply. */
  piped(number: number, bytes: Uint8Array): void {
    const { asks } = this.state;
    const ask = asks.get(number);
    const handler = ask?.actor.handlers.get(ask.rootSeq);
    if (ask === undefined || handler === undefined || ask.actor.agent.isEphemeral) return;
    const { root } = handler;
    if (!isClientAsk(root.flags)) return;
    const { extensions, content } = envelopeParts(root.envelope, 0);
    const conversation = findExtension(root.envelope, extensions, content, TAG_CONVERSATION_ID);
    this.frames.whenSpace(SMALL_ENTRY_BYTES + content + bytes.byteLength, () => {
      if (handler.replied || asks.get(number) !== ask) return;
      const sendNo = this.state.nextSendNo++;
      const envelope = encodeEnvelope({
        ...this.answerFields(sendNo, ask.actor.address, root),
        flags: FLAG_CLIENT,
        conversationId: conversation?.toString(),
        performative: "part",
        contentType: "text/plain",
        content: bytes,
      });
      this.frames.writer.systemSend(sendNo, envelope, 0, envelope.length);
    });
  }

  /**
   * Notifies the actor's code that the host has ended a handler. The caller has checked that the open frame has space
   * for a small entry.
   */
  cancel(actor: Actor, handler: number): void {
    const envelope = encodeEnvelope({
      flags: FLAG_CANCEL,
      id: "",
      sender: actor.address,
      receiver: actor.address,
      content: Buffer.alloc(0),
      correlation: BigInt(handler),
    });
    const { length } = envelope;
    if (actor.agent.isEphemeral) this.delivered(this.state.deliver(envelope, 0, length, -1));
    else this.accept(SOURCE_SYSTEM, 0, 0, envelope, 0, length);
  }

  private isLateAnswer(bytes: Buffer, offset: number): boolean {
    if ((envelopeFlags(bytes, offset) & (FLAG_REPLY | FLAG_FAILURE)) === 0) return false;
    return this.state.awaited(bytes, offset) === undefined;
  }

  /** Accepts a message from or to an ephemeral actor. Keeps a reference to `bytes`. */
  acceptUnlogged(bytes: Buffer, offset: number, length: number): void {
    if (!this.ports.isForEphemeral(bytes, offset)) {
      const need = ACCEPTED_OVERHEAD_BYTES + length;
      this.frames.whenRelayedSpace(need, () => {
        this.accept(SOURCE_EPHEMERAL, 0, 0, bytes, offset, length);
        this.frames.openFrame.relayedBytes += need;
      });
      return;
    }
    const delivery = this.state.deliver(bytes, offset, length, -1);
    this.delivered(delivery);
    if (delivery.kind !== "undeliverable") return;
    const { message, code } = delivery;
    const reason = this.reasonOf(delivery);
    this.state.consume(undefined, message.seq);
    this.state.completeClient(rootOf(message), { kind: "failure", code, reason });
    this.answerFailure(message, code, reason);
  }

  /**
   * Handles the result of `PartitionState.deliver`. Wakes the receiver, or records that the message is undeliverable.
   */
  delivered(delivery: Delivery): void {
    if (delivery.kind === "discarded") return;
    delivery.message.accepted = this.ports.moment();
    const isLogged = delivery.message.logPosition >= 0;
    if (isLogged) this.frames.openFrame.messages.push(delivery.message);
    if (delivery.kind === "enqueued") this.host.turns.wake(delivery.actor);
    else if (isLogged) this.undelivered.push(delivery);
  }

  /**
   * Called for the effects of a turn that was replayed. Starts the open HTTP requests again of which the log has only the
   * start.
   */
  completeRequests(effects: Buffer): void {
    const short = shortenRequests(effects, 0, effects.length);
    for (const [number, request] of short?.requests ?? []) {
      const ask = this.state.completeRequest(number, request);
      if (ask !== undefined) this.ports.requestHttp(this.state.id, ask);
    }
  }

  /**
   * Fails the requests of which the log has only the start. Called if no replay can complete them, because the actor was
   * reset or upgraded after its handler had ended.
   */
  failShortRequests(actor: Actor): void {
    const reason = "the node was restarted, and the actor's memory with the request had been reset";
    for (const { number, request } of actor.asks.values()) {
      if (request?.isShort === true) this.failAsk(actor, number, "HTTP_CALL_FAILED", reason);
    }
  }

  /**
   * Called after recovery. Starts the open HTTP requests again, and writes the log entries that are missing for
   * undeliverable messages.
   */
  resume(): void {
    for (const ask of this.state.asks.values()) {
      if (ask.request?.isShort === false) this.ports.requestHttp(this.state.id, ask);
    }
    this.undelivered.push(...this.state.undelivered());
    this.disposeUndelivered();
  }

  /**
   * Writes a log entry with the reason for each undeliverable message, and sends a failure to the sender if the message
   * is an ask.
   */
  disposeUndelivered(): void {
    for (let next = this.undelivered.pop(); next !== undefined; next = this.undelivered.pop()) {
      const { message, code } = next;
      this.frames.whenSpace(SMALL_ENTRY_BYTES, () => {
        const nowMs = this.host.clock.nowMs();
        const reason = this.reasonOf(next);
        const failure = { attempts: 0, atMs: nowMs, code, reason };
        const { seq, logPosition } = message;
        this.frames.writer.deadLetter({ seq, messagePosition: logPosition, ...failure });
        this.state.consume(undefined, message.seq);
        this.state.deadLetter(message, 0, nowMs, code, reason);
        this.answerFailure(message, code, reason);
      });
    }
  }

  private reasonOf({ message, code }: Undeliverable): string {
    const { bytes, offset } = message;
    const { receiver, extensions } = envelopeParts(bytes, offset);
    const actor = this.state.actorByAddress(bytes.toString("latin1", receiver, extensions));
    const unavailability = actor && unavailabilityOf(actor.agent, actor);
    return unavailability?.code === code ? unavailability.reason : WHY[code];
  }

  // --- Outgoing messages --------------------------------------------------------------------------------

  /** Routes the messages that durable actors send. The bytes of these messages are in the open frame. */
  readonly logged: SendRouter = {
    route: (bytes, entry, offset, length, hash) => {
      if (this.ports.isForEphemeral(bytes, offset)) {
        bytes[entry + EFFECT_AT_FLAGS] = EFFECT_UNNUMBERED;
        const destination = this.state.destinationOf(hash);
        this.frames.openFrame.outbound.push({ destination, n: 0, offset, length });
      } else {
        this.routeLogged(bytes, offset, length, hash);
      }
    },
    request: (ask) => {
      // The open frame has the entry of the turn.
      this.frames.openFrame.requests.push(ask);
    },
  };

  /** Routes the messages that ephemeral actors send. These messages are not logged, so they leave at once. */
  readonly unlogged: SendRouter = {
    route: (bytes, _entry, offset, length, hash) => {
      this.ports.sendUnlogged(this.state.destinationOf(hash), bytes, offset, length);
    },
    request: (ask) => {
      this.ports.requestHttp(this.state.id, ask);
    },
  };

  private routeLogged(bytes: Buffer, offset: number, length: number, hash: number): void {
    const { state, frames } = this;
    const destination = state.destinationOf(hash);
    const position = frames.position(offset);
    if (destination === state.id) {
      this.delivered(state.deliver(bytes, offset, length, position));
    } else {
      const n = state.outbox(destination).add(position, length);
      frames.openFrame.outbound.push({ destination, n, offset, length });
    }
  }

  /** Sends a failure in place of the reply if the unhandled message is an ask from an actor. */
  answerFailure(message: PendingMessage, code: string, reason: string): void {
    if ((message.flags & FLAG_WANTS_REPLY) === 0) return;
    const root = rootOf(message);
    const parts = envelopeParts(root.envelope, 0);
    const receiver = root.envelope.toString("latin1", parts.receiver, parts.extensions);
    this.sendFailure(receiver, root, code, reason);
  }

  /**
   * Sends a failure in place of a reply to the actor that asked. Does nothing if the sender is a client, because
   * `PartitionState.completeClient` reports the failure to clients.
   */
  sendFailure(sender: string, root: RootMessage, code: string, reason: string): void {
    if ((root.flags & FLAG_WANTS_REPLY) === 0 || (root.flags & FLAG_CLIENT) !== 0) return;
    const { state, frames } = this;
    const correlation = root.envelope.readBigUInt64LE(AT_CORRELATION);
    frames.whenSpace(SMALL_ENTRY_BYTES, () => {
      const sendNo = state.nextSendNo++;
      const fields = this.answerFields(sendNo, sender, root);
      const envelope = failureEnvelope({ ...fields, correlation, code, reason });
      const { length } = envelope;
      if (this.ports.isForEphemeral(envelope, 0)) {
        const destination = state.destinationOf(receiverHash(envelope, 0));
        frames.afterCommit(() => {
          this.ports.sendUnlogged(destination, envelope, 0, length);
        });
        return;
      }
      const at = frames.writer.systemSend(sendNo, envelope, 0, length);
      const { bytes } = frames.writer;
      this.routeLogged(bytes, at, length, receiverHash(bytes, at));
      this.disposeUndelivered();
    });
  }

  /** Returns the fields by which the sender of a message recognises an answer. */
  private answerFields(sendNo: number, sender: string, { envelope }: RootMessage) {
    const parts = envelopeParts(envelope, 0);
    const replyWith = findExtension(envelope, parts.extensions, parts.content, TAG_REPLY_WITH);
    const idBytes = Buffer.alloc(ACTOR_MESSAGE_ID_BYTES);
    writeMessageId(idBytes, 0, this.state.idPrefix, sendNo);
    return {
      id: idBytes.toString("latin1"),
      sender,
      receiver: envelope.toString("latin1", parts.sender, parts.receiver),
      inReplyTo: replyWith?.toString() ?? envelope.toString("utf8", parts.id, parts.sender),
    };
  }
}

const WHY = {
  AGENT_NOT_FOUND: "no agent of that name is deployed",
  MAILBOX_FULL: "the actor's mailbox is full",
  REENTRANT_ASK: "the ask came back to an actor whose handler is open in the same chain",
  AGENT_SUSPENDED: "the agent is suspended",
  ACTOR_QUARANTINED: "the actor is quarantined",
} as const;

function failureEnvelope(fields: {
  id: string;
  sender: string;
  receiver: string;
  inReplyTo: string | undefined;
  correlation: bigint;
  code: string;
  reason: string;
}): Buffer {
  const { code, reason, ...rest } = fields;
  return encodeEnvelope({
    ...rest,
    flags: FLAG_FAILURE,
    performative: "failure",
    contentType: "text/plain",
    content: Buffer.from(reason),
    errorCode: code,
  });
}

/**
 * Routes each message that a turn sends. Live processing delivers the message. Recovery only adds the message to the
 * mailbox or outbox in the partition's state.
 */
export interface SendRouter {
  /**
   * Routes one message. `entry` is the offset of the effect that sends the message. `offset` and `length` locate the
   * message's envelope, and `hash` is the hash of the receiver's address.
   */
  route(bytes: Buffer, entry: number, offset: number, length: number, hash: number): void;
  /** Starts a request to an HTTP server. */
  request(ask: PendingAsk): void;
}
