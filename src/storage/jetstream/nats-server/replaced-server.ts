/**
 * Refuses a new server that takes the place of a lost one under another name. JetStream would count both as members, so
 * the cluster would keep two copies of the data instead of three, and would stop when it loses another server.
 */
import { invalidConfig } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import { subjectsOf } from "../../../base/nats/subjects.ts";
import type { NatsTarget } from "../client/connect.ts";
import type { ServerCluster } from "./managed-config.ts";
import { askRunningServers } from "./running-servers.ts";

/**
 * Throws INVALID_CONFIG if `cluster.peers` has no address left for this server. `target` has the other servers. Does
 * nothing if none of them answers, as at the first start of a cluster.
 */
export async function refuseOtherName(
  { serverName, peers }: Pick<ServerCluster, "serverName" | "peers">,
  target: NatsTarget,
  log: Logger,
): Promise<void> {
  const holders = await serversWithData(target, log);
  if (holders.includes(serverName) || holders.length < peers.length) return;
  throw invalidConfig({
    at: "node.id",
    message: `${serverName} is new, but the ${peers.length} addresses in cluster.peers belong to ${holders.join(", ")}`,
    hint: "To replace a lost node, start this one with the node.id of the lost one. To add a node, add its address to cluster.peers.",
  });
}

/** Returns the names of the servers that keep the data, also of those that don't run. */
async function serversWithData(target: NatsTarget, log: Logger): Promise<string[]> {
  const { recordStream } = subjectsOf(target.cluster);
  const info = await askRunningServers(target, log, (api) => api.streamInfo(recordStream));
  const { leader, replicas = [] } = info?.cluster ?? {};
  return [...(leader === undefined ? [] : [leader]), ...replicas.map(({ name }) => name)];
}
