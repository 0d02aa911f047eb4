import { randomFillSync } from "node:crypto";

const POOL = Buffer.alloc(4096);
let poolAt = POOL.length;

/** Returns a few secure random bytes as text. Takes them from a pool that is filled in bulk, because every request needs some. */
export function randomText(bytes: number, encoding: "hex" | "base64url"): string {
  if (poolAt + bytes > POOL.length) {
    randomFillSync(POOL);
    poolAt = 0;
  }
  return POOL.toString(encoding, poolAt, (poolAt += bytes));
}
