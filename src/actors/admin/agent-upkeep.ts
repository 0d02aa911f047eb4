/**
 * Keeps the partitions of this node in line with the records of the agents, and deletes replaced versions.
 *
 * A change is written to the agent's record first, and then to the log of every partition. If a node or a worker fails in
 * between, this class finishes the change. A replaced version can only be deleted later, because recovery needs it until the
 * partitions have written checkpoints.
 */
import { ensureError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { PeriodicCheck } from "../../base/periodic-check.ts";
import type { AgentAnnouncer } from "../deploy/agent-announcer.ts";
import type { AgentRegistry } from "../deploy/agent-registry.ts";
import { reconcile } from "../deploy/reconcile.ts";
import type { PartitionCalls } from "../pool/cluster-port.ts";
import type { WorkerPool } from "../pool/worker-pool.ts";
import type { AgentAdmin } from "./agent-admin.ts";

const CHECK_MS = 3000;

export interface AgentUpkeepPorts {
  readonly registry: AgentRegistry;
  readonly announcer: AgentAnnouncer;
  readonly agents: AgentAdmin;
  readonly pool: Pick<WorkerPool, "watch" | "open" | "isReady">;
  readonly own: PartitionCalls;
  /** Time between two checkpoints of a partition. */
  readonly checkpointMs: number;
  readonly log: Logger;
}

export class AgentUpkeep extends PeriodicCheck {
  readonly #ports: AgentUpkeepPorts;
  /** For each open partition, the registry's mark when the two were last compared. */
  readonly #compared = new Map<number, string>();
  #checks = 0;
  #unwatch = (): void => undefined;

  constructor(ports: AgentUpkeepPorts) {
    super(Math.min(CHECK_MS, ports.checkpointMs));
    this.#ports = ports;
  }

  override start(): void {
    super.start();
    this.#unwatch = this.#ports.pool.watch((open) => {
      for (const partition of this.#compared.keys()) {
        if (!open.has(partition)) this.#compared.delete(partition);
      }
      if (open.size > this.#compared.size) void this.#reconcile();
    });
  }

  override stop(): void {
    super.stop();
    this.#unwatch();
  }

  async check(): Promise<void> {
    const { registry, agents, pool, checkpointMs } = this.#ports;
    const isDue = ++this.#checks % Math.ceil(checkpointMs / CHECK_MS) === 0;
    await this.#reconcile();
    // One node is enough for this.
    if (isDue && pool.isReady(0) && registry.hasReplaced) await agents.removeUnused();
  }

  async #reconcile(): Promise<void> {
    const { registry, announcer, pool, own, log } = this.#ports;
    const compare = async (partition: number, mark: string): Promise<void> => {
      if (this.#compared.get(partition) === mark) return;
      this.#compared.set(partition, mark);
      await reconcile(registry, partition, own).catch((error: unknown) => {
        this.#compared.delete(partition);
        throw error;
      });
    };
    try {
      await announcer.refresh();
      const { changeMark } = registry;
      await Promise.all(pool.open.map((partition) => compare(partition, changeMark)));
    } catch (error) {
      log.debug({ err: ensureError(error) }, "delayed the check for changed agents");
    }
  }
}
