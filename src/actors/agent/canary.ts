/**
 * Whether the actor with this hash of its address is among the `percent` of the keys that get a revision first. A higher
 * percentage includes the keys of a lower one, and each revision begins with other keys. Logs depend on the result.
 */
export function isInCanary(hash: number, revision: number, percent: number): boolean {
  // Mixes all bits, because the lowest ones of the hash choose the partition.
  let mixed = hash ^ Math.imul(revision, 0x9e3779b1);
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return ((mixed ^ (mixed >>> 16)) >>> 0) / 2 ** 32 < percent / 100;
}
