/** The delays of timers, as the API reports them and as people read them. */

/** Range of dates. Programs write "never" as Infinity or as a huge number. */
export const DATE_MS_MAX = 8.64e15;

/** JSON has no Infinity. */
export function finiteDelayMs(delayMs: number): number {
  return Math.min(delayMs, Number.MAX_SAFE_INTEGER);
}

export function dueText(delayMs: number): string {
  return delayMs > DATE_MS_MAX ? "never due" : `due in ${Math.round(delayMs)} ms`;
}
