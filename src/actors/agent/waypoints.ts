/**
 * A migration, a drop or a rename is written for the data of the version that it is deployed over. That version becomes a waypoint:
 * an actor that has slept through it is upgraded to it first, and so ends like one that was awake. So does a version that a rollback
 * has led to.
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
  // An actor that has slept through a rollback makes it first, which puts aside the data that the new code lacks too.
  const newestId = maxOf(rolledBack, id);
  const isWaypoint =
    hasMore("lineage") || hasMore("migrations") || endsKeep === true || newestId > id;
  return isWaypoint && migrations !== undefined ? [...waypoints, [id, newestId]] : before.waypoints;
}

/** Returns the ids of the revisions that an actor of the revision `from` passes, in their order. */
export function waypointsFrom(from: number, to: AgentRevision): number[] {
  return (to.waypoints ?? []).flatMap(([id, newestId]) =>
    from <= newestId && from !== id ? id : [],
  );
}
