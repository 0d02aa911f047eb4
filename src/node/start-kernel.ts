import { LOSS_ACCEPTED_RECORD, StorageHold } from "../storage/index.ts";
import {
  AgentRegistry,
  NamespaceRegistry,
  openAgentLog,
  restoreTombstones,
} from "../control/index.ts";
import type { KernelOptions } from "./kernel-options.ts";
import { TombstoneStore, nodeIdentity, withinFrames } from "../actors/log/index.ts";
import { migrateOldData } from "../legacy/index.ts";
import { createKernel, type RunningKernel } from "./node-kernel.ts";
import { finishRepartition, fitStores } from "../backup/index.ts";

/** Recovers the node's partitions. Resolves when the node accepts messages. */
export async function startKernel(options: KernelOptions): Promise<RunningKernel> {
  const hold = new StorageHold(options.storage);
  const { storage } = hold;
  const config = withinFrames(options.config, storage.log.frameBytesMax);
  await finishRepartition(storage, config.partitions.count);
  const identity = await nodeIdentity(storage, config.partitions.count);
  const tombstones = new TombstoneStore(storage);
  if (await storage.records.get(LOSS_ACCEPTED_RECORD)) {
    await fitStores(storage, identity, options.log);
    await restoreTombstones({ log: storage.log, tombstones }, identity.partitions);
  }
  const registry = new AgentRegistry(storage, options.join !== undefined);
  const namespaces = new NamespaceRegistry(storage);
  await Promise.all([registry.refresh(), registry.retired.refresh(), namespaces.refresh()]);
  // Only a single node can have data in the old format: the release that wrote it had no clusters.
  if (!config.cluster.enabled) {
    const { incarnation } = identity;
    await migrateOldData({ ...options, incarnation, revision: (id) => registry.revision(id) });
  }
  const agentLogs = await openAgentLog(options, registry, tombstones);
  const data = { registry, namespaces, identity, tombstones, hold };
  const kernel = createKernel({ ...options, storage, config }, data, agentLogs);
  try {
    await kernel.start();
  } catch (error) {
    await kernel.stop();
    throw error;
  }
  return kernel;
}
