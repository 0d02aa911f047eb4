/** Finds the message that a cancellation means among an actor's open handlers and its mail in memory. */
import type { CancelInput } from "../../contract/messages.ts";
import { FLAG_CLIENT, FLAG_WANTS_REPLY, TAG_REPLY_WITH } from "../../message/envelope-codes.ts";
import {
  AT_CORRELATION,
  envelopeFlags,
  envelopeParts,
  findExtension,
  findHeader,
  senderOf,
} from "../../message/envelope.ts";
import { REQUEST_ID_HEADER } from "../../message/web-headers.ts";
import type { Actor, Handler } from "../state/actor.ts";
import type { PendingMessage } from "../state/pending-message.ts";

/** Tests the envelope at `offset`. */
export type Matcher = (bytes: Buffer, offset: number) => boolean;

export type Target = { readonly seq: number; readonly sender: string } & (
  | { readonly handler: Handler; readonly message?: undefined }
  | { readonly handler?: undefined; readonly message: PendingMessage }
);

export function byId({ id, sender, isOfRoute }: CancelInput): Matcher {
  const [idBytes, senderBytes] = [Buffer.from(id), Buffer.from(sender ?? "")];
  return (bytes, offset) => {
    const parts = envelopeParts(bytes, offset);
    const hasId =
      isOfRoute === true
        ? findExtension(bytes, parts.extensions, parts.content, TAG_REPLY_WITH)?.equals(idBytes) ===
            true || findHeader(bytes, offset, REQUEST_ID_HEADER) === id
        : idBytes.compare(bytes, parts.id, parts.sender) === 0;
    if (!hasId) return false;
    return sender === undefined || senderBytes.compare(bytes, parts.sender, parts.receiver) === 0;
  };
}

/** Matches the ask that a cancellation request follows. */
export function byRequest(request: PendingMessage): Matcher {
  const sender = senderOf(request.bytes, request.offset);
  const ask = request.bytes.readBigUInt64LE(request.offset + AT_CORRELATION);
  return (bytes, offset) =>
    (envelopeFlags(bytes, offset) & (FLAG_WANTS_REPLY | FLAG_CLIENT)) === FLAG_WANTS_REPLY &&
    bytes.readBigUInt64LE(offset + AT_CORRELATION) === ask &&
    senderOf(bytes, offset) === sender;
}

/** Yields the matching messages, oldest first. */
export function* targetsIn(actor: Actor | undefined, matches: Matcher): Generator<Target> {
  for (const handler of actor?.handlers.values() ?? []) {
    const { seq, envelope } = handler.root;
    if (matches(envelope, 0)) yield { seq, sender: senderOf(envelope), handler };
  }
  for (const message of actor?.inbox ?? []) {
    const { seq, bytes, offset } = message;
    if (matches(bytes, offset)) yield { seq, sender: senderOf(bytes, offset), message };
  }
}
