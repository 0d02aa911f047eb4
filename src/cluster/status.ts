/** Describes the cluster as this node sees it. */
import type { ClusterOptions, ClusterView } from "./cluster-options.ts";
import type { Leadership } from "./leadership.ts";
import type { Members, NodeReport } from "./membership/members.ts";
import type { ClusterStatus } from "./operations.ts";
import type { PlacementTable } from "./placement/plan.ts";

export interface StatusParts {
  readonly self: string;
  readonly members: Members;
  readonly leadership: Pick<Leadership, "leader" | "term" | "votingIds">;
  readonly table: PlacementTable | undefined;
}

export function statusOf(
  { self, members, leadership, table }: StatusParts,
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
    nodes: nodes.map(({ id, isAlive, isDraining, zone, version }) => {
      return { id, isAlive, isDraining, zone, version };
    }),
    partitions: (table?.partitions ?? []).map(({ owner, nextOwner, standbys }, partition) => {
      const isOpen = owner !== undefined && open.get(owner)?.has(partition) === true;
      return { owner, isOpen, nextOwner, standbys };
    }),
  };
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
