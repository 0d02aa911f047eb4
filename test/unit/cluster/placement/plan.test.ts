import { describe, expect, test } from "vitest";
import {
  type PlacementSettings,
  type PlacementTable,
  plan,
} from "../../../../src/cluster/placement/plan.ts";
import { settle } from "./cluster.ts";
import type { TestNode } from "./cluster.ts";

const distributed: PlacementSettings = {
  partitions: 6,
  standbys: 1,
  movesMax: 2,
  mode: "distributed",
  leader: "a",
};
const activePassive: PlacementSettings = { ...distributed, mode: "active-passive" };

/** Parses nodes such as `a b@west c:draining`. */
function nodesOf(text: string): TestNode[] {
  return text.split(" ").map((word) => {
    const [node = "", state = "alive"] = word.split(":");
    const [id = "", zone] = node.split("@");
    return { id, zone, state: state as TestNode["state"] };
  });
}

/**
 * Writes a table with one word for each partition: `a:b` has the owner a and the standby b, and `a>c:bc` is moving from
 * a to c.
 */
function show({ partitions }: PlacementTable): string {
  const words = partitions.map(({ owner = "", nextOwner, standbys }) => {
    const move = nextOwner === undefined ? "" : `>${nextOwner}`;
    return `${owner}${move}:${standbys.join("")}`;
  });
  return words.join("  ");
}

interface Example {
  readonly name: string;
  /** Nodes before the change. Their table is the first line of `tables`. */
  readonly before?: string;
  readonly nodes: string;
  readonly settings?: PlacementSettings;
  readonly tables: readonly string[];
}

const examples: Example[] = [
  {
    name: "places all partitions at once when the cluster starts",
    nodes: "a b c",
    tables: ["b:c  a:c  c:b  b:a  a:b  c:a"],
  },
  {
    name: "makes standbys the owners at once when a node dies",
    before: "a b c",
    nodes: "a b c:dead",
    tables: ["b:c  a:c  c:b  b:a  a:b  c:a", "b:a  a:b  b:a  b:a  a:b  a:b"],
  },
  {
    name: "lets a new node follow partitions before it owns one",
    before: "a b c",
    nodes: "a b c d",
    tables: [
      "b:c  a:c  c:b  b:a  a:b  c:a",
      "b:dc  a>d:cd  c:b  b:a  a:b  c:a",
      "b:d  d:c  c:b  b:a  a:b  c:a",
    ],
  },
  {
    name: "empties a draining node, which stays a standby until the new standbys have caught up",
    before: "a b c",
    nodes: "a:draining b c",
    tables: [
      "b:c  a:c  c:b  b:a  a:b  c:a",
      "b:c  c:ba  c:b  b:ca  b:ca  c:ba",
      "b:c  c:b  c:b  b:c  b:c  c:b",
    ],
  },
  {
    name: "replaces the standbys on a draining node when that node owns nothing any more",
    before: "a b c",
    nodes: "a:draining b c",
    settings: { ...distributed, movesMax: 1 },
    tables: [
      "b:c  a:c  c:b  b:a  a:b  c:a",
      "b:c  c:a  c:b  b:a  a:b  c:a",
      "b:c  c:ba  c:b  b:ca  b:ca  c:ba",
      "b:c  c:b  c:b  b:c  b:c  c:b",
    ],
  },
  {
    name: "places owner and standby in different zones",
    nodes: "a@east b@east c@west d@west",
    tables: ["b:d  a:c  d:b  c:a  b:c  a:d"],
  },
  {
    name: "moves at most `movesMax` partitions in one plan",
    before: "a",
    nodes: "a b",
    settings: { ...distributed, standbys: 0 },
    tables: [
      "a:  a:  a:  a:  a:  a:",
      "a:  a:  a:  a>b:b  a>b:b  a:",
      "a:  a:  a:  b:  b:  a:",
      "a:  a:  a>b:b  b:  b:  a:",
      "a:  a:  b:  b:  b:  a:",
    ],
  },
  {
    name: "places all partitions on the leader in the mode `active-passive`",
    nodes: "a b c",
    settings: activePassive,
    tables: ["a:b  a:c  a:b  a:c  a:b  a:c"],
  },
  {
    name: "moves the partitions to a new leader in steps while the old one lives",
    before: "a b c",
    nodes: "a b c",
    settings: { ...activePassive, leader: "b" },
    tables: [
      "a:b  a:c  a:b  a:c  a:b  a:c",
      "b:a  a>b:cb  a:b  a:c  a:b  a:c",
      "b:a  b:c  b:a  a:c  a:b  a:c",
      "b:a  b:c  b:a  a>b:cb  b:a  a:c",
      "b:a  b:c  b:a  b:c  b:a  a>b:cb",
      "b:a  b:c  b:a  b:c  b:a  b:c",
    ],
  },
  {
    name: "makes all standbys owners when the leader dies, before the new leader owns everything",
    before: "a b c",
    nodes: "b c",
    settings: { ...activePassive, leader: "b" },
    tables: [
      "a:b  a:c  a:b  a:c  a:b  a:c",
      "b:c  c>b:b  b:c  c>b:b  b:c  c:b",
      "b:c  b:c  b:c  b:c  b:c  c:b",
      "b:c  b:c  b:c  b:c  b:c  b:c",
    ],
  },
];

describe("plan", () => {
  test.each(examples)("$name", ({ before, nodes, settings = distributed, tables }) => {
    const earlier = before ? settle(nodesOf(before), undefined, { ...settings, leader: "a" }) : [];
    const later = settle(nodesOf(nodes), earlier.at(-1), settings);
    expect([...earlier, ...later].map(show)).toEqual(tables);
  });

  test("doesn't change a table that was stored as JSON", () => {
    const nodes = nodesOf("a b c");
    const table = settle(nodes, undefined, distributed).at(-1);
    const stored = JSON.parse(JSON.stringify(table)) as PlacementTable;
    expect(settle(nodes, stored, distributed)).toEqual([]);
  });
});

test("gives a dead owner's partitions to their standby, even while it loads a checkpoint", () => {
  const members = ["b", "c"].map((id) => ({
    id,
    state: "alive" as const,
    caughtUp: new Set<number>(),
  }));
  const partitions = Array.from({ length: 6 }, () => ({ owner: "a", standbys: ["b"] }));
  const table = plan(members, { version: 1, partitions }, distributed);
  expect(table.partitions.map(({ owner }) => owner).join("")).toBe("bbbbbb");
  const draining = [{ ...members[0]!, state: "draining" as const }, members[1]!];
  const other = plan(draining, { version: 1, partitions }, distributed);
  expect(other.partitions.map(({ owner }) => owner).join("")).toBe("cccccc");
});
