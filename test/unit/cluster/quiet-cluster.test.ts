/** An idle cluster does little, and still notices changes and failures as soon as a busy one. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { SINCE } from "../../../src/base/cluster-version.ts";
import { nodeSubjectsOf } from "../../../src/base/nats/subjects.ts";
import { REPORT_MS } from "../../../src/cluster/membership/members.ts";
import { TICK_MS } from "../../../src/cluster/ticker.ts";
import { isBeat } from "../../../src/cluster/transport/beats.ts";
import { SmallCluster, type SmallNode } from "./small-cluster.ts";

const IDS = ["a", "b", "c"];
const SOON_MS = 10_000;
const DEAD_MS = 900;

let cluster: SmallCluster;

beforeEach(() => {
  cluster = new SmallCluster();
});

afterEach(() => {
  cluster.dispose();
});

/** Returns the nodes of a quiet cluster, the leader first. */
async function startAll(settings = {}): Promise<(SmallNode & { id: string })[]> {
  const nodes = IDS.map((id) => Object.assign(cluster.start(id, settings), { id }));
  await cluster.run(SOON_MS);
  const { leader } = nodes[0]!.node.operations.status();
  return nodes.toSorted((one, other) => Number(other.id === leader) - Number(one.id === leader));
}

async function messagesDuring(durationMs: number): Promise<{ beats: number; others: number }> {
  const counts = { beats: 0, others: 0 };
  const [connection, subjects] = [cluster.connect("listener"), nodeSubjectsOf("default")];
  for (const subject of [subjects.allNodes, ...IDS.map((id) => subjects.node(id))]) {
    connection.subscribe(subject, {
      callback: (_, { data }) => {
        counts[isBeat(data) ? "beats" : "others"]++;
      },
    });
  }
  await cluster.run(durationMs);
  return counts;
}

test("each node wakes once for each heartbeat, and sends one beat", async () => {
  const nodes = await startAll();
  for (const node of nodes) node.ticks = 0;
  const { beats, others } = await messagesDuring(100 * (REPORT_MS + 1));
  expect(nodes.map(({ ticks }) => ticks)).toEqual([100, 100, 100]);
  expect([beats, others]).toEqual([300, 0]);
});

test("sends no beats while nodes of an earlier release may join", async () => {
  await startAll({ versionMax: SINCE.beats - 1 });
  const { beats, others } = await messagesDuring(10 * (REPORT_MS + 1));
  expect([beats, others]).toEqual([0, 60]);
});

test("learns of new frames although the report that names them is lost", async () => {
  const [leader, owner] = await startAll();
  const [partition] = owner!.open;
  cluster.cuts.add(`${owner!.id} ${leader!.id}`);
  owner!.frame = 2;
  await cluster.run(REPORT_MS + 1);
  cluster.cuts.clear();
  expect(leader!.node.durable(4)![partition!]).toBe(1);
  await cluster.run(REPORT_MS + 1);
  expect(leader!.node.durable(4)![partition!]).toBe(2);
});

test("standbys rely on the reported end of a log only while its owner reports on time", async () => {
  const [leader, owner] = await startAll();
  const [partition] = owner!.open;
  expect(leader!.logEndOf!(partition!)).toBe(1);
  owner!.isRunning = false;
  await cluster.run(2 * (REPORT_MS + 1));
  expect(leader!.logEndOf!(partition!)).toBeUndefined();
});

test.each([0, 50, 100])(
  "takes over within a tick after a node counts as dead, %i ms later",
  async (offsetMs) => {
    const [leader, lost, other] = await startAll();
    await cluster.run(offsetMs);
    lost!.isRunning = false;
    await cluster.run(DEAD_MS - REPORT_MS - 1);
    expect(leader!.open.size + other!.open.size).toBeLessThan(4);
    await cluster.run(REPORT_MS + TICK_MS + 2);
    expect(leader!.open.size + other!.open.size).toBe(4);
  },
);

test("a beat shows a starting node that it is not alone, also if it gets no report", async () => {
  await startAll();
  for (const id of IDS) cluster.cuts.add(`d ${id}`);
  const started = cluster.start("d", {}, 2).started.catch((error: unknown) => error);
  await cluster.run(SOON_MS);
  expect(await Promise.race([started, Promise.resolve("still starting")])).toMatchObject({
    code: "INVALID_CONFIG",
  });
});

test("a beat shows a starting node that its id is in use", async () => {
  const nodes = await startAll();
  const twin = cluster.start("a");
  twin.started.catch(() => undefined);
  await cluster.run(REPORT_MS + 1);
  expect([twin, ...nodes].map(({ hasFailed }) => hasFailed)).toEqual([true, false, false, false]);
});
