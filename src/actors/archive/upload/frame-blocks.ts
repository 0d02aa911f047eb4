/** Copies consecutive frames of a track into the blocks of an object. */
import { asBuffer } from "../../../base/bytes.ts";
import type { FrameRun } from "../layout.ts";

/** Most tracks have little to upload, so the first block is small. */
const FIRST_BLOCK_BYTES = 32 * 1024;
const BLOCK_BYTES = 512 * 1024;

export interface FrameBlock extends FrameRun {
  /** Has a buffer of its own, which can be transferred. */
  readonly bytes: Buffer;
  readonly lastFrame: Buffer;
}

interface OpenBlock {
  readonly memory: Buffer;
  readonly first: number;
  last: number;
  lastAt: number;
  length: number;
}

export class FrameBlocks {
  readonly #track: number;
  #blocks: OpenBlock[] = [];
  bytes = 0;

  constructor(track: number) {
    this.#track = track;
  }

  /** Number of the first frame. Infinity if there is none. */
  get first(): number {
    return this.#blocks[0]?.first ?? Infinity;
  }

  /** Forgets the earlier frames if this one does not follow them. */
  add(sequence: number, frame: Uint8Array): void {
    if (this.#blocks.at(-1)?.last !== sequence - 1) this.take();
    const needed = 4 + frame.length;
    let block = this.#blocks.at(-1);
    if (block === undefined || block.length + needed > block.memory.length) {
      const size = Math.max(needed, block === undefined ? FIRST_BLOCK_BYTES : BLOCK_BYTES);
      const memory = Buffer.allocUnsafeSlow(size);
      this.#blocks.push((block = { memory, first: sequence, last: 0, lastAt: 0, length: 0 }));
    }
    block.lastAt = block.memory.writeUInt32LE(frame.length, block.length);
    asBuffer(frame).copy(block.memory, block.lastAt);
    block.last = sequence;
    block.length += needed;
    this.bytes += needed;
  }

  /** Removes all blocks and returns them. */
  take(): FrameBlock[] {
    const blocks = this.#blocks;
    [this.#blocks, this.bytes] = [[], 0];
    return blocks.map(({ memory, first, last, lastAt, length }) => ({
      track: this.#track,
      first,
      last,
      bytes: memory.subarray(0, length),
      lastFrame: memory.subarray(lastAt, length),
    }));
  }
}
