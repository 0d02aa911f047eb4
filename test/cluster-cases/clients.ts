/** Clients of a cluster, and what the cases ask them. */
import { expect, onTestFinished } from "vitest";
import { type CaxtonClient, connect, type ConnectOptions } from "../../sdk/client-ts/index.ts";
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import type { ClusterStatus } from "../../src/gen/caxton/v1/cluster.ts";
import type { TestNode } from "../support/cluster.ts";

/** As set by test/support/server.ts. */
export const PARTITIONS = 4;

/** For waits that include elections of NATS servers. */
export const PATIENTLY = { timeout: 90_000, interval: 100 };
/** For waits on the cluster's status. Each look at it asks the NATS servers about all streams. */
export const FOR_STATUS = { ...PATIENTLY, interval: 250 };
/** For clients that repeat calls while the NATS servers elect leaders. */
export const REPEATING = { attemptsMax: Infinity, timeoutMs: PATIENTLY.timeout };

/** Returns a client of one node, until the test ends. By default it repeats no call, so that it hides no error. */
export function clientOf(node: TestNode, options: Partial<ConnectOptions> = {}): CaxtonClient {
  const client = connect({ endpoint: node.server.endpoint, attemptsMax: 1, ...options });
  onTestFinished(() => client.close());
  return client;
}

export async function statusAt(client: CaxtonClient): Promise<ClusterStatus> {
  return (await client.cluster.getCluster({})).cluster!;
}

/** Resolves when all partitions are open and spread evenly over these nodes, and all NATS servers have all data. */
export async function spreadOver(
  client: CaxtonClient,
  ids: readonly string[],
): Promise<ClusterStatus> {
  let status!: ClusterStatus;
  const look = async (): Promise<unknown> => {
    status = await statusAt(client);
    const { partitions, nodes, leader, incompleteCopies } = status;
    const owners = nodes.filter((node) => node.partitions > 0);
    const counts = owners.map((node) => node.partitions);
    return {
      hasLeader: leader !== "",
      owners: owners.map(({ id }) => id),
      isEven: Math.max(...counts) - Math.min(...counts) <= 1,
      unsettled: partitions.filter(({ open, nextOwner }) => !open || nextOwner !== ""),
      incompleteCopies,
    };
  };
  const wanted = { hasLeader: true, isEven: true, unsettled: [], incompleteCopies: [] };
  await expect.poll(look, FOR_STATUS).toEqual({ ...wanted, owners: ids.toSorted() });
  return status;
}

/** Returns the address of one actor in each partition, in the order of the partitions. */
export function actorsOf(agent: string, keyPrefix: string): string[] {
  return Array.from({ length: PARTITIONS }, (_, partition) => {
    for (let n = 0; ; n++) {
      const address = `default/${agent}/${keyPrefix}${n}`;
      if (partitionOf(hashAddressText(address), PARTITIONS) === partition) return address;
    }
  });
}

/** Adds 1 to an adder in each partition, and expects this sum from all of them. */
export async function addToAll(client: CaxtonClient, key: string, sum: number): Promise<void> {
  const actors = actorsOf("adder", key);
  const replies = await Promise.all(actors.map((actor) => client.ask(actor, "1")));
  expect(replies.map(({ text }) => text)).toEqual(actors.map(() => `${sum} ${sum}`));
}

export async function metric({ server }: TestNode, name: string): Promise<number> {
  const text = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
  return Number(new RegExp(`^caxton_${RegExp.escape(name)} (\\S+)$`, "m").exec(text)![1]);
}
