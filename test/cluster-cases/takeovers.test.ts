/** Nodes on an existing nats-server are killed, stopped or started twice, and clients and operators see who takes over. */
import { spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import type { ClusterChange } from "../../cli/cluster-changes.ts";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { LAUNCHER } from "../support/server.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { actorsOf, addToAll, clientOf, PATIENTLY, spreadOver, statusAt } from "./clients.ts";

const IDS = ["a", "b", "c"];

async function startCluster(sets: readonly string[] = []): Promise<TestCluster> {
  const cluster = await TestCluster.start(IDS, sets);
  onTestFinished(() => cluster.dispose());
  await cluster.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
  return cluster;
}

const without = (id: string): string[] => IDS.filter((each) => each !== id);

describe("on three nodes", () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    cluster = await TestCluster.start(IDS);
    await cluster.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
  });

  // Replaces the nodes that an earlier test has ended.
  beforeEach(async () => {
    await Promise.all(IDS.filter((id) => !cluster.nodes.has(id)).map((id) => cluster.add(id)));
  });

  afterAll(() => cluster.dispose());

  test("a second node with the id of a running one ends, and the first one continues", async () => {
    const client = clientOf(cluster.node("a"));
    await spreadOver(client, IDS);
    let sum = 0;
    let printed: string | undefined;
    const refused = cluster.refused("b", []).then((text) => (printed = text));
    while (printed === undefined) await Promise.all([addToAll(client, "twice", ++sum), delay(50)]);
    expect(await refused).toContain("b is the id of another running node");
    await spreadOver(client, IDS);
    await addToAll(clientOf(cluster.node("b")), "twice", ++sum);
  });

  test("calls wait while the leader is replaced, and `cluster watch` and `cluster partitions` show it", async () => {
    const { leader, partitions } = await spreadOver(clientOf(cluster.node("a")), IDS);
    const node = cluster.node(without(leader)[0]!);
    const env = { CAXTON_ENDPOINT: node.server.endpoint };
    const watch = spawn(LAUNCHER, ["cluster", "watch", "-o", "json"], {
      env: { ...process.env, ...env },
      stdio: ["ignore", "pipe", "inherit"],
    });
    onTestFinished(() => void watch.kill());
    const changes: ClusterChange[] = [];
    createInterface(watch.stdout).on("line", (line) =>
      changes.push(JSON.parse(line) as ClusterChange),
    );
    await expect.poll(() => changes[0]?.text).toContain(`The leader is ${leader}.`);
    const client = clientOf(node);
    await addToAll(client, "leader", 1);

    await cluster.kill(leader);
    await addToAll(client, "leader", 2);
    const after = await spreadOver(client, without(leader));
    const ofKind = (kind: ClusterChange["kind"]) => changes.filter((each) => each.kind === kind);
    const lost = partitions
      .filter(({ owner }) => owner === leader)
      .map(({ partition }) => partition);
    await expect
      .poll(() => ofKind("partitions-moved").flatMap((change) => change.partitions))
      .toEqual(expect.arrayContaining(lost));
    await expect.poll(() => ofKind("leader-elected").at(-1)?.node).toBe(after.leader);
    await expect.poll(() => ofKind("node-unreachable").map((each) => each.node)).toContain(leader);
    const { stdout } = await runCommand(["cluster", "partitions"], env);
    const rows = stdout.trimEnd().split("\n");
    expect(rows.map((row) => row.split(/ +/, 3))).toEqual([
      ["PARTITION", "OWNER", "STATE"],
      ...after.partitions.map(({ partition, owner }) => [String(partition), owner, "open"]),
    ]);
  });

  test("a node that was paused gives up its partitions, and answers with the new state", async () => {
    const [a, c] = [clientOf(cluster.node("a")), clientOf(cluster.node("c"))];
    await spreadOver(a, IDS);
    await addToAll(c, "paused", 1);
    cluster.node("c").server.signal("SIGSTOP");
    await addToAll(a, "paused", 2);
    // These calls reach the node before it can know of the new owners.
    const stale = addToAll(c, "paused", 3);
    cluster.node("c").server.signal("SIGCONT");
    await stale;
    await spreadOver(a, IDS);
    await addToAll(a, "paused", 4);
  });

  test("the last node takes over from two nodes that are stopped together", async () => {
    const { leader } = await spreadOver(clientOf(cluster.node("a")), IDS);
    const last = without(leader)[0]!;
    const client = clientOf(cluster.node(last));
    await addToAll(client, "stopped", 1);
    const stopped = without(last).map((id) => cluster.stop(id, "SIGTERM"));
    for (const directory of await Promise.all(stopped)) rmSync(directory, { recursive: true });
    await addToAll(client, "stopped", 2);
    expect((await spreadOver(client, [last])).leader).toBe(last);
  });
});

test("after a majority has crashed, its partitions are unavailable until the last node takes them", async () => {
  const cluster = await startCluster();
  const { leader, partitions } = await spreadOver(clientOf(cluster.node("a")), IDS);
  // A leader that has been slow keeps its lease for long enough to take the partitions at once.
  const last = without(leader)[0]!;
  const client = clientOf(cluster.node(last));
  await addToAll(client, "k", 1);
  const actors = actorsOf("adder", "k");
  const own = actors.filter((_, partition) => partitions[partition]!.owner === last);
  const lost = actors.filter((actor) => !own.includes(actor));

  await Promise.all(without(last).map((id) => cluster.kill(id)));
  const unavailable = { code: "PARTITION_UNAVAILABLE", retryable: true };
  for (const actor of lost) {
    await expect(client.ask(actor, "1", { timeoutMs: 2000 })).rejects.toMatchObject(unavailable);
  }
  for (const actor of own) expect((await client.ask(actor, "1")).text).toBe("2 2");
  // The node keeps these calls until it has elected itself.
  const waiting = lost.map((actor) => client.ask(actor, "1", { timeoutMs: PATIENTLY.timeout }));
  expect((await Promise.all(waiting)).map(({ text }) => text)).toEqual(lost.map(() => "2 2"));
});

test("in active-passive mode, a passive node takes over all partitions from the active one", async () => {
  const cluster = await startCluster(["cluster.mode=active-passive"]);
  const active = await activeNode(clientOf(cluster.node("a")));
  const client = clientOf(cluster.node(without(active)[0]!));
  await addToAll(client, "k", 1);

  await cluster.kill(active);
  await addToAll(client, "k", 2);
  expect(without(active)).toContain(await activeNode(client));
  const returned = clientOf(await cluster.add(active));
  await addToAll(returned, "k", 3);
  await activeNode(returned);
});

/** Resolves with the leader when all partitions are open on it. */
async function activeNode(client: CaxtonClient): Promise<string> {
  let leader = "";
  const elsewhere = async (): Promise<unknown[]> => {
    const status = await statusAt(client);
    ({ leader } = status);
    return status.partitions.filter(({ owner, open }) => owner !== leader || !open);
  };
  await expect.poll(elsewhere).toEqual([]);
  return leader;
}
