/** Real servers whose actors fall asleep as soon as they are idle. */
import type { ServerProcess } from "./server.ts";
import { until } from "./until.ts";

/** Each node keeps only its last actor in memory. */
export const SLEEPY = [
  "limits.awakeActorBytesMax=0",
  "limits.liveActorsMax=1",
  "snapshots.intervalMs=100",
  "workers.count=1",
];

/** Returns 0 during a checkpoint, because actors count as asleep before their checkpoint is durable. */
async function sleepersOf({ httpPort }: ServerProcess): Promise<number> {
  const text = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  const valueOf = (name: string): number =>
    Number(new RegExp(`^${name}\\S* (\\d+)`, "m").exec(text)?.[1] ?? 0);
  return valueOf("caxton_checkpoints_in_progress") > 0 ? 0 : valueOf("caxton_sleeping_actors");
}

/** Waits until all actors sleep durably, except the one that each node keeps. */
export async function allAsleep(servers: readonly ServerProcess[], actors: number): Promise<void> {
  await until(async () => {
    const counts = await Promise.all(servers.map(sleepersOf));
    return counts.reduce((sum, count) => sum + count + 1, 0) >= actors;
  });
}
