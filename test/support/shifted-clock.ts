/** Shifts the wall clock of a Node.js process. */

/**
 * Returns the environment for a process whose wall clock is ahead, in all of its threads. Shifts `new Date()` as well as
 * `Date.now()`, because gRPC computes deadlines with one of them and the node reads them with the other.
 */
export function shiftedClock(aheadMs: number): Record<string, string> {
  const code = `
    const { now } = Date;
    Date.now = () => now() + ${aheadMs};
    globalThis.Date = new Proxy(Date, {
      construct: (target, values, subclass) =>
        Reflect.construct(target, values.length === 0 ? [Date.now()] : values, subclass),
    });`;
  return { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(code)}` };
}
