/**
 * Reconciles this node's partitions with the agents' records, which finishes changes that a crash has interrupted. Also deletes replaced
 * versions, once checkpoints have made them unnecessary for recovery.
 */
import type { Tasks } from "../../base/tasks.ts";
import type { AgentAnnouncer } from "./agent-announcer.ts";
import type { AgentController } from "./agent-controller.ts";
import type { AgentRegistry } from "./agent-registry.ts";
import { reconcile } from "./reconcile.ts";
import type { PartitionCalls, WorkerPool } from "../../actors/pool/index.ts";

const TASK = "reading the agents";
const CHECK_MS = 3000;
const FORGET_MS = 60_000;

export interface AgentReconcilerPorts {
  readonly registry: AgentRegistry;
  readonly announcer: AgentAnnouncer;
  readonly controller: Pick<AgentController, "removeUnused">;
  readonly pool: Pick<WorkerPool, "watch" | "open">;
  readonly own: PartitionCalls;
  readonly checkpointMs: number;
  readonly tasks: Tasks;
}

export class AgentReconciler {
  readonly #ports: AgentReconcilerPorts;
  /** For each open partition, the registry's `fingerprint` at the last reconciliation. */
  readonly #compared = new Map<number, string>();

  constructor(ports: AgentReconcilerPorts) {
    this.#ports = ports;
  }

  start(): void {
    const { registry, announcer, controller, pool, tasks, checkpointMs } = this.#ports;
    tasks.every(TASK, Math.min(CHECK_MS, checkpointMs), () => this.check());
    const removeUnused = async (): Promise<void> => {
      if (registry.hasReplaced) await controller.removeUnused();
    };
    tasks.every("deleting replaced versions", checkpointMs, removeUnused, {
      singleton: true,
    });
    tasks.every("forgetting deleted versions", Math.min(FORGET_MS, checkpointMs), async () => {
      if (registry.isShared && (await registry.forgetDeleted())) announcer.announceRemoval();
    });
    pool.watch((open) => {
      for (const partition of this.#compared.keys()) {
        if (!open.has(partition)) this.#compared.delete(partition);
      }
      if (open.size > this.#compared.size) void tasks.attempt(TASK, () => this.check());
    });
  }

  /** Reconciles the outdated partitions in the background, so that a partition that can't write does not delay the others. */
  async check(): Promise<void> {
    const { registry, announcer, pool, own, tasks } = this.#ports;
    await announcer.refresh();
    const { fingerprint } = registry;
    for (const partition of pool.open) {
      if (this.#compared.get(partition) === fingerprint) continue;
      this.#compared.set(partition, fingerprint);
      const compare = (): Promise<void> =>
        reconcile(registry, partition, own).catch((error: unknown) => {
          this.#compared.delete(partition);
          throw error;
        });
      void tasks.attempt(`updating the agents of partition ${partition}`, compare);
    }
  }
}
