/** Decides how the node's own nats-server takes part in a cluster: its name, its passwords and the other servers. */
import type { ClusterConfig } from "../../../base/config/config-cluster.ts";
import { isLoopback } from "../../../base/config/config.ts";
import type { Config } from "../../../base/config/config-schema.ts";
import { itemsOf } from "../../../base/config/setting-types.ts";
import type { ServerCertificate } from "../../../base/tls/server-certificate.ts";
import { clusterKeys, readClusterSecret } from "./cluster-keys.ts";
import { type ClusterMark, markCluster } from "./cluster-mark.ts";
import type { ServerCluster } from "./managed-config.ts";

export interface Membership extends Pick<ClusterMark, "enter"> {
  readonly cluster: ServerCluster;
  /** Addresses at which NATS clients reach the servers of all nodes. */
  readonly clientAddresses: readonly string[];
  /** Password of NATS clients if the configuration has none. Undefined if they need none. */
  readonly clientPassword: string | undefined;
}

/**
 * Returns the membership of this node. Throws INSECURE_BIND if the cluster needs a secret, and INVALID_CONFIG if the
 * data directory belongs to another cluster.
 */
export function membershipOf(
  { node, storage, cluster, insecure }: Pick<Config, "node" | "storage" | "cluster" | "insecure">,
  env: Readonly<Record<string, string | undefined>>,
  certificate?: ServerCertificate,
): Membership {
  const { directory, nats } = storage;
  const keys = clusterKeys(readClusterSecret(cluster, insecure, env), nats.cluster);
  const { serverName, stage, enter } = markCluster(directory, node.id, keys.data);
  const { host, port } = cluster;
  const peers = addressesOf(cluster);
  const isOpen = insecure || isLoopback(host);
  return {
    cluster: {
      name: `caxton-${nats.cluster}`,
      serverName,
      stage,
      host,
      port,
      peers,
      certificate,
      serverPassword: keys.server,
      nodePassword: keys.node,
    },
    clientAddresses: peers.map((peer) => peer.replace(/\d+$/, String(nats.port))),
    // Other machines reach the port for clients too. So a client without a password is refused there.
    clientPassword: isOpen ? undefined : keys.client,
    enter,
  };
}

/** Returns the addresses of all servers, each once and with its port. */
function addressesOf({ peers, port }: ClusterConfig): string[] {
  const addresses = itemsOf(peers).map((peer) =>
    /[^:\]]:\d+$|\]:\d+$/.test(peer) ? peer : `${peer}:${port}`,
  );
  return [...new Set(addresses)];
}
