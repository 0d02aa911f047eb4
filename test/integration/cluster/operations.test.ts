/** Three nodes, shown and managed with `caxton cluster`. */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { afterAll, beforeAll, expect, test } from "vitest";
import { EXIT } from "../../../src/base/exit-codes.ts";
import type { TopData } from "../../../cli/top-data.ts";
import type { StreamAgentLogResponse } from "../../../src/gen/caxton/v1/agent.ts";
import type { ClusterStatus } from "../../../src/gen/caxton/v1/cluster.ts";
import type { NodeStatus } from "../../../src/gen/caxton/v1/node.ts";
import type { SupervisorNode } from "../../../src/gen/caxton/v1/supervisor.ts";
import { TestCluster } from "../../support/cluster.ts";
import { runCommand } from "../../support/command-line.ts";
import { LAUNCHER } from "../../support/server.ts";
import { fixtureModule, manifest } from "../../support/wire.ts";

const NODES = ["a", "b", "c"];

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start(NODES);
  await cluster.node("a").wire.deploy(manifest("probe"), fixtureModule("probe"));
});

afterAll(() => cluster.dispose());

/** Runs `caxton cluster` on a node. */
function caxton(node: string, ...args: string[]) {
  return run(node, ["cluster", ...args]);
}

/** Starts a command that does not end by itself. */
function start(node: string, args: readonly string[]) {
  const env = { ...process.env, CAXTON_ENDPOINT: cluster.node(node).server.endpoint };
  return spawn(LAUNCHER, args, { env, stdio: ["ignore", "pipe", "pipe"] });
}

/** Runs `caxton` on a node. */
function run(node: string, args: readonly string[]) {
  return runCommand(args, { CAXTON_ENDPOINT: cluster.node(node).server.endpoint });
}

/** Runs a command that prints one JSON document. */
async function json<T>(node: string, ...args: string[]): Promise<T> {
  return JSON.parse((await run(node, [...args, "-o", "json"])).stdout) as T;
}

async function statusAt(node: string): Promise<ClusterStatus> {
  return json(node, "cluster", "status");
}

/** Adds up a metric of all nodes. */
async function total(metric: string): Promise<number> {
  const values = NODES.map(async (node) => {
    const { httpPort } = cluster.node(node).server;
    const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
    const line = metrics.split("\n").find((text) => text.startsWith(`${metric} `));
    return Number(line?.split(" ")[1]);
  });
  return (await Promise.all(values)).reduce((sum, value) => sum + value, 0);
}

test("shows the same cluster on every node", async () => {
  const works = /^All 4 partitions work on 3 nodes\. The leader is ([abc])\.\n/;
  let screens: string[] = [];
  const leaders = async (): Promise<string> => {
    const answers = await Promise.all(NODES.map((node) => caxton(node, "status")));
    screens = answers.map(({ stdout }) => stdout);
    return [...new Set(screens.map((screen) => works.exec(screen)?.[1] ?? "none"))].join();
  };
  await expect.poll(leaders).toMatch(/^[abc]$/);
  expect(screens[0]).toMatch(/^NODE +STATE +PARTITIONS\na +running[^]*^b [^]*^c /m);
});

test("the metrics of the nodes add up to one leader and all partitions", async () => {
  await expect.poll(() => total("caxton_cluster_leader")).toBe(1);
  await expect.poll(() => total("caxton_cluster_partitions_open")).toBe(4);
  await expect.poll(() => total("caxton_cluster_standbys")).toBe(4);
  await expect.poll(() => total("caxton_cluster_partitions_missing")).toBe(0);
  await expect.poll(() => total("caxton_cluster_standbys_missing")).toBe(0);
  expect(await total("caxton_cluster_moves_total")).toBeGreaterThanOrEqual(4);
  expect(await total("caxton_cluster_standby_lag_seconds")).toBeGreaterThan(0);
  expect(await total("caxton_cluster_nodes")).toBe(9);
});

test("every node shows the log lines, the load and the actors of all nodes", async () => {
  const actors = Array.from({ length: 8 }, (_, i) => `actor${i}`);
  const logAll = async (text: string): Promise<void> => {
    const { wire } = cluster.node("b");
    await Promise.all(
      actors.map((actor) => wire.askText(`default/probe/${actor}`, `log 2 ${text}-${actor}`)),
    );
  };
  await logAll("old");
  const follower = start("a", ["agent", "logs", "probe", "-f", "-o", "json"]);
  const lines: StreamAgentLogResponse[] = [];
  createInterface(follower.stdout).on("line", (line) => {
    lines.push(JSON.parse(line) as StreamAgentLogResponse);
  });
  const textsOf = (text: string): string[] => actors.map((actor) => `${text}-${actor}`);
  const seen = (): string[] => lines.map((line) => line.text).sort();
  await expect.poll(seen).toEqual(textsOf("old"));
  await logAll("new");
  await expect.poll(seen).toEqual([...textsOf("new"), ...textsOf("old")]);
  follower.kill();
  expect(new Set(lines.map(({ node }) => node)).size).toBeGreaterThan(1);

  const [nodes, tree, top] = await Promise.all([
    json<NodeStatus[]>("a", "node", "status"),
    json<SupervisorNode>("b", "supervisor", "tree"),
    json<TopData>("c", "top", "--interval", "1ms"),
  ]);
  expect(nodes.map(({ nodeId, ready }) => [nodeId, ready])).toEqual(NODES.map((id) => [id, true]));
  expect(tree).toMatchObject({ kind: "cluster", children: NODES.map((name) => ({ name })) });
  const partitions = tree.children.flatMap((node) => node.children.flatMap((w) => w.children));
  expect(partitions.map(({ name }) => name).sort()).toEqual(["0", "1", "2", "3"]);
  expect(top.total).toMatchObject({ partitions: [0, 1, 2, 3], actors: actors.length });
});

test("refuses a node whose settings contradict those of the cluster", async () => {
  const printed = await cluster.refused("d", [
    "cluster.mode=active-passive",
    "limits.effectsBytesMax=300000",
  ]);
  expect(printed).toContain(
    "cluster.mode: is active-passive here, but distributed on the running nodes",
  );
  expect(printed).toContain("limits.effectsBytesMax: is 300000 here, but 524288 on");
  expect((await statusAt("a")).nodes.map(({ id }) => id)).toEqual(NODES);
});

test("drains the leader, which then has no partitions and does not lead", async () => {
  const { leader } = await statusAt("a");
  const other = NODES.find((id) => id !== leader)!;
  const turns = await total("caxton_turns_total");
  const handled = 'caxton_agent_messages_handled_total{agent="default/probe"}';
  expect(await total(handled)).toBe(turns);
  const drained = await caxton(other, "drain", leader, "--wait");
  expect(drained).toMatchObject({
    code: EXIT.ok,
    stdout: `${leader} is empty and can be stopped\n`,
  });
  const status = await statusAt(other);
  expect(status.partitions.filter(({ owner }) => owner === leader)).toEqual([]);
  // The drain does not wait for the election.
  const others = NODES.filter((id) => id !== leader);
  await expect.poll(async () => (await statusAt(other)).leader).toBeOneOf(others);
  expect([await total("caxton_turns_total"), await total(handled)]).toEqual([turns, turns]);
  expect(await total('caxton_agent_actors{agent="default/probe"}')).toBe(8);
  // A node without partitions also knows what was deployed meanwhile.
  await cluster.node(other).wire.deploy(manifest("adder"), fixtureModule("adder"));
  expect((await run(leader, ["agent", "list", "-o", "name"])).stdout).toContain("default/adder\n");
  expect((await caxton(other, "undrain", leader)).stdout).toBe(`${leader} gets partitions again\n`);
  await expect
    .poll(async () => (await caxton(other, "nodes")).stdout)
    .toMatch(new RegExp(`^${leader} +running +1 `, "m"));
});

test("transfers the leadership, but not to a node that does not exist", async () => {
  const { leader } = await statusAt("a");
  const next = NODES.find((id) => id !== leader)!;
  expect(await caxton("a", "transfer-leadership", next)).toMatchObject({
    code: EXIT.ok,
    stdout: `${next} is the leader\n`,
  });
  const refused = await caxton("a", "transfer-leadership", "d");
  expect(refused.code).toBe(EXIT.notFound);
  expect(refused.stderr).toContain("NODE_NOT_FOUND");
});

test("names a node that does not answer, and moves its partitions evenly to the others", async () => {
  await cluster.kill("c");
  await expect
    .poll(async () => (await statusAt("a")).nodes.map(({ reachable }) => reachable))
    .toEqual([true, true, false]);
  const rebalanced = await caxton("a", "rebalance", "--wait");
  expect(rebalanced).toMatchObject({
    code: EXIT.ok,
    stdout: "No partition must move: a 2, b 2, c 0.\nc gets none, because it is unreachable.\n",
  });
  const [nodes, tree, logs] = await Promise.all([
    run("a", ["node", "status"]),
    run("a", ["supervisor", "tree"]),
    run("b", ["agent", "logs", "probe"]),
  ]);
  expect(nodes.stdout).toMatch(/^c .* no: Node c is unreachable\. /m);
  expect(tree.stdout).toMatch(/^cluster default running\n[^]*^└─ node c unreachable$/m);
  expect(logs.stdout).toContain("Node c is unreachable. Its log lines are missing.\n");
});
