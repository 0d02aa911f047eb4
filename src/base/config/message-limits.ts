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

/** The log needs space for a turn's contents as they are sent and as they arrive, and for the turn's own message, besides its other entries. */
const LOG_BYTES_PER_SENT_BYTE = 8;
/** The node has up to 13 copies of a turn's contents while it shows the turn's history. */
const MEMORY_BYTES_PER_SENT_BYTE = 16;

/** `logBytes` is the size of the embedded log or of one log stream. */
export function messageLimits(
  given: {
    readonly [Name in keyof MessageLimits | "inflightBytesMax" | "receivingBytesMax"]?:
      | number
      | undefined;
  },
  logBytes: number,
  memoryBytes: number,
): MessageLimits {
  const usual = MESSAGE_LIMITS;
  const space = Math.min(
    logBytes / LOG_BYTES_PER_SENT_BYTE,
    memoryBytes / MEMORY_BYTES_PER_SENT_BYTE,
  );
  const fitting = Math.min(usual.sentBytesMax, Math.floor(space));
  const isOff = given.effectsBytesMax !== undefined || fitting <= usual.effectsBytesMax;
  const sentBytesMax = given.sentBytesMax ?? (isOff ? 0 : fitting);
  const { inflightBytesMax = Infinity, receivingBytesMax = Infinity } = given;
  const allowed = Math.min(usual.messageBytesMax, inflightBytesMax, receivingBytesMax);
  return {
    messageBytesMax: given.messageBytesMax ?? defaultMessageBytes(sentBytesMax, allowed),
    effectsBytesMax: given.effectsBytesMax ?? usual.effectsBytesMax,
    sentBytesMax,
  };
}

/** Returns the default of `messageBytesMax` of a node or a manifest. A turn can both pass such a message on and reply with it. */
export function defaultMessageBytes(sentBytesMax: number, allowed = Infinity): number {
  return Math.max(SMALL_CONTENT_BYTES, Math.min(Math.floor(sentBytesMax / 2), allowed));
}

/** Returns the limit for a content that must fit into a frame: of a NATS client, or of an agent that can't send large contents. */
export function smallContentBytesMax({
  messageBytesMax,
  effectsBytesMax,
}: Pick<MessageLimits, "messageBytesMax" | "effectsBytesMax">): number {
  if (messageBytesMax <= effectsBytesMax) return messageBytesMax;
  return Math.min(SMALL_CONTENT_BYTES, effectsBytesMax);
}
