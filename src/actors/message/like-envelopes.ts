import { copyShort } from "../../base/bytes.ts";
import {
  AT_CONTENT_BYTES,
  AT_ID_BYTES,
  AT_RECEIVER_BYTES,
  AT_TOTAL,
  ENVELOPE_HEADER_BYTES,
  type EnvelopeParts,
  envelopeParts,
} from "./envelope.ts";

/** Offsets of the fields in which an envelope differs from a model. They lie in this order in `source`. */
export interface OwnFields {
  readonly receiverFrom: number;
  readonly receiverTo: number;
  readonly idFrom: number;
  readonly idTo: number;
  readonly contentFrom: number;
  readonly contentTo: number;
}

/** Encodes envelopes that equal a model, except for an id, a receiver and a content that they take from `source`. */
export class LikeEnvelopes {
  readonly model: Buffer;
  readonly source: Buffer;
  readonly #parts: EnvelopeParts;

  constructor(model: Buffer, source: Buffer) {
    this.model = model;
    this.#parts = envelopeParts(model, 0);
    this.source = source;
  }

  lengthOf(own: OwnFields): number {
    const { sender, receiver, extensions, content } = this.#parts;
    const ownBytes =
      own.idTo - own.idFrom + own.receiverTo - own.receiverFrom + own.contentTo - own.contentFrom;
    return ENVELOPE_HEADER_BYTES + receiver - sender + content - extensions + ownBytes;
  }

  encode(own: OwnFields): Buffer {
    const { model, source } = this;
    const target = Buffer.allocUnsafe(this.lengthOf(own));
    const { sender, receiver, extensions, content } = this.#parts;
    let at = copyShort(model, 0, ENVELOPE_HEADER_BYTES, target, 0);
    at = copyShort(source, own.idFrom, own.idTo, target, at);
    at = copyShort(model, sender, receiver, target, at);
    at = copyShort(source, own.receiverFrom, own.receiverTo, target, at);
    at = copyShort(model, extensions, content, target, at);
    source.copy(target, at, own.contentFrom, own.contentTo);
    target.writeUInt32LE(target.length, AT_TOTAL);
    target.writeUInt16LE(own.idTo - own.idFrom, AT_ID_BYTES);
    target.writeUInt16LE(own.receiverTo - own.receiverFrom, AT_RECEIVER_BYTES);
    target.writeUInt32LE(own.contentTo - own.contentFrom, AT_CONTENT_BYTES);
    return target;
  }
}
