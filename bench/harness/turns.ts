/** Waits until the server has run a number of turns. */
import { setTimeout as wait } from "node:timers/promises";
import type { Wire } from "./wire.ts";

const POLL_MS = 100;
/** Maximum time without progress. After this time the wait fails. */
const STANDSTILL_MS = 120_000;

/** Returns the total number of turns of all partitions. */
export async function turnsOf(wire: Wire): Promise<number> {
  const { partitions } = await wire.status();
  return partitions.reduce((sum, { turns }) => sum + turns, 0);
}

/** Resolves when all partitions together have run at least this number of turns. */
export function turnsDone(wire: Wire, turns: number): Promise<void> {
  return countReaches(() => turnsOf(wire), turns, "turns were done");
}

/** Resolves when `read` returns at least `total`. Fails if the count stops growing. `what` completes the error text. */
export async function countReaches(
  read: () => Promise<number>,
  total: number,
  what: string,
): Promise<void> {
  let before = -1;
  let giveUpAtMs = Infinity;
  for (;;) {
    const done = await read();
    if (done >= total) return;
    if (Date.now() > giveUpAtMs) throw new Error(`only ${done} of ${total} ${what}`);
    if (done > before) giveUpAtMs = Date.now() + STANDSTILL_MS;
    before = done;
    await wait(POLL_MS);
  }
}

/** Resolves when no message is pending and the total number of turns has stopped changing. Returns this number. */
export async function turnsAtRest(wire: Wire): Promise<number> {
  for (let before = -1; ;) {
    const { partitions } = await wire.status();
    const done = partitions.reduce((sum, { turns }) => sum + turns, 0);
    const waiting = partitions.reduce((sum, { pendingMessages }) => sum + pendingMessages, 0);
    if (done === before && waiting === 0) return done;
    before = done;
    await wait(POLL_MS);
  }
}
