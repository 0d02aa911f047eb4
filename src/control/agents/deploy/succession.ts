/** Decides how an agent's existing actors get to a new version, and refuses a version that would lose their data. */
import { hash } from "node:crypto";
import { CaxtonError } from "../../../base/errors.ts";
import {
  type AgentManifest,
  type AgentRevision,
  givesRequestsToHandler,
  hasSameMemory,
  ignoresChoice,
  lineageAfter,
  memoryKeyOf,
  newDropOnce,
  wayBetween,
  migrationWaypointOf,
  isFallback,
  type RevisionRecord,
  waypointsAfter,
  waypointsFrom,
} from "../../../actors/agent/index.ts";
import type { UpgradePreview } from "../../../actors/contract/index.ts";
import {
  type AgentShareInfo,
  HostFailure,
  type RehearsedActor,
} from "../../../actors/partition/index.ts";
import type { PartitionAccess } from "../../../actors/pool/index.ts";
import type { AgentRegistry } from "../agent-registry.ts";
import {
  type BuiltCode,
  type NewVersion,
  templateKeyOfCode,
  versionOf,
} from "../../../compile/index.ts";
import { actorCount, judgeDryRun, pasteLine } from "./dry-run-verdict.ts";
import { correctedMigrations } from "./corrected-migrations.ts";
import { authorCodeOf } from "./differences.ts";
import { hasSameSource, startsLike, withEarlierCode } from "./same-source.ts";

/** Number of actors per earlier version that the upgrade dry run tries, if the partitions have that many. */
const DRY_RUN_ACTORS = 32;

export interface Predecessors {
  /** The agent's stable revision. Undefined for a new agent. */
  readonly revision: AgentRevision | undefined;
  /** The agent's state in each partition. Empty if the deployment deletes the memory of the actors. */
  readonly shares: readonly AgentShareInfo[];
  /** True while the cluster has nodes of earlier releases, which can upgrade an actor only through `exportState`. */
  readonly isLimited: boolean;
}

export class Succession {
  readonly #registry: AgentRegistry;
  readonly #partitions: PartitionAccess;
  readonly #before: Predecessors;
  /** The names of the existing migrations whose code the new version corrects. Set by `versionFor`. */
  #corrected: readonly string[] = [];

  constructor(registry: AgentRegistry, partitions: PartitionAccess, before: Predecessors) {
    this.#registry = registry;
    this.#partitions = partitions;
    this.#before = before;
  }

  /** Returns the version to store. It has the code of an earlier revision if that lets actors keep their memory. */
  async versionFor(built: BuiltCode, manifest: AgentManifest): Promise<NewVersion> {
    const { revision } = this.#before;
    const memoryKey = this.#keyForDropOnce(built, manifest);
    const chosen = memoryKey
      ? { ...built, memoryKey }
      : ((await this.#keepingMemory(built, manifest)) ?? built);
    const version = versionOf(chosen.original, manifest);
    const keepsHandler = (revision && givesRequestsToHandler(revision)) || undefined;
    const { migrations } = chosen.code;
    const { earlier = [] } = this.#registry.find(manifest.namespace, manifest.name) ?? {};
    const rolledBack = earlier.flatMap((one) => (one.rolledBack === undefined ? [] : one.revision));
    const lineage =
      revision &&
      lineageAfter(revision, version, manifest.upgrade, {
        spared: this.#spared(revision, chosen),
        rolledBack: rolledBack.map((id) => this.#registry.revision(id)),
      });
    this.#corrected = await this.#findCorrected(this.#revisionOf(revision?.id), chosen);
    const waypoint = this.#revisionOf(revision && migrationWaypointOf(revision)?.[0]);
    const sinceWaypoint = waypoint ? await this.#findCorrected(waypoint, chosen) : this.#corrected;
    const final = this.#revisionOf(
      revision?.waypoints?.findLast(([, , kind]) => !kind)?.[0],
    )?.migrations;
    const isCorrection = sinceWaypoint.some((name) => final?.includes(name) !== true);
    const waypoints =
      revision &&
      waypointsAfter(revision, { manifest, lineage, migrations }, rolledBack, isCorrection);
    return { ...chosen, version, manifest, lineage, waypoints, keepsHandler };
  }

  async #findCorrected(
    earlier: RevisionRecord | undefined,
    { code, original }: BuiltCode,
  ): Promise<string[]> {
    if (!earlier?.migrations?.length || code.guestKind !== earlier.guestKind) return [];
    const { migrations, guestKind, originalSha256 } = earlier;
    const language = guestKind === "python" ? "python" : "typescript";
    return correctedMigrations(
      language,
      { source: authorCodeOf(language, await this.#registry.blob(originalSha256)), migrations },
      { source: authorCodeOf(language, original), migrations: code.migrations ?? [] },
    );
  }

  /** Returns undefined for a deleted revision. */
  #revisionOf(id: number | undefined): RevisionRecord | undefined {
    return id === undefined ? undefined : this.#registry.findRevision(id);
  }

  /** Returns the revisions whose memory the new code reuses unchanged. The manifest's `drop` and `keep` don't apply to their actors. */
  #spared(stable: AgentRevision, { memoryKey, code }: BuiltCode): number[] {
    if ((memoryKey ?? templateKeyOfCode(code)) !== memoryKeyOf(stable)) return [];
    const all = this.#registry.allRevisions().filter(({ agent }) => agent === stable.agent);
    return all.flatMap((one) => (hasSameMemory(one, stable) ? one.id : []));
  }

  /** Returns a new memory key if `dropOnce` lists a new name. The key forces an upgrade, which performs the drop, even if the source is unchanged. */
  #keyForDropOnce({ code }: BuiltCode, { upgrade, durability }: AgentManifest): string | undefined {
    const { revision } = this.#before;
    const haveVariables = revision?.migrations !== undefined && code.migrations !== undefined;
    // Forces no upgrade of ephemeral actors, because it would reset their whole memory.
    if (!haveVariables || durability === "ephemeral") return undefined;
    const names = newDropOnce(revision.manifest.upgrade, upgrade);
    const text = JSON.stringify([templateKeyOfCode(code), revision.id, names]);
    return names.length > 0 ? hash("sha256", text) : undefined;
  }

  async #keepingMemory(built: BuiltCode, manifest: AgentManifest): Promise<BuiltCode | undefined> {
    const { revision, shares, isLimited } = this.#before;
    if (revision === undefined || shares.every(({ actors }) => actors === 0)) return undefined;
    for (const id of new Set([revision.id, ...this.#actorsByRevision().keys()])) {
      const earlier = this.#registry.revision(id);
      if (startsLike(built, earlier)) return { ...built, memoryKey: earlier.memoryKey };
      if (ignoresChoice(earlier, manifest)) continue;
      if (!(await hasSameSource(built, earlier, this.#registry))) continue;
      const kept = await withEarlierCode(built, manifest.limits, earlier, this.#registry);
      if (kept !== undefined && (!isLimited || startsLike(kept, earlier))) return kept;
    }
    return undefined;
  }

  /** Counts the actors that have memory and are not pinned. */
  #actorsByRevision(): Map<number, number> {
    const counts = new Map<number, number>();
    for (const { actorsByRevision, pinnedByRevision = [] } of this.#before.shares) {
      const pinned = new Map(pinnedByRevision);
      for (const [id, actors] of actorsByRevision) {
        const free = actors - (pinned.get(id) ?? 0);
        if (free > 0) counts.set(id, (counts.get(id) ?? 0) + free);
      }
    }
    return counts;
  }

  /**
   * Upgrade dry run: upgrades copies of some actors to a revision that is stored, but not deployed. Rejects if data
   * would be lost or the new code fails. Resolves with undefined if no existing actor gets the revision.
   */
  async check(next: AgentRevision): Promise<UpgradePreview | undefined> {
    this.#checkDurability(next);
    const counts = [...this.#actorsByRevision()];
    const groups = counts.map(([id, actors]) => ({ from: this.#registry.revision(id), actors }));
    const upgraded = groups.filter(({ from }) => !hasSameMemory(from, next));
    const keepsMemory = upgraded.length < groups.length;
    const isPinning = next.manifest.upgrade.existingActors === "pin";
    if (!keepsMemory && (upgraded.length === 0 || isPinning)) return undefined;
    if (!isPinning) this.#checkWays(upgraded, next);
    const needsDryRun = upgraded.length > 0 && !isPinning && !this.#before.isLimited;
    const tried = needsDryRun ? await this.#dryRun(next) : [];
    const preview = judgeDryRun(tried, next);
    return {
      ...preview,
      notes: [
        ...preview.notes,
        ...this.#linesWithoutEdit(next),
        ...this.#uncorrected(upgraded, next),
      ],
      keepsMemory,
    };
  }

  /** Warns about corrected migrations that idle actors will still run uncorrected, because later deployments were written for the old results. */
  #uncorrected(
    groups: readonly { from: AgentRevision }[],
    next: AgentRevision,
  ): UpgradePreview["notes"] {
    const ahead = groups.flatMap(({ from }) =>
      waypointsFrom(from.id, next)
        .filter((id) => !isFallback(id, next, true))
        .flatMap((id) => this.#revisionOf(id)?.migrations?.slice(from.migrations?.length) ?? []),
    );
    const names = this.#corrected.filter((name) => ahead.includes(name));
    const text = `idle actors will run the earlier code of ${names.join(", ")}, as the other actors have, because later versions build on its result or have edited its constants. If you have corrected that code, add a migration that repairs all actors`;
    return names.length > 0 ? [{ name: "migrations", text }] : [];
  }

  /** Warns about new `rename` and `drop` lines without a code change: actors are then not upgraded, so the lines have no effect. */
  #linesWithoutEdit(next: AgentRevision): UpgradePreview["notes"] {
    const { revision } = this.#before;
    if (revision === undefined || !hasSameMemory(revision, next)) return [];
    const [step] = next.lineage?.slice(revision.lineage?.length) ?? [];
    const start = "does not act on actors that run this code";
    const rename = `${start}, not even at their next upgrade. To reach them, deploy without the line, and then add it together with an edit`;
    const drop = `${start}. To delete their data, deploy without the line, and then add dropOnce`;
    const hasDrop = step?.drop.some((name) => next.manifest.upgrade.drop?.includes(name));
    return [
      ...(step?.rename.length ? [{ name: "spec.upgrade.rename", text: rename }] : []),
      ...(hasDrop ? [{ name: "spec.upgrade.drop", text: drop }] : []),
    ];
  }

  #checkDurability({ agent, manifest }: AgentRevision): void {
    const { revision, shares } = this.#before;
    const count = shares.reduce((sum, { actors }) => sum + actors, 0);
    const wasEphemeral = revision?.manifest.durability === "ephemeral";
    if (!wasEphemeral || manifest.durability === "ephemeral" || count === 0) return;
    const text = `The memory and key-value state of ${actorCount(count)} of ${agent} would be lost: no log has them.`;
    const hint = "Deploy with --reset-memory, so that these actors start empty.";
    const findings = [{ at: "spec.durability", message: "was ephemeral", hint }];
    throw new CaxtonError("MEMORY_STATE_WOULD_BE_LOST", text, { findings });
  }

  async #dryRun({ id: revision }: AgentRevision): Promise<RehearsedActor[]> {
    const partitions = this.#partitions;
    const used = this.#before.shares.filter(({ actorsByRevision }) => actorsByRevision.length > 0);
    const actorsMax = Math.ceil(DRY_RUN_ACTORS / used.length);
    const results = partitions.ids.map((partition) =>
      partitions.query({ kind: "rehearse", partition, revision, actorsMax }),
    );
    const tried = (await Promise.all(results)).flat();
    for (const { outcome } of tried) {
      if (outcome.kind === "failed" && outcome.isOfHost === true)
        throw new HostFailure(outcome.reason);
    }
    return tried;
  }

  #checkWays(
    groups: readonly { from: AgentRevision; actors: number }[],
    next: AgentRevision,
  ): void {
    const { isLimited } = this.#before;
    const stuck = groups.filter(({ from }) => {
      const way = wayBetween(from, next);
      return way === undefined || (way === "variables" && isLimited);
    });
    if (stuck.length === 0) return;
    const actors = actorCount(stuck.reduce((sum, group) => sum + group.actors, 0));
    const reasons = [...new Set(stuck.map(({ from }) => whyNoWay(from, next)))].join(", and ");
    const pin = pasteLine(next.manifest.upgrade, "existingActors: pin");
    const keep = isLimited
      ? "Finish the upgrade of the cluster first."
      : `To leave these actors on their version, ${pin}`;
    throw new CaxtonError(
      "MEMORY_STATE_WOULD_BE_LOST",
      `The memory of ${actors} of ${next.agent} would be lost: ${reasons}.`,
      {
        findings: [
          { at: "spec.upgrade", message: "does not say what becomes of these actors", hint: keep },
        ],
      },
    );
  }
}

function whyNoWay(from: AgentRevision, to: AgentRevision): string {
  if (wayBetween(from, to) !== undefined)
    return "variables are carried only from cluster version 3 on";
  if (from.exportsState === true) return "the new code has no importState";
  if (from.migrations !== undefined) return "the new code is in another language";
  const isScript = from.guestKind === "python" || from.guestKind?.startsWith("quickjs") === true;
  return `the running code has no exportState${isScript ? " and was built by an earlier release" : ""}`;
}
