/** Deploys agents: builds the upload, stores it, and announces it to all partitions. A node runs one deployment per agent at a time. */
import { supports } from "../../../base/cluster-version.ts";
import {
  type AgentManifest,
  type AgentRecord,
  checkTopics,
  compileNamespace,
  fullName,
  groupPartitionFindings,
  hasSameMemory,
  type KeptVersion,
  memoryKeyOf,
  neededFeatures,
  newestRevision,
  refuseExpiryOfSockets,
  soonerExpiry,
  wayBetween,
} from "../../../actors/agent/index.ts";
import { invariant } from "../../../base/assert.ts";
import { packageFindings } from "../../../base/bundling/outside-packages.ts";
import { sum } from "../../../base/collections/long-lists.ts";
import { type Finding, invalidManifest } from "../../../base/errors.ts";
import type { NodeLimits } from "../../../base/config/config-schema.ts";
import { unnamedLimits } from "../../../base/config/named-limits.ts";
import type { RehearsalReport } from "../../../gen/caxton/v1/rehearsal.ts";
import { BOTH_FEATURE } from "../../../actors/message/index.ts";
import type { AgentAnnouncer } from "../agent-announcer.ts";
import type { AgentController } from "../agent-controller.ts";
import { type AgentRegistry, conflict } from "../agent-registry.ts";
import { checkKeepMs } from "../history-retention.ts";
import type {
  DeployImpact,
  DeployRequest,
  DeployStage,
  Difference,
  OutdatedReason,
  RehearsalSample,
  UpgradePreview,
} from "../../../actors/contract/index.ts";
import type { PartitionAccess } from "../../../actors/pool/index.ts";
import type { AgentShareInfo } from "../../../actors/partition/index.ts";
import {
  type BuildOutcome,
  buildRefusal,
  type BuildRequest,
  earlierManifestOf,
  manifestOf,
  templateKeyOfCode,
  type Trial,
  trialCodeOf,
} from "../../../compile/index.ts";
import { differences } from "./differences.ts";
import type { NamespaceRegistry } from "../../namespaces/namespace-registry.ts";
import type { Rollouts } from "../rollouts/rollouts.ts";
import { requirePassed } from "./shadow-replay-gate.ts";
import { Succession } from "./succession.ts";
import { DESTROY_FEATURE, VECTORS_FEATURE } from "../../../actors/wasm/index.ts";

export interface DeployerPorts {
  readonly registry: AgentRegistry;
  readonly namespaces: Pick<NamespaceRegistry, "find" | "refresh">;
  readonly limits: NodeLimits;
  readonly partitions: PartitionAccess;
  readonly builds: { run(request: BuildRequest): Promise<BuildOutcome> };
  readonly controller: AgentController;
  readonly rollouts: Rollouts;
  readonly announcer: AgentAnnouncer;
  /** Shadow replay: runs code that is not stored yet on the logged turns of real actors. */
  readonly rehearse: (trial: Trial, sample: RehearsalSample) => Promise<RehearsalReport>;
  nowMs(): number;
  faultPoint(name: string): void;
}

export interface Deployed {
  readonly record: AgentRecord;
  readonly changed: boolean;
  readonly stages: readonly DeployStage[];
  readonly impact: DeployImpact;
  readonly upgrade?: UpgradePreview | undefined;
  readonly warnings?: readonly Finding[];
  readonly rehearsal?: RehearsalReport | undefined;
  readonly differences?: readonly Difference[] | undefined;
  /** The agent's state in each partition, after the deployment. */
  readonly shares: readonly AgentShareInfo[];
}

export class Deployer {
  private readonly ports: DeployerPorts;
  /** For each agent, the newest deployment in progress. The next deployment of the agent waits for it. */
  private readonly deploying = new Map<string, Promise<unknown>>();

  constructor(ports: DeployerPorts) {
    this.ports = ports;
  }

  async deploy(request: DeployRequest): Promise<Deployed> {
    const manifest = this.compileManifest(request);
    const agent = fullName(manifest);
    const before = this.deploying.get(agent) ?? Promise.resolve();
    const deployed = before.then(() => this.run(request, manifest));
    const ended = deployed.catch(() => undefined);
    this.deploying.set(agent, ended);
    try {
      return await deployed;
    } finally {
      if (this.deploying.get(agent) === ended) this.deploying.delete(agent);
    }
  }

  private compileManifest(request: DeployRequest): AgentManifest {
    const { limits, partitions, controller } = this.ports;
    const manifest = manifestOf(request, limits);
    const findings = groupPartitionFindings(manifest, partitions.count);
    if (findings.length > 0) throw invalidManifest(findings);
    if (supports(controller.clusterVersion, "largeContents")) return manifest;
    return earlierManifestOf(request, limits) ?? manifest;
  }

  private async checkTopics(request: DeployRequest, manifest: AgentManifest): Promise<void> {
    const { namespaces } = this.ports;
    await namespaces.refresh();
    const text = request.isDryRun === true ? request.assumedNamespace : undefined;
    const assumed = text === undefined ? undefined : compileNamespace(text);
    const find = (name: string) => (name === assumed?.name ? assumed : namespaces.find(name));
    checkTopics({ find }, manifest);
  }

  private async run(request: DeployRequest, manifest: AgentManifest): Promise<Deployed> {
    const { registry, controller } = this.ports;
    await controller.prepare();
    if (manifest.subscribe !== undefined || manifest.publish !== undefined) {
      await this.checkTopics(request, manifest);
    }
    const before = registry.find(manifest.namespace, manifest.name);
    checkKeepMs(registry, before, manifest, request.keepMsMax);
    const deployedVersion = before && registry.revision(newestRevision(before)).version;
    const outcome = await this.build(request, manifest, before, deployedVersion);
    if (outcome.kind === "unchanged")
      return controller.exclusively(() => this.finish(request, manifest, newestRevision(before!)));
    for (const [feature, key] of neededFeatures(manifest)) controller.require(before, feature, key);
    // Runs outside the controller's mutex, because it may take many seconds.
    const rehearsal = await this.rehearse(request, outcome);
    return { ...(await controller.exclusively(() => this.register(request, outcome))), rehearsal };
  }

  /** Builds a version of a deployed agent for a shadow replay. Stores nothing. */
  async trial(request: DeployRequest): Promise<Trial> {
    const { registry, announcer } = this.ports;
    const manifest = this.compileManifest(request);
    await announcer.refresh();
    const before = registry.get(manifest.namespace, manifest.name);
    const outcome = await this.build(request, manifest, before, undefined);
    invariant(outcome.kind === "built", "a build without a deployed version has changed");
    return this.trialOf(request, outcome);
  }

  private async trialOf(
    { resetMemory: resetsMemory }: DeployRequest,
    { built, manifest }: BuildOutcome & { kind: "built" },
  ): Promise<Trial> {
    const { registry, controller, partitions } = this.ports;
    const shares = resetsMemory ? [] : await controller.sharesOf(fullName(manifest));
    const record = registry.get(manifest.namespace, manifest.name);
    const current = [record.revision, newestRevision(record)].map((id) => registry.revision(id));
    const before = { revision: current[0], shares, isLimited: false };
    const added = await new Succession(registry, partitions, before).versionFor(built, manifest);
    const hasHeapUpgrades = supports(controller.clusterVersion, "upgradedMemories");
    return { code: await trialCodeOf({ ...added, hasHeapUpgrades }), current, resetsMemory };
  }

  /** Runs the shadow replay that `spec.upgrade.rehearse` asks for. Rejects if the result must stop the deployment. */
  private async rehearse(
    request: DeployRequest,
    outcome: BuildOutcome & { kind: "built" },
  ): Promise<RehearsalReport | undefined> {
    const { registry, rollouts } = this.ports;
    const { manifest } = outcome;
    const sample = manifest.upgrade.rehearse;
    if (sample === undefined) return undefined;
    const before = registry.find(manifest.namespace, manifest.name);
    if (before === undefined) return undefined;
    const trial = await this.trialOf(request, outcome);
    const { revision } = trial.code;
    const [stable, newest] = [trial.current[0]!, trial.current[1]!];
    if (revision.version === newest.version) return undefined;
    rollouts.checkDeployment(before, { ...request, version: revision.version, manifest });
    // Skips the shadow replay if memory can't be carried into the new code: the deployment is then refused, or upgrades no existing actor.
    const hasWay = hasSameMemory(stable, revision) || wayBetween(stable, revision) !== undefined;
    if (!hasWay && !request.resetMemory) return undefined;
    const report = await this.ports.rehearse(trial, sample);
    requirePassed(report, manifest);
    return report;
  }

  private async build(
    request: DeployRequest,
    manifest: AgentManifest,
    before: AgentRecord | undefined,
    deployedVersion: string | undefined,
  ): Promise<Exclude<BuildOutcome, { kind: "refused" }>> {
    const { registry, limits, builds } = this.ports;
    const { source } = request;
    const wantsBundles = registry
      .allRevisions()
      .some(
        ({ agent, sourceSha256 }) => agent === fullName(manifest) && sourceSha256 === undefined,
      );
    const running = before === undefined ? [] : [before.revision, newestRevision(before)];
    const deployed = running.map((id) => registry.revision(id));
    const outcome = await builds.run({
      source,
      manifest,
      limits,
      deployedVersion,
      wantsBundles,
      library: await this.libraryFor(before),
      keepsBundlerNames: !supports(this.ports.controller.clusterVersion, "upgradedMemories"),
      choice: {
        ...unnamedLimits(request.manifest),
        deployed,
        earlier: earlierManifestOf(request, limits),
      },
    });
    if (outcome.kind === "refused") throw buildRefusal(request, limits, outcome);
    const features = outcome.kind === "built" ? outcome.built.code.features : undefined;
    if (features?.includes(VECTORS_FEATURE) === true)
      this.ports.controller.require(before, "vectors", "An agent that searches vectors");
    if (features?.includes(DESTROY_FEATURE) === true)
      this.ports.controller.require(before, "actorEnds", "An agent that calls destroy");
    if (outcome.kind === "built") refuseExpiryOfSockets(manifest, outcome.built.code.guestKind);
    return outcome;
  }

  private async libraryFor(before: AgentRecord | undefined): Promise<BuildRequest["library"]> {
    const { registry, controller } = this.ports;
    if (!supports(controller.clusterVersion, "pythonLibraries")) return undefined;
    const stored = before && registry.revision(newestRevision(before)).library;
    return { earlier: stored && (await registry.blob(stored.sha256)) };
  }

  /** Handles a redeployment of the same version: writes it to the partitions that an interrupted attempt missed, and updates `origin`. */
  private async finish(
    { origin, isDryRun }: DeployRequest,
    manifest: AgentManifest,
    revision: number,
  ): Promise<Deployed> {
    const { registry, controller } = this.ports;
    const agent = fullName(manifest);
    let record = registry.find(manifest.namespace, manifest.name);
    if (record === undefined || newestRevision(record) !== revision) throw conflict(agent);
    if (origin === undefined || origin === record.origin || isDryRun === true)
      await controller.reconcile(agent);
    else record = await controller.save(record, { ...record, origin }, "deploy");
    const shares = await controller.sharesOf(agent);
    return { record, changed: false, stages: [], impact: impactOf([], []), shares };
  }

  private async register(
    request: DeployRequest,
    { built, stages, manifest }: BuildOutcome & { kind: "built" },
  ): Promise<Deployed> {
    const { registry, controller, rollouts } = this.ports;
    const { source } = request;
    const agent = fullName(manifest);
    const before = registry.find(manifest.namespace, manifest.name);
    // Finishes any interrupted change first. After an interrupted deletion, a new agent of that name would otherwise get the old actors.
    await controller.reconcile(agent);
    const existing = await controller.sharesOf(agent);
    const stable = before && registry.revision(before.revision);
    if (stable?.manifest.durability === "ephemeral" && manifest.durability === "durable") {
      controller.require(before, "unloggedActorsRemoved", "Making an ephemeral agent durable");
    }
    const succession = new Succession(registry, this.ports.partitions, {
      revision: stable,
      shares: request.resetMemory ? [] : existing,
      isLimited: !controller.hasGenerations(before),
    });
    const added = await succession.versionFor(built, manifest);
    const newest = before && registry.revision(newestRevision(before));
    if (added.version === newest?.version) return this.finish(request, manifest, newest.id);
    const candidate = { ...request, version: added.version, manifest };
    if (before !== undefined) rollouts.checkDeployment(before, candidate);
    if (added.keepsHandler === true && added.code.features?.includes(BOTH_FEATURE) === true) {
      controller.require(
        before,
        "requestsTo",
        "An agent whose handler gets requests before its app",
      );
    }
    const language = source.kind === "source" ? source.language : "wasm";
    const sendsOutside = supports(controller.clusterVersion, "streams") || undefined;
    // With `hasHeapUpgrades`, upgrades rely on write marks, which record what an actor has changed in its memory. A revision without the flag leaves no
    // reliable marks. So if the new revision keeps the memory of such a revision, it does not get the flag either.
    const memoryKey = added.memoryKey ?? templateKeyOfCode(added.code);
    const isUntrusted =
      newest !== undefined && newest.hasHeapUpgrades !== true && memoryKeyOf(newest) === memoryKey;
    const hasHeapUpgrades =
      (!isUntrusted && supports(controller.clusterVersion, "upgradedMemories")) || undefined;
    const revision = await registry.addVersion({ ...added, sendsOutside, hasHeapUpgrades });
    // Announces the revision before the record is written. A write that reports failure may still take effect, and partitions would then
    // reference a revision that the workers don't know.
    this.ports.announcer.announce([revision]);
    this.ports.faultPoint("deploy.after-version");
    // Rejects if the revision would lose data of existing actors. The revision is then deleted later.
    const upgrade = await succession.check(revision).catch(async (error: unknown) => {
      await registry.endDeployment(revision.id);
      throw error;
    });
    const kept: KeptVersion = {
      revision: revision.id,
      deployedAtMs: this.ports.nowMs(),
      language,
      moduleBytes: added.original.length,
    };
    const { namespace, name } = manifest;
    const deployed: AgentRecord = before
      ? rollouts.deployedOver(before, kept, candidate)
      : { namespace, name, ...kept, resetMemory: false, status: "running", reason: undefined };
    const next = { ...deployed, origin: request.origin };
    const isDry = request.isDryRun === true;
    const record = isDry ? next : await controller.retarget(before, next, "deploy");
    await registry.endDeployment(revision.id);
    const shares = await controller.sharesOf(agent);
    const impact = isDry ? impactOf([], []) : impactOf(request.resetMemory ? existing : [], shares);
    const hasActors = stable !== undefined && existing.some(({ actors }) => actors > 0);
    const { guestKind, sourceMap = "" } = built.code;
    const warnings = [
      ...(hasActors ? soonerExpiry(stable.manifest, manifest) : []),
      ...(guestKind === "quickjs" ? packageFindings(sourceMap) : []),
    ];
    const result = { record, changed: true, stages, impact, upgrade, warnings, shares };
    if (!isDry || before === undefined) return result;
    const original = await registry.blob(newest!.originalSha256);
    const old = { manifest: newest!.manifest, language: before.language, original };
    return { ...result, differences: differences(old, { ...added, language }) };
  }
}

/** `reset` is the agent's state in each partition before a memory reset, or empty if there was no reset. */
function impactOf(
  reset: readonly AgentShareInfo[],
  after: readonly AgentShareInfo[],
): DeployImpact {
  const outdated = after.flatMap((share) => share.outdated);
  const count = (reason: OutdatedReason): number =>
    sum(outdated.filter((group) => group.reason === reason).map(({ actors }) => actors));
  return {
    actorsWithOpenHandlers: count("open-handler"),
    actorsWithTimers: count("timers"),
    messagesEnded: sum(reset.map(({ openHandlers }) => openHandlers)),
  };
}
