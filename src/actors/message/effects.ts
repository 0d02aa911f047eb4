/**
 * Stores the effects of turns as raw bytes. The host functions that a guest calls append entries. After the turn, the
 * partition reads these entries and copies them into the frame unchanged.
 *
 * Each worker has one preallocated buffer for effects. A turn with large contents gets a larger one.
 * 1. Only the bytes before `cursor` are effects.
 * 2. Each entry begins with its length, which is a multiple of 4 bytes, and the padding at its end is zero. Therefore
 *    equal effects have equal bytes, and the digest can read whole words.
 */
import { ownCopyOf } from "../../base/bytes.ts";
import { EFFECTS_BYTES_MAX } from "../../base/config/limit-bounds.ts";

export const EFFECT_SEND = 1;
export const EFFECT_ASK = 2;
export const EFFECT_REPLY = 3;
export const EFFECT_STATE_PUT = 4;
export const EFFECT_STATE_DELETE = 5;
export const EFFECT_EMIT = 6;
export const EFFECT_TIMER_SET = 7;
export const EFFECT_TIMER_CANCEL = 8;
export const EFFECT_HANDLER = 9;
export const EFFECT_HANDLER_END = 10;
/** Only in the log: an ask with a long HTTP request, without most of its content (see logged-requests.ts). */
export const EFFECT_SHORT_REQUEST = 11;
/**
 * Only in the log, from cluster version 3 on: the fuel of a turn whose agent has flags with variants. It is a u48 in place of
 * `short` and `number`, and not part of the digest.
 */
export const EFFECT_FUEL = 12;
export const EFFECT_FUEL_BYTES = 12;
/** From cluster version 9 on: the actor ends when its open handlers have ended. */
export const EFFECT_DESTROY = 13;
export const EFFECT_DESTROY_BYTES = 12;

/**
 * Layout of an entry: u32 length in bytes, u8 kind, u8 flags, u16 `short`, u32 `number`, then fields that depend on the
 * kind.
 */
export const EFFECT_AT_KIND = 4;
export const EFFECT_AT_FLAGS = 5;
export const EFFECT_AT_SHORT = 6;
export const EFFECT_AT_NUMBER = 8;
/** Flag of a message that has no number in the outbox, because its receiver is ephemeral. */
export const EFFECT_UNNUMBERED = 1;
/** Flag of an event that old work has emitted after a restore (see old-work.ts). */
export const EFFECT_OLD_EVENT = 1;
/** Layout of sends and replies: `number` is the hash of the receiver's address, and the envelope follows the header. */
export const EFFECT_SEND_HEADER_BYTES = 12;
/** Layout of asks: the header also has an f64 with the timeout in milliseconds. The envelope follows the header. */
export const EFFECT_ASK_AT_TIMEOUT = 12;
export const EFFECT_ASK_HEADER_BYTES = 20;
/**
 * Layout of state changes and events: `short` is the length of the key or topic, and `number` is the length of the
 * value. The key or topic follows the header, and then the value.
 */
export const EFFECT_KEYED_HEADER_BYTES = 12;
/**
 * Layout of timers: `short` is 1 if the timer belongs to the actor instead of the handler that set the timer. `number`
 * is the length of the payload. The next fields are u64 id, f64 delay (ms), f64 interval (ms, 0 for a timer that fires
 * once) and the payload.
 */
export const EFFECT_TIMER_AT_ID = 12;
export const EFFECT_TIMER_AT_DELAY = 20;
export const EFFECT_TIMER_AT_EVERY = 28;
export const EFFECT_TIMER_HEADER_BYTES = 36;
/**
 * Layout of handler entries: an f64 identifies the handler by the `seq` of the message that began the handler. The
 * effects after an EFFECT_HANDLER entry belong to this handler. In an EFFECT_HANDLER_END entry, `short` is
 * HANDLER_DONE, HANDLER_FAILED or HANDLER_REFUSED. `number` is the length of the reason, which follows the header.
 */
export const EFFECT_HANDLER_AT_NUMBER = 12;
export const EFFECT_HANDLER_HEADER_BYTES = 20;
export const HANDLER_DONE = 0;
export const HANDLER_FAILED = 1;
/** The handler refused the message by throwing a terminal error. */
export const HANDLER_REFUSED = 2;

function padded(bytes: number): number {
  return (bytes + 3) & ~3;
}

export class EffectRing {
  /** `reserve` and `append` may replace `bytes` and `view`. */
  bytes!: Buffer;
  view!: DataView;
  private words!: Int32Array;
  private readonly preallocated: ArrayBuffer;
  cursor = 0;

  /** The default fits any turn without large contents. The node's limits.effectsBytesMax might not: if that is lowered, deployed agents keep their higher limit. */
  constructor(capacity: number = EFFECTS_BYTES_MAX) {
    this.use((this.preallocated = new ArrayBuffer(padded(capacity))));
  }

  /** 0 once the ring has grown, so that the turn with the large contents is the last one of its batch. */
  get freeBytes(): number {
    return this.hasGrown ? 0 : this.bytes.length - this.cursor;
  }

  private get hasGrown(): boolean {
    return this.bytes.length !== this.preallocated.byteLength;
  }

  private use(buffer: ArrayBufferLike): void {
    this.bytes = Buffer.from(buffer);
    this.view = new DataView(buffer);
    this.words = new Int32Array(buffer);
  }

  private grow(end: number): void {
    const { bytes, cursor } = this;
    this.use(new ArrayBuffer(Math.max(end, 2 * bytes.length)));
    bytes.copy(this.bytes, 0, 0, cursor);
  }

  /** Removes all effects. */
  clear(): void {
    this.cursor = 0;
    if (this.hasGrown) this.use(this.preallocated);
  }

  /** Adds effects that `take` has returned from another ring. */
  append(effects: Buffer): void {
    const end = this.cursor + effects.length;
    if (end > this.bytes.length && this.cursor + effects.byteOffset === 0) this.use(effects.buffer);
    else {
      if (end > this.bytes.length) this.grow(end);
      this.bytes.set(effects, this.cursor);
    }
    this.cursor = end;
  }

  /** Returns the effects of a turn in memory that the ring won't use again. Large ones are not copied, and the ring is empty afterwards. */
  take(from: number, to: number): Buffer {
    if (to <= this.preallocated.byteLength) return ownCopyOf(this.bytes, from, to - from);
    const effects = this.bytes.subarray(from, to);
    this.clear();
    return effects;
  }

  /** Reserves space for an entry and writes its header. Returns the offset of the entry. The caller writes the rest. */
  reserve(kind: number, short: number, number: number, bytes: number): number {
    const at = this.cursor;
    const end = at + padded(bytes);
    if (end > this.bytes.length) this.grow(end);
    this.words[(end >> 2) - 1] = 0;
    this.view.setUint32(at, end - at, true);
    this.view.setUint32(at + 4, kind | (short << 16), true);
    this.view.setUint32(at + 8, number, true);
    this.cursor = end;
    return at;
  }

  /** Returns the digest of a turn's effects: 32-bit MurmurHash3 over whole words. */
  digest(from: number, to: number): number {
    const words = this.words;
    let hash = 0x9747b28c;
    for (let i = from >> 2; i < to >> 2; i++) {
      let k = Math.imul(words[i]!, 0xcc9e2d51);
      k = (k << 15) | (k >>> 17);
      hash ^= Math.imul(k, 0x1b873593);
      hash = (hash << 13) | (hash >>> 19);
      hash = (Math.imul(hash, 5) + 0xe6546b64) | 0;
    }
    hash ^= to - from;
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
    return (hash ^ (hash >>> 16)) >>> 0;
  }
}

/** Yields the offset of each effect in a range. Code that runs for every turn uses plain loops instead, because they are faster. */
export function* effectOffsets(bytes: Buffer, from = 0, to = bytes.length): Generator<number> {
  for (let at = from; at < to; at += bytes.readUInt32LE(at)) yield at;
}

/** Yields the offset of each envelope that the effects in a range send. */
export function* sentMessages(bytes: Buffer, from: number, to: number): Generator<number> {
  for (const at of effectOffsets(bytes, from, to)) {
    const envelope = sentMessageAt(bytes, at);
    if (envelope !== undefined) yield envelope;
  }
}

/** Returns the offset of the envelope that an effect sends, or undefined if the effect sends no message. */
export function sentMessageAt(bytes: Buffer, effect: number): number | undefined {
  const kind = bytes[effect + EFFECT_AT_KIND];
  if (kind === EFFECT_SEND || kind === EFFECT_REPLY) return effect + EFFECT_SEND_HEADER_BYTES;
  const isAsk = kind === EFFECT_ASK || kind === EFFECT_SHORT_REQUEST;
  return isAsk ? effect + EFFECT_ASK_HEADER_BYTES : undefined;
}

/** Returns a copy of the sending effect at `at`, with another envelope. */
export function withEnvelope(bytes: Buffer, at: number, envelope: Buffer): Buffer {
  const envelopeAt = sentMessageAt(bytes, at)!;
  // Effects are padded with zeros to a multiple of 4 bytes.
  const effect = Buffer.alloc((envelopeAt - at + envelope.length + 3) & ~3);
  envelope.copy(effect, bytes.copy(effect, 0, at, envelopeAt));
  effect.writeUInt32LE(effect.length, 0);
  return effect;
}

/** Returns a copy of the effects in a range, in which some are replaced. `replacements` is ordered by offset. */
export function replaceEffects(
  bytes: Buffer,
  replacements: Iterable<readonly [at: number, effect: Buffer]>,
  from = 0,
  to = bytes.length,
): Buffer {
  const pieces: Buffer[] = [];
  let rest = from;
  for (const [at, effect] of replacements) {
    pieces.push(bytes.subarray(rest, at), effect);
    rest = at + bytes.readUInt32LE(at);
  }
  return Buffer.concat([...pieces, bytes.subarray(rest, to)]);
}

/** Returns key and value of a state change, or topic and content of an event. */
export function keyedEffect(bytes: Buffer, at: number): { key: string; value: Buffer } {
  const keyAt = at + EFFECT_KEYED_HEADER_BYTES;
  const valueAt = keyAt + bytes.readUInt16LE(at + EFFECT_AT_SHORT);
  const end = valueAt + bytes.readUInt32LE(at + EFFECT_AT_NUMBER);
  return { key: bytes.toString("utf8", keyAt, valueAt), value: bytes.subarray(valueAt, end) };
}
