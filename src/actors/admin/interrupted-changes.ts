/**
 * Finishes changes of agents that other nodes of the cluster have begun. A node writes the agent's record first, and then the
 * log of every partition. If it fails in between, the partitions would run different versions until they are opened again.
 */
import { ensureError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { PeriodicCheck } from "../../base/periodic-check.ts";
import type { AgentAnnouncer } from "../deploy/agent-announcer.ts";
import type { AgentRegistry } from "../deploy/agent-registry.ts";
import type { PartitionCalls } from "../pool/cluster-port.ts";
import type { OpenPartitions } from "../pool/open-partitions.ts";
import type { AgentAdmin } from "./agent-admin.ts";

const CHECK_MS = 3000;

export interface InterruptedChangesPorts {
  readonly registry: AgentRegistry;
  readonly announcer: AgentAnnouncer;
  readonly agents: AgentAdmin;
  readonly open: OpenPartitions;
  readonly own: PartitionCalls;
  readonly log: Logger;
}

export class InterruptedChanges extends PeriodicCheck {
  readonly #ports: InterruptedChangesPorts;
  /** The registry's mark when the partitions were last compared. A comparison is slow, because it counts all actors. */
  #compared = "";
  #isChecking = false;

  constructor(ports: InterruptedChangesPorts) {
    super(CHECK_MS);
    this.#ports = ports;
  }

  async check(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    const { registry, announcer, agents, open, own, log } = this.#ports;
    try {
      await announcer.refresh();
      const { changeMark } = registry;
      if (changeMark !== this.#compared) await agents.reconcile(open.all, own);
      this.#compared = changeMark;
    } catch (error) {
      log.debug({ err: ensureError(error) }, "delayed the check for changed agents");
    } finally {
      this.#isChecking = false;
    }
  }
}
