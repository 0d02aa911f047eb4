/** Nodes that must give up their partitions do so, and every partition is open on one of the others. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { SmallCluster, type SmallNode } from "./small-cluster.ts";

const SOON_MS = 10_000;

let cluster: SmallCluster;

beforeEach(() => {
  cluster = new SmallCluster();
});

afterEach(() => {
  cluster.dispose();
});

async function startAll(...ids: string[]): Promise<SmallNode[]> {
  const nodes = ids.map((id) => cluster.start(id));
  await cluster.run(SOON_MS);
  await Promise.all(nodes.map(({ started }) => started));
  return nodes;
}

/** Returns the open partitions of these nodes. */
function openOn(...nodes: readonly SmallNode[]): number[] {
  return nodes.flatMap(({ open }) => [...open]).sort();
}

test("a node whose disk is full gives partitions and leadership to others until it has space", async () => {
  const nodes = await startAll("a", "b", "c");
  const { leader } = nodes[0]!.node.operations.status();
  const full = nodes.find((_, i) => "abc"[i] === leader)!;
  const others = nodes.filter((each) => each !== full);
  full.isDiskFull = true;
  await cluster.run(SOON_MS);
  expect(openOn(...others)).toEqual([0, 1, 2, 3]);
  expect(full.open.size).toBe(0);
  expect(others[0]!.node.operations.status().leader).not.toBe(leader);
  full.isDiskFull = false;
  await cluster.run(SOON_MS);
  expect(full.open.size).toBe(1);
});

test("reports missing partitions and standbys until the last node has taken over", async () => {
  const [last, ...others] = await startAll("a", "b", "c");
  expect(last!.view).toMatchObject({ partitionsMissing: 0, standbysMissing: 0 });
  const { partitionsOpen, partitionsOpened, standbys } = last!.view!;
  for (const node of others) node.isRunning = false;
  await cluster.run(SOON_MS);
  expect(last!.view).toMatchObject({
    partitionsMissing: 4 - partitionsOpen,
    standbysMissing: 4 - standbys,
  });
  await cluster.run(5 * SOON_MS);
  expect(last!.view).toMatchObject({
    partitionsMissing: 0,
    partitionsOpened: partitionsOpened + 4 - partitionsOpen,
    standbysMissing: 4,
  });
});

test("nodes with new names continue when all others are gone", async () => {
  for (const node of await startAll("a", "b", "c")) node.isRunning = false;
  const next = ["d", "e", "f"].map((id) => cluster.start(id));
  await cluster.run(3 * SOON_MS);
  expect(openOn(...next)).toEqual([0, 1, 2, 3]);
});

test("of two running nodes with the same id, one gives up", async () => {
  const [paused, other] = await startAll("a", "b");
  paused!.isRunning = false;
  const [second] = await startAll("a");
  paused!.isRunning = true;
  await cluster.run(SOON_MS);
  const [failed, left] = paused!.hasFailed ? [paused!, second!] : [second!, paused!];
  expect([failed.hasFailed, left.hasFailed]).toEqual([true, false]);
  expect(failed.open.size).toBe(0);
  expect(openOn(left, other!)).toEqual([0, 1, 2, 3]);
});

test("of two nodes with the same id that start together, one does not start", async () => {
  const nodes = [cluster.start("a"), cluster.start("a")];
  const starts = Promise.allSettled(nodes.map(({ started }) => started));
  await cluster.run(SOON_MS);
  expect((await starts).map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
  expect(openOn(...nodes)).toEqual([0, 1, 2, 3]);
});

test("a node that was started again refuses operations until it has joined", async () => {
  const nodes = await startAll("a", "b");
  const { leader = "" } = nodes[0]!.node.operations.status();
  const [killed, asked] = leader === "a" ? nodes : nodes.toReversed();
  killed!.isRunning = false;
  const restarted = cluster.start(leader);
  const refusal = { code: "NOT_READY" };
  await expect(asked!.node.operations.setDraining(leader, true)).rejects.toMatchObject(refusal);
  await expect(asked!.node.operations.transferLeadership(leader)).rejects.toMatchObject(refusal);
  await cluster.run(SOON_MS);
  expect(restarted.open.size).toBe(2);
});

/** Starts nodes of which only the leader runs agents. Returns the leader first. */
async function startActivePassive(): Promise<SmallNode[]> {
  cluster.mode = "active-passive";
  const nodes = await startAll("a", "b", "c");
  const { leader } = nodes[0]!.node.operations.status();
  const active = nodes.find((_, i) => "abc"[i] === leader)!;
  expect(openOn(active)).toEqual([0, 1, 2, 3]);
  return [active, ...nodes.filter((each) => each !== active)];
}

test("the active node gives its partitions to the next one before it stops", async () => {
  const [active, ...passive] = await startActivePassive();
  let openAtEnd: number[] = [];
  void active!.node.stop().then(() => (openAtEnd = openOn(...passive)));
  await cluster.run(3000);
  expect(openAtEnd).toEqual([0, 1, 2, 3]);
});

test("a drained node does not become the active one again while another node lives", async () => {
  const [drained, ...others] = await startActivePassive();
  const { leader } = drained!.node.operations.status();
  await Promise.all([drained!.node.operations.setDraining(leader!, true), cluster.run(SOON_MS)]);
  const next = others.find(({ open }) => open.size === 4)!;
  next.isRunning = false;
  await cluster.run(SOON_MS);
  expect(openOn(...others.filter((each) => each !== next))).toEqual([0, 1, 2, 3]);
});

test("nodes that are stopped together don't wait for each other", async () => {
  const nodes = await startAll("a", "b", "c");
  let stopped = 0;
  for (const { node } of nodes) void node.stop().then(() => stopped++);
  await cluster.run(1000);
  expect(stopped).toBe(3);
});

test.each([
  ["two of three", ["a", "b", "c"], 1],
  ["three of five", ["a", "b", "c", "d", "e"], 2],
  ["four of five", ["a", "b", "c", "d", "e"], 1],
])("the rest has a leader when %s nodes are stopped together", async (_, ids, left) => {
  const nodes = await startAll(...ids);
  const rest = nodes.slice(-left);
  for (const each of nodes.slice(0, -left)) {
    void each.node.stop().then(() => (each.isRunning = false));
  }
  await cluster.run(5000);
  expect(nodes.filter(({ isRunning }) => isRunning)).toEqual(rest);
  expect(openOn(...rest)).toEqual([0, 1, 2, 3]);
  expect(rest[0]!.node.operations.status().leader).toBeDefined();
});

test("a node can be stopped while the storage is unreachable", async () => {
  const [cut] = await startAll("a", "b");
  cut!.isCut = true;
  let isStopped = false;
  void cut!.node.stop().then(() => (isStopped = true));
  await cluster.run(SOON_MS);
  expect(isStopped).toBe(true);
});

/** Disturbs a node, and lets some time pass. */
async function disturb(nodes: Map<string, SmallNode>, random: SeededRandom): Promise<void> {
  const id = [...nodes.keys()][random.below(nodes.size)]!;
  const node = nodes.get(id)!;
  const pauseMs = random.below(random.below(3) === 0 ? 40_000 : 3000);
  const crash = async (): Promise<void> => {
    node.isRunning = false;
    nodes.delete(id);
    await cluster.run(pauseMs);
  };
  const disturbances = [
    () => (node.isRunning = !node.isRunning),
    () => (node.isCut = !node.isCut),
    () => (node.isDiskFull = !node.isDiskFull),
    async () => {
      await crash();
      nodes.set(id, cluster.start(id));
    },
    async () => {
      await crash();
      nodes.set(`${id}+`, cluster.start(`${id}+`));
    },
  ];
  await disturbances[random.below(disturbances.length)]!();
  await cluster.run(pauseMs);
}

test.each([1, 2])("every partition is open once after many faults, seed %i", async (seed) => {
  const random = new SeededRandom(seed);
  const nodes = new Map(["a", "b", "c"].map((id) => [id, cluster.start(id)]));
  await cluster.run(SOON_MS);
  for (let faults = 0; faults < 12; faults++) await disturb(nodes, random);
  for (const node of nodes.values()) {
    Object.assign(node, { isRunning: true, isCut: false, isDiskFull: false });
  }
  await cluster.run(6 * SOON_MS);
  expect(openOn(...nodes.values())).toEqual([0, 1, 2, 3]);
});
