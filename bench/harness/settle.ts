/** Measures the memory of a server after the memory has stopped changing. */
import { setTimeout as wait } from "node:timers/promises";
import type { ServerProcess } from "./server-process.ts";

const POLL_MS = 250;
/** Number of consecutive readings that must differ by at most SHARE. The memory then counts as stable. */
const READINGS = 8;
const SHARE = 0.005;
const TIMEOUT_MS = 120_000;

export function settledRssMb(server: ServerProcess): Promise<number> {
  return settledMb(() => server.rssMb());
}

export async function settledMb(read: () => number): Promise<number> {
  const readings: number[] = [];
  for (const giveUpAtMs = Date.now() + TIMEOUT_MS; Date.now() < giveUpAtMs;) {
    readings.push(read());
    const last = readings.slice(-READINGS);
    const most = Math.max(...last);
    if (last.length === READINGS && most - Math.min(...last) <= most * SHARE) return last.at(-1)!;
    await wait(POLL_MS);
  }
  throw new Error("the server's memory does not settle");
}
