/** Returns the delay before a retry: `minMs` for retry 0, and twice as long for each further one, up to `maxMs`. Adds no jitter. */
export function backoff(retry: number, minMs: number, maxMs = Infinity): number {
  return Math.min(maxMs, minMs * 2 ** retry);
}
