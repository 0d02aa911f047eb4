/**
 * Applies changes to agents. Every change first writes the agent's record, and then `reconcile` brings the log of each
 * partition in line with the record. If the node fails in between, AgentReconciler runs the same function on the nodes
 * that own the partitions.
 */
import {
  type ClusterFeature,
  requireFeature,
  SINCE,
  supports,
} from "../../base/cluster-version.ts";
import type { Logger } from "../../base/log/log.ts";
import type { KernelWatcher } from "../../actors/contract/index.ts";
import type { AgentShareInfo } from "../../actors/partition/index.ts";
import type { NodeHealth, PartitionAccess } from "../../actors/pool/index.ts";
import type { AgentAnnouncer } from "./agent-announcer.ts";
import { type AgentRecord, fullName } from "../../actors/agent/index.ts";
import { type AgentRegistry, conflict } from "./agent-registry.ts";
import { reconcile } from "./reconcile.ts";
import { rolloutEvent } from "./record-changes.ts";
import { Mutex } from "../../base/mutex.ts";

export interface AgentControllerPorts {
  readonly registry: AgentRegistry;
  readonly partitions: PartitionAccess;
  readonly health: NodeHealth;
  readonly announcer: AgentAnnouncer;
  readonly watcher: KernelWatcher | undefined;
  readonly log: Logger;
  clusterVersion(): number;
  nowMs(): number;
  faultPoint(name: string): void;
}

export class AgentController {
  readonly #ports: AgentControllerPorts;
  readonly #mutex = new Mutex();

  constructor(ports: AgentControllerPorts) {
    this.#ports = ports;
  }

  get clusterVersion(): number {
    return this.#ports.clusterVersion();
  }

  /** Runs agent changes one at a time. Rejects a change if the node can't make it durable. */
  exclusively<T>(change: () => Promise<T>): Promise<T> {
    return this.#mutex.run(async () => {
      await this.prepare();
      return change();
    });
  }

  /** Rejects if the node can't make a change durable. Otherwise reads the latest changes by other nodes. */
  async prepare(): Promise<void> {
    const refusal = this.#ports.health.changeRefusal();
    if (refusal !== undefined) throw refusal;
    await this.#ports.announcer.refresh();
  }

  /**
   * Replaces the record `before`, and resolves with the new one when all partitions have applied it. Rejects with
   * AGENT_CONFLICT if the agent has changed since the caller read `before`. `change` names the fault point.
   */
  async save(
    before: AgentRecord | undefined,
    record: AgentRecord,
    change: string,
  ): Promise<AgentRecord> {
    const { registry, announcer } = this.#ports;
    // The compare-and-set in `put` is not enough, because it compares with the registry's cached record. If a refresh has cached another node's change since
    // the caller read `before`, `put` would succeed and overwrite that change.
    if (registry.find(record.namespace, record.name) !== before) throw conflict(fullName(record));
    await registry.put(record);
    this.#ports.faultPoint(`${change}.after-record`);
    this.#report(before, record);
    announcer.announceRecords();
    await this.reconcile(fullName(record));
    return record;
  }

  #report(before: AgentRecord | undefined, record: AgentRecord): void {
    const { log, watcher } = this.#ports;
    const event = rolloutEvent(before, record);
    if (event === undefined) return;
    const { version, step, steps, reason } = record.rollout ?? before!.rollout!;
    const { percent } = steps[step]!;
    const facts = { agent: fullName(record), version, step: step + 1, percent, reason };
    if (event === "rolled-back") log.warn(facts, "rolled back a rollout");
    else log.info(facts, `${event} a rollout`);
    watcher?.rolloutChanged(event);
  }

  /** Like `save`, but for changes that affect which revisions the actors run. Also raises the record's `generation`, by which partitions order them. */
  retarget(
    before: AgentRecord | undefined,
    record: AgentRecord,
    change: string,
  ): Promise<AgentRecord> {
    if (!this.hasGenerations(before)) return this.save(before, record, change);
    // Uses the clock, so that a new agent's generation exceeds that of a deleted agent with the same name. The storage's own version number
    // of the record would not do, because it restarts after a restore.
    const generation = Math.max((before?.generation ?? 0) + 1, Math.floor(this.#ports.nowMs()));
    return this.save(before, { ...record, generation }, change);
  }

  /** Whether all nodes understand a record's `generation`, and so can run two versions of an agent side by side. */
  hasGenerations(record: AgentRecord | undefined): boolean {
    return supports(this.#versionFor(record), "rollouts");
  }

  /** Throws CLUSTER_VERSION_TOO_OLD if the agent can't use the feature yet. `subject` begins the text of the error. */
  require(record: AgentRecord | undefined, feature: ClusterFeature, subject: string): void {
    requireFeature(this.#versionFor(record), feature, subject);
  }

  /** Returns the cluster version. This node's value may be outdated, but a record with a `generation` proves that it is at least SINCE.rollouts. */
  #versionFor(record: AgentRecord | undefined): number {
    return Math.max(this.clusterVersion, record?.generation === undefined ? 0 : SINCE.rollouts);
  }

  async remove(record: AgentRecord): Promise<void> {
    await this.#ports.registry.remove(record.namespace, record.name);
    await this.reconcile(fullName(record));
    this.#ports.announcer.announceRecords();
  }

  /** Resolves when all partitions match the agent's record, or have deleted the agent if there is no record. */
  async reconcile(agent: string): Promise<void> {
    const { registry, partitions } = this.#ports;
    await Promise.all(partitions.ids.map((id) => reconcile(registry, id, partitions, agent)));
  }

  /** Returns the agent's state in each partition. `isBrief` omits the counts that need a scan of all actors. */
  async sharesOf(agent: string, isBrief = false): Promise<AgentShareInfo[]> {
    const { partitions } = this.#ports;
    const found = partitions.ids.map((partition) =>
      partitions.query({ kind: "agents", partition, isBrief, only: agent }),
    );
    return (await Promise.all(found)).flat().filter(({ name }) => name === agent);
  }

  /**
   * Deletes revisions and modules that neither an agent nor a recovery needs any more. The newest checkpoints still
   * need the version that a deployment has just replaced, so only a later call deletes that version.
   */
  removeUnused(): Promise<void> {
    return this.exclusively(async () => {
      const { registry, partitions, announcer } = this.#ports;
      const settled = await registry.settledRevisions();
      await announcer.refresh();
      const referenced = await partitions.queryAll("revisions");
      if (await registry.removeUnused(settled, referenced.flat())) announcer.announceRemoval();
    });
  }
}
