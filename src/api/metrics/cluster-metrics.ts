import { Counter, Gauge, type Registry } from "prom-client";
import type { ClusterView, ClusterWatcher } from "../../cluster/index.ts";

/** Metrics of a node in a cluster. Without a cluster, all of them are 0. */
export class ClusterMetrics implements ClusterWatcher {
  readonly #forwarded: Counter;
  readonly #nodes: Gauge;
  readonly #leads: Gauge;
  readonly #term: Gauge;
  readonly #partitions: Gauge;
  readonly #partitionsMissing: Gauge;
  readonly #moves: Counter;
  readonly #standbys: Gauge;
  readonly #standbysMissing: Gauge;
  readonly #standbyLag: Gauge;
  readonly #placements: Gauge;

  constructor(registry: Registry) {
    const registers = [registry];
    this.#forwarded = new Counter({
      name: "caxton_cluster_calls_forwarded_total",
      help: "Calls that this node passed to the node that runs the actor, with repeats.",
      registers,
    });
    this.#nodes = new Gauge({
      name: "caxton_cluster_nodes",
      help: "Living nodes of the cluster, as this node sees it.",
      registers,
    });
    this.#leads = new Gauge({
      name: "caxton_cluster_leader",
      help: "1 on the leader of the cluster. The sum over all nodes is 1, except during an election.",
      registers,
    });
    this.#term = new Gauge({
      name: "caxton_cluster_term",
      help: "Number of the newest election. It grows when the leader or the list of voters changes.",
      registers,
    });
    this.#partitions = new Gauge({
      name: "caxton_cluster_partitions_open",
      help: "Partitions that this node runs. The sum over all nodes is partitions.count while all partitions work.",
      registers,
    });
    this.#partitionsMissing = new Gauge({
      name: "caxton_cluster_partitions_missing",
      help: "Partitions that no living node runs, as this node sees it. Calls to their actors wait or fail.",
      registers,
    });
    this.#moves = new Counter({
      name: "caxton_cluster_moves_total",
      help: "Partitions that this node opened: after a planned move, after the failure of their owner, or at the start of the cluster.",
      registers,
    });
    this.#standbys = new Gauge({
      name: "caxton_cluster_standbys",
      help: "Partitions of other nodes that this node can take over at once. The sum over all nodes is partitions.count times cluster.standbys while all standbys have caught up.",
      registers,
    });
    this.#standbysMissing = new Gauge({
      name: "caxton_cluster_standbys_missing",
      help: "Standbys of the whole cluster that have no living node or have not caught up, as this node sees it. Each partition should have cluster.standbys.",
      registers,
    });
    this.#standbyLag = new Gauge({
      name: "caxton_cluster_standby_lag_seconds",
      help: "Time since the start of the last read that reached the log end, for the standby of this node that lags most. A new standby counts from its assignment. Normally below 1.",
      registers,
    });
    this.#placements = new Gauge({
      name: "caxton_cluster_placement_version",
      help: "How often the leaders of the cluster have changed which node runs which partition.",
      registers,
    });
  }

  callForwarded(): void {
    this.#forwarded.inc();
  }

  clusterSeen(view: ClusterView): void {
    this.#nodes.set(view.nodes);
    this.#leads.set(Number(view.isLeader));
    this.#term.set(view.term);
    this.#partitions.set(view.partitionsOpen);
    this.#partitionsMissing.set(view.partitionsMissing);
    this.#moves.reset();
    this.#moves.inc(view.partitionsOpened);
    this.#standbys.set(view.standbys);
    this.#standbysMissing.set(view.standbysMissing);
    this.#standbyLag.set(view.standbyLagMs / 1000);
    this.#placements.set(view.placementVersion);
  }
}
