/** Contents of up to 32 MiB pass between nodes, on the connection that also carries the nodes' reports. */
import { randomBytes } from "node:crypto";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../support/cluster.ts";
import { digestOf, MIB, PASSER, seenBy } from "../support/large-contents.ts";
import { manifest } from "../support/wire.ts";
import { actorsOf, clientOf, REPEATING, spreadOver } from "./clients.ts";

const IDS = ["a", "b", "c"];
const SETS = ["storage.sizeBytesMax=4294967296", "limits.memoryBytesMax=6442450944"];
/** The asks move 288 MiB through the replicas of the log, which takes minutes on two busy cores. */
const timeoutMs = 480_000;

/** Makes contents of these sizes in MiB. Each enters at node a, and has an actor on b and one on c. */
async function start(...sizes: number[]) {
  const contents = sizes.map((size) => randomBytes(size * MIB));
  const cluster = await TestCluster.start(IDS, SETS);
  onTestFinished(() => cluster.dispose());
  // Each content has its own agent, because an agent holds only two of them in a partition.
  for (const i of contents.keys())
    await cluster.node("a").wire.deployTypeScript(manifest(`passer${i}`), { "index.ts": PASSER });
  const { partitions } = await spreadOver(clientOf(cluster.node("a")), IDS);
  const on = (id: string, agent: string): string =>
    actorsOf(agent, "k")[partitions.findIndex(({ owner }) => owner === id)]!;
  const trips = contents.map((content, i) => ({
    content,
    first: on("b", `passer${i}`),
    second: on("c", `passer${i}`),
  }));
  return { cluster, trips };
}

test(
  "asks pass through three nodes, and NATS keeps their connections",
  { timeout: timeoutMs },
  async () => {
    // Together the contents exceed the 64 MB that NATS holds for a connection.
    const { cluster, trips } = await start(32, 20, 20);
    const client = clientOf(cluster.node("a"), REPEATING);
    const passed = trips.map(async ({ content, first, second }) => {
      const reply = await client.ask(first, content, {
        headers: { do: "ask", to: second },
        timeoutMs,
      });
      expect(digestOf(reply.bytes)).toBe(digestOf(content));
      for (const actor of [first, second])
        expect(await seenBy(client, actor)).toEqual([digestOf(content)]);
    });
    await Promise.all(passed);
    const lines = [...cluster.nodes.values()].flatMap(({ server }) => server.lines);
    expect(lines.filter((line) => line.includes("lost the connection to NATS"))).toEqual([]);
  },
);

test.for(["b", "c"])(
  "each is handled once and whole if node %s is killed",
  { timeout: timeoutMs },
  async (killed) => {
    // Each content is logged and forwarded in many parts, so the kill comes between them.
    const { cluster, trips } = await start(8, 8, 8);
    const client = clientOf(cluster.node("a"), REPEATING);
    const sent = trips.map(({ content, first, second }) =>
      client.send(first, content, { headers: { do: "send", to: second }, timeoutMs }),
    );
    await Promise.race(sent);
    await cluster.kill(killed);
    await Promise.all(sent);
    for (const { content, first, second } of trips) {
      await expect
        .poll(() => seenBy(client, second), { timeout: timeoutMs })
        .toEqual(["before", content, "after"].map(digestOf));
      expect(await seenBy(client, first)).toEqual([digestOf(content)]);
    }
  },
);
