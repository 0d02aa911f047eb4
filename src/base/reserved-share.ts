/** The rule by which namespaces share a bound whose excess is refused. Callers apply it only while another namespace has agents. */

/** Share of a bound that is left to the namespaces that use less than this share. */
export const RESERVED_SHARE = 0.1;

/** Whether only the reserved part is left, and the namespace uses too much to get any of it. */
export function isOverShare(all: number, own: number, max: number): boolean {
  return all >= max * (1 - RESERVED_SHARE) && own >= max * RESERVED_SHARE;
}
