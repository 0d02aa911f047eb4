import { copyBytes } from "../../base/bytes.ts";

/** Copies pieces of bytes into one new buffer, which can be transferred to another thread. */
export class Packer {
  private readonly pieces: { bytes: Uint8Array; offset: number; length: number }[] = [];
  private total = 0;

  add(bytes: Uint8Array, offset: number, length: number): Packed {
    const packed = { offset: this.total, length };
    const last = this.pieces.at(-1);
    if (last?.bytes === bytes && last.offset + last.length === offset) last.length += length;
    else this.pieces.push({ bytes, offset, length });
    this.total += length;
    return packed;
  }

  finish(): Uint8Array<ArrayBuffer> {
    const out = new Uint8Array(this.total);
    let at = 0;
    for (const { bytes, offset, length } of this.pieces) {
      copyBytes(bytes, offset, length, out, at);
      at += length;
    }
    return out;
  }
}

/** Position of a piece in the packed bytes of its message. */
export interface Packed {
  readonly offset: number;
  readonly length: number;
}
