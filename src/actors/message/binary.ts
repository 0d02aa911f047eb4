/** Reads and writes flat binary data, little-endian and without padding. */
import { invariant } from "../../base/assert.ts";

const INITIAL_BYTES = 4096;
/** A buffer doubles while it needs at most this size. Beyond it, it grows by a quarter, because doubling could leave half of it unused. */
const DOUBLED_BYTES_MAX = 1024 * 1024;

/** Appends values to a buffer, which grows when it is full. */
export class BinaryWriter {
  private readonly allocate: (bytes: number) => Buffer;
  private bytes: Buffer;
  private at = 0;

  constructor(
    initialBytes = INITIAL_BYTES,
    allocate = (bytes: number): Buffer => Buffer.allocUnsafe(bytes),
  ) {
    this.allocate = allocate;
    this.bytes = allocate(initialBytes);
  }

  get length(): number {
    return this.at;
  }

  u8(value: number): void {
    this.reserve(1);
    this.at = this.bytes.writeUInt8(value, this.at);
  }

  u32(value: number): void {
    this.reserve(4);
    this.at = this.bytes.writeUInt32LE(value, this.at);
  }

  u64(value: bigint): void {
    this.reserve(8);
    this.at = this.bytes.writeBigUInt64LE(value, this.at);
  }

  /** Writes an integer of up to 53 bits, or a time in milliseconds, as a float64. */
  f64(value: number): void {
    this.reserve(8);
    this.at = this.bytes.writeDoubleLE(value, this.at);
  }

  /** Writes bytes without their length. The reader has to know the length. */
  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.bytes.set(bytes, this.at);
    this.at += bytes.length;
  }

  /** Writes the length, then the bytes. */
  block(bytes: Uint8Array): void {
    this.u32(bytes.length);
    this.raw(bytes);
  }

  /** Like `block`, for bytes that never change. A subclass such as `GradualWriter` may keep a reference to them and copy them later. */
  constantBlock(bytes: Uint8Array): void {
    this.block(bytes);
  }

  /**
   * Writes the length of a text, then one byte per character. The text must not have characters above U+00FF: used for
   * ASCII, escaped addresses and state keys.
   */
  latin1(text: string): void {
    this.u32(text.length);
    this.reserve(text.length);
    this.at += this.bytes.write(text, this.at, "latin1");
  }

  utf8(text: string): void {
    this.block(Buffer.from(text, "utf8"));
  }

  /** Writes the number of items, then the items. */
  list<T>(items: Iterable<T>, write: (item: T) => void): void {
    const setCount = this.reserveUint32();
    let count = 0;
    for (const item of items) {
      write(item);
      count++;
    }
    setCount(count);
  }

  /** Writes whether there is a value, then the value. */
  option<T>(value: T | undefined, write: (value: T) => void): void {
    this.u8(value === undefined ? 0 : 1);
    if (value !== undefined) write(value);
  }

  /** Reserves space for a u32. Returns a function that writes the value there. */
  reserveUint32(): (value: number) => void {
    const at = this.at;
    this.u32(0);
    return (value) => {
      this.bytes.writeUInt32LE(value, at);
    };
  }

  /** Returns a view of bytes that were written. Later writes do not change these bytes, unless they were truncated. */
  view(from: number, to: number): Buffer {
    return this.bytes.subarray(from, to);
  }

  /** Removes all bytes after the first `length` ones. */
  truncate(length: number): void {
    this.at = length;
  }

  /** Returns a copy of all written bytes. */
  finish(): Buffer<ArrayBuffer> {
    return Buffer.from(Uint8Array.from(this.bytes.subarray(0, this.at)).buffer);
  }

  private reserve(bytes: number): void {
    const need = this.at + bytes;
    if (need <= this.bytes.length) return;
    const size = need > DOUBLED_BYTES_MAX ? need * 1.25 : Math.max(need, this.bytes.length * 2);
    const grown = this.allocate(Math.ceil(size));
    this.bytes.copy(grown, 0, 0, this.at);
    this.bytes = grown;
  }
}

/** Reads the data of a BinaryWriter. Throws a RangeError if the data ends too early. */
export class BinaryReader {
  private readonly bytes: Buffer;
  private at: number;

  constructor(bytes: Buffer, offset = 0) {
    this.bytes = bytes;
    this.at = offset;
  }

  get offset(): number {
    return this.at;
  }

  u8(): number {
    return this.bytes.readUInt8(this.advance(1));
  }

  u32(): number {
    return this.bytes.readUInt32LE(this.advance(4));
  }

  u64(): bigint {
    return this.bytes.readBigUInt64LE(this.advance(8));
  }

  f64(): number {
    return this.bytes.readDoubleLE(this.advance(8));
  }

  /** Returns the next bytes as a view, not as a copy. */
  raw(length: number): Buffer {
    const from = this.advance(length);
    if (this.at > this.bytes.length) throw new RangeError("the data ends too early");
    return this.bytes.subarray(from, this.at);
  }

  block(): Buffer {
    return this.raw(this.u32());
  }

  skip(length: number): void {
    this.advance(length);
  }

  latin1(): string {
    return this.block().toString("latin1");
  }

  utf8(): string {
    return this.block().toString("utf8");
  }

  list<T>(read: () => T): T[] {
    const items: T[] = [];
    for (let left = this.u32(); left > 0; left--) items.push(read());
    return items;
  }

  option<T>(read: () => T): T | undefined {
    return this.u8() === 0 ? undefined : read();
  }

  get isAtEnd(): boolean {
    return this.at === this.bytes.length;
  }

  end(): void {
    invariant(this.isAtEnd, "all bytes are read");
  }

  private advance(bytes: number): number {
    const from = this.at;
    this.at += bytes;
    return from;
  }
}
