import { Counter, type Registry } from "prom-client";
import type { ClusterView, ClusterWatcher } from "../../cluster/index.ts";
import { type ReadMetric, register } from "./read-metric.ts";

/** Metrics of a node in a cluster. Without a cluster, all of them are 0. */
export class ClusterMetrics implements ClusterWatcher {
  readonly #forwarded: Counter;
  readonly #updates: readonly ((view: ClusterView) => void)[];

  constructor(registry: Registry) {
    this.#forwarded = new Counter({
      name: "caxton_cluster_calls_forwarded_total",
      help: "Calls that this node passed to the node that runs the actor, with repeats.",
      registers: [registry],
    });
    this.#updates = METRICS.map((metric) => register(metric, registry));
  }

  callForwarded(): void {
    this.#forwarded.inc();
  }

  clusterSeen(view: ClusterView): void {
    for (const update of this.#updates) update(view);
  }
}

const METRICS: readonly ReadMetric<ClusterView>[] = [
  {
    name: "caxton_cluster_nodes",
    help: "Living nodes of the cluster, as this node sees it.",
    read: (view) => view.nodes,
  },
  {
    name: "caxton_cluster_leader",
    help: "1 on the leader of the cluster. The sum over all nodes is 1, except during an election.",
    read: (view) => Number(view.isLeader),
  },
  {
    name: "caxton_cluster_term",
    help: "Number of the newest election. It grows when the leader or the list of voters changes.",
    read: (view) => view.term,
  },
  {
    name: "caxton_cluster_partitions_open",
    help: "Partitions that this node runs. The sum over all nodes is partitions.count while all partitions work.",
    read: (view) => view.partitionsOpen,
  },
  {
    name: "caxton_cluster_partitions_missing",
    help: "Partitions that no living node runs, as this node sees it. Calls to their actors wait or fail.",
    read: (view) => view.partitionsMissing,
  },
  {
    name: "caxton_cluster_moves_total",
    help: "Partitions that this node opened: after a planned move, after the failure of their owner, or at the start of the cluster.",
    read: (view) => view.partitionsOpened,
  },
  {
    name: "caxton_cluster_standbys",
    help: "Partitions of other nodes that this node follows and has caught up with. The sum over all nodes is partitions.count times cluster.standbys while all standbys have caught up.",
    read: (view) => view.standbys,
  },
  {
    name: "caxton_cluster_standbys_missing",
    help: "Standbys of the whole cluster that have no living node or have not caught up, as this node sees it. Each partition should have cluster.standbys.",
    read: (view) => view.standbysMissing,
  },
  {
    name: "caxton_cluster_standby_lag_seconds",
    help: "Time since a standby last had all frames of its log, for the standby of this node that lags most. A new standby counts from its assignment. Normally below 1.",
    read: (view) => view.standbyLagMs / 1000,
  },
  {
    name: "caxton_cluster_placement_version",
    help: "How often the leaders of the cluster have changed which node runs which partition.",
    read: (view) => view.placementVersion,
  },
];
