/**
 * The id of a stream: `stream.POSITION.SECRET`. Its parts are in the log after the position, so any node finds them without a lookup.
 * The id of an event is the id of its stream, a dot, and the number of bytes of the body up to the event's end.
 */
import { STREAM_PREFIX } from "../../actors/message/index.ts";
import { randomText } from "../../base/random-text.ts";

const SECRET_BYTES = 12;
const ID = /^(stream\.([\w-]{1,40})\.[\w-]{16})(?:\.(\d{1,15}))?$/;

export interface ResponseOffset {
  readonly stream: string;
  readonly position: string;
  /** Bytes of the body that the reader has. */
  readonly bytes: number;
}

export function newStream(position: string): ResponseOffset {
  const secret = randomText(SECRET_BYTES, "base64url");
  return { stream: `${STREAM_PREFIX}${position}.${secret}`, position, bytes: 0 };
}

/** Returns undefined if the text is the id of neither a stream nor one of its events. */
export function parseResponseOffset(text: string | undefined): ResponseOffset | undefined {
  const [, stream, position = "", bytes = "0"] = ID.exec(text ?? "") ?? [];
  return stream === undefined ? undefined : { stream, position, bytes: Number(bytes) };
}
