/**
 * Takes a copy of an actor through the waypoints that it has slept through. See ../agent/waypoints.ts.
 *
 * 1. The actor does not change, and only the last step is logged. So no replay needs a waypoint.
 * 2. A waypoint that the copy can't be upgraded to is left out, as it would be by an actor that was awake.
 */
import {
  type AgentRevision,
  hasSameMemory,
  passesTimers,
  wayBetween,
} from "../agent/agent-revision.ts";
import { waypointsFrom } from "../agent/waypoints.ts";
import type { VariablesReport } from "../contract/upgrades.ts";
import type { Actor } from "../partition/state/actor.ts";
import type { UpgradeRequest } from "../partition/turns/turn-batch.ts";
import type { WasmInstance } from "./instance.ts";
import { standIn } from "./stand-in.ts";

/** The result of upgrading a copy. */
export interface UpgradedCopy {
  readonly instance: WasmInstance;
  readonly report: VariablesReport | undefined;
  /** The timers that the instance lacks, with the reasons. */
  readonly blockedTimers: ReadonlyMap<bigint, string> | undefined;
}

/** The start of the last step. */
export interface LastStep {
  /** The actor, or its copy at a waypoint. */
  readonly source: Actor;
  readonly request: UpgradeRequest;
  /** The migrations that have run on the way. */
  readonly migrations: readonly string[];
  readonly blockedTimers: ReadonlyMap<bigint, string>;
}

export interface RoutePorts {
  /** Returns undefined for a revision that is no longer kept. */
  findRevision(id: number): AgentRevision | undefined;
  /** Returns undefined if the upgrade fails, or would lose data. */
  tryCopy(source: Actor, request: UpgradeRequest): UpgradedCopy | undefined;
}

export function lastStepOf(
  actor: Actor,
  to: AgentRevision,
  request: UpgradeRequest,
  ports: RoutePorts,
): LastStep {
  let step: LastStep = { source: actor, request, migrations: [], blockedTimers: new Map() };
  if (!request.mayBeMemory || wayBetween(actor.revision, to) !== "variables") return step;
  for (const id of waypointsFrom(actor.revision.id, to)) {
    const [{ source }, waypoint] = [step, ports.findRevision(id)];
    if (waypoint === undefined || !isBetween(source.revision, waypoint, to)) continue;
    const copy = ports.tryCopy(source, { ...step.request, revision: id });
    if (copy === undefined) continue;
    step = {
      source: Object.assign(standIn(actor.address, waypoint, actor.state), { live: copy.instance }),
      // The copy has the times now, and the timers of its top level have other ids.
      request: { ...request, timersDueMs: undefined },
      migrations: [...step.migrations, ...(copy.report?.migrations ?? [])],
      blockedTimers: new Map([...step.blockedTimers, ...(copy.blockedTimers ?? [])]),
    };
  }
  return step;
}

/** Whether both steps carry all that the direct way would. */
function isBetween(from: AgentRevision, waypoint: AgentRevision, to: AgentRevision): boolean {
  const carries = (a: AgentRevision, b: AgentRevision): boolean =>
    !hasSameMemory(a, b) && wayBetween(a, b) === "variables";
  return (
    carries(from, waypoint) &&
    carries(waypoint, to) &&
    (passesTimers(from, waypoint) || !passesTimers(from, to))
  );
}
