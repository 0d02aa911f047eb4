/**
 * Measures the processor time of durable messages between actors, on clusters of one, two and three nodes. Once no message
 * leaves its node, and once half of the messages go to another node.
 *
 * The load consists of many rings of two actors. A message goes to one of the two at random, so half of the messages go
 * from one actor to the other. The names of the agents decide on which nodes the two actors are.
 */
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import type { ClusterStatus } from "../../src/gen/caxton/v1/cluster.ts";
import { BenchCluster, ownerOf } from "../harness/cluster.ts";
import { cpuSecondsOfServers } from "../harness/nats-server.ts";
import { median } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { askRing, deployRing, ringAddress, startRing, verifyRing } from "../harness/ring.ts";
import type { ClusterThroughputOptions } from "./options.ts";
import { waitUntil } from "./ring-run.ts";

const NODES = [1, 2, 3];
const CROSSINGS = ["none", "half"] as const;
type Crossing = (typeof CROSSINGS)[number];
type Figures = Record<string, number>;
/** Duration of a first measurement that is not reported, for each node: they share the cores on which they compile their code. */
const WARM_UP_SECONDS_MAX = 5;

/** Number of rings. It is divisible by each number of nodes, so that all nodes get the same load. */
const RINGS = 24;
const ACTORS = 2;
/** Number of names that are tried for the agents. */
const NAMES_MAX = 100_000;
const RAMP_MS = 3000;
const REST_MS_MAX = 60_000;
const POLL_MS = 100;

export async function clusterThroughput(
  options: ClusterThroughputOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const rounds: Figures[] = [];
  for (let round = 1; round <= options.rounds; round++) {
    const directory = join(options.directory, `round-${round}`);
    rounds.push(await onEachCluster({ ...options, directory }));
  }
  const names = Object.keys(rounds[0]!);
  const figures = Object.fromEntries(
    names.map((name) => [name, median(rounds.map((round) => round[name]!))]),
  );
  const cpu = (name: string): number => figures[`cpu_us_per_message_${name}`]!;
  const ratios = {
    cpu_3_nodes_to_1: cpu("3_none") / cpu("1_none"),
    cpu_half_to_none: cpu("3_half") / cpu("3_none"),
  };
  return { figures, ratios };
}

async function onEachCluster(options: ClusterThroughputOptions): Promise<Figures> {
  const figures: Figures = {};
  for (const nodes of NODES) {
    const cluster = await BenchCluster.start(join(options.directory, `nodes-${nodes}`), nodes);
    try {
      const seconds = nodes * Math.min(options.seconds, WARM_UP_SECONDS_MAX);
      await measure(cluster, "none", { ...options, seconds }, "warm-up");
      for (const crossing of CROSSINGS.slice(0, nodes)) {
        options.say(`nodes: ${nodes}, messages to another node: ${crossing}`);
        const measured = await measure(cluster, crossing, options, crossing);
        for (const [name, value] of Object.entries(measured)) {
          figures[`${name}_${nodes}_${crossing}`] = value;
        }
      }
    } finally {
      await cluster.close();
    }
  }
  return figures;
}

async function measure(
  cluster: BenchCluster,
  crossing: Crossing,
  { inFlight, nats, seconds }: ClusterThroughputOptions,
  name: string,
): Promise<Figures> {
  const { wire } = cluster.nodes[0]!;
  const placement = await cluster.settled();
  const agents = agentsFor(crossing, placement, name);
  for (const agent of agents) await deployRing(wire, "c", "durable", agent);
  const fromMs = Date.now() + RAMP_MS;
  const stopMs = fromMs + seconds * 1000;
  const each = Math.ceil(inFlight / RINGS);
  const ring = { actors: ACTORS, inFlight: each, fromMs, stopMs };
  await Promise.all(agents.map((agent) => startRing(wire, ring, agent)));
  await waitUntil(fromMs);
  const cpuBefore = cluster.cpuSeconds();
  const natsCpuBefore = cpuSecondsOfServers(nats);
  await waitUntil(stopMs);
  const cpu = cluster.cpuSeconds() - cpuBefore;
  const natsCpu = cpuSecondsOfServers(nats) - natsCpuBefore;
  let measured = 0;
  for (const agent of agents) measured += await measuredIn(cluster, agent, each);
  const after = await cluster.settled();
  if (after.partitions.some(({ owner }, i) => owner !== placement.partitions[i]!.owner)) {
    throw new Error("partitions have moved during the measurement");
  }
  return {
    messages_per_second: measured / seconds,
    cpu_us_per_message: (cpu * 1e6) / measured,
    nats_server_cpu_us_per_message: (natsCpu * 1e6) / measured,
  };
}

/**
 * Returns names of agents whose actors 0 and 1 are in different partitions, on the same node or on two nodes. Each node
 * gets the same number of actors.
 */
function agentsFor(crossing: Crossing, placement: ClusterStatus, name: string): string[] {
  const nodes = placement.nodes.map(({ id }) => id);
  const wanted = nodes.map((id, i) => {
    const other = crossing === "none" ? id : nodes[(i + 1) % nodes.length]!;
    return { owners: `${id} ${other}`, left: RINGS / nodes.length };
  });
  const agents: string[] = [];
  for (let i = 0; agents.length < RINGS; i++) {
    if (i === NAMES_MAX) throw new Error("the nodes have too few partitions for the rings");
    const agent = `${name}-${i}`;
    const actors = [ringAddress(0, agent), ringAddress(1, agent)];
    const partitions = actors.map((actor) =>
      partitionOfReceiver(actor, placement.partitions.length),
    );
    const owners = actors.map((actor) => ownerOf(placement, actor)).join(" ");
    const group = wanted.find((each) => each.owners === owners && each.left > 0);
    if (group === undefined || partitions[0] === partitions[1]) continue;
    group.left--;
    agents.push(agent);
  }
  return agents;
}

/** Waits until no message of the ring is in flight. Resolves with the number of messages of the measurement. */
async function measuredIn(cluster: BenchCluster, agent: string, inFlight: number): Promise<number> {
  for (const giveUpAt = performance.now() + REST_MS_MAX; ;) {
    const ring = await askRing(cluster.nodes[0]!.wire, ACTORS, agent);
    if (ring.kept >= inFlight || performance.now() > giveUpAt) {
      verifyRing(ring, inFlight);
      return ring.measured;
    }
    await wait(POLL_MS);
  }
}
