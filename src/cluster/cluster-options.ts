/** The services and settings that ClusterNode uses, and the interface through which it reports metrics. */
import type { NatsConnection } from "@nats-io/transport-node";
import type { Clock } from "../base/clock.ts";
import type { Config } from "../base/config/config-schema.ts";
import type { Logger } from "../base/log/log.ts";
import type { Scheduler } from "../base/scheduler.ts";
import type { Storage } from "../storage/index.ts";

export interface ClusterOptions {
  readonly config: Pick<Config, "node" | "cluster" | "partitions" | "storage" | "limits">;
  readonly storage: Pick<Storage, "records" | "bytesFree" | "requireClusterVersion">;
  readonly connection: NatsConnection;
  /** Makes the NATS server `to` the leader of the streams that one of the servers `from` leads. */
  readonly moveLeaders?: ((from: readonly string[], to: string) => Promise<void>) | undefined;
  /** Called when another node has fallen silent, which may mean that this machine is cut off. */
  readonly nodeLost?: (() => void) | undefined;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly seed: number;
  readonly log: Logger;
  readonly watcher: ClusterWatcher;
  /** Ends the start of this node, which may have to wait for a leader. */
  readonly stopRequest: AbortSignal;
}

/** Counts what happens in the cluster. */
export interface ClusterWatcher {
  /** Called for each call that goes to another node. */
  callForwarded(): void;
  /** Called after each change, and at least every few seconds. */
  clusterSeen(view: ClusterView): void;
}

/** State of the cluster, as one node sees it. */
export interface ClusterView {
  /** Number of living nodes. */
  readonly nodes: number;
  readonly isLeader: boolean;
  readonly term: number;
  /** Number of partitions that are open on this node. */
  readonly partitionsOpen: number;
  /** Number of times that this node has opened a partition. */
  readonly partitionsOpened: number;
  /** Number of partitions that are open on no living node. */
  readonly partitionsMissing: number;
  /** Number of partitions that this node follows and has caught up with. */
  readonly standbys: number;
  /** Highest lag of the partitions that this node follows. */
  readonly standbyLagMs: number;
  /** Number of standbys, over all partitions, that have no living node or have not caught up. */
  readonly standbysMissing: number;
  readonly placementVersion: number;
}
