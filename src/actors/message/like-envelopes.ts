import {
  AT_CONTENT_BYTES,
  AT_ID_BYTES,
  AT_RECEIVER_BYTES,
  AT_TOTAL,
  ENVELOPE_HEADER_BYTES,
  type EnvelopeParts,
  envelopeParts,
} from "./envelope.ts";

/** Offsets of the fields in which an envelope differs from a model. */
export interface OwnFields {
  readonly idFrom: number;
  readonly idTo: number;
  readonly receiverFrom: number;
  readonly receiverTo: number;
  readonly contentFrom: number;
  readonly contentTo: number;
}

/** Encodes envelopes that equal a model, except for an id, a receiver and a content that they take from `source`. */
export class LikeEnvelopes {
  readonly #model: Buffer;
  readonly #parts: EnvelopeParts;
  readonly #source: Buffer;

  constructor(model: Buffer, source: Buffer) {
    this.#model = model;
    this.#parts = envelopeParts(model, 0);
    this.#source = source;
  }

  lengthOf(own: OwnFields): number {
    const { sender, receiver, extensions, content } = this.#parts;
    const ownBytes =
      own.idTo - own.idFrom + own.receiverTo - own.receiverFrom + own.contentTo - own.contentFrom;
    return ENVELOPE_HEADER_BYTES + receiver - sender + content - extensions + ownBytes;
  }

  write(own: OwnFields, target: Buffer, start: number): void {
    const [model, source] = [this.#model, this.#source];
    const { sender, receiver, extensions, content } = this.#parts;
    let at = copyShort(model, 0, ENVELOPE_HEADER_BYTES, target, start);
    at = copyShort(source, own.idFrom, own.idTo, target, at);
    at = copyShort(model, sender, receiver, target, at);
    at = copyShort(source, own.receiverFrom, own.receiverTo, target, at);
    at = copyShort(model, extensions, content, target, at);
    at += source.copy(target, at, own.contentFrom, own.contentTo);
    target.writeUInt32LE(at - start, start + AT_TOTAL);
    target.writeUInt16LE(own.idTo - own.idFrom, start + AT_ID_BYTES);
    target.writeUInt16LE(own.receiverTo - own.receiverFrom, start + AT_RECEIVER_BYTES);
    target.writeUInt32LE(own.contentTo - own.contentFrom, start + AT_CONTENT_BYTES);
  }
}

/** Returns the end of the copy. For a few bytes, a loop is faster than the native `Buffer.copy`. */
function copyShort(source: Buffer, from: number, to: number, target: Buffer, at: number): number {
  for (let i = from; i < to; i++) target[at + i - from] = source[i]!;
  return at + to - from;
}
