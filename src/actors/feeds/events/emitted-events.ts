import type { FrameHeader } from "../../../storage/frame-codec.ts";
import { IGNORED_ENTRIES, visitEntries } from "../../../storage/frame-entries.ts";
import {
  EFFECT_AT_FLAGS,
  EFFECT_AT_KIND,
  EFFECT_EMIT,
  EFFECT_OLD_EVENT,
  keyedEffect,
} from "../../message/effects.ts";
import { offsetOf, sequenceOf } from "../../partition/state/turn-index.ts";
import { receiverOf } from "../../message/envelope.ts";

/** An event in a frame. The content is a copy, because the frame's memory is reused. */
export interface FrameEvent {
  /** Address of the emitting actor. Undefined if the handled message, whose receiver gives the address, is in an earlier frame. */
  readonly address: string | undefined;
  /** Log position of the message whose handler emitted the event. */
  readonly messagePosition: number;
  readonly revision: number;
  readonly topic: string;
  readonly content: Buffer;
  readonly isOldWork: boolean;
}

export function eventsOf(frame: Buffer, header: FrameHeader): FrameEvent[] {
  const events: FrameEvent[] = [];
  visitEntries(frame, header, {
    ...IGNORED_ENTRIES,
    turn: ({ messagePosition, revision }, bytes, from, to) => {
      for (let at = from; at < to; at += bytes.readUInt32LE(at)) {
        if (bytes[at + EFFECT_AT_KIND] !== EFFECT_EMIT) continue;
        const { key: topic, value } = keyedEffect(bytes, at);
        const isHere = sequenceOf(messagePosition) === header.frameNo;
        const address = isHere ? receiverOf(bytes, offsetOf(messagePosition)) : undefined;
        const isOldWork = bytes[at + EFFECT_AT_FLAGS] === EFFECT_OLD_EVENT;
        const content = Buffer.from(value);
        events.push({ address, messagePosition, revision, topic, content, isOldWork });
      }
    },
  });
  return events;
}
