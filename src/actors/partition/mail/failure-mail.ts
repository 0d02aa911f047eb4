/**
 * Sends failures in place of replies.
 *
 * Owns the undeliverable messages. For each of them, a log entry with the reason is written. If the message is an ask, its
 * sender gets a failure.
 */
import { SINCE } from "../../../base/cluster-version.ts";
import { SOURCE_SYSTEM } from "../../../storage/frame-codec.ts";
import { agentOf, hashAddressText, namespaceOf } from "../../message/address.ts";
import { CANCELLED, FLAG_CANCELLATION } from "../../message/cancellation.ts";
import {
  FLAG_CLIENT,
  FLAG_FAILURE,
  FLAG_WANTS_REPLY,
  TAG_REPLY_WITH,
} from "../../message/envelope-codes.ts";
import {
  AT_CORRELATION,
  encodeEnvelope,
  envelopeParts,
  findExtension,
  receiverHash,
  receiverOf,
  senderOf,
} from "../../message/envelope.ts";
import { messageIdOf } from "../../message/message-id.ts";
import { FAILURE_HEADER } from "../../message/http-parts.ts";
import { isOutsideResult, servedByNode } from "../../message/served-by-node.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import { type Actor, type PendingAsk, type RootMessage, rootOf } from "../state/actor.ts";
import { unavailabilityOf } from "../state/availability.ts";
import { callerRefusal } from "../state/callers.ts";
import { correlationOf, type PendingMessage } from "../state/pending-message.ts";
import type { FramePipeline } from "../frames/frame-pipeline.ts";
import type { PartitionState, Undeliverable } from "../state/partition-state.ts";
import type { Mail, MailHost } from "./mail.ts";

export class FailureMail {
  private readonly state: PartitionState;
  private readonly frames: FramePipeline;
  private readonly mail: Mail;
  private readonly host: MailHost;
  /** Logged messages that wait for `disposeUndelivered`. */
  readonly undelivered: Undeliverable[] = [];

  constructor(host: MailHost, mail: Mail) {
    this.host = host;
    this.state = host.state;
    this.frames = host.frames;
    this.mail = mail;
  }

  /** Answers an open ask of the actor with a failure. */
  failAsk(
    actor: Actor,
    number: number,
    code: string,
    reason: string,
    headers: Readonly<Record<string, string>> = {},
    flags = 0,
  ): void {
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
      headers,
      flags,
    });
    this.mail.acceptOwn(SOURCE_SYSTEM, actor, envelope, () => asks.get(number) === ask);
  }

  /** Fails an ask of a cancelled handler. That closes its HTTP call, or cancels its task or receiver. */
  cancelAsk({ actor, number }: PendingAsk): void {
    this.failAsk(actor, number, CANCELLED.code, CANCELLED.reason, {}, FLAG_CANCELLATION);
  }

  /** Fails an ask whose reply the actor could not handle. An HTTP call or a task gets OUTCOME_UNKNOWN, as another code would invite a retry of completed work. */
  replaceReply(actor: Actor, reply: PendingMessage, code: string, reason: string): void {
    const ask = Number(correlationOf(reply));
    if (isOutsideResult(reply.bytes, reply.offset))
      this.failAsk(
        actor,
        ask,
        "OUTCOME_UNKNOWN",
        `the response could not be handled: ${code}: ${reason}`,
        { [FAILURE_HEADER]: "" },
      );
    else this.failAsk(actor, ask, code, `the reply could not be handled: ${reason}`);
  }

  /** Answers an undeliverable message that is not logged. */
  refuse(delivery: Undeliverable): void {
    const { message, code } = delivery;
    const reason = this.explain(delivery);
    this.state.consume(undefined, message.seq);
    this.state.completeClient(rootOf(message), { kind: "failure", code, reason });
    this.answerFailure(message, code, reason);
  }

  /**
   * Writes a log entry with the reason for each undeliverable message, and sends a failure to the sender if the message
   * is an ask.
   */
  disposeUndelivered(): void {
    for (let next = this.undelivered.pop(); next !== undefined; next = this.undelivered.pop()) {
      const { message, code } = next;
      this.frames.whenSpace(SMALL_ENTRY_BYTES, () => {
        // A message can be listed twice: `Mail.resume` adds it again if it arrived from another partition before this partition resumed.
        if (message.consumed) return;
        const nowMs = this.host.clock.nowMs();
        const reason = this.explain(next);
        const failure = { attempts: 0, atMs: nowMs, code, reason };
        const { seq, logPosition } = message;
        this.frames.writer.deadLetter({ seq, messagePosition: logPosition, ...failure });
        this.state.consume(undefined, message.seq);
        this.state.deadLetter(message, 0, nowMs, code, reason);
        this.answerFailure(message, code, reason);
      });
    }
  }

  /** Returns why the message is undeliverable. Called once for each message, because it also reports refused callers. */
  private explain({ message, code }: Undeliverable): string {
    const { bytes, offset, flags } = message;
    const parts = envelopeParts(bytes, offset);
    const receiver = bytes.toString("latin1", parts.receiver, parts.extensions);
    if (code === "CALLER_NOT_ALLOWED") {
      const { ports } = this.host;
      const sender = bytes.toString("latin1", parts.sender, parts.receiver);
      const reason = callerRefusal(agentOf(sender), agentOf(receiver));
      ports.callerRefused(agentOf(sender), agentOf(receiver));
      // A refused send leaves no dead letter, because that would belong to the receiver. This line in the sender's log is its only trace.
      if ((flags & FLAG_WANTS_REPLY) === 0)
        ports.logError(sender, `dropped a message: ${code}: ${reason}`);
      return reason;
    }
    if ((flags & FLAG_WANTS_REPLY) !== 0 && servedByNode(bytes, offset) === "task")
      return `tasks need cluster version ${SINCE.tasks}: upgrade all nodes`;
    const actor = this.state.actorByAddress(receiver);
    const unavailability = actor && unavailabilityOf(actor.agent, actor);
    return unavailability?.code === code ? unavailability.reason : WHY[code];
  }

  /** Sends a failure in place of the reply if the unhandled message is an ask from an actor. */
  answerFailure(message: PendingMessage, code: string, reason: string): void {
    if ((message.flags & FLAG_WANTS_REPLY) === 0) return;
    const root = rootOf(message);
    this.sendFailure(receiverOf(root.envelope), root, code, reason);
  }

  /**
   * Sends a failure in place of a reply to the actor that asked. Does nothing if the sender is a client, because
   * `PartitionState.completeClient` reports the failure to clients.
   */
  sendFailure(sender: string, root: RootMessage, code: string, reason: string): void {
    if ((root.flags & FLAG_WANTS_REPLY) === 0 || (root.flags & FLAG_CLIENT) !== 0) return;
    const { state, frames } = this;
    const correlation = root.envelope.readBigUInt64LE(AT_CORRELATION);
    const { waker } = this.host;
    const asker = senderOf(root.envelope, 0);
    const isHere = state.destinationOf(hashAddressText(asker)) === state.id;
    const write = (): void => {
      // The entry has no flags that could record the damage. The ask ends at its deadline instead.
      if (isHere && waker.damageOf(asker) !== undefined) return;
      const sendNo = state.nextSendNo++;
      const fields = answerFields(state, sendNo, sender, root);
      // The reason for a suspension or quarantine comes from an operator or from another sender's message, so other namespaces get a generic text.
      const isUnavailable = code === "AGENT_SUSPENDED" || code === "ACTOR_QUARANTINED";
      const isWithheld = isUnavailable && namespaceOf(sender) !== namespaceOf(fields.receiver);
      const shown = isWithheld ? WHY[code] : reason;
      const envelope = failureEnvelope({ ...fields, correlation, code, reason: shown });
      const { length } = envelope;
      if (this.host.ports.isForEphemeral(envelope, 0)) {
        const destination = state.destinationOf(receiverHash(envelope, 0));
        frames.afterCommit(() => {
          this.host.ports.sendUnlogged(destination, envelope, 0, length);
        });
        return;
      }
      const at = frames.writer.systemSend(sendNo, envelope, 0, length);
      const { bytes } = frames.writer;
      this.mail.routeLogged(bytes, at, length, receiverHash(bytes, at));
      this.disposeUndelivered();
    };
    // Reserves space for the reason, two addresses and `inReplyTo`. The last is copied from the ask's envelope, and can be long.
    const need = 2 * SMALL_ENTRY_BYTES + envelopeParts(root.envelope, 0).content;
    frames.whenSpace(need, write, () => !isHere || waker.knows(asker));
  }
}

interface AnswerFields {
  readonly id: string;
  readonly sender: string;
  readonly receiver: string;
  readonly inReplyTo: Uint8Array | undefined;
}

/** Returns the fields by which the sender of a message recognises an answer. */
export function answerFields(
  state: PartitionState,
  sendNo: number,
  sender: string,
  { envelope }: RootMessage,
): AnswerFields {
  const parts = envelopeParts(envelope, 0);
  const replyWith = findExtension(envelope, parts.extensions, parts.content, TAG_REPLY_WITH);
  return {
    id: messageIdOf(state.idPrefix, sendNo),
    sender,
    receiver: envelope.toString("latin1", parts.sender, parts.receiver),
    inReplyTo: replyWith ?? envelope.subarray(parts.id, parts.sender),
  };
}

const WHY = {
  AGENT_NOT_FOUND: "no agent of that name is deployed",
  MAILBOX_FULL: "the actor's mailbox is full",
  REENTRANT_ASK: "the ask came back to an actor whose handler is open in the same chain",
  ACTOR_QUOTA_EXCEEDED: "the quota actorsMax of the agent or its namespace allows no further actor",
  STORAGE_QUOTA_EXCEEDED:
    "the quota storedBytesMax of the agent or its namespace allows no further actor",
  ACTOR_UNREADABLE: "the record of the sleeping actor is missing or damaged",
  STORAGE_CORRUPT: "parts of the message's content were lost with the end of a log",
  MESSAGE_CANCELLED: CANCELLED.reason,
  AGENT_SUSPENDED: "the agent is suspended",
  ACTOR_QUARANTINED: "the actor is quarantined",
} as const;

function failureEnvelope(
  fields: AnswerFields & {
    correlation: bigint;
    code: string;
    reason: string;
    headers?: Readonly<Record<string, string>>;
    flags?: number;
  },
): Buffer {
  const { code, reason, flags = 0, ...rest } = fields;
  return encodeEnvelope({
    ...rest,
    flags: FLAG_FAILURE | flags,
    performative: "failure",
    contentType: "text/plain",
    content: Buffer.from(reason),
    errorCode: code,
  });
}
