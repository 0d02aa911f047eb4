/** Finds out whether the partitions of a cluster are spread evenly, and why not, for `caxton cluster rebalance`. */
import type { ClusterMember, ClusterStatus } from "../src/gen/caxton/v1/cluster.ts";
import { many } from "./output.ts";

interface Balance {
  /** Number of partitions that have to move until all nodes have the same share. */
  readonly moves: number;
  readonly nodes: readonly NodeShare[];
}

interface NodeShare {
  readonly node: string;
  readonly partitions: number;
  /** Reason why the node gets no partitions. Empty if it gets some. */
  readonly reason: string;
}

/** Counts the moves that the leader makes by itself, a few at a time. */
export function balanceOf(cluster: ClusterStatus): Balance {
  const nodes = cluster.nodes.map((node): NodeShare => {
    return { node: node.id, partitions: node.partitions, reason: reasonOf(node, cluster) };
  });
  const counts = nodes
    .filter(({ reason }) => reason === "")
    .map(({ partitions }) => partitions)
    .sort((a, b) => b - a);
  const total = cluster.partitions.length;
  // If the partitions can't be divided evenly, the nodes that have most keep one more.
  const shares = counts.map((_, i) => Math.ceil((total - i) / counts.length));
  const kept = counts.reduce((sum, count, i) => sum + Math.min(count, shares[i]!), 0);
  return { moves: counts.length === 0 ? 0 : total - kept, nodes };
}

function reasonOf({ id, reachable, draining, leader }: ClusterMember, { mode }: ClusterStatus) {
  if (!reachable) return "it is unreachable";
  if (draining) {
    return `it is drained or its disk is full; \`caxton cluster undrain ${id}\` ends the drain`;
  }
  return mode === "active-passive" && !leader ? "cluster.mode is active-passive" : "";
}

export function balanceText({ moves, nodes }: Balance, { leader }: ClusterStatus): string[] {
  const counts = nodes.map(({ node, partitions }) => `${node} ${partitions}`).join(", ");
  const when =
    leader === "" ? "There is no leader that could move them." : "The leader moves them.";
  return [
    moves === 0
      ? `No partition must move: ${counts}.`
      : `${many(moves, "partition")} must move: ${counts}. ${when}`,
    ...nodes
      .filter(({ reason }) => reason !== "")
      .map(({ node, reason }) => `${node} gets none, because ${reason}.`),
  ];
}
