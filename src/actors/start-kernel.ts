/** Starts the kernel of a node, again if another node interferes with the recovery of its partitions. */
import { StorageHold } from "../storage/index.ts";
import { openAgentLog } from "./admin/agent-log.ts";
import { AgentRegistry } from "./deploy/agent-registry.ts";
import type { KernelOptions } from "./kernel-options.ts";
import { withinFrames } from "./log/frame-limits.ts";
import { nodeIdentity } from "./log/node-identity.ts";
import { RestartRecovery } from "./log/restart-recovery.ts";
import { migrateOldData } from "./migration/migrate.ts";
import { LocalKernel, type RunningKernel } from "./node-kernel.ts";

/**
 * Maximum number of attempts to take over all partitions. An attempt fails if another node wrote to a partition
 * meanwhile. The next attempt fences that node.
 */
const TAKE_OVER_TRIES_MAX = 10;

/** Recovers the node's partitions. Resolves when the node accepts messages. */
export async function startKernel(options: KernelOptions): Promise<RunningKernel> {
  const hold = new StorageHold(options.storage);
  const { storage } = hold;
  const config = withinFrames(options.config, storage.log.frameBytesMax);
  const identity = await nodeIdentity(storage, config.partitions.count);
  const registry = new AgentRegistry(storage);
  await registry.refresh();
  // The release that wrote such data had no clusters.
  if (!config.cluster.enabled) {
    const { incarnation } = identity;
    await migrateOldData({ ...options, incarnation, revision: (id) => registry.revision(id) });
  }
  const agentLogs = await openAgentLog(options, registry);
  for (let tries = 1; ; tries++) {
    const own = { ...options, storage, config };
    const kernel = new LocalKernel(own, registry, identity, agentLogs, hold);
    try {
      await kernel.start();
      return kernel;
    } catch (error) {
      if (!(error instanceof RestartRecovery) || tries === TAKE_OVER_TRIES_MAX) throw error;
      options.log.warn({ err: error }, "restarting recovery");
      await kernel.abandon();
    }
  }
}
