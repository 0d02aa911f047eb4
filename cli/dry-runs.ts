import type { CaxtonClient } from "../sdk/client-ts/index.ts";
import { CaxtonError } from "../src/base/errors.ts";

const DRY_RUN_CLUSTER_VERSION = 3;

/** Throws if a node of an earlier release may get the request. It would ignore `dryRun`, and deploy. */
export async function requireDryRuns(client: CaxtonClient, feature: string): Promise<void> {
  const { clusterVersion } = (await client.cluster.getCluster({})).cluster!;
  if (clusterVersion >= DRY_RUN_CLUSTER_VERSION) return;
  const text = `${feature} needs cluster version ${DRY_RUN_CLUSTER_VERSION}, and the server has version ${Math.max(1, clusterVersion)}.`;
  throw new CaxtonError("CLUSTER_VERSION_TOO_OLD", text);
}
