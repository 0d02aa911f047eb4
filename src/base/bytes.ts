/** Returns bytes as a Buffer that shares their memory. A Buffer arrives in another thread as a plain Uint8Array. */
export function asBuffer(bytes: Uint8Array, length: number = bytes.byteLength): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, length);
}

/** Copies `length` bytes. For frames, which are in shared memory, `target.set` can take ten times as long. */
export function copyBytes(
  source: Uint8Array,
  from: number,
  length: number,
  target: Uint8Array,
  to: number,
): void {
  const buffer = Buffer.isBuffer(source) ? source : asBuffer(source);
  buffer.copy(target, to, from, from + length);
}

/** Returns the end of the copy. For a few bytes, a loop is faster than the native `Buffer.copy`. */
export function copyShort(
  source: Buffer,
  from: number,
  to: number,
  target: Buffer,
  at: number,
): number {
  for (let i = from; i < to; i++) target[at + i - from] = source[i]!;
  return at + to - from;
}

/** Returns a copy of `length` bytes from `offset` on. A small copy shares 64 KB with other buffers, and keeps them all in memory. */
export function copyOf(bytes: Buffer, offset: number, length: number): Buffer {
  const copy = Buffer.allocUnsafe(length);
  bytes.copy(copy, 0, offset, offset + length);
  return copy;
}

/**
 * Returns a copy with an ArrayBuffer of its own. Used for bytes that stay in memory for long, or that are sent to another
 * thread: a shared ArrayBuffer would be kept or sent as a whole.
 */
export function ownCopyOf(bytes: Buffer, offset: number, length: number): Buffer {
  const copy = Buffer.allocUnsafeSlow(length);
  bytes.copy(copy, 0, offset, offset + length);
  return copy;
}

/**
 * Frees the whole ArrayBuffer at once, which empties all its views. Only a full garbage collection would free a buffer that has
 * lived for a while, and V8 starts one for each few MB of such buffers.
 */
export function freeBytes({ buffer }: ArrayBufferView): void {
  (buffer as ArrayBuffer).transfer(0);
}

/**
 * Reads a little-endian number. Unlike the methods of Buffer, these two functions don't check their arguments, which makes
 * them several times faster. The caller knows that the bytes exist.
 */
export function uint16At(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8);
}

export function uint32At(bytes: Uint8Array, at: number): number {
  return (uint16At(bytes, at) | (uint16At(bytes, at + 2) << 16)) >>> 0;
}
