/**
 * The messages by which a cancellation travels. ADR 25 has the design.
 *
 * - A **request** follows an ask to its receiver. It has the ask's sender, receiver and correlation.
 * - A **notice** tells a guest that the message of an open handler is cancelled. It is a failure that answers no ask.
 * - The failure of an ask has the flag too if the ask ends because its handler is cancelled.
 */
import { FLAG_FAILURE, NOTICE_CORRELATION } from "./envelope-codes.ts";
import { AT_CORRELATION, encodeEnvelope, envelopeFlags, idOf } from "./envelope.ts";

/** Not to be confused with FLAG_CANCEL, which reports that the host has ended a handler. */
export const FLAG_CANCELLATION = 2048;

export const CANCELLED = {
  code: "MESSAGE_CANCELLED",
  reason: "the message was cancelled",
} as const;

const NO_CONTENT = new Uint8Array();
const NOTICE_FLAGS = FLAG_CANCELLATION | FLAG_FAILURE;

export function isCancellationRequest(flags: number): boolean {
  return (flags & NOTICE_FLAGS) === FLAG_CANCELLATION;
}

export function isCancellationNotice(bytes: Buffer, offset: number): boolean {
  if ((envelopeFlags(bytes, offset) & NOTICE_FLAGS) !== NOTICE_FLAGS) return false;
  return Number(bytes.readBigUInt64LE(offset + AT_CORRELATION)) === NOTICE_CORRELATION;
}

export function encodeCancellationRequest(
  fields: { readonly id: string; readonly sender: string; readonly receiver: string },
  ask: number,
): Buffer {
  const head = { ...fields, flags: FLAG_CANCELLATION, correlation: BigInt(ask) };
  return encodeEnvelope(head, { performative: "cancel", content: NO_CONTENT });
}

/** The notice's id is the number of the handler. */
export function encodeCancellationNotice(address: string, handler: number): Buffer {
  return encodeEnvelope({
    flags: NOTICE_FLAGS,
    id: String(handler),
    sender: address,
    receiver: address,
    correlation: BigInt(NOTICE_CORRELATION),
    performative: "cancel",
    contentType: "text/plain",
    content: Buffer.from(CANCELLED.reason),
    errorCode: CANCELLED.code,
  });
}

export function handlerOfNotice(bytes: Buffer, offset: number): number {
  return Number(idOf(bytes, offset));
}
