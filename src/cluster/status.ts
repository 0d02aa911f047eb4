/** Describes the cluster as this node sees it. */
import { FIRST_CLUSTER_VERSION } from "../base/cluster-version.ts";
import type { ClusterOptions, ClusterView } from "./cluster-options.ts";
import { cutFrom } from "./cut-links.ts";
import type { Leadership } from "./leadership.ts";
import type { Members, NodeReport } from "./membership/members.ts";
import type { NewestTable } from "./placement/newest-table.ts";

/** Time for which a partition may be unavailable before nodes are not ready. Calls wait that long without an error. */
const OUTAGE_MS_MAX = 5000;

export interface ClusterStatus {
  /** Id of the node that answers. */
  readonly answeredBy: string;
  /** Undefined while no leader is known. Partitions keep working then, but get no new owners. */
  readonly leader: string | undefined;
  /** Number of the election that the leader has won. */
  readonly term: number;
  /** Nodes that elect the leader. `witness` is no node, but a record in the storage. */
  readonly voters: readonly string[];
  readonly clusterVersion: number;
  readonly nodes: readonly ClusterMember[];
  /** Placement of each partition, by partition number. */
  readonly partitions: readonly ClusterPartition[];
}

export interface ClusterMember {
  readonly id: string;
  /** False if the node has not reported for about a second. */
  readonly isAlive: boolean;
  /** True if the node gives its partitions to other nodes and gets no new ones. */
  readonly isDraining: boolean;
  /** Empty if the node has none. */
  readonly zone: string;
  readonly version: string;
  /** The newest cluster version that the node supports. */
  readonly clusterVersionMax: number;
  /** Why the node's partitions accept no messages. Undefined if they do. */
  readonly trouble: string | undefined;
  /** Living nodes with which this one can't exchange messages directly. */
  readonly cutFrom: readonly string[];
}

export interface ClusterPartition {
  /** Undefined if no node is alive that could own the partition. */
  readonly owner: string | undefined;
  /** False while the owner takes the partition over. */
  readonly isOpen: boolean;
  /** Node that gets the partition as soon as it has caught up. */
  readonly nextOwner: string | undefined;
  readonly standbys: readonly string[];
}

export interface StatusParts {
  readonly self: string;
  readonly members: Members;
  readonly leadership: Pick<Leadership, "leader" | "term" | "votingIds">;
  readonly placement: Pick<NewestTable, "table" | "clusterVersion">;
}

export function statusOf(
  { self, members, leadership, placement }: StatusParts,
  nowMs: number,
): ClusterStatus {
  const { leader, term, votingIds: voters } = leadership;
  const nodes = members.all(nowMs);
  const alive = nodes.filter(({ isAlive }) => isAlive);
  const open = new Map(alive.map(({ id, open: own }) => [id, new Map(own)]));
  return {
    answeredBy: self,
    leader,
    term,
    voters,
    clusterVersion: placement.clusterVersion,
    nodes: nodes.map((node) => {
      const { id, isAlive, isDraining, zone, version } = node;
      const { clusterVersionMax = FIRST_CLUSTER_VERSION, trouble } = node;
      const faults = isAlive
        ? { trouble, cutFrom: cutFrom(node, alive) }
        : { trouble: undefined, cutFrom: [] };
      return { id, isAlive, isDraining, zone, version, clusterVersionMax, ...faults };
    }),
    partitions: (placement.table?.partitions ?? []).map(
      ({ owner, nextOwner, standbys }, partition) => {
        const isOpen = owner !== undefined && open.get(owner)?.has(partition) === true;
        return { owner, isOpen, nextOwner, standbys };
      },
    ),
  };
}

/** Knows since when each partition has been unavailable, as this node sees it. */
export class Outages {
  readonly #sinceMs = new Map<number, number>();

  /** Called several times a second while the status changes. */
  see({ partitions, nodes }: ClusterStatus, nowMs: number): void {
    const troubled = nodes.filter(({ trouble }) => trouble !== undefined).map(({ id }) => id);
    partitions.forEach(({ isOpen, owner }, partition) => {
      if (isOpen && !troubled.includes(owner!)) this.#sinceMs.delete(partition);
      else if (!this.#sinceMs.has(partition)) this.#sinceMs.set(partition, nowMs);
    });
  }

  /** Returns the partitions that have been unavailable for longer than a takeover needs. */
  lasting(nowMs: number): number[] {
    const lasting = [...this.#sinceMs].filter(([, sinceMs]) => nowMs - sinceMs > OUTAGE_MS_MAX);
    return lasting.map(([partition]) => partition).sort((a, b) => a - b);
  }
}

/** Counts the partitions and standbys that the settings ask for, but that no living node reports. */
export function shortfallOf(
  alive: readonly NodeReport[],
  { partitions, cluster }: ClusterOptions["config"],
): Pick<ClusterView, "partitionsMissing" | "standbysMissing"> {
  const open = new Set(alive.flatMap((node) => node.open.map(([partition]) => partition)));
  const standbys = Map.groupBy(
    alive.flatMap(({ caughtUp }) => caughtUp),
    (partition) => partition,
  );
  let standbysMissing = partitions.count * cluster.standbys;
  // A partition has an extra standby while it moves. That one is of no use to other partitions.
  for (const { length } of standbys.values()) standbysMissing -= Math.min(length, cluster.standbys);
  return { partitionsMissing: partitions.count - open.size, standbysMissing };
}
