/** Waits for a condition by polling. */
import { setTimeout as delay } from "node:timers/promises";
import { TestRunner } from "vitest";

const PAUSE_MS_MIN = 20;
const PAUSE_MS_MAX = 200;
/** Pauses grow, because many conditions call a server, which then has less time for what the test waits for. */
const PAUSE_FACTOR = 1.1;

/** Resolves when the condition is true. Prints the condition if the test times out before. */
export async function until(isSo: () => boolean | Promise<boolean>): Promise<void> {
  const signal = TestRunner.getCurrentTest()?.context.signal;
  const inVain = (): void => {
    console.error(`Waited in vain until ${isSo.toString()}`);
  };
  signal?.addEventListener("abort", inVain);
  try {
    for (let pauseMs = PAUSE_MS_MIN; !(await isSo()); pauseMs *= PAUSE_FACTOR) {
      signal?.throwIfAborted();
      await delay(Math.min(pauseMs, PAUSE_MS_MAX));
    }
  } finally {
    signal?.removeEventListener("abort", inVain);
  }
}
