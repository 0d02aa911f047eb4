/**
 * Accepts messages into mailboxes, and routes the messages that turns send. `relayed` takes messages from other partitions, `http` gives
 * actors the results of their HTTP requests, `failures` sends failures in place of replies, and `parts` logs large contents.
 */
import type { ClusterFeature } from "../../../base/cluster-version.ts";
import type { NodeLimits } from "../../../base/config/config-schema.ts";
import {
  ACCEPTED_DISCARDED,
  ACCEPTED_OVERHEAD_BYTES,
  SOURCE_CLIENT,
  SOURCE_EPHEMERAL,
  SOURCE_PARTITION,
  SOURCE_STREAM,
  SOURCE_SYSTEM,
} from "../../../storage/frame-codec.ts";
import { CANCELLED, isCancellationNotice } from "../../message/cancellation.ts";
import { FLAG_ASSEMBLED, isStub, listParts } from "../../message/content-parts.ts";
import { EFFECT_AT_FLAGS, EFFECT_UNNUMBERED } from "../../message/effects.ts";
import { FLAG_CANCEL, FLAG_FAILURE, FLAG_REPLY } from "../../message/envelope-codes.ts";
import { AT_FLAGS, encodeEnvelope, envelopeFlags, envelopeParts } from "../../message/envelope.ts";
import type { AfterRestore } from "../../message/old-work.ts";
import type { FramePipeline } from "../frames/frame-pipeline.ts";
import type { Actor, PendingAsk } from "../state/actor.ts";
import type { Unreadable } from "../state/index/reading.ts";
import type { PartitionClock } from "../state/partition-clock.ts";
import type { Delivery, PartitionState, Undeliverable } from "../state/partition-state.ts";
import type { Moment, PendingMessage } from "../state/pending-message.ts";
import { BehindLarge } from "./behind-large.ts";
import { FailureMail } from "./failure-mail.ts";
import { HttpMail } from "./http-mail.ts";
import { damageAt, loggedRefusal, refusalFlags } from "./over-quota.ts";
import { assembledHere, PartWriter } from "./part-writer.ts";
import { RelayedMail } from "./relayed-mail.ts";

export interface MailPorts {
  /** Limits of this node. They may guide decisions, but the state changes only by entries of the log. */
  readonly limits: NodeLimits;
  /** Makes the worker's loop run another round. */
  schedule(): void;
  /** Returns the time at which the worker began its present work. */
  moment(): Moment;
  /** Whether the receiver of the message at `offset` is an ephemeral actor. */
  isForEphemeral(bytes: Buffer, offset: number): boolean;
  /** Delivers a message that is not logged, because its sender or its receiver is ephemeral. */
  sendUnlogged(destination: number, bytes: Buffer, offset: number, length: number): void;
  /**
   * Starts a request to an HTTP server. The result comes back through `HttpMail.responded`. Called for ephemeral actors, and
   * after each recovery while the actor waits for the response. Other requests are started when their frame is durable.
   */
  requestHttp(partition: number, ask: PendingAsk): void;
  /** Called when an ephemeral actor no longer waits for a response. For durable actors, the end of a request is announced with its frame. */
  httpEnded(partition: number, ask: PendingAsk): void;
  /** Returns undefined if the server was not restored. */
  afterRestore(): AfterRestore | undefined;
  /** Called when an agent has refused a message because of its sender. Both names have the form `namespace/name`. */
  callerRefused(sender: string, receiver: string): void;
  /** Writes a line about an actor to the log of its agent. The default level is error. */
  logError(actor: string, text: string, level?: number): void;
}

/** Parts of the partition's processor that `Mail` uses. */
export interface MailHost {
  readonly state: PartitionState;
  readonly frames: FramePipeline;
  readonly clock: PartitionClock;
  readonly waker: {
    knows(address: string): boolean;
    damageOf(address: string): Unreadable | undefined;
    knowsReceiver(bytes: Buffer, offset: number): boolean;
    mayRelay(bytes: Buffer, offset: number): boolean;
  };
  readonly turns: { wake(actor: Actor): void };
  readonly cancellations: { requested(request: PendingMessage): void };
  readonly ports: MailPorts;
  enable(feature: ClusterFeature): void;
}

export class Mail {
  private readonly host: MailHost;
  private readonly state: PartitionState;
  private readonly frames: FramePipeline;
  private readonly ports: MailPorts;
  private readonly incarnation: number;
  readonly relayed: RelayedMail;
  readonly http: HttpMail;
  readonly failures: FailureMail;
  readonly parts: PartWriter;
  /** Messages from ephemeral actors to durable ones. */
  private readonly behindLarge = new BehindLarge<{ envelope: Buffer }>();

  constructor(host: MailHost, incarnation: number) {
    this.host = host;
    this.state = host.state;
    this.frames = host.frames;
    this.ports = host.ports;
    this.incarnation = incarnation;
    this.relayed = new RelayedMail(host, this);
    this.http = new HttpMail(host, this);
    this.failures = new FailureMail(host, this);
    this.parts = new PartWriter(host, this);
  }

  // --- Incoming messages --------------------------------------------------------------------------------

  /**
   * Writes an entry that accepts the message, and puts the message into its receiver's mailbox. The caller has checked
   * that the open frame has space, and that the waker knows the receiver.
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
    // Messages from other partitions and from ephemeral actors have not passed the intake, so their refusals are decided here.
    const isChecked = kind !== SOURCE_PARTITION && kind !== SOURCE_EPHEMERAL;
    const flags =
      kind | (isLate ? ACCEPTED_DISCARDED : isChecked ? 0 : refusalFlags(state, bytes, offset));
    const { writer } = frames;
    const at = writer.accepted(flags, source, this.incarnation, n, bytes, offset, length);
    if (kind === SOURCE_PARTITION) state.advanceCursor(source, n);
    if (isLate) return;
    if (kind === SOURCE_PARTITION && isStub(bytes, offset))
      listParts(writer.bytes, at, state.contents.partsHere(bytes, offset));
    this.delivered(
      state.deliver(writer.bytes, at, length, frames.position(at), false, loggedRefusal(flags)),
    );
    this.failures.disposeUndelivered();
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
    this.failures.disposeUndelivered();
  }

  /**
   * Accepts the message of a schedule. The caller has checked that the open frame has space, and has written the
   * schedule's progress into this frame.
   */
  acceptScheduled(envelope: Buffer): void {
    const { length } = envelope;
    if (this.ports.isForEphemeral(envelope, 0)) {
      this.acceptUnlogged(envelope, 0, length);
    } else
      this.accept(SOURCE_CLIENT | refusalFlags(this.state, envelope, 0), 0, 0, envelope, 0, length);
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
    const write = (logged: Buffer): void => {
      this.frames.whenSpace(ACCEPTED_OVERHEAD_BYTES + logged.length, () => {
        if (isDue()) this.accept(kind, 0, 0, logged, 0, logged.length);
        else if (logged !== envelope) this.parts.abort([logged]);
      });
    };
    if (!this.parts.isLarge(envelope)) {
      write(envelope);
      return;
    }
    const messages = [assembledHere(envelope)];
    this.parts.upload({ messages, isWanted: isDue, done: (stubs) => stubs && write(stubs[0]!) });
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
    // A late stub is delivered, and discarded there, so that its parts are dropped.
    if (isStub(bytes, offset) || isCancellationNotice(bytes, offset)) return false;
    const { state } = this;
    if (state.awaited(bytes, offset) !== undefined || damageAt(state, bytes, offset)) return false;
    const { receiver, extensions } = envelopeParts(bytes, offset);
    const address = bytes.toString("latin1", receiver, extensions);
    if (state.actorByAddress(address) === undefined) state.assertAbsent(address);
    return true;
  }

  /** Accepts a message from or to an ephemeral actor. Keeps a reference to `bytes`. */
  acceptUnlogged(bytes: Buffer, offset: number, length: number): void {
    // A receiver may still sleep if its agent is about to become ephemeral.
    if (
      !this.ports.isForEphemeral(bytes, offset) ||
      !this.host.waker.knowsReceiver(bytes, offset)
    ) {
      this.logUnlogged(bytes.subarray(offset, offset + length));
      return;
    }
    const refusal = loggedRefusal(refusalFlags(this.state, bytes, offset));
    const delivery = this.state.deliver(bytes, offset, length, -1, false, refusal);
    this.delivered(delivery);
    if (delivery.kind === "undeliverable" && delivery.code !== CANCELLED.code)
      this.failures.refuse(delivery);
  }

  private logUnlogged(envelope: Buffer): void {
    if (this.behindLarge.holds({ envelope })) return;
    const write = (logged: Buffer): void => {
      const need = ACCEPTED_OVERHEAD_BYTES + logged.length;
      const accept = (): void => {
        this.accept(SOURCE_EPHEMERAL, 0, 0, logged, 0, logged.length);
        this.frames.openFrame.relayedBytes += need;
      };
      this.frames.whenRelayedSpace(need, accept, () => this.host.waker.mayRelay(logged, 0));
    };
    if (!this.parts.isLarge(envelope)) {
      write(envelope);
      return;
    }
    this.behindLarge.begin({ envelope });
    const done = (stubs: Buffer[] | undefined): void => {
      const later = this.behindLarge.end({ envelope });
      write(stubs![0]!);
      for (const each of later) this.logUnlogged(each.envelope);
    };
    this.parts.upload({ messages: [assembledHere(envelope)], isWanted: () => true, done });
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
    else this.undelivered(delivery);
  }

  private undelivered(delivery: Undeliverable): void {
    const { code, message } = delivery;
    if (code === CANCELLED.code) this.host.cancellations.requested(message);
    else if (message.logPosition >= 0) this.failures.undelivered.push(delivery);
  }

  /**
   * Called after recovery. Starts the open HTTP requests again, and writes the log entries that are missing for
   * undeliverable messages.
   */
  resume(): void {
    this.http.resume();
    this.parts.resume();
    for (const next of this.state.undelivered()) this.undelivered(next);
    this.failures.disposeUndelivered();
  }

  // --- Outgoing messages --------------------------------------------------------------------------------

  /** Routes the messages that durable actors send. The bytes of these messages are in the open frame. */
  readonly logged: SendRouter = {
    route: (bytes, entry, offset, length, hash) => {
      if (this.ports.isForEphemeral(bytes, offset)) {
        bytes[entry + EFFECT_AT_FLAGS] = EFFECT_UNNUMBERED;
        const destination = this.state.destinationOf(hash);
        const whole = isStub(bytes, offset) ? this.unloggedWholeOf(bytes, offset) : undefined;
        this.frames.openFrame.outbound.push({
          destination,
          n: 0,
          offset,
          length,
          ...(whole && { whole }),
        });
      } else {
        const isHere = this.state.destinationOf(hash) === this.state.id;
        const flag = isHere ? refusalFlags(this.state, bytes, offset) : 0;
        bytes[entry + EFFECT_AT_FLAGS] = flag;
        this.routeLogged(bytes, offset, length, hash, flag);
      }
    },
    request: (ask) => {
      // The turn's entry is in the open frame, so the request starts when that frame is durable.
      this.frames.openFrame.requests.push(ask);
    },
  };

  /** Returns the message of a stub as if it had never been logged in parts. */
  private unloggedWholeOf(stub: Buffer, offset: number): Buffer {
    const { envelope } = this.state.contents.end(stub, offset)!;
    envelope.writeUInt16LE(envelopeFlags(envelope, 0) & ~FLAG_ASSEMBLED, AT_FLAGS);
    return envelope;
  }

  /** Routes the messages that ephemeral actors send. These messages are not logged, so they leave at once. */
  readonly unlogged: SendRouter = {
    route: (bytes, _entry, offset, length, hash) => {
      this.ports.sendUnlogged(this.state.destinationOf(hash), bytes, offset, length);
    },
    request: (ask) => {
      this.ports.requestHttp(this.state.id, ask);
    },
  };

  /** Routes a message whose bytes are in the open frame. `flags` are those of its effect. */
  routeLogged(bytes: Buffer, offset: number, length: number, hash: number, flags = 0): void {
    const { state, frames } = this;
    const destination = state.destinationOf(hash);
    const position = frames.position(offset);
    if (destination === state.id) {
      this.delivered(state.deliver(bytes, offset, length, position, false, loggedRefusal(flags)));
    } else {
      const n = state.outbox(destination).add(position, length);
      frames.openFrame.outbound.push({ destination, n, offset, length });
    }
  }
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
