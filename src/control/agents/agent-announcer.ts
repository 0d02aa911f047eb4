import { coalesce } from "../../base/coalesce.ts";
import type { AgentRevision } from "../../actors/agent/index.ts";
import type { WorkerThreads } from "../../actors/pool/index.ts";
import type { AgentRegistry } from "./agent-registry.ts";

export class AgentAnnouncer {
  private readonly registry: AgentRegistry;
  private readonly workers: Pick<WorkerThreads, "broadcast">;
  /** Keys of the current modules, as the workers know them. A thread gets them from the registry when it starts. */
  private current: ReadonlySet<string>;

  constructor(registry: AgentRegistry, workers: Pick<WorkerThreads, "broadcast">) {
    this.registry = registry;
    this.workers = workers;
    this.current = new Set(registry.currentModules().keys());
  }

  /** Reads the agents that other nodes have deployed or changed, and sends them to the workers. */
  readonly refresh = coalesce(async () => {
    if (this.registry.isShared) this.announce(await this.registry.refresh());
  });

  /**
   * Returns the blobs of all revisions. Another node retires a revision by writing its retired record and then deleting its normal one. So
   * the normal records are read first: in the other order, both reads could miss the revision.
   */
  async currentBlobs(): Promise<string[]> {
    await this.refresh();
    await this.registry.retired.refresh();
    return this.registry.blobs();
  }

  /** Sends new revisions to every worker. Called before any partition references them. */
  announce(revisions: readonly AgentRevision[]): void {
    for (const revision of revisions) this.workers.broadcast({ kind: "revision", revision });
    this.announceRecords();
  }

  /** Tells the workers which agents are ephemeral, and sends them the modules that have become current. Called when agents' records may have changed. */
  announceRecords(): void {
    this.workers.broadcast({ kind: "ephemeral", agents: this.registry.ephemeral() });
    const modules = this.registry.currentModules();
    const keys = new Set(modules.keys());
    if (keys.symmetricDifference(this.current).size === 0) return;
    for (const sha256 of keys.difference(this.current))
      this.workers.broadcast({ kind: "module", sha256, module: modules.get(sha256)! });
    this.workers.broadcast({ kind: "current-modules", keys: [...keys] });
    this.current = keys;
  }

  /** Whether every worker keeps the module with this key. */
  isCurrent(key: string): boolean {
    return this.current.has(key);
  }

  announceRemoval(): void {
    const revisions = this.registry.allRevisions().map(({ id }) => id);
    this.workers.broadcast({ kind: "retain", revisions });
  }
}
