/** The rules by which namespaces share a bound. */

/** Share of a bound that is left to the namespaces that use less than this share. */
export const RESERVED_SHARE = 0.1;

/**
 * For a bound whose excess is refused: whether only the reserved part is left, and the namespace uses too much to get any of it.
 * Callers apply it only while `hasAgentsOutside` holds.
 */
export function isOverShare(all: number, own: number, max: number): boolean {
  return all >= max * (1 - RESERVED_SHARE) && own >= max * RESERVED_SHARE;
}

/** Whether a namespace outside `own` has agents, and so could use the reserved part. */
export function hasAgentsOutside(
  agents: Iterable<{ readonly namespace: string }>,
  own: readonly string[],
): boolean {
  return Iterator.from(agents).some(({ namespace }) => !own.includes(namespace));
}

/**
 * For a bound whose excess is evicted: returns the share that has to give way. The name decides between equal namespaces, because a
 * checkpoint does not keep their order.
 */
export function largestShare<S>(shares: ReadonlyMap<string, S>, measure: (share: S) => number): S {
  const [, largest] = shares.entries().reduce((a, b) => {
    const excess = measure(b[1]) - measure(a[1]);
    return excess > 0 || (excess === 0 && b[0] < a[0]) ? b : a;
  });
  return largest;
}
