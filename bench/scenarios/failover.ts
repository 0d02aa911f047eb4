/**
 * Kills a node of a cluster with SIGKILL, in turn the leader and the owner of most partitions. Measures the time until a
 * client of the other nodes has an acknowledged message in every partition. The nats-servers keep running, unless the node's
 * server is killed with it, as if their machine were lost. At the end, every acknowledged message must have arrived exactly once.
 */
import { join } from "node:path";
import { BenchCluster } from "../harness/cluster.ts";
import { count, counterAddress, deployCounter, expectCounts } from "../harness/counter.ts";
import { killNode, ROLES, type Takeover } from "../harness/kill-node.ts";
import { percentile } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { SteadyLoad } from "../harness/steady-load.ts";
import { eachConcurrently } from "../harness/wire.ts";
import type { ClusterLoadOptions } from "./options.ts";

const NODES = 3;
const CONCURRENT_ASKS = 64;
const BUCKET_MS = 250;

export async function failover(
  options: ClusterLoadOptions & { readonly killNats: boolean },
): Promise<Pick<Report, "figures" | "ratios">> {
  const { actors, directory, perSecond, rounds, say } = options;
  if (options.killNats && options.nats.length < NODES)
    throw new Error("--kill-nats needs --replicas 3");
  const mortal = options.killNats ? options.nats : undefined;
  const cluster = await BenchCluster.start(join(directory, "nodes"), NODES);
  try {
    const { wire } = cluster.nodes[0]!;
    await deployCounter(wire, "small");
    await eachConcurrently(actors, CONCURRENT_ASKS, (actor) => count(wire, actor, 1));
    const load = new SteadyLoad(perSecond, (message) => {
      const { nodes } = cluster;
      const { wire } = nodes[message % nodes.length]!;
      return wire.send(counterAddress(message % actors), new Uint8Array(0), "", `load-${message}`);
    });
    const measured: Takeover[] = [];
    for (let round = 0; round < rounds; round++) {
      const killed = await killNode(
        cluster,
        ROLES[round % ROLES.length]!,
        `probe-${round}`,
        mortal,
      );
      say(`${killed.role}: placed ${shown(killed.placedMs)}, all answer ${shown(killed.tookMs)}`);
      measured.push(killed);
    }
    const sent = await load.end();
    await expectCounts(cluster.nodes[0]!.wire, actors, (actor) => {
      return 1 + Math.ceil((sent - actor) / actors);
    });
    const figures = { ...result(measured), verified_messages: sent };
    return { figures, ratios: {} };
  } finally {
    await cluster.close();
  }
}

function result(rounds: readonly Takeover[]): Record<string, number> {
  const figures: Record<string, number> = {};
  const note = (prefix: string, samples: number[]): void => {
    if (samples.length === 0) return;
    figures[`${prefix}p50_ms`] = percentile(samples, 0.5);
    figures[`${prefix}p99_ms`] = percentile(samples, 0.99);
    figures[`${prefix}max_ms`] = Math.max(...samples);
  };
  const took = rounds.map(({ tookMs }) => tookMs);
  note("", took);
  note(
    "placed_",
    rounds.map(({ placedMs }) => placedMs),
  );
  for (const role of ROLES) {
    const own = rounds.filter((round) => round.role === role);
    note(
      `${role}_`,
      own.map(({ tookMs }) => tookMs),
    );
  }
  for (let from = 0; from <= figures["max_ms"]!; from += BUCKET_MS) {
    const inBucket = took.filter((ms) => ms >= from && ms < from + BUCKET_MS);
    if (inBucket.length > 0) figures[`kills_from_${from}_ms`] = inBucket.length;
  }
  return figures;
}

function shown(ms: number): string {
  return `${Math.round(ms)} ms`;
}
