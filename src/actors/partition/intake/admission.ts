/** Decides whether a message of a client can be accepted. */
import { SMALL_MESSAGE_BYTES_MAX } from "../../../base/config/limit-bounds.ts";
import { type ErrorCode, ERRORS } from "../../../base/errors.ts";
import { PAGE_BYTES } from "../../../base/quantities/units.ts";
import { plainAddress } from "../../message/address.ts";
import { FLAG_REPLY, FLAG_WANTS_REPLY } from "../../message/envelope-codes.ts";
import { envelopeFlags, envelopeParts, receiverOf } from "../../message/envelope.ts";
import { isCancelledAhead } from "../cancel/apply-cancel.ts";
import { damageAt, receiverAt } from "../mail/over-quota.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { unavailabilityOf } from "../state/availability.ts";
import { type ClientMessage, UNKNOWN_DIGEST } from "../state/client-message.ts";
import { shortageRefusal } from "../state/growth-refusals.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { newActorRefusal, sendRefusal } from "../state/quota-use.ts";
import { isSocketEnd, socketEventOf } from "../state/socket-events.ts";
import { CANCELLED_DEADLINE_MS } from "../state/unhandled-events.ts";
import type { PartitionProcessor } from "../processor.ts";
import { socketMessageRefusal } from "./socket-admission.ts";

export interface Refusal {
  readonly code: ErrorCode;
  readonly reason: string;
  /** See `QuotaRefusal`. */
  readonly endsWithBacklog?: boolean;
}

/**
 * Returns a refusal if the message is an ask and its receiver is suspended or quarantined, so that no reply would come.
 */
export function unansweredOf({ state }: PartitionProcessor, envelope: Buffer): Refusal | undefined {
  if ((envelopeFlags(envelope, 0) & FLAG_WANTS_REPLY) === 0) return undefined;
  const { share, actor } = receiverAt(state, envelope, 0);
  return share && unavailabilityOf(share, actor);
}

/** Returns a refusal if the message settles an event that its receiver does not wait for, or has a wrong token. */
function eventRefusalOf(
  { state, ports }: PartitionProcessor,
  envelope: Buffer,
): Refusal | undefined {
  if ((envelopeFlags(envelope, 0) & FLAG_REPLY) === 0) return undefined;
  const { id, sender } = envelopeParts(envelope, 0);
  const token = envelope.toString("latin1", id, sender);
  const isKnown = ports.isEventToken(receiverOf(envelope), token);
  const ask = state.awaited(envelope, 0);
  if (isKnown && ask !== undefined && ask.deadlineMs !== CANCELLED_DEADLINE_MS) return undefined;
  return { code: "EVENT_NOT_FOUND", reason: ERRORS.EVENT_NOT_FOUND.text };
}

/**
 * Returns a refusal if the message can't be accepted now. `isRemembered` says that the message's id must be stored,
 * which needs space among the client ids.
 */
export function refusalOf(
  processor: PartitionProcessor,
  envelope: Buffer,
  isRemembered: boolean,
): Refusal | undefined {
  const damage = damageAt(processor.state, envelope, 0);
  if (damage !== undefined) return { code: "ACTOR_UNREADABLE", reason: damage.message };
  const notAwaited = eventRefusalOf(processor, envelope);
  if (notAwaited !== undefined) return notAwaited;
  const { state } = processor;
  const parts = envelopeParts(envelope, 0);
  const { share, actor } = receiverAt(state, envelope, 0);
  if (share === undefined) {
    const address = plainAddress(receiverOf(envelope));
    return { code: "AGENT_NOT_FOUND", reason: `No agent is deployed for ${address}.` };
  }
  const unavailability = unansweredOf(processor, envelope);
  if (unavailability !== undefined) return unavailability;
  const { limits } = share.revision.manifest;
  const bytes = parts.end - parts.content;
  if (bytes > limits.messageBytesMax) {
    const max = String(limits.messageBytesMax);
    return {
      code: "MESSAGE_TOO_LARGE",
      reason: `The content has ${String(bytes)} bytes, limits.messageBytesMax of ${share.name} is ${max}.`,
    };
  }
  if (bytes > SMALL_MESSAGE_BYTES_MAX && bytes >= limits.memoryPagesMax * PAGE_BYTES) {
    const reason = `The content has ${bytes} bytes, more than the memory of an actor of ${share.name}: raise spec.limits.memoryPagesMax.`;
    return { code: "MESSAGE_TOO_LARGE", reason };
  }
  // An event skips the quota and mailbox limits, because an open handler may be waiting for it while other messages fill the mailbox.
  if ((envelopeFlags(envelope, 0) & FLAG_REPLY) !== 0) return undefined;
  const isSend = (envelopeFlags(envelope, 0) & FLAG_WANTS_REPLY) === 0;
  const event = isSend ? socketEventOf(envelope) : undefined;
  const expired = event === "message" ? socketMessageRefusal(state, actor, envelope) : undefined;
  if (expired !== undefined) return expired;
  // A late event of a socket must not create an actor again that was deleted or has ended, which would bring its key back.
  // An ephemeral actor may only have been lost in a restart, so its agent decides on a `resume`, unless actors have ended.
  const refusesResume = !share.isEphemeral || share.hasEndedActors;
  if (
    actor === undefined &&
    (isSocketEnd(event) || (refusesResume && socketEventOf(envelope) === "resume"))
  ) {
    return { code: "SOCKET_EXPIRED", reason: "The actor of the socket does not exist." };
  }
  // The end of a socket is exempt from the storage quota: it frees data, and there is at most one for each socket that was accepted.
  const mayGrow = isSend && !isSocketEnd(event);
  // Other asks pass the quota, so that a client can have an actor delete data.
  const needsQuota = mayGrow || bytes > SMALL_MESSAGE_BYTES_MAX;
  const overQuota =
    (actor ? undefined : newActorRefusal(share, state)) ??
    (needsQuota ? sendRefusal(share, state) : undefined);
  if (overQuota !== undefined) return overQuota;
  if (actor !== undefined && actor.inbox.length >= limits.mailboxMessagesMax) {
    const count = String(actor.inbox.length);
    const address = plainAddress(actor.address);
    return { code: "MAILBOX_FULL", reason: `${address} has ${count} unhandled messages.` };
  }
  if (share.heldBytes + envelope.length > limits.mailboxBytesMax) {
    const max = String(limits.mailboxBytesMax);
    // The message alone exceeds the limit, so it gets an error that clients don't retry.
    if (envelope.length > limits.mailboxBytesMax) {
      const reason = `The message has ${envelope.length} bytes with its headers, limits.mailboxBytesMax of ${share.name} is ${max}.`;
      return { code: "MESSAGE_TOO_LARGE", reason };
    }
    return { code: "QUOTA_EXHAUSTED", reason: `${share.name} holds ${max} unhandled bytes here.` };
  }
  const shortage = shortageRefusal(state.local.growthRefusals, {
    createsActor: actor === undefined,
    isDurable: !share.isEphemeral,
    isSend: mayGrow,
  });
  if (shortage !== undefined) return shortage;
  return isRemembered ? idSpaceRefusal(processor, share) : undefined;
}

export function idSpaceRefusal(
  { state, clock }: PartitionProcessor,
  share: AgentShare,
): Refusal | undefined {
  if (hasSpaceForId(state, share, clock.servedMs())) return undefined;
  const reason = `${state.clients.size} client message ids are remembered, with their replies.`;
  return { code: "DEDUP_WINDOW_FULL", reason };
}

/** Whether another client id can be stored. One namespace can't use up the last of the space while other namespaces have agents. */
function hasSpaceForId(
  state: PartitionState,
  { namespace }: AgentShare,
  servedMs: number,
): boolean {
  const { clients } = state;
  if (!clients.hasSpace(servedMs) && !clients.hasReserve(namespace)) return false;
  return !clients.isOverShare(namespace) || !state.hasAgentsOutside(namespace);
}

/** Refusal of a repeated ask whose reply is gone: a later id of the same series has replaced the ask's id, and there was no space to keep the reply. */
export const SUPERSEDED: Refusal = {
  code: "MESSAGE_ID_REUSED",
  reason:
    "A client library has generated this id and has got its reply, which is no longer kept. To ask again later, choose the id yourself.",
};

/**
 * Compares two messages that have the same receiver, client and message id. Returns a refusal if `again` is not a
 * repeat of `first`.
 */
export function reuseOf(first: ClientMessage, again: ClientMessage): Refusal | undefined {
  if (isCancelledAhead(first))
    return { code: "MESSAGE_CANCELLED", reason: "The message was cancelled before it arrived." };
  const code = "MESSAGE_ID_REUSED";
  if (first.wantsReply !== again.wantsReply) {
    const reason = first.wantsReply
      ? "An ask had this id; only an ask can repeat it."
      : "A send had this id: its message is accepted, and has no reply.";
    return { code, reason };
  }
  if (first.digest !== again.digest && first.digest !== UNKNOWN_DIGEST) {
    return { code, reason: "This receiver had another message with the same id from this client." };
  }
  return undefined;
}
