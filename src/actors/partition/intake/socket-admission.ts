/**
 * Refuses the events of WebSockets that the receiver's SDK would drop. The SDK is part of an agent's stored code, so only the node
 * can protect agents that an earlier release has deployed.
 */
import { supports } from "../../../base/cluster-version.ts";
import { envelopeParts, findHeader } from "../../message/envelope.ts";
import {
  SOCKET_HEADER,
  SOCKET_HOLDER_HEADER,
  SOCKET_NUMBER_HEADER,
  SOCKET_RETRIES_FEATURE,
  SOCKET_UNLISTED_HEADER,
} from "../../message/socket-headers.ts";
import { receiverAt } from "../mail/over-quota.ts";
import type { Actor } from "../state/actor.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { socketEventOf } from "../state/socket-events.ts";
import { socketIn, socketKeyOf } from "../state/socket-keys.ts";

interface SocketRefusal {
  readonly code: "SOCKET_EXPIRED";
  readonly reason: string;
}

/** Whether this WebSocket message is a duplicate, which the client or its node has resent because an acknowledgement was lost. */
export function isSocketRepeat(state: PartitionState, envelope: Buffer): boolean {
  if (state.socketKeys.isEmpty) return false;
  const { actor } = receiverAt(state, envelope, 0);
  return actor !== undefined && state.socketKeys.isRepeat(actor, envelope);
}

/** Refuses a new message of a socket that its actor no longer lists, such as after a deletion. */
export function socketMessageRefusal(
  { clusterVersion }: PartitionState,
  actor: Actor | undefined,
  envelope: Buffer,
): SocketRefusal | undefined {
  if (!supports(clusterVersion, "unlistedSockets") || isUnlisted(envelope)) return undefined;
  if (actor?.state.has(socketKeyOf(envelope, 0)) === true) return undefined;
  return { code: "SOCKET_EXPIRED", reason: "The actor does not know this socket." };
}

/** Refuses the retry of a dead letter that would not reach the agent's code. */
export function socketRetryRefusal(
  state: PartitionState,
  envelope: Buffer,
): SocketRefusal | undefined {
  const event = socketEventOf(envelope);
  if ((event !== "message" && event !== "close") || isUnlisted(envelope)) return undefined;
  const why = whyDropped(receiverAt(state, envelope, 0).actor, envelope, event);
  return why && { code: "SOCKET_EXPIRED", reason: `The dead letter can't be retried: ${why}.` };
}

function whyDropped(actor: Actor | undefined, envelope: Buffer, event: "message" | "close") {
  const socket = socketIn(actor?.state.get(socketKeyOf(envelope, 0)));
  if (actor === undefined) return "its WebSocket is closed";
  if (socket === undefined) {
    // Compiled agents need not list their sockets, and have no SDK that drops events.
    const { guestKind = "core" } = actor.revision;
    return guestKind === "core" || guestKind === "component"
      ? undefined
      : "its WebSocket is closed";
  }
  const id = findHeader(envelope, 0, SOCKET_HEADER);
  for (const { bytes, offset } of actor.inbox) {
    if (findHeader(bytes, offset, SOCKET_HEADER) === id)
      return "another event of its WebSocket is in the mailbox";
  }
  if (event === "close") {
    const isHolder = socket.holder === findHeader(envelope, 0, SOCKET_HOLDER_HEADER);
    return isHolder ? undefined : "its WebSocket has a new connection";
  }
  if (socket.closing === true) return "its WebSocket is closed";
  const number = Number(findHeader(envelope, 0, SOCKET_NUMBER_HEADER));
  if (typeof socket.number !== "number" || number > socket.number) return undefined;
  if (number < socket.number) return "a later message of its WebSocket was handled";
  const parts = envelopeParts(envelope, 0);
  const runsAgain =
    socket.message === envelope.toString("latin1", parts.id, parts.sender) &&
    [actor.revision, actor.target].every(({ features }) =>
      features?.includes(SOCKET_RETRIES_FEATURE),
    );
  return runsAgain ? undefined : "the agent would drop it as a duplicate";
}

function isUnlisted(envelope: Buffer): boolean {
  return findHeader(envelope, 0, SOCKET_UNLISTED_HEADER) !== undefined;
}
