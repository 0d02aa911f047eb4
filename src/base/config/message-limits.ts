/**
 * The defaults of the limits for the size of messages. An operator or author who has limited the effects of a turn has meant the contents of its
 * messages too, so large contents are then off until they are asked for.
 */
import { KIB, MIB } from "../quantities/units.ts";

export const MESSAGE_LIMITS = {
  messageBytesMax: 32 * MIB,
  effectsBytesMax: 512 * KIB,
  sentBytesMax: 256 * MIB,
};
/** The default of `messageBytesMax` without large contents. */
export const SMALL_CONTENT_BYTES = 256 * KIB;

export type MessageLimits = Readonly<typeof MESSAGE_LIMITS>;

/** A log must have space for the contents of a turn as they are sent and as they arrive, besides its other entries. */
const LOG_BYTES_PER_SENT_BYTE = 4;

/** `logBytes` is the size of the embedded log or of one log stream. */
export function messageLimits(
  given: {
    readonly [Name in keyof MessageLimits | "inflightBytesMax" | "receivingBytesMax"]?:
      | number
      | undefined;
  },
  logBytes: number,
): MessageLimits {
  const usual = MESSAGE_LIMITS;
  const fitting = Math.min(usual.sentBytesMax, Math.floor(logBytes / LOG_BYTES_PER_SENT_BYTE));
  const isOff = given.effectsBytesMax !== undefined || fitting <= usual.effectsBytesMax;
  const sentBytesMax = given.sentBytesMax ?? (isOff ? 0 : fitting);
  const { inflightBytesMax = Infinity, receivingBytesMax = Infinity } = given;
  const allowed = Math.min(
    usual.messageBytesMax,
    sentBytesMax,
    inflightBytesMax,
    receivingBytesMax,
  );
  return {
    messageBytesMax: given.messageBytesMax ?? Math.max(SMALL_CONTENT_BYTES, allowed),
    effectsBytesMax: given.effectsBytesMax ?? usual.effectsBytesMax,
    sentBytesMax,
  };
}

/** Returns the limit for a content that must fit into a frame: of a NATS client, or of an agent that can't send large contents. */
export function smallContentBytesMax({
  messageBytesMax,
  effectsBytesMax,
}: Pick<MessageLimits, "messageBytesMax" | "effectsBytesMax">): number {
  if (messageBytesMax <= effectsBytesMax) return messageBytesMax;
  return Math.min(SMALL_CONTENT_BYTES, effectsBytesMax);
}
