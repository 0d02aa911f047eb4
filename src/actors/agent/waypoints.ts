/**
 * A migration, a drop or a rename is written for the data of the version that it is deployed over. That version becomes a waypoint:
 * an actor that has slept through it is upgraded to it first, and so ends like one that was awake.
 */
import type { AgentRevision } from "./agent-revision.ts";

type Next = Pick<AgentRevision, "manifest" | "lineage" | "migrations">;

/** Returns the waypoints of a version that is deployed over `before`. */
export function waypointsAfter(before: AgentRevision, next: Next): readonly number[] | undefined {
  const { waypoints = [] } = before;
  const hasMore = (key: "lineage" | "migrations"): boolean =>
    (next[key]?.length ?? 0) > (before[key]?.length ?? 0);
  // The edits that follow the end of a `keep` arrive.
  const endsKeep = before.manifest.upgrade.keep?.some(
    (name) => next.manifest.upgrade.keep?.includes(name) !== true,
  );
  const isWaypoint =
    before.migrations !== undefined &&
    (hasMore("lineage") || hasMore("migrations") || endsKeep === true);
  return isWaypoint ? [...waypoints, before.id] : before.waypoints;
}

/** Returns the ids of the revisions that an actor of the revision `from` passes, in their order. */
export function waypointsFrom(from: number, to: AgentRevision): number[] {
  return (to.waypoints ?? []).filter((id) => id > from);
}
