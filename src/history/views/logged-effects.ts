/** Decodes the effects of a logged turn for traces and histories. */
import type { TracedEffect, TracedEffectKind } from "../../actors/contract/index.ts";
import {
  contentBytesOf,
  EFFECT_ASK,
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_DESTROY,
  EFFECT_EMIT,
  EFFECT_REPLY,
  EFFECT_SEND,
  EFFECT_SHORT_REQUEST,
  EFFECT_STATE_DELETE,
  EFFECT_STATE_PUT,
  EFFECT_TIMER_AT_ID,
  EFFECT_TIMER_CANCEL,
  EFFECT_TIMER_SET,
  envelopeParts,
  keyedEffect,
  sentMessageAt,
} from "../../actors/message/index.ts";

const KINDS: Readonly<Partial<Record<number, TracedEffectKind>>> = {
  [EFFECT_SEND]: "send",
  [EFFECT_ASK]: "ask",
  [EFFECT_SHORT_REQUEST]: "ask",
  [EFFECT_REPLY]: "reply",
  [EFFECT_STATE_PUT]: "state-put",
  [EFFECT_STATE_DELETE]: "state-delete",
  [EFFECT_EMIT]: "event",
  [EFFECT_TIMER_SET]: "timer-set",
  [EFFECT_TIMER_CANCEL]: "timer-cancel",
  [EFFECT_DESTROY]: "destroy",
};

/** Decodes the effect at this offset. Returns undefined for effects that only change the list of open handlers. */
export function tracedEffect(bytes: Buffer, at: number): TracedEffect | undefined {
  const code = bytes[at + EFFECT_AT_KIND]!;
  const kind = KINDS[code];
  if (kind === undefined) return undefined;
  if (kind === "destroy") return { kind, name: "", bytes: 0 };
  const message = sentMessageAt(bytes, at);
  if (message !== undefined) {
    const { id, sender, receiver, extensions } = envelopeParts(bytes, message);
    const missing = code === EFFECT_SHORT_REQUEST ? bytes.readUInt32LE(at + EFFECT_AT_NUMBER) : 0;
    return {
      kind,
      name: bytes.toString("utf8", receiver, extensions),
      messageId: bytes.toString("utf8", id, sender),
      bytes: contentBytesOf(bytes, message) + missing,
    };
  }
  if (code === EFFECT_TIMER_SET || code === EFFECT_TIMER_CANCEL) {
    const name = String(bytes.readBigUInt64LE(at + EFFECT_TIMER_AT_ID));
    return { kind, name, bytes: bytes.readUInt32LE(at + EFFECT_AT_NUMBER) };
  }
  const { key, value } = keyedEffect(bytes, at);
  return { kind, name: key, bytes: value.length };
}
