/** Runs one step of a scenario on a node that starts for it. */
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { setTimeout as wait } from "node:timers/promises";
import { allCores } from "./pinning.ts";
import { ownMemoryMbOf } from "./process-stat.ts";
import { ServerProcess } from "./server-process.ts";
import { countReaches } from "./turns.ts";
import { Wire } from "./wire.ts";

export interface RunningNode {
  readonly server: ServerProcess;
  readonly wire: Wire;
  readonly client: CaxtonClient;
  readonly startSeconds: number;
  readonly startCpuSeconds: number;
}

const CALL_TIMEOUT_MS = 600_000;
const MEMORY_READINGS = 8;

/** Starts the node, runs `work` when all partitions are open, and stops the node cleanly. */
export async function withNode<T>(
  directory: string,
  settings: readonly string[],
  work: (node: RunningNode) => Promise<T>,
): Promise<T> {
  const start = performance.now();
  const server = await ServerProcess.start(directory, settings, allCores);
  const wire = new Wire(server.endpoint);
  try {
    const open = async (): Promise<number> =>
      (await wire.cluster()).partitions.filter((partition) => partition.open).length;
    await countReaches(open, (await wire.cluster()).partitions.length, "partitions are open");
    const startSeconds = (performance.now() - start) / 1000;
    const startCpuSeconds = server.cpuSeconds();
    return await withClient(server, (client) =>
      work({ server, wire, client, startSeconds, startCpuSeconds }),
    );
  } finally {
    wire.close();
    await server.kill("SIGTERM");
  }
}

export function withClient<T>(
  { endpoint }: ServerProcess,
  work: (client: CaxtonClient) => Promise<T>,
): Promise<T> {
  const client = connect({ endpoint, timeoutMs: CALL_TIMEOUT_MS });
  return work(client).finally(() => client.close());
}

/** Returns the lowest memory of the node within two checkpoint intervals. */
export async function idleMbOf({ pid }: ServerProcess, intervalMs: number): Promise<number> {
  let idleMb = Infinity;
  for (let i = 0; i < MEMORY_READINGS; i++) {
    await wait((2 * intervalMs) / MEMORY_READINGS);
    idleMb = Math.min(idleMb, ownMemoryMbOf(pid));
  }
  return idleMb;
}

/** Calls `read` at intervals until `work` has ended, and once after that. Returns the readings. */
export async function readingsDuring<T>(
  work: Promise<unknown>,
  everyMs: number,
  read: () => T | Promise<T>,
): Promise<T[]> {
  const readings: T[] = [];
  const ended = work.then(() => true);
  for (let hasEnded = false; !hasEnded;) {
    hasEnded = await Promise.race([ended, wait(everyMs, false, { ref: false })]);
    readings.push(await read());
  }
  return readings;
}
