/** Upgrades an actor by replacing its instance with one that has the `Upgrader`'s new memory. Also does the dry run of an upgrade for a deployment. */
import { type AgentRevision, passesTimers, wayBetween } from "../../agent/agent-revision.ts";
import { waypointsFrom } from "../../agent/waypoints.ts";
import type { VariablesReport } from "../../contract/upgrades.ts";
import type { Actor } from "../../partition/state/actor.ts";
import { type HostFailure, inHost } from "../../partition/turns/host-failures.ts";
import type {
  RehearsalOutcome,
  ReplayImport,
  UpgradeFailure,
  UpgradeOutcome,
  UpgradeRequest,
} from "../../partition/turns/turn-batch.ts";
import type { ActorMemories } from "../actor-memories.ts";
import { type Carried, isAboutDataOfTimer } from "./carry/index.ts";
import { trap } from "../host/turn-context.ts";
import type { WasmInstance } from "../instance.ts";
import type { LiveInstances } from "../live-instances.ts";
import { type CheckedStep, checkRolledBack } from "./rolled-back-check.ts";
import { describeLosses, memoryIn, refuseLosses, stateOfMemory } from "./upgrade-form.ts";
import {
  type LastStep,
  lastStepOf,
  problemsOf,
  type Step,
  type UpgradedCopy,
} from "./upgrade-route.ts";
import type { Upgrader } from "./upgrader.ts";

const WITH_TIMER =
  "Deploy a fix, roll back with --restore, or run 'caxton actor release' when the timer has ended";

interface UpgradeHost {
  revision(id: number): AgentRevision;
  findRevision?(id: number): AgentRevision | undefined;
  missingCode?(revision: AgentRevision): HostFailure | undefined;
  /** Called before the actor's old memory is dropped. */
  leaving(actor: Actor): void;
}

export class ActorUpgrades {
  private readonly host: UpgradeHost;
  private readonly upgrader: Upgrader;
  private readonly memories: ActorMemories;
  private readonly liveInstances: LiveInstances;

  constructor(host: UpgradeHost, upgrader: Upgrader, memories: ActorMemories, live: LiveInstances) {
    this.host = host;
    this.upgrader = upgrader;
    this.memories = memories;
    this.liveInstances = live;
  }

  upgrade(actor: Actor, wanted: UpgradeRequest): UpgradeOutcome {
    // `leaving` snapshots the actor if it can. The snapshot becomes the restore point, or restores the memory if the upgrade fails.
    inHost(() => {
      this.host.leaving(actor);
      this.memories.recall(actor);
      this.requireCode(actor, wanted);
    });
    const found = this.checked(this.lastStep(actor, wanted));
    if ("kind" in found || found.lost.length > 0) {
      this.liveInstances.drop(actor);
      const failure: UpgradeFailure =
        "kind" in found
          ? found
          : { kind: "failed", code: "UPGRADE_FAILED", reason: describeLosses(found.lost) };
      return withWayBack(failure, actor, wanted);
    }
    const { source, request } = found;
    const isCarried = this.upgrader.carries(source, request);
    let state: Buffer | undefined;
    try {
      const before = isCarried ? undefined : this.upgrader.memoryToCheck(source, false);
      const carried = isCarried ? this.carry(source, request) : undefined;
      if (carried !== undefined) this.liveInstances.dropped(carried.instance.memoryBytes);
      // Waits for timers that can't be carried before it checks for losses: a pending promise can count as a loss, and such a timer may yet settle it.
      const timers = this.timersInTheWay(actor, request, carried?.blockedTimers);
      if (timers.length > 0) return { kind: "waits", timers };
      if (carried !== undefined) this.refuseLostTimers(actor, request, carried.blockedTimers);
      state = carried
        ? this.stateOf(carried, request)
        : this.upgrader.export(source, request, false);
      const report = this.importState(actor, { ...request, state });
      // After a migration, the check creates an extra instance. Counts its memory as garbage.
      if (report?.migrations.length) this.liveInstances.dropped(before?.bytes.length ?? 0);
      refuseLosses(
        this.upgrader.check(source, request, before, actor.live as WasmInstance, report, { state }),
      );
      return { kind: "done", state };
    } catch (thrown) {
      this.liveInstances.drop(actor);
      const failure = this.upgrader.failure(thrown, state === undefined && !isCarried);
      return withWayBack(failure, actor, request);
    }
  }

  /** Throws if code is missing that the upgrade may need. Requests all of it at once, because each later miss would repeat the steps before it. */
  private requireCode(actor: Actor, { revision }: UpgradeRequest): void {
    const { host } = this;
    const to = host.revision(revision);
    const { rolledBackFrom = [] } = this.upgrader.rollbacksOf(actor);
    const isStepwise = wayBetween(actor.revision, to) === "variables";
    const ids = isStepwise ? [...waypointsFrom(actor.revision.id, to), ...rolledBackFrom] : [];
    const others = ids.flatMap((id) => host.findRevision?.(id) ?? []);
    const needed = [actor.revision, to, ...others].filter(({ agent }) => agent === to.agent);
    const [missing] = needed.flatMap((one) => host.missingCode?.(one) ?? []);
    if (missing !== undefined) throw missing;
  }

  private carry(actor: Actor, request: UpgradeRequest): Carried {
    const carried = this.upgrader.carry(actor, request);
    // To check the migrations, the upgrade has created three extra instances. Counts their memory as garbage.
    if (carried.report.migrations.length > 0)
      this.liveInstances.dropped(3 * carried.instance.memoryBytes);
    return carried;
  }

  private lastStep(actor: Actor, request: UpgradeRequest): LastStep {
    return lastStepOf(actor, this.host.revision(request.revision), request, {
      findRevision: (id) => this.host.findRevision?.(id),
      upgradeCopy: (source, step) => this.checkedCopy(source, step),
    });
  }

  private checked({ source, request }: Step): CheckedStep | UpgradeFailure {
    const { rolledBackFrom = [] } = this.upgrader.rollbacksOf(source);
    const to = this.host.revision(request.revision);
    return checkRolledBack({ source, request }, rolledBackFrom, to, {
      findRevision: (id) => this.host.findRevision?.(id),
      upgradeCopy: (actor, step) => this.upgradeCopy(actor, step),
    });
  }

  /** Like `upgradeCopy`, but also runs `checkRolledBack`, and adds its losses and notes to the report. */
  private checkedCopy(actor: Actor, request: UpgradeRequest): UpgradedCopy | UpgradeFailure {
    const found = this.checked({ source: actor, request });
    if ("kind" in found) return found;
    const copy = this.upgradeCopy(found.source, found.request);
    if ("kind" in copy || copy.report === undefined) return copy;
    const { lost, notes } = copy.report;
    return {
      ...copy,
      report: { ...copy.report, lost: [...lost, ...found.lost], notes: [...notes, ...found.notes] },
    };
  }

  /** Upgrades a copy of the actor. The actor does not change, unless its code is `replayOnly`: the export then runs in its live instance. */
  private upgradeCopy(actor: Actor, request: UpgradeRequest): UpgradedCopy | UpgradeFailure {
    const { memoryBytes } = actor.live!;
    const isCarried = this.upgrader.carries(actor, request);
    let state: Buffer | undefined;
    try {
      if (isCarried) return this.carry(actor, request);
      state = this.upgrader.export(actor, request, true);
      const instance = this.memories.initialised(this.host.revision(request.revision));
      const imported = this.upgrader.import(instance, actor, { ...request, state });
      const before = this.upgrader.memoryToCheck(actor, true);
      const report = this.upgrader.check(actor, request, before, instance, imported, { state });
      return { instance, report, blockedTimers: undefined };
    } catch (thrown) {
      return this.upgrader.failure(thrown, state === undefined && !isCarried);
    } finally {
      this.liveInstances.dropped(2 * memoryBytes);
    }
  }

  /** Returns the state for the log. Throws if data would be lost. */
  stateOf({ instance, report }: Carried, { revision }: UpgradeRequest): Buffer {
    refuseLosses(report);
    return stateOfMemory(this.memories.imageOf(instance, this.host.revision(revision)));
  }

  /** Returns the timers that the upgrade must wait for. `blocked` has those that can't be carried, or is undefined for an export, which carries none. */
  private timersInTheWay(
    { revision }: Actor,
    { revision: id, awaitedTimers = [] }: UpgradeRequest,
    blocked: ReadonlyMap<bigint, string> | undefined,
  ): bigint[] {
    const to = this.host.revision(id);
    if (to.importsTimers === true || !passesTimers(revision, to)) return [];
    return awaitedTimers.filter((timer) => blocked?.has(timer) !== false);
  }

  /**
   * Fails a rollback that would cancel a timer of the earlier code: that code has the callback, but the timer's data does not fit, as when the bad
   * version did not capture a variable. Without a `drainMs`, the rollback's default time limit would cancel this timer, although that limit
   * is meant only for timers that the bad version has added. So the rollback does not fail if either version sets `drainMs`.
   */
  private refuseLostTimers(
    { revision: from }: Actor,
    { revision: id }: UpgradeRequest,
    blocked: ReadonlyMap<bigint, string>,
  ): void {
    const limits = [from, this.host.revision(id)].map(({ manifest }) => manifest.upgrade.drainMs);
    if (id >= from.id || limits.some((drainMs) => drainMs !== undefined)) return;
    const reason = blocked.values().find(isAboutDataOfTimer);
    if (reason !== undefined) trap("UPGRADE_FAILED", `${reason}. ${WITH_TIMER}`);
  }

  rehearse(actor: Actor, request: UpgradeRequest): RehearsalOutcome {
    inHost(() => {
      this.memories.recall(actor);
      this.requireCode(actor, request);
    });
    try {
      const step = this.lastStep(actor, request);
      const copy = this.checkedCopy(step.source, step.request);
      const outcome = "kind" in copy ? copy : rehearsalOf(step, copy);
      const isKnown = problemsOf(copy).some((one) => step.rollbackProblems?.includes(one));
      return isKnown ? { ...outcome, failsLikeRollback: true } : outcome;
    } finally {
      // A `replayOnly` memory can't be copied, so the export has run in the live instance and may have changed it.
      if (actor.revision.replayOnly) this.liveInstances.drop(actor);
    }
  }

  /** Gives the actor a new instance with an exported state. If this throws, the caller must convert the error with `upgrader.failure`. */
  importState(actor: Actor, imported: ReplayImport): VariablesReport | undefined {
    const revision = this.host.revision(imported.revision);
    this.liveInstances.drop(actor);
    const image = revision.guestKind === "quickjs" ? memoryIn(imported.state) : undefined;
    if (image !== undefined) {
      inHost(() => this.memories.load(actor, revision, image));
      return undefined;
    }
    this.memories.makeSpace(revision);
    const report = this.upgrader.import(this.memories.create(actor, revision), actor, imported);
    this.liveInstances.ran(actor);
    return report;
  }
}

/** Adds a hint to a failed rollback. No dry run precedes a rollback, so only this text can tell the operator what to do. */
function withWayBack(
  failure: UpgradeFailure,
  actor: Actor,
  request: UpgradeRequest,
): UpgradeFailure {
  const { reason } = failure;
  if (request.revision >= actor.revision.id || reason.includes("--restore")) return failure;
  return {
    ...failure,
    reason: `${reason}. To preserve the data, deploy a fix, if necessary with spec.upgrade.keep. Or roll back with --restore`,
  };
}

function rehearsalOf(step: LastStep, copy: UpgradedCopy): RehearsalOutcome {
  const report = copy.report && {
    ...copy.report,
    migrations: [...step.migrations, ...copy.report.migrations],
  };
  const [reason] = copy.blockedTimers?.values() ?? [];
  if (report === undefined || reason === undefined) return { kind: "done", report };
  const text = `keep an actor on its version until they end, or until spec.upgrade.drainMs: ${reason}. A renamed callback needs spec.upgrade.rename. If each message restarts a timer, export importTimers to end it`;
  const notes = [...report.notes, { name: "timers", text }];
  return { kind: "done", report: { ...report, notes }, waits: true };
}
