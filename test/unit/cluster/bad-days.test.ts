/** Cut links, slow machines, and nodes of other releases. */
import { deserialize, serialize } from "node:v8";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { CLUSTER_VERSION } from "../../../src/base/cluster-version.ts";
import { CaxtonError } from "../../../src/base/errors.ts";
import { nodeSubjectsOf } from "../../../src/base/nats/subjects.ts";
import { readTable } from "../../../src/cluster/placement/table-record.ts";
import { isBeat } from "../../../src/cluster/transport/beats.ts";
import type { Envelope } from "../../../src/cluster/transport/envelope.ts";
import { split } from "../../../src/cluster/transport/parts.ts";
import { SmallCluster, type SmallNode } from "./small-cluster.ts";

const SOON_MS = 10_000;
const SUBJECTS = nodeSubjectsOf("default");

let cluster: SmallCluster;

beforeEach(() => {
  cluster = new SmallCluster();
});

afterEach(() => {
  cluster.dispose();
});

async function startAll(): Promise<[SmallNode, SmallNode, SmallNode]> {
  const nodes = [cluster.start("a"), cluster.start("b"), cluster.start("c")] as const;
  await cluster.run(SOON_MS);
  return [...nodes];
}

/** Returns which node answers for each partition. */
async function ownersThrough({ node }: SmallNode): Promise<unknown[]> {
  const calls = [0, 1, 2, 3].map((partition) => node.calls.query({ kind: "status", partition }));
  const answers: unknown[] = [];
  calls.forEach(
    (call, i) =>
      void call.then(
        (owner) => (answers[i] = owner),
        () => undefined,
      ),
  );
  await cluster.run(1500);
  return answers;
}

test.each([
  ["in both directions", ["a b", "b a"]],
  ["from a to b", ["a b"]],
  ["from b to a", ["b a"]],
])("every node reaches every partition while one link is cut %s", async (_, cuts) => {
  const nodes = await startAll();
  const status = () => nodes[2].node.operations.status();
  const before = status();
  const owners = before.partitions.map(({ owner }) => owner);

  for (const cut of cuts) cluster.cuts.add(cut);

  for (const node of nodes) expect(await ownersThrough(node)).toEqual(owners);
  expect(status().nodes.map(({ cutFrom }) => cutFrom)).toEqual([["b"], ["a"], []]);
  expect(new Set(cluster.movedLeaders)).toEqual(new Set(["nats-a,nats-b to nats-c"]));

  cluster.cuts.clear();

  for (const node of nodes) expect(await ownersThrough(node)).toEqual(owners);
  expect(status()).toEqual(before);
});

test("a node that starts behind a cut link joins", async () => {
  for (const cut of ["a b", "b a"]) cluster.cuts.add(cut);
  const nodes = await startAll();
  const owners = nodes[2].node.operations.status().partitions.map(({ owner }) => owner);
  expect(new Set(owners).size).toBe(3);
  for (const node of nodes) expect(await ownersThrough(node)).toEqual(owners);
});

test("the nodes use the stored placement, although the answer to its write was lost", async () => {
  const nodes = await startAll();
  const status = () => nodes[0].node.operations.status();
  const absent = nodes[status().leader === "c" ? 1 : 2];
  const put = cluster.records.put.bind(cluster.records);
  const writes = vi.spyOn(cluster.records, "put").mockImplementation(async (...write) => {
    await put(...write);
    throw new CaxtonError("STORAGE_UNAVAILABLE");
  });
  absent.isRunning = false;
  await cluster.run(3000);
  absent.isRunning = true;
  await cluster.run(SOON_MS);
  writes.mockRestore();
  await cluster.run(SOON_MS);

  const { table } = await readTable(cluster);
  expect(await ownersThrough(nodes[0])).toEqual(table!.partitions.map(({ owner }) => owner));
});

test("a node that returns gets partitions only when it can store again", async () => {
  const [a] = await startAll();
  Object.assign(a, { isCut: true, trouble: "it can't reach the storage" });
  await cluster.run(SOON_MS);
  a.isCut = false;
  await cluster.run(SOON_MS);
  expect(a.open.size).toBe(0);

  a.trouble = undefined;
  await cluster.run(SOON_MS);
  expect(a.open.size).toBe(1);
});

test("names the partitions that have been unavailable for some seconds", async () => {
  const [a, b, c] = await startAll();
  b.trouble = "it can't reach the storage";
  await cluster.run(2000);
  expect(a.node.unreachable()).toEqual([]);
  await cluster.run(SOON_MS);
  expect(a.node.unreachable()).toEqual([...b.open]);

  b.trouble = undefined;
  await cluster.run(2000);
  expect(a.node.unreachable()).toEqual([]);

  for (const node of [b, c]) node.isRunning = false;
  await cluster.run(8000);
  expect(a.node.unreachable()).toEqual([...b.open, ...c.open].sort());
});

test("nodes that stand still again and again keep their leader and their partitions", async () => {
  const nodes = await startAll();
  const stall = async (rounds: number): Promise<void> => {
    for (const node of Array.from({ length: rounds }, () => nodes).flat()) {
      node.isRunning = false;
      await cluster.run(1500);
      node.isRunning = true;
      await cluster.run(1500);
    }
  };
  await stall(2);
  const before = nodes[0].node.operations.status();

  await stall(8);

  const { term, partitions } = nodes[0].node.operations.status();
  expect([term, partitions]).toEqual([before.term, before.partitions]);
});

/** A node of another release, which only reports. It has what the other nodes send to it. */
function otherRelease(versions: { version?: number; versionMax?: number } = {}) {
  const connection = cluster.connect("old");
  const received: unknown[] = [];
  const callback = (_: unknown, { data }: { data: Uint8Array }) =>
    void received.push(deserialize(data.subarray(8)));
  connection.subscribe(SUBJECTS.node("old"), { callback });
  const send = (subject: string, content: object): void => {
    connection.publish(
      subject,
      split(serialize({ from: "old", ...versions, ...content }), 1, 2 ** 20)[0],
    );
  };
  const facts = { id: "old", processId: 1, version: "0", zone: "", isDraining: true };
  const report = { ...facts, votersVersion: 0, tableVersion: 0, open: [], caughtUp: [] };
  const run = async (durationMs: number): Promise<void> => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 150) {
      send(SUBJECTS.allNodes, { type: "message", message: { kind: "report", report } });
      await cluster.run(150);
    }
  };
  return { received, send, run };
}

test("the leader raises the cluster version only when no node of an older release is left", async () => {
  const nodes = ["a", "b", "c"].map((id) => cluster.start(id));
  const versions = () => nodes.map(({ clusterVersion }) => clusterVersion);
  await otherRelease().run(SOON_MS);
  expect(versions()).toEqual([1, 1, 1]);

  await cluster.run(6 * SOON_MS);
  expect(versions()).toEqual([1, 1, 1]);

  nodes.push(cluster.start("old"));
  await cluster.run(SOON_MS);
  expect(versions()).toEqual(nodes.map(() => CLUSTER_VERSION));
});

test("a start of all nodes does not raise the version while an older one is still missing", async () => {
  const before = ["a", "b", "c"].map((id) => cluster.start(id));
  await otherRelease().run(SOON_MS);
  for (const node of before) node.isRunning = false;

  const [a] = await startAll();
  await cluster.run(6 * SOON_MS);
  expect(a.clusterVersion).toBe(1);

  await cluster.run(60 * SOON_MS);
  expect(a.clusterVersion).toBe(CLUSTER_VERSION);
});

test.each([
  ["a node sets cluster.versionMax", { versionMax: 1 }],
  ["a node of cluster.peers has not reported", { peers: "one,two,three,four" }],
])("the version stays while %s", async (_, settings) => {
  const nodes = ["a", "b", "c"].map((id) => cluster.start(id, settings));
  await cluster.run(SOON_MS);
  expect(nodes.map(({ clusterVersion }) => clusterVersion)).toEqual([1, 1, 1]);
});

test("refuses a node that is older than the cluster version", async () => {
  const [a] = await startAll();
  const old = otherRelease();
  await old.run(1000);
  old.send(SUBJECTS.node("a"), {
    type: "request",
    id: 1,
    kind: "query",
    request: { partition: 0 },
  });
  await cluster.run(100);

  expect(a.node.operations.status().nodes.map(({ id }) => id)).toEqual(["a", "b", "c"]);
  const message = expect.stringContaining("Upgrade Caxton on old");
  expect(old.received).toMatchObject([{ type: "error", error: { message } }]);
});

test("a quiet cluster tells its version to an older node, in a form that the node can read", async () => {
  await startAll();
  const versions = new Map<string, number>();
  cluster.connect("listener").subscribe(SUBJECTS.allNodes, {
    callback: (_, { data }) => {
      if (isBeat(data)) return;
      const { from, version } = deserialize(data.subarray(8)) as Envelope;
      if (from !== "old") versions.set(from, version);
    },
  });
  await otherRelease({ version: 7, versionMax: 7 }).run(300);
  expect([...versions.values()]).toEqual([CLUSTER_VERSION, CLUSTER_VERSION, CLUSTER_VERSION]);
});

test("a node gives up when the cluster uses a version that it does not support", async () => {
  const [a] = await startAll();
  await otherRelease({ version: CLUSTER_VERSION + 1, versionMax: CLUSTER_VERSION + 1 }).run(150);
  expect([a.hasFailed, a.open.size]).toEqual([true, 0]);
});

test("refuses a malformed message, and goes on", async () => {
  const [a] = await startAll();
  const other = otherRelease({ version: 2, versionMax: 2 });
  const table = { version: 999, term: 1, leader: "old", partitions: [] };
  other.send(SUBJECTS.allNodes, { type: "message", message: { kind: "table", table } });
  other.send(SUBJECTS.allNodes, { type: "message", message: { kind: "unheard-of" } });
  expect(await ownersThrough(a)).toHaveLength(4);
});
