/**
 * The memory of an instance that shares the pages of its template until it writes to them. The operating system knows which pages
 * were written to, and can move them to an instance on another thread without a copy.
 *
 * The memory has up to three parts: the mapping of the template, one mapping of zeros that this file has made, and the
 * pages by which V8 has grown the memory since. Only the first two can be moved.
 */
import { DELTA_PAGE_BYTES } from "../memory-delta.ts";
import { systemCalls } from "./system-calls.ts";

/** Pages that were moved out of an instance. Plain data. They must be passed to `SharedPages.of` exactly once, or they are never freed. */
export interface MovedPages {
  readonly template: bigint;
  readonly templateBytes: number;
  /** Address of the moved pages that follow the template. Undefined if `bytes` equals `templateBytes`. */
  readonly tail: bigint | undefined;
  readonly bytes: number;
}

export class SharedPages {
  readonly #address: bigint;
  readonly #templateBytes: number;
  /** Size of the part that `moveOut` moves. */
  readonly movableBytes: number;

  constructor(address: bigint, templateBytes: number, movableBytes = templateBytes) {
    this.#address = address;
    this.#templateBytes = templateBytes;
    this.movableBytes = movableBytes;
  }

  /** Replaces the whole content of `memory`: the moved pages go to its start, and the rest becomes zeros. */
  static of(memory: Buffer, { template, templateBytes, tail, bytes }: MovedPages): SharedPages {
    const calls = systemCalls();
    const address = calls.addressOf(memory);
    const tailAt = address + BigInt(templateBytes);
    const tailBytes = memory.length - templateBytes;
    try {
      calls.moveIn(template, templateBytes, address);
    } catch (error) {
      if (tail !== undefined) calls.unmap(tail, bytes - templateBytes);
      throw error;
    }
    if (tail !== undefined) calls.moveIn(tail, bytes - templateBytes, tailAt, tailBytes);
    else if (tailBytes > 0) calls.mapZeros(tailAt, tailBytes);
    return new SharedPages(address, templateBytes, memory.length);
  }

  /** False if V8 has grown the memory by copying it to another address. The copy shares no pages with the template. */
  isAt(memory: Buffer): boolean {
    return systemCalls().addressOf(memory) === this.#address;
  }

  /** Returns the offsets of the pages that were written to. All others are equal to the template, or zeros after its end. */
  own(memoryBytes: number): number[] {
    return systemCalls().ownPages(this.#address, memoryBytes, DELTA_PAGE_BYTES);
  }

  /** Returns a range after the template to the system. It then reads as zeros. */
  discard(from: number, to: number): void {
    systemCalls().discard(this.#address + BigInt(from), to - from);
  }

  /**
   * Takes the movable pages out of the memory, and frees the others. The memory is then equal to the template. Returns
   * undefined, and leaves the memory as it was, if the system refuses.
   */
  moveOut(memoryBytes: number): MovedPages | undefined {
    const calls = systemCalls();
    const [templateBytes, bytes] = [this.#templateBytes, this.movableBytes];
    const tailAt = this.#address + BigInt(templateBytes);
    let template: bigint | undefined;
    let tail: bigint | undefined;
    try {
      template = calls.moveOut(this.#address, templateBytes);
      if (bytes > templateBytes) tail = calls.moveOut(tailAt, bytes - templateBytes);
    } catch {
      if (template !== undefined) calls.moveIn(template, templateBytes, this.#address);
      return undefined;
    }
    if (memoryBytes > bytes) this.discard(bytes, memoryBytes);
    return { template, templateBytes, tail, bytes };
  }
}
