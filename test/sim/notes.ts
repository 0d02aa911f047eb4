/** Reads the notes that scripted agents emit. */
import {
  EFFECT_AT_NUMBER,
  EFFECT_AT_SHORT,
  EFFECT_KEYED_HEADER_BYTES,
} from "../../src/actors/message/effects.ts";
import { type Note, NOTE_TOPIC } from "./script.ts";

export interface Noted {
  readonly note: Note;
  readonly address: string;
}

export function noteIn(frame: Buffer, at: number): string | undefined {
  const topic = at + EFFECT_KEYED_HEADER_BYTES;
  const value = topic + frame.readUInt16LE(at + EFFECT_AT_SHORT);
  if (frame.toString("latin1", topic, value) !== NOTE_TOPIC) return undefined;
  return frame.toString("utf8", value, value + frame.readUInt32LE(at + EFFECT_AT_NUMBER));
}
