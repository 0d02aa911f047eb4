/**
 * A migration, a drop or a rename is written for the data of the version that it is deployed over. That version becomes a waypoint:
 * an actor that has slept through it is upgraded to it first, and so ends like one that was awake.
 */
import { maxOf } from "../../base/collections/long-lists.ts";
import type { AgentRevision } from "./agent-revision.ts";

/** Actors of the revisions up to `newestId` pass the revision `id`. The two differ if a rollback has led to the waypoint. */
export type Waypoint = readonly [id: number, newestId: number];

type Next = Pick<AgentRevision, "manifest" | "lineage" | "migrations">;

/** Returns the waypoints of a version that is deployed over `before`. `rolledBack` has the ids of the agent's versions that were taken back. */
export function waypointsAfter(
  before: AgentRevision,
  next: Next,
  rolledBack: readonly number[],
): readonly Waypoint[] | undefined {
  const { id, waypoints = [], manifest, migrations } = before;
  const hasMore = (key: "lineage" | "migrations"): boolean =>
    (next[key]?.length ?? 0) > (before[key]?.length ?? 0);
  // A `keep` must not hold back the edits of later versions that lack the line.
  const endsKeep = manifest.upgrade.keep?.some(
    (name) => next.manifest.upgrade.keep?.includes(name) !== true,
  );
  const isWaypoint =
    migrations !== undefined && (hasMore("lineage") || hasMore("migrations") || endsKeep === true);
  return isWaypoint ? [...waypoints, [id, maxOf(rolledBack, id)]] : before.waypoints;
}

/** Returns the ids of the revisions that an actor of the revision `from` passes, in their order. */
export function waypointsFrom(from: number, to: AgentRevision): number[] {
  return (to.waypoints ?? []).flatMap(([id, newestId]) =>
    from <= newestId && from !== id ? id : [],
  );
}
