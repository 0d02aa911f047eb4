/**
 * Reads the modules of old revisions for the workers that need them. While the storage is unreachable, the workers wait. A module that can't be read
 * is logged as an error, and stops only the actors that need it.
 */
import { ensureError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { pause, type Scheduler } from "../../base/scheduler.ts";
import type { Tasks } from "../../base/tasks.ts";
import { versionsText } from "../../base/versions-text.ts";
import { repeatUntil } from "../../storage/index.ts";
import { templateKeyOf } from "../../actors/agent/index.ts";
import type { ModuleMessage } from "../../actors/worker/index.ts";
import type { AgentAnnouncer } from "./agent-announcer.ts";
import type { AgentRegistry } from "./agent-registry.ts";

/** Delay before a module that has failed is read again. A worker has one request for all its actors, so this limits the rate of the reads. */
const RETRY_MS = 1000;

export interface ModuleSupplyPorts {
  readonly registry: AgentRegistry;
  readonly announcer: AgentAnnouncer;
  readonly scheduler: Scheduler;
  readonly log: Logger;
  isStopping(): boolean;
}

export class ModuleSupply {
  readonly #ports: ModuleSupplyPorts;
  /** Ids of the revisions whose failure was logged since the last sweep. */
  readonly #failed = new Set<number>();

  constructor(ports: ModuleSupplyPorts) {
    this.#ports = ports;
  }

  /** Starts to release the main thread's modules that no worker has requested for `idleMs`. */
  start(tasks: Tasks, idleMs: number): void {
    tasks.every("releasing unused modules", idleMs, () => {
      this.#failed.clear();
      // V8 does not count shared memory as garbage, so an idle thread would keep it.
      if (this.#ports.registry.releaseModules()) globalThis.gc?.();
    });
  }

  /** Returns the answer to a worker's `load-module`. Never rejects. */
  async forWorker(revision: number): Promise<ModuleMessage> {
    if (this.#failed.has(revision)) await pause(this.#ports.scheduler, RETRY_MS);
    return this.#load(revision);
  }

  /** Returns the modules with the source maps of these revisions, except those that every worker has, and those that can't be read. Never rejects. */
  async withSourceMaps(revisions: readonly number[]): Promise<ModuleMessage[]> {
    const { registry, announcer } = this.#ports;
    const mapped = revisions.filter((id) => registry.findRevision(id)?.sourceMapSha256);
    const loaded = await Promise.all(mapped.map((id) => this.#load(id)));
    return loaded.filter((one) => one.kind === "module" && !announcer.isCurrent(one.sha256));
  }

  async #load(id: number): Promise<ModuleMessage> {
    const ports = this.#ports;
    const { registry, announcer, log } = ports;
    const revision = registry.findRevision(id);
    if (revision !== undefined) {
      try {
        const repeat = repeatUntil(() => ports.isStopping());
        const module = await repeat(() => registry.loadModule(revision));
        this.#failed.delete(id);
        return { kind: "module", sha256: templateKeyOf(revision), module };
      } catch (err) {
        const { agent, version } = revision;
        if (registry.findRevision(id) !== undefined) {
          if (!this.#failed.has(id) && !ports.isStopping())
            log.error({ err, agent, version }, "could not load the code of a version");
          this.#failed.add(id);
          const reason = `could not load ${versionsText([version])}: ${ensureError(err).message}`;
          return { kind: "module-failed", revision: id, reason };
        }
      }
    }
    // Announces the deletion before the answer, so that the actors that can do without the revision continue without a failure.
    announcer.announceRemoval();
    return { kind: "module-failed", revision: id, reason: `revision ${id} was deleted` };
  }
}
