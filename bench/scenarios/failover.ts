/**
 * Kills a node of a cluster with SIGKILL, in turn the leader and the owner of most partitions. Measures the time until a
 * client of the other nodes has an acknowledged message in every partition. The nats-servers keep running, unless the node's
 * server is killed with it, as if their machine were lost. At the end, every acknowledged message must have arrived exactly once.
 */
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import { BenchCluster } from "../harness/cluster.ts";
import { count, counterAddress, deployCounter, expectCounts } from "../harness/counter.ts";
import { type NatsServer, serverOfNode, withConnection } from "../harness/nats-server.ts";
import { allCurrent } from "../harness/nats-streams.ts";
import { percentile } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { SteadyLoad } from "../harness/steady-load.ts";
import { eachConcurrently } from "../harness/wire.ts";
import type { ClusterLoadOptions } from "./options.ts";

const NODES = 3;
const ROLES = ["leader", "owner"] as const;
type Role = (typeof ROLES)[number];

const CONCURRENT_ASKS = 64;
const RETRY_MS = 20;
const GIVE_UP_MS = 120_000;
/** Interval of the requests that search for the new placement. */
const PLACED_POLL_MS = 10;
/** Kills come at a random time after the cluster has settled, because its nodes do much at fixed intervals. */
const QUIET_MS_MIN = 500;
const QUIET_MS_SPAN = 1000;
const BUCKET_MS = 250;

/** Times after one kill, in milliseconds since the kill. */
interface Round {
  readonly role: Role;
  /** Time until every partition belongs to a living node. */
  readonly placedMs: number;
  /** Time until every partition has acknowledged a message that was sent after the kill. */
  readonly tookMs: number;
}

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
    const measured: Round[] = [];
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

/** Kills a node, and its server among `nats` if these are given. Measures the times, and starts both again. */
async function killNode(
  cluster: BenchCluster,
  role: Role,
  probe: string,
  nats: readonly NatsServer[] | undefined,
): Promise<Round> {
  await cluster.settled();
  await wait(QUIET_MS_MIN + Math.random() * QUIET_MS_SPAN);
  const { leader, nodes, partitions } = await cluster.settled();
  const [victim] = nodes
    .filter(({ id }) => (id === leader) === (role === "leader"))
    .sort((a, b) => b.partitions - a.partitions);
  const { id } = victim!;
  const server = nats && (await serverOfNode(nats, id));
  const start = performance.now();
  const ended = Promise.all([cluster.kill(id), server?.kill()]);
  const placed = cluster.until(
    "all partitions have living owners",
    (status) => status.partitions.every(({ owner }) => owner !== id && owner !== ""),
    PLACED_POLL_MS,
  );
  const probes = partitions.map((_, partition) => {
    const address = actorIn(partition, partitions.length);
    return acknowledged(cluster, partition, address, `${probe}-${partition}`);
  });
  const [placedMs, tookMs] = await Promise.all(
    [placed, Promise.all(probes)].map((event) => event.then(() => performance.now() - start)),
  );
  await ended;
  await server?.start();
  if (nats !== undefined) await withConnection(nats, allCurrent);
  await cluster.startNode(id);
  return { role, placedMs: placedMs!, tookMs: tookMs! };
}

/** Sends a message until it is acknowledged, through one of the running nodes. */
async function acknowledged(
  { nodes }: BenchCluster,
  partition: number,
  address: string,
  id: string,
): Promise<void> {
  const { wire } = nodes[partition % nodes.length]!;
  for (const giveUpAt = performance.now() + GIVE_UP_MS; ;) {
    try {
      await wire.send(address, new Uint8Array(0), "", id);
      return;
    } catch (error) {
      if (performance.now() > giveUpAt) throw error;
    }
    await wait(RETRY_MS);
  }
}

/** Returns the address of an actor in the partition that gets no other messages. */
function actorIn(partition: number, partitions: number): string {
  for (let i = 0; ; i++) {
    const address = counterAddress(`probe-${i}`);
    if (partitionOfReceiver(address, partitions) === partition) return address;
  }
}

function result(rounds: readonly Round[]): Record<string, number> {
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
