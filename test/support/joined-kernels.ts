/** Kernels with one partition on the same storage. The test plays their cluster. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { onTestFinished } from "vitest";
import type { Cluster, PartitionHost } from "../../src/actors/pool/cluster-port.ts";
import type { RunningKernel } from "../../src/node/node-kernel.ts";
import { startKernel } from "../../src/node/start-kernel.ts";
import { loadConfig } from "../../src/base/config/config.ts";
import { openEmbeddedStorage, type Storage } from "../../src/storage/index.ts";

export interface JoinedKernel {
  readonly kernel: RunningKernel;
  readonly host: PartitionHost;
  readonly storage: Storage;
}

/** Starts a kernel. `clusterOf` returns the parts of the cluster that matter to the test. */
type Start = (clusterOf?: (host: PartitionHost) => Partial<Cluster>) => Promise<JoinedKernel>;

/** Opens a storage. The storage and its kernels end with the test. */
export async function storageForKernels(): Promise<Start> {
  const directory = mkdtempSync(join(tmpdir(), "caxton-joined-"));
  const sets = [`storage.directory=${directory}`, "workers.count=1", "partitions.count=1"];
  const config = loadConfig({ sets });
  const storage = await openEmbeddedStorage(config.storage);
  const kernels: RunningKernel[] = [];
  onTestFinished(async () => {
    for (const kernel of kernels) await kernel.stop();
    await storage.close();
    rmSync(directory, { recursive: true, force: true });
  });
  return async (clusterOf) => {
    let host!: PartitionHost;
    const kernel = await startKernel({
      storage,
      config,
      log: pino({ level: "silent" }),
      join: (joining) => ({
        calls: (host = joining).own,
        watchMessages: () => () => undefined,
        durable: () => undefined,
        clocksAheadMs: () => [],
        unreachable: () => [],
        release: async () => false,
        evidence: async () => ({ others: [], frameNo: 0, isLossAccepted: false }),
        changed: () => undefined,
        lost: () => false,
        ...clusterOf?.(host),
      }),
    });
    kernels.push(kernel);
    return { kernel, host, storage };
  };
}
