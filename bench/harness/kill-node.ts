/** Kills a node of a cluster with SIGKILL, and measures the takeover of its partitions. Needs the agent of counter.ts. */
import { setTimeout as wait } from "node:timers/promises";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import type { BenchCluster } from "./cluster.ts";
import { counterAddress } from "./counter.ts";
import { type NatsServer, serverOfNode, withConnection } from "./nats-server.ts";
import { allCurrent } from "./nats-streams.ts";

export const ROLES = ["leader", "owner"] as const;
type Role = (typeof ROLES)[number];

const RETRY_MS = 20;
const GIVE_UP_MS = 120_000;
/** Interval of the requests that search for the new placement. */
const PLACED_POLL_MS = 10;
/** Kills come at a random time after the cluster has settled, because its nodes do much at fixed intervals. */
const QUIET_MS_MIN = 500;
const QUIET_MS_SPAN = 1000;

/** Times after one kill, in milliseconds since the kill. */
export interface Takeover {
  readonly role: Role;
  /** Time until every partition belongs to a living node. */
  readonly placedMs: number;
  /** Time until every partition has acknowledged a message that was sent after the kill. */
  readonly tookMs: number;
}

/** Kills a node, and its server among `nats` if these are given. Measures the times, and starts both again. */
export async function killNode(
  cluster: BenchCluster,
  role: Role,
  probe: string,
  nats: readonly NatsServer[] | undefined,
): Promise<Takeover> {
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
