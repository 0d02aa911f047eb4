/**
 * Measures what the nodes of a cluster read and compute while few messages cause checkpoints of much key-value state, and then a
 * takeover. Random actors must have their state at the end.
 */
import { join } from "node:path";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { sum } from "../../src/base/collections/long-lists.ts";
import { BenchCluster, type BenchNode } from "../harness/cluster.ts";
import { counterAddress, deployCounter } from "../harness/counter.ts";
import { killNode } from "../harness/kill-node.ts";
import { metricSums } from "../harness/metric-sums.ts";
import { openLoop } from "../harness/open-loop.ts";
import { readBytesOf } from "../harness/process-stat.ts";
import type { Report } from "../harness/report.ts";
import { shuffled } from "../harness/shuffle.ts";
import { SleeperAgent } from "../harness/sleeper-agent.ts";
import type { ScenarioOptions } from "./options.ts";

/** bench/flags.ts describes these options. */
export interface StandbysOptions extends ScenarioOptions {
  readonly actors: number;
  readonly bytes: number;
  readonly idleMs: number;
  readonly intervalMs: number;
  readonly rounds: number;
}

type Totals = Record<"read" | "written" | "checkpoints" | "cpuSeconds", number>;

const NODES = 3;
const CALL_TIMEOUT_MS = 600_000;
const ACTIVE_ACTORS = 100;
const ASKS_PER_SECOND = 30;
const SETTLING_ROUNDS = 4;
const CHECKS_MAX = 1000;

export async function standbys(
  options: StandbysOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const { actors, bytes, idleMs, intervalMs, rounds, say } = options;
  const settings = [`snapshots.intervalMs=${intervalMs}`, `snapshots.idleMs=${idleMs}`];
  const cluster = await BenchCluster.start(join(options.directory, "nodes"), NODES, settings);
  const agent = new SleeperAgent({ kind: "state", bytes });
  const clients = cluster.nodes.map(clientOf);
  const { wire } = cluster.nodes[0]!;
  let asks = 0;
  const load = async (count: number): Promise<Totals> => {
    await openLoop({
      perSecond: ASKS_PER_SECOND,
      seconds: (count * intervalMs) / 1000,
      work: async () => {
        await wire.ask(counterAddress(asks++ % ACTIVE_ACTORS), new Uint8Array(0));
      },
      done: () => undefined,
    });
    return totalsOf(cluster);
  };
  try {
    await deployCounter(wire, "small");
    await agent.fill(clients, actors, say);
    const before = await load(SETTLING_ROUNDS);
    const after = await load(rounds);
    const { partitions } = await cluster.settled();
    const growth = (name: keyof Totals): number => after[name] - before[name];
    const perRound = (name: keyof Totals): number =>
      (growth(name) * partitions.length) / growth("checkpoints");
    const { placedMs, tookMs } = await killNode(cluster, "owner", "probe", undefined);
    await cluster.settled();
    clients.push(clientOf(cluster.nodes[0]!));
    const chosen = shuffled(actors).slice(0, CHECKS_MAX);
    await agent.verify(clients.at(-1)!, chosen, 1);
    return {
      figures: {
        read_bytes_per_round: perRound("read"),
        written_bytes_per_round: perRound("written"),
        cpu_seconds_per_round: perRound("cpuSeconds"),
        placed_ms: placedMs,
        takeover_ms: tookMs,
        verified_actors: chosen.length,
      },
      ratios: { read_to_written: growth("read") / growth("written") },
    };
  } finally {
    for (const client of clients) client.close();
    await cluster.close();
  }
}

function clientOf({ server }: BenchNode): CaxtonClient {
  return connect({ endpoint: server.endpoint, timeoutMs: CALL_TIMEOUT_MS });
}

async function totalsOf(cluster: BenchCluster): Promise<Totals> {
  const servers = cluster.nodes.map(({ server }) => server);
  const metrics = await Promise.all(servers.map(metricSums));
  const total = (name: string): number => sum(metrics.map((sums) => sums(name)));
  return {
    read: sum(servers.map(({ pid }) => readBytesOf(pid))),
    written: total("snapshot_written_bytes_total") + total("frame_size_bytes_sum"),
    checkpoints: total("checkpoints_total"),
    cpuSeconds: cluster.cpuSeconds(),
  };
}
