export class InvariantError extends Error {}

/** Throws if a condition that the code relies on is false. Also active in production. */
export function invariant(condition: unknown, text: string): asserts condition {
  if (!condition) throw new InvariantError(`invariant: ${text}`);
}
