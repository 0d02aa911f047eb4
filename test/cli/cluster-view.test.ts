import { stripVTControlCharacters } from "node:util";
import { expect, test } from "vitest";
import { balanceOf, balanceText } from "../../cli/cluster-balance.ts";
import { changesBetween } from "../../cli/cluster-changes.ts";
import { clusterLines, partitionsText } from "../../cli/cluster-view.ts";
import type { ClusterMember, ClusterPartition } from "../../src/gen/caxton/v1/cluster.ts";
import { ClusterStatus } from "../../src/gen/caxton/v1/cluster.ts";

type Nodes = Readonly<Record<string, Partial<ClusterMember>>>;
type Partitions = readonly Partial<ClusterPartition>[];

/** Returns the status of a cluster whose nodes are reachable and whose partitions are open, unless said otherwise. */
function clusterOf(leader: string, nodes: Nodes, partitions: Partitions): ClusterStatus {
  return ClusterStatus.create({
    enabled: true,
    leader,
    nodes: Object.entries(nodes).map(([id, node]) => ({
      id,
      reachable: true,
      leader: id === leader,
      partitions: partitions.filter(({ owner }) => owner === id).length,
      ...node,
    })),
    partitions: partitions.map((placement, partition) => ({ partition, open: true, ...placement })),
  });
}

const textOf = (cluster: ClusterStatus): string =>
  stripVTControlCharacters(clusterLines(cluster).join("\n"));

const HEALTHY = clusterOf("a", { a: {}, b: {} }, [{ owner: "a" }, { owner: "b" }, { owner: "b" }]);

test("shows a healthy cluster as a headline and its nodes", () => {
  expect(textOf(HEALTHY)).toBe(
    `All 3 partitions work on 2 nodes. The leader is a.

NODE  STATE            PARTITIONS
a     running, leader  1 ━
b     running          2 ━━`,
  );
});

test("says which NATS servers can't replace another one", () => {
  const text = textOf({ ...HEALTHY, incompleteCopies: ["b"] });
  expect(text).toMatch(/^The NATS server b lacks a part of the data. Stop no other server now.$/m);
});

test("begins with a missing majority, although all partitions are open", () => {
  const text = textOf({ ...HEALTHY, answeredBy: "b", storageUnavailable: true });
  expect(text).toMatch(/^Nothing can be stored: b finds no majority of the NATS servers\.\n/);
  expect(text).not.toContain("partitions work");
});

test("says of each partition that does not work why, and what happens next", () => {
  const nodes = {
    a: { zone: "north" },
    b: { zone: "south", draining: true },
    c: { reachable: false },
  };
  const partitions = [
    { owner: "b", nextOwner: "a" },
    { owner: "a", open: false },
    { owner: "a", open: false },
    { owner: "c", open: false },
    { owner: "", open: false },
  ];
  expect(textOf(clusterOf("", nodes, partitions))).toBe(
    `1 of 5 partitions work on 2 nodes. There is no leader, so partitions get no new owners. Electing one needs a majority of the nodes, or half a minute without them.

NODE  STATE        ZONE   PARTITIONS
a     running      north  2 ━━
b     draining     south  1 ━
c     unreachable  -      1 ━

Partition 0: moving from b to a, and working meanwhile.
Partitions 1-2: a is taking over. Requests wait until then.
Partition 3: c is unreachable. Another node takes over as soon as there is a leader.
Partition 4: no node can take over. Start one.`,
  );
});

test("names partitions with ranges", () => {
  expect(partitionsText([7])).toBe("partition 7");
  expect(partitionsText([0, 1, 2, 5, 8, 9])).toBe("partitions 0-2, 5, 8-9");
});

test("says how evenly the partitions are spread, and why a node gets none", () => {
  const textsOf = (nodes: Nodes, owners: string, mode = "distributed"): string[] => {
    const partitions = Array.from(owners, (owner) => ({ owner }));
    const cluster = { ...clusterOf("a", nodes, partitions), mode };
    return balanceText(balanceOf(cluster), cluster);
  };
  expect(textsOf({ a: {}, b: {}, c: {} }, "aabbc")).toEqual([
    "No partition must move: a 2, b 2, c 1.",
  ]);
  expect(textsOf({ a: {}, b: {}, c: {} }, "aaabb")).toEqual([
    "1 partition must move: a 3, b 2, c 0. The leader moves them.",
  ]);
  expect(textsOf({ a: {}, b: { draining: true }, c: { reachable: false } }, "aaab")).toEqual([
    "1 partition must move: a 3, b 1, c 0. The leader moves them.",
    "b gets none, because it is drained or its disk is full; `caxton cluster undrain b` ends the drain.",
    "c gets none, because it is unreachable.",
  ]);
  expect(textsOf({ a: {}, b: {} }, "aaaa", "active-passive")).toEqual([
    "No partition must move: a 4, b 0.",
    "b gets none, because cluster.mode is active-passive.",
  ]);
});

test("tells the changes between two answers", () => {
  const interrupted = clusterOf("a", { a: {}, b: { reachable: false }, c: {} }, [
    { owner: "a" },
    { owner: "a", open: false },
    { owner: "c", open: false },
  ]);
  const textsOf = (before: ClusterStatus, after: ClusterStatus): string[] =>
    changesBetween(before, after).map(({ text }) => text);
  expect(textsOf(HEALTHY, HEALTHY)).toEqual([]);
  expect(textsOf(HEALTHY, interrupted)).toEqual([
    "b is unreachable; it owned 2 partitions",
    "c has joined",
    "a takes partition 1 from b",
    "c takes partition 2 from b",
    "partitions 1-2 can't answer; requests wait",
  ]);
  const drained = clusterOf("c", { a: { draining: true }, b: {}, c: {} }, HEALTHY.partitions);
  expect(textsOf(interrupted, drained)).toEqual([
    "a gives away 2 partitions",
    "b is reachable again",
    "c is the leader",
    "b takes partition 1 from a",
    "b takes partition 2 from c",
    "all partitions work",
  ]);
});
