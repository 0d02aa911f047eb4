/**
 * Writes outputs by which the partition itself notifies the readers of an actor's WebSockets and streams. They are in the log, so a
 * reader gets them in order with the actor's own outputs, also if it resumes later on another node.
 */
import { FLAG_CLIENT, TAG_REPLY_WITH } from "../../message/envelope-codes.ts";
import {
  encodeEnvelope,
  type EnvelopeFields,
  envelopeParts,
  findExtension,
} from "../../message/envelope.ts";
import { messageIdOf } from "../../message/message-id.ts";
import {
  CLOSE_UNKNOWN,
  SOCKET_CODE_HEADER,
  SOCKET_REASON_HEADER,
} from "../../message/socket-headers.ts";
import { INTERRUPTED_HEADER, SOCKET_PREFIX, STREAM_PREFIX } from "../../message/web-headers.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import type { RootMessage } from "../state/actor.ts";
import type { MailHost } from "./mail.ts";

type Writer = Pick<MailHost, "state" | "frames">;

const ROOM_ENDS = {
  replaced: [CLOSE_UNKNOWN, "SOCKET_EXPIRED: The state of the actor was replaced."],
  ended: [CLOSE_UNKNOWN, "SOCKET_EXPIRED: The actor has ended."],
  "agent-deleted": [4404, "UNKNOWN_PATH: The agent was deleted."],
} as const;

export type RoomEnd = keyof typeof ROOM_ENDS;

/** Closes all WebSockets of an actor whose state is gone, because their clients still show it. */
export function closeRoom(host: Writer, address: string, cause: RoomEnd): void {
  const [code, reason] = ROOM_ENDS[cause];
  write(host, {
    sender: address,
    receiver: `${SOCKET_PREFIX}*`,
    headers: { [SOCKET_CODE_HEADER]: String(code), [SOCKET_REASON_HEADER]: reason },
  });
}

/** Marks the stream of a handler, if it has one, as ended by the node and not by a failure of the agent's code. */
export function interruptStream(host: Writer, actor: string, root: RootMessage): void {
  if ((root.flags & FLAG_CLIENT) === 0) return;
  const { envelope } = root;
  const { sender, receiver, extensions, content } = envelopeParts(envelope, 0);
  const stream = findExtension(envelope, extensions, content, TAG_REPLY_WITH);
  if (stream?.toString().startsWith(STREAM_PREFIX) !== true) return;
  write(host, {
    sender: actor,
    receiver: envelope.toString("latin1", sender, receiver),
    performative: "part",
    inReplyTo: stream,
    headers: { [INTERRUPTED_HEADER]: "yes" },
  });
}

function write(
  { state, frames }: Writer,
  fields: Omit<EnvelopeFields, "flags" | "id" | "content">,
): void {
  frames.whenSpace(SMALL_ENTRY_BYTES + (fields.inReplyTo?.length ?? 0), () => {
    const sendNo = state.nextSendNo++;
    const id = messageIdOf(state.idPrefix, sendNo);
    const content = new Uint8Array();
    const envelope = encodeEnvelope({ ...fields, flags: FLAG_CLIENT, id, content });
    frames.writer.systemSend(sendNo, envelope, 0, envelope.length);
  });
}
