import type { CaxtonClient } from "../sdk/client-ts/index.ts";
import { CaxtonError } from "../src/base/errors.ts";

const DRY_RUN_CLUSTER_VERSION = 3;

/** Throws if a node of an earlier release may get the request. It would ignore `dryRun`, and deploy. */
export function requireDryRuns(client: CaxtonClient, feature: string): Promise<void> {
  return requireServer(client, feature, DRY_RUN_CLUSTER_VERSION);
}

/** Throws if the server has a lower cluster version. Needs no permission. */
export async function requireServer(
  client: CaxtonClient,
  feature: string,
  needed: number,
): Promise<void> {
  const version =
    (await client.node.getVersion({})).clusterVersion ||
    (await client.cluster.getCluster({})).cluster!.clusterVersion;
  if (version >= needed) return;
  const text = `${feature} needs cluster version ${needed}, and the server has version ${Math.max(1, version)}.`;
  throw new CaxtonError("CLUSTER_VERSION_TOO_OLD", text);
}
