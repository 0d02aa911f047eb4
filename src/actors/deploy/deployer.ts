/**
 * Deploys agents: builds the uploaded code, registers it, and announces it to all partitions. Builds run in other
 * processes, one at a time per agent. Registrations run one at a time per node.
 */
import { CaxtonError } from "../../base/errors.ts";
import type { NodeLimits } from "../../base/config/config-schema.ts";
import { formatAddress } from "../message/address.ts";
import type { AgentAnnouncer } from "./agent-announcer.ts";
import { reconcile } from "./reconcile.ts";
import { type AgentRecord, type AgentRegistry, conflict } from "./agent-registry.ts";
import type {
  DeployRequest,
  DeployStage,
  OutdatedReason,
  DeployImpact,
} from "../contract/kernel.ts";
import { groupPartitionFindings } from "../agent/group-partitions.ts";
import { SCRIPT_CALL_DEPTH_MAX, compileManifest } from "../agent/manifest.ts";
import type { AgentManifest } from "../agent/manifest.ts";
import type { NodeHealth } from "../pool/health/node-health.ts";
import type { PartitionAccess } from "../pool/calls/partition-access.ts";
import type { AgentShareInfo } from "../partition/queries.ts";
import type { BuildOutcome, BuildRequest } from "./pipeline/build.ts";
import type { DeployedCode } from "./pipeline/pipeline.ts";

export interface DeployerPorts {
  readonly registry: AgentRegistry;
  readonly limits: NodeLimits;
  readonly partitions: PartitionAccess;
  readonly builds: { run(request: BuildRequest): Promise<BuildOutcome> };
  readonly health: NodeHealth;
  readonly announcer: AgentAnnouncer;
  nowMs(): number;
  faultPoint(name: string): void;
}

export interface Deployed {
  readonly record: AgentRecord;
  readonly changed: boolean;
  readonly stages: readonly DeployStage[];
  readonly impact: DeployImpact;
}

export class Deployer {
  private readonly ports: DeployerPorts;
  private queue: Promise<unknown> = Promise.resolve();
  /** For each agent, the newest deployment in progress. The next deployment of the agent waits for it. */
  private readonly deploying = new Map<string, Promise<unknown>>();

  constructor(ports: DeployerPorts) {
    this.ports = ports;
  }

  async deploy(request: DeployRequest): Promise<Deployed> {
    const manifest = this.compileManifest(request);
    const agent = `${manifest.namespace}/${manifest.name}`;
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

  /** Runs changes of agents one at a time. Rejects a change if the node can't make it durable. */
  alone<T>(change: () => Promise<T>): Promise<T> {
    const result = this.queue.then(async () => {
      this.checkWritable();
      // The change builds on the changes of other nodes.
      await this.ports.announcer.refresh();
      return change();
    });
    this.queue = result.catch(() => undefined);
    return result;
  }

  /**
   * Deletes revisions and modules that neither an agent nor a recovery needs any more. The newest checkpoints still
   * need the version that a deployment has just replaced, so only a later call deletes that version.
   */
  removeUnused(): Promise<void> {
    return this.alone(async () => {
      const { registry, partitions, announcer } = this.ports;
      const settled = await registry.settledRevisions();
      await announcer.refresh();
      const referenced = await partitions.queryAll<number[]>("revisions");
      if (await registry.removeUnused(settled, referenced.flat())) announcer.announceRemoval();
    });
  }

  private checkWritable(): void {
    const refusal = this.ports.health.changeRefusal();
    if (refusal !== undefined) throw refusal;
  }

  private compileManifest({ manifest: text, source }: DeployRequest): AgentManifest {
    const { limits, partitions } = this.ports;
    const isScript = source.kind === "source" && source.language !== "assemblyscript";
    const callDepthMax = isScript ? SCRIPT_CALL_DEPTH_MAX : undefined;
    const manifest = compileManifest(text, limits, callDepthMax);
    const findings = groupPartitionFindings(manifest, (key) => {
      const { namespace, name } = manifest;
      return partitions.of(formatAddress({ namespace, agent: name, key }));
    });
    if (findings.length > 0) throw new CaxtonError("INVALID_MANIFEST", undefined, { findings });
    return manifest;
  }

  private async run(request: DeployRequest, manifest: AgentManifest): Promise<Deployed> {
    const { registry, limits, builds } = this.ports;
    const { source } = request;
    this.checkWritable();
    await this.ports.announcer.refresh();
    const before = registry.find(manifest.namespace, manifest.name);
    const deployedVersion = before && registry.revision(before.revision).version;
    const outcome = await builds.run({ source, manifest, limits, deployedVersion });
    switch (outcome.kind) {
      case "refused":
        throw new CaxtonError(outcome.code, undefined, { findings: outcome.findings });
      case "unchanged":
        return this.alone(() => this.finish(manifest, before!.revision));
      case "built":
        return this.alone(() => this.register(request, manifest, outcome));
    }
  }

  /**
   * Answers the repeat of a deployment. The first attempt may have ended after it wrote the agent's record. So this
   * writes the deployment to the partitions that lack it.
   */
  private async finish({ namespace, name }: AgentManifest, revision: number): Promise<Deployed> {
    const record = this.ports.registry.find(namespace, name);
    if (record?.revision !== revision) throw conflict(`${namespace}/${name}`);
    await this.reconcileAll(`${namespace}/${name}`);
    return { record, changed: false, stages: [], impact: NO_IMPACT };
  }

  private async register(
    request: DeployRequest,
    manifest: AgentManifest,
    { version, original, code, stages }: BuildOutcome & { kind: "built" },
  ): Promise<Deployed> {
    const { registry, partitions } = this.ports;
    const { source } = request;
    const before = registry.find(manifest.namespace, manifest.name);
    await this.checkMemory(manifest, code, before, request.resetMemory);
    // Partitions may still have the actors of a deleted agent. A new agent with its name must not get them.
    if (before === undefined) await this.reconcileAll(`${manifest.namespace}/${manifest.name}`);
    const language = source.kind === "source" ? source.language : "wasm";
    const revision = await registry.addVersion({ version, manifest, original, code });
    // Announces the revision first, because the write of the record may fail and still take effect.
    this.ports.announcer.announce([revision]);
    this.ports.faultPoint("deploy.after-version");
    const record: AgentRecord = {
      namespace: manifest.namespace,
      name: manifest.name,
      revision: revision.id,
      resetMemory: request.resetMemory,
      ...(before === undefined || before.isSuspendedByNode === true
        ? { status: "running", reason: undefined }
        : { status: before.status, reason: before.reason }),
      deployedAtMs: this.ports.nowMs(),
      language,
      moduleBytes: original.length,
    };
    await registry.put(record);
    this.ports.faultPoint("deploy.after-record");
    this.ports.announcer.announceEphemeral();
    const open = request.resetMemory ? await this.sharesOf(revision.agent) : [];
    await partitions.controlAll({
      kind: "deploy",
      agent: revision.agent,
      revision: revision.id,
      resetMemory: request.resetMemory,
      atMs: record.deployedAtMs,
    });
    if (before?.isSuspendedByNode === true) {
      await partitions.controlAll({ kind: "resume", agent: revision.agent });
    }
    await registry.endDeployment(revision.id);
    const shares = await this.sharesOf(revision.agent);
    const outdated = shares.flatMap((share) => share.outdated);
    const count = (reason: OutdatedReason): number =>
      sum(outdated.filter((group) => group.reason === reason).map(({ actors }) => actors));
    const impact = {
      actorsWithOpenHandlers: count("open-handler"),
      actorsWithTimers: count("timers"),
      messagesEnded: sum(open.map(({ openHandlers }) => openHandlers)),
    };
    return { record, changed: true, stages, impact };
  }

  /** Refuses code that can't take over the memory of existing actors, so that no memory is lost by accident. */
  private async checkMemory(
    manifest: AgentManifest,
    code: DeployedCode,
    before: AgentRecord | undefined,
    resetMemory: boolean,
  ): Promise<void> {
    if (before === undefined || resetMemory) return;
    const { registry } = this.ports;
    const agent = `${manifest.namespace}/${manifest.name}`;
    const missing = new Set<string>();
    let count = 0;
    const shares = await this.sharesOf(agent);
    for (const [revision, actors] of shares.flatMap((share) => share.actorsByRevision)) {
      const isExported = registry.exportsState(revision);
      if ((code.importsState && isExported) || registry.startsFrom(revision, code)) continue;
      count += actors;
      if (!isExported) missing.add("the running code has no exportState");
    }
    if (count === 0) return;
    if (!code.importsState) missing.add("the new code has no importState");
    const actors = count === 1 ? "1 actor" : `${String(count)} actors`;
    throw new CaxtonError(
      "MEMORY_STATE_WOULD_BE_LOST",
      `The memory of ${actors} of ${agent} would be lost: ${[...missing].join(", and ")}.`,
    );
  }

  private async reconcileAll(agent: string): Promise<void> {
    const { registry, partitions } = this.ports;
    await Promise.all(
      partitions.ids.map((partition) => reconcile(registry, partition, partitions, agent)),
    );
  }

  private async sharesOf(agent: string): Promise<AgentShareInfo[]> {
    const shares = (await this.ports.partitions.queryAll<AgentShareInfo[]>("agents")).flat();
    return shares.filter((share) => share.name === agent);
  }
}

const NO_IMPACT: DeployImpact = {
  actorsWithOpenHandlers: 0,
  actorsWithTimers: 0,
  messagesEnded: 0,
};

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
