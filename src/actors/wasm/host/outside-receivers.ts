/** Recognises the receivers of a send that are no actors: WebSockets and clients. They read their messages from the log. */
import { FLAG_CLIENT } from "../../message/envelope-codes.ts";
import { envelopeParts } from "../../message/envelope.ts";
import { SOCKET_PREFIX } from "../../message/web-headers.ts";
import type { RootMessage } from "../../partition/state/actor.ts";
import { trap, type TurnContext } from "./turn-context.ts";

const SOCKET = /^socket:(\*|[\w-]+)$/;
/** Marks the name of a client. Without a mark, the name of an agent that lacks its namespace would pass as one. */
const CLIENT_PREFIX = "client:";
const TOO_OLD =
  "this version of the agent can't send to clients and WebSockets, because an earlier release has deployed it: deploy a new version when the cluster has version 5";

/** Returns the receiver for the envelope, or undefined if `written` names neither a socket nor a client. */
export function outsideReceiver(turn: TurnContext, written: Buffer): Buffer | undefined {
  const receiver = recognised(turn, written);
  if (receiver !== undefined && turn.revision.sendsOutside !== true)
    trap("INVALID_ADDRESS", TOO_OLD);
  return receiver;
}

function recognised(turn: TurnContext, written: Buffer): Buffer | undefined {
  const text = written.toString("latin1");
  if (text.startsWith(SOCKET_PREFIX)) return SOCKET.test(text) ? written : undefined;
  const roots = [turn.root, ...turn.openHandlers.values().map(({ root }) => root)];
  if (roots.some((root) => isFromClient(root, written))) return written;
  const name = text.startsWith(CLIENT_PREFIX) ? text.slice(CLIENT_PREFIX.length) : "";
  const isName = name !== "" && !name.includes("/") && !name.startsWith(SOCKET_PREFIX);
  return isName ? written.subarray(CLIENT_PREFIX.length) : undefined;
}

function isFromClient({ flags, envelope }: RootMessage, name: Buffer): boolean {
  const { sender, receiver } = envelopeParts(envelope, 0);
  return (flags & FLAG_CLIENT) !== 0 && envelope.subarray(sender, receiver).equals(name);
}
