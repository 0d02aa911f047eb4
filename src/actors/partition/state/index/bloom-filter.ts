/** A Bloom filter of keys, with about 1 % false positives. Its bits are stored, so the hash must never change. */
import { textHash } from "../../../message/address.ts";

const BITS_PER_KEY = 10;
const PROBES = 7;

export function filterHashOf(key: string): number {
  let hash = textHash(key);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

export function filterOf(hashes: readonly number[]): Buffer {
  const filter = Buffer.alloc(8 + Math.ceil((hashes.length * BITS_PER_KEY) / 8));
  for (const hash of hashes) {
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(filter, hash, probe);
      filter[bit >>> 3]! |= 1 << (bit & 7);
    }
  }
  return filter;
}

export function mayContain(filter: Buffer, hash: number): boolean {
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = bitOf(filter, hash, probe);
    if ((filter[bit >>> 3]! & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

/** Double hashing: the step between two probes is the hash, rotated. */
function bitOf(filter: Buffer, hash: number, probe: number): number {
  return ((hash + Math.imul(probe, (hash >>> 17) | (hash << 15))) >>> 0) % (filter.length * 8);
}
