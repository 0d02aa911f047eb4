/** Recommends nodes, memory and disk for the server from the use of its nodes. A pure function. docs/operate/sizing.md lists the rules. */
import type { NodeStatus, ProcessPeaks } from "../../actors/contract/index.ts";
import { maxOf, minOf } from "../../base/collections/long-lists.ts";
import { PARTITIONS_MAX } from "../../base/config/config-schema.ts";
import type { Recommendation, ServerAdvice } from "../../gen/caxton/v1/node.ts";
import { bytesText, counted, doubtsAbout, powerOfTwoFrom, TURNS_MIN } from "./amounts.ts";
import { MIB } from "../../base/quantities/units.ts";

/** Share of its cores that a node should use in its busiest minute. Above it, messages wait noticeably. */
const BUSY_SHARE = 0.6;
const CLUSTER_NODES_MIN = 3;
const PARTITIONS_PER_NODE = 4;

export interface NodeFacts extends Pick<NodeStatus, "startedAtMs"> {
  readonly turns: number;
  readonly peaks: ProcessPeaks;
  readonly memoryBytesMax: number;
  readonly storage: Pick<NodeStatus["storage"], "bytes" | "bytesMax">;
}

export interface ServerFacts {
  /** At least one. */
  readonly nodes: readonly NodeFacts[];
  /** Ids of nodes that have not answered, or that run an earlier release. */
  readonly silent: readonly string[];
  readonly isCluster: boolean;
  readonly partitions: number;
  readonly nowMs: number;
}

export function adviseServer(facts: ServerFacts): ServerAdvice {
  const { nodes, silent, nowMs } = facts;
  const turns = nodes.reduce((sum, node) => sum + node.turns, 0);
  const observedMs = Math.max(0, nowMs - maxOf(nodes.map((node) => node.startedAtMs)));
  const notes = doubtsAbout(turns, observedMs);
  if (silent.length > 0) notes.push(`No figures from ${silent.join(", ")}.`);
  if (turns < TURNS_MIN) return { turns, observedMs, notes, recommendations: [] };
  const count = nodesFor(facts);
  const recommendations = [
    count,
    memoryFor(nodes, count.value),
    diskFor(nodes),
    ...partitionsFor(facts, count.value),
  ];
  return { turns, observedMs, notes, recommendations };
}

function nodesFor({ nodes, silent, isCluster }: ServerFacts): Recommendation {
  const busy = busyCoresOf(nodes);
  const cores = minOf(nodes.map(({ peaks }) => peaks.usableCores));
  const needed = Math.max(1, Math.ceil(busy / (cores * BUSY_SHARE)));
  const reasons = [
    `Up to ${busy.toFixed(2)} cores were busy. That needs ${counted(needed, "node")} of ${counted(cores, "core")}, used to ${100 * BUSY_SHARE} %.`,
  ];
  let value = 1;
  if (isCluster || needed > 1) {
    value = Math.max(CLUSTER_NODES_MIN, Math.min(needed, PARTITIONS_MAX) + 1);
    reasons.push("A cluster needs one more for a failure, and at least three.");
  }
  if (!isCluster && needed > 1) reasons.push("More cores in the one node do as well.");
  return { key: "nodes", value, current: nodes.length + silent.length, reason: reasons.join(" ") };
}

function busyCoresOf(nodes: readonly NodeFacts[]): number {
  return nodes.reduce((sum, { peaks }) => sum + peaks.busyCores, 0);
}

/** Says nothing while there are enough, because the number can't be lowered. */
function partitionsFor({ nodes, partitions }: ServerFacts, count: number): Recommendation[] {
  const workers = Math.ceil(busyCoresOf(nodes) / BUSY_SHARE);
  const forBalance = count === 1 ? 1 : PARTITIONS_PER_NODE * count;
  const value = Math.min(PARTITIONS_MAX, powerOfTwoFrom(Math.max(workers, forBalance)));
  if (value <= partitions) return [];
  const why =
    workers > forBalance
      ? `The load needs ${workers} cores, and a partition uses only one.`
      : `${count} nodes need ${PARTITIONS_PER_NODE} partitions each to share the load evenly.`;
  const reason = `${why} Stop all nodes, and run 'caxton storage repartition --partitions ${value}' first, which deletes the history.`;
  return [{ key: "partitions.count", value, current: partitions, reason }];
}

function memoryFor(nodes: readonly NodeFacts[], count: number): Recommendation {
  const largest = maxOf(nodes.map(({ peaks }) => peaks.rssBytes));
  const sum = nodes.reduce((total, { peaks }) => total + peaks.rssBytes, 0);
  const needed = Math.max(largest, sum / Math.max(1, count - 1));
  // Twice, because live actors may have only half of the limit.
  const value = Math.max(2, Math.ceil((2 * needed) / (256 * MIB))) * 256 * MIB;
  const takeover = needed > largest ? `, and needs ${bytesText(needed)} after a failure` : "";
  return {
    key: "limits.memoryBytesMax",
    value,
    current: minOf(nodes.map((node) => node.memoryBytesMax)),
    reason: `A node had up to ${bytesText(largest)}${takeover}. This allows at least twice as much. Give each machine ${bytesText(value / 0.75)}.`,
  };
}

/** Is never lowered, because unused space costs nothing. */
function diskFor(nodes: readonly NodeFacts[]): Recommendation {
  const bytes = maxOf(nodes.map(({ storage }) => storage.bytes));
  const current = minOf(nodes.map(({ storage }) => storage.bytesMax));
  const isTight = 2 * bytes > current;
  const verdict = isTight
    ? "more than half of its space. Check the free disk too"
    : "so its space is enough";
  return {
    key: "storage.sizeBytesMax",
    value: isTight ? powerOfTwoFrom(2 * bytes) : current,
    current,
    reason: `The storage has ${bytesText(bytes)} now, ${verdict}.`,
  };
}
