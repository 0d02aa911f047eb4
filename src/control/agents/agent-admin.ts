import type { Logger } from "../../base/log/log.ts";
import type { AgentAnnouncer } from "./agent-announcer.ts";
import type { AgentController } from "./agent-controller.ts";
import {
  type AgentManifest,
  type AgentRecord,
  type AgentRevision,
  type AgentTopics,
  fullName,
  isRolling,
  newestRevision,
  receiverWarnings,
  routeWarnings,
} from "../../actors/agent/index.ts";
import type { AgentRegistry } from "./agent-registry.ts";
import type { Deployer } from "./deploy/deployer.ts";
import type { Rollouts } from "./rollouts/rollouts.ts";
import type {
  Activity,
  AgentInfo,
  AgentOperations,
  DeployRequest,
  DeployResult,
  ErasureTimes,
  ObservedAgent,
  OutdatedActors,
} from "../../actors/contract/index.ts";
import type { Erasure } from "../erasure/erasure.ts";
import type { PartitionAccess } from "../../actors/pool/index.ts";
import { type AgentShareInfo, OUTDATED_EXAMPLES_MAX } from "../../actors/partition/index.ts";
import { splitAgent } from "../../actors/message/index.ts";
import { readActivity } from "./activity.ts";
import { observedAgent } from "./observed-agent.ts";

export interface AgentAdminPorts {
  readonly registry: AgentRegistry;
  readonly deployer: Deployer;
  readonly controller: AgentController;
  readonly rollouts: Rollouts;
  readonly partitions: PartitionAccess;
  readonly announcer: AgentAnnouncer;
  readonly log: Logger;
  readonly erasure: Erasure;
}

export class AgentAdmin implements AgentOperations {
  private readonly registry: AgentRegistry;
  private readonly deployer: Deployer;
  private readonly controller: AgentController;
  private readonly rollouts: Rollouts;
  private readonly partitions: PartitionAccess;
  private readonly log: Logger;
  private readonly announcer: AgentAnnouncer;
  private readonly erasure: Erasure;

  constructor(ports: AgentAdminPorts) {
    const { registry, deployer, controller, rollouts, partitions, announcer, log } = ports;
    this.registry = registry;
    this.deployer = deployer;
    this.controller = controller;
    this.rollouts = rollouts;
    this.partitions = partitions;
    this.log = log;
    this.announcer = announcer;
    this.erasure = ports.erasure;
  }

  /** Deletes unused revisions and modules after a deployment or deletion. agent-reconciler.ts retries on failure. */
  async removeUnused(): Promise<void> {
    await this.controller.removeUnused().catch((error: unknown) => {
      this.log.debug({ err: error }, "kept unused versions of agents until the next deployment");
    });
  }

  async deploy(request: DeployRequest): Promise<DeployResult> {
    const { record, shares, warnings = [], ...deployed } = await this.deployer.deploy(request);
    if (deployed.changed) void this.removeUnused();
    const { actorsWithOpenHandlers, actorsWithTimers } = deployed.impact;
    if (actorsWithOpenHandlers + actorsWithTimers > 0) {
      const counts = { agent: fullName(record), actorsWithOpenHandlers, actorsWithTimers };
      this.log.info(counts, "kept actors on the previous version until handlers and timers end");
    }
    const revision = this.registry.revision(newestRevision(record));
    return {
      agent: describe(record, revision, shares),
      warnings: [
        ...routeWarnings(revision.manifest, revision.features ?? []),
        ...receiverWarnings(revision),
        ...warnings,
      ],
      rollout: isRolling(record) ? await this.rollouts.describe(record) : undefined,
      ...deployed,
    };
  }

  async list(namespace: string | undefined): Promise<AgentInfo[]> {
    await this.announcer.refresh();
    const shares = (await this.partitions.queryAll("agents")).flat();
    const records = this.registry
      .all()
      .filter((record) => namespace === undefined || record.namespace === namespace)
      .sort((a, b) => (fullName(a) < fullName(b) ? -1 : 1));
    return records.map((record) =>
      describe(record, this.registry.revision(record.revision), shares),
    );
  }

  activity(): Promise<Activity> {
    return readActivity(this.registry, this.partitions);
  }

  async get(namespace: string, name: string): Promise<AgentInfo> {
    await this.announcer.refresh();
    return this.agentInfo(this.registry.get(namespace, name));
  }

  async observed(namespace?: string, name?: string): Promise<ObservedAgent[]> {
    await this.announcer.refresh();
    const shares = (await this.partitions.queryAll("agents")).flat();
    if (namespace !== undefined && name !== undefined) this.registry.get(namespace, name);
    const byAgent = Map.groupBy(shares, (share) => share.name);
    return this.registry
      .all()
      .filter((each) => (namespace ?? each.namespace) === each.namespace)
      .filter((each) => (name ?? each.name) === each.name)
      .sort((a, b) => (fullName(a) < fullName(b) ? -1 : 1))
      .map((each) =>
        observedAgent(this.registry.revision(each.revision), byAgent.get(fullName(each)) ?? []),
      );
  }

  private async agentInfo(record: AgentRecord): Promise<AgentInfo> {
    // Reads the revision before the `await`, because the revision may be deleted during the `await`.
    const revision = this.registry.revision(record.revision);
    return describe(record, revision, await this.controller.sharesOf(fullName(record)));
  }

  async delete(namespace: string, name: string, erases = false): Promise<ErasureTimes> {
    const { registry, controller, erasure } = this;
    const agent = fullName({ namespace, name });
    const times = await controller.exclusively(async () => {
      const isGone = registry.find(namespace, name) === undefined;
      // The agent is already deleted, but has left data because its erasure was interrupted or never requested. Erases that data now.
      if (isGone && erases && (await erasure.hasRemainsOfAgent(agent)))
        return erasure.deleteAgent(agent, true, () => controller.reconcile(agent));
      const record = registry.get(namespace, name);
      return erasure.deleteAgent(agent, erases, () => controller.remove(record));
    });
    void this.removeUnused();
    return times;
  }

  suspend(
    namespace: string,
    name: string,
    reason: string,
    isSuspendedByNode = false,
  ): Promise<AgentInfo> {
    return this.changeStatus(namespace, name, "suspended", reason, isSuspendedByNode);
  }

  resume(namespace: string, name: string): Promise<AgentInfo> {
    return this.changeStatus(namespace, name, "running", undefined);
  }

  private changeStatus(
    namespace: string,
    name: string,
    status: AgentRecord["status"],
    reason: string | undefined,
    isSuspendedByNode = false,
  ): Promise<AgentInfo> {
    return this.controller.exclusively(async () => {
      const before = this.registry.get(namespace, name);
      const record = { ...before, status, reason, isSuspendedByNode };
      return this.agentInfo(await this.controller.save(before, record, "status"));
    });
  }

  manifests(): AgentManifest[] {
    return this.registry.all().map(({ revision }) => this.registry.revision(revision).manifest);
  }

  manifestOf(agent: string): AgentManifest | undefined {
    const record = this.registry.named(agent);
    return record && this.registry.revision(record.revision).manifest;
  }

  generationOf(agent: string): number {
    return this.registry.named(agent)?.generation ?? 0;
  }

  hasFeature(agent: string, feature: string): boolean {
    const record = this.registry.named(agent);
    if (record === undefined) return false;
    const revisions = [record.revision, newestRevision(record)];
    return revisions.every((id) => this.registry.revision(id).features?.includes(feature) === true);
  }

  topics(): AgentTopics[] {
    return this.manifests().flatMap((manifest) => {
      const { subscribe = [], publish = [] } = manifest;
      if (subscribe.length + publish.length === 0) return [];
      return [{ agent: fullName(manifest), subscribe, publish }];
    });
  }

  async escalate(agent: string, reason: string): Promise<void> {
    this.log.error({ agent, reason }, "suspended an agent that crashes the server");
    const { namespace, name } = splitAgent(agent);
    if (this.registry.find(namespace, name)?.status !== "running") return;
    await this.suspend(namespace, name, reason, true).catch((error: unknown) => {
      this.log.error({ err: error, agent }, "could not suspend the agent in every partition");
    });
  }
}

function describe(
  record: AgentRecord,
  { version, manifest }: AgentRevision,
  shares: readonly AgentShareInfo[],
): AgentInfo {
  const own = shares.filter((share) => share.name === fullName(record));
  const sum = (value: (share: AgentShareInfo) => number): number =>
    own.reduce((total, share) => total + value(share), 0);
  const { namespace, name, status, reason, deployedAtMs, language, moduleBytes } = record;
  return {
    namespace,
    name,
    version,
    canaryVersion: isRolling(record) ? record.rollout.version : "",
    status,
    ...(reason === undefined ? {} : { reason }),
    deployedAtMs,
    origin: record.origin ?? "",
    language,
    moduleBytes,
    manifest,
    actors: sum((share) => share.actors),
    messagesHandled: sum((share) => share.messagesHandled),
    messagesFailed: sum((share) => share.messagesFailed),
    outdatedActors: outdatedActors(own),
    memoryBytes: sum((share) => share.memoryBytes),
  };
}

export function outdatedActors(shares: readonly AgentShareInfo[]): OutdatedActors[] {
  const groups = new Map<string, OutdatedActors>();
  for (const { version, reason, actors, examples } of shares.flatMap((s) => s.outdated)) {
    const key = `${version} ${reason}`;
    const group = groups.get(key);
    groups.set(key, {
      version,
      reason,
      actors: actors + (group?.actors ?? 0),
      examples: [...(group?.examples ?? []), ...examples].slice(0, OUTDATED_EXAMPLES_MAX),
    });
  }
  return [...groups.values()].sort((a, b) => b.actors - a.actors);
}
