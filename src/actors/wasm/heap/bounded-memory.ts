/** Reads a guest's memory without trusting it: no address leaves the memory, and no cycle of pointers is followed for ever. */
import { constants } from "node:buffer";

export class UnreadableMemory extends Error {}

/** Limit for one walk over the heap: reads plus decoded bytes, per byte of memory. Above 1, because many strings can share the same characters. */
const WORK_FACTOR = 16;
const WORK_MIN = 64 * 1024 * 1024;
/** Smallest size of a linked list's node in the interpreters. Bounds the length of a list, so that a cycle is detected. */
const LINK_BYTES_MIN = 16;

export class BoundedMemory {
  readonly bytes: Buffer;
  /** While this is set, it collects the start and the end of each range that is read. */
  ranges: number[] | undefined;
  /** Like `ranges`, for reads of single bits, whose neighbouring bits belong to other objects. Collects pairs of a word's index and a mask. */
  bits: number[] | undefined;
  readonly #view: DataView;
  #workLeft = 0;
  readonly #workMax: number;

  /** `workMax` limits the reads plus decoded bytes of one walk. */
  constructor(bytes: Buffer, workMax = Math.max(WORK_MIN, WORK_FACTOR * bytes.length)) {
    this.#workMax = workMax;
    this.bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.beginWalk();
  }

  /** Resets the work limit. Call it before a cached memory, such as a template's, is read again for another actor. */
  beginWalk(): void {
    this.#workLeft = this.#workMax;
  }

  /** Checks a range and counts it as read. Call it also for a range whose content comes from a cache. */
  touch(at: number, length: number): void {
    this.#require(at, length);
    const { ranges } = this;
    if (ranges === undefined) return;
    const last = ranges.length - 1;
    if (last > 0 && at >= ranges[last - 1]! && at <= ranges[last]!)
      ranges[last] = Math.max(ranges[last]!, at + length);
    else ranges.push(at, at + length);
  }

  #require(at: number, length: number): void {
    if (!(at >= 0 && length >= 0 && at + length <= this.bytes.length))
      throw new UnreadableMemory(`it has a pointer to ${at}, which is outside of it`);
    this.spend(1);
  }

  spend(work: number): void {
    this.#workLeft -= work;
    if (this.#workLeft < 0)
      throw new UnreadableMemory(`its objects have more than ${WORK_FACTOR} times its size`);
  }

  /** Returns the addresses of a linked list's nodes, from `first` to the one before `end`. Each node points to the next at `nextOffset`. */
  links(first: number, nextOffset: number, end = 0): number[] {
    const [links, max] = [[] as number[], this.bytes.length / LINK_BYTES_MIN];
    for (let link = first; link !== end; link = this.u32(link + nextOffset))
      if (links.push(link) > max) throw new UnreadableMemory("it has a list without an end");
    return links;
  }

  /** Runs `read` for data that never changes, so that its ranges are not collected. */
  constant<T>(read: () => T): T {
    const { ranges, bits } = this;
    this.ranges = this.bits = undefined;
    try {
      return read();
    } finally {
      this.ranges = ranges;
      this.bits = bits;
    }
  }

  /** Returns whether bit number `index` is set in the bitmap that starts at address `at`. */
  isSet(at: number, index: number): boolean {
    const [word, mask] = [(at >>> 2) + (index >>> 5), 1 << (index & 31)];
    this.#require(4 * word, 4);
    const { bits } = this;
    if (bits?.at(-2) === word) bits[bits.length - 1]! |= mask;
    else bits?.push(word, mask);
    return (this.#view.getInt32(4 * word, true) & mask) !== 0;
  }

  u8(at: number): number {
    this.touch(at, 1);
    return this.#view.getUint8(at);
  }

  u16(at: number): number {
    this.touch(at, 2);
    return this.#view.getUint16(at, true);
  }

  u32(at: number): number {
    this.touch(at, 4);
    return this.#view.getUint32(at, true);
  }

  /** Like `u32`, but neither checks nor records the range. The caller must have passed the range to `touch`. */
  peek(at: number): number {
    this.spend(1);
    return this.#view.getUint32(at, true);
  }

  i32(at: number): number {
    return this.u32(at) | 0;
  }

  f64(at: number): number {
    this.touch(at, 8);
    return this.#view.getFloat64(at, true);
  }

  /** `latin1` gives one character for each byte. */
  text(at: number, bytes: number, encoding: "latin1" | "utf16le" = "latin1"): string {
    this.touch(at, bytes);
    this.spend(bytes);
    requireTextLength(bytes);
    return this.bytes.toString(encoding, at, at + bytes);
  }

  /** Reads UTF-8 up to a zero byte. */
  cString(at: number): string {
    const length = Math.max(0, this.bytes.indexOf(0, at) - at);
    return Buffer.from(this.text(at, length), "latin1").toString();
  }
}

/** Throws if a text exceeds half of V8's maximum string length. The other half leaves space for the prefix that turns a text into a key. */
export function requireTextLength(length: number): void {
  if (length > constants.MAX_STRING_LENGTH / 2)
    throw new UnreadableMemory(`it has a value of ${length} bytes`);
}
