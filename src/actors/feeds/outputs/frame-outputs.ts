/** Finds the outputs in a frame: messages to WebSockets, and the parts and ends of streamed responses. */
import { readFrameHeader } from "../../../storage/frame-codec.ts";
import { IGNORED_ENTRIES, visitEntries } from "../../../storage/frame-entries.ts";
import { isPart } from "../../message/content-parts.ts";
import { sentMessageAt } from "../../message/effects.ts";
import { FLAG_CLIENT, FLAG_REPLY, TAG_IN_REPLY_TO } from "../../message/envelope-codes.ts";
import { envelopeFlags, envelopeParts, findExtension, findHeader } from "../../message/envelope.ts";
import { RESUME_HEADER, SOCKET_PREFIX, STREAM_PREFIX } from "../../message/web-headers.ts";
import { logPosition } from "../../partition/state/turn-index.ts";

export interface LoggedOutput {
  readonly actor: string;
  readonly position: number;
  /** A copy, because the memory of a frame is reused. A stub for a large message. */
  readonly envelope: Uint8Array;
}

/** Returns the last log position of a frame, which is after all of its outputs. */
export function endOfFrame(frame: number): number {
  return logPosition(frame + 1, 0) - 1;
}

export function outputsOf(frame: Buffer): LoggedOutput[] {
  const header = readFrameHeader(frame);
  const found: LoggedOutput[] = [];
  const add = (bytes: Buffer, offset: number): void => {
    if (!isOutput(bytes, offset)) return;
    const { sender, receiver } = envelopeParts(bytes, offset);
    found.push({
      actor: bytes.toString("latin1", sender, receiver),
      position: logPosition(header.frameNo, offset),
      envelope: new Uint8Array(bytes.subarray(offset, offset + bytes.readUInt32LE(offset))),
    });
  };
  visitEntries(frame, header, {
    ...IGNORED_ENTRIES,
    turn: (_turn, bytes, from, to) => {
      for (let at = from; at < to; at += bytes.readUInt32LE(at)) {
        const message = sentMessageAt(bytes, at);
        if (message !== undefined) add(bytes, message);
      }
    },
    systemSend: (_sendNo, bytes, offset) => add(bytes, offset),
  });
  return found;
}

function isOutput(bytes: Buffer, offset: number): boolean {
  const flags = envelopeFlags(bytes, offset);
  if ((flags & FLAG_CLIENT) === 0 || isPart(bytes, offset)) return false;
  const { receiver, extensions, content } = envelopeParts(bytes, offset);
  const asked = findExtension(bytes, extensions, content, TAG_IN_REPLY_TO);
  // Replies and response parts never go to a WebSocket, even if the client that asked has given itself a socket's name.
  if (asked === undefined) return startsWith(bytes.subarray(receiver, extensions), SOCKET_PREFIX);
  if (!startsWith(asked, STREAM_PREFIX)) return false;
  return (flags & FLAG_REPLY) === 0 || findHeader(bytes, offset, RESUME_HEADER) !== undefined;
}

function startsWith(bytes: Buffer, prefix: string): boolean {
  return bytes.toString("latin1", 0, prefix.length) === prefix;
}
