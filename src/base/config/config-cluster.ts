/** The settings below cluster: how several nodes form one server, and how their own nats-servers do. */
import * as z from "zod";
import { CLUSTER_VERSION, FIRST_CLUSTER_VERSION } from "../cluster-version.ts";
import type { Finding } from "../errors.ts";
import type { NatsConfig, StorageEngine } from "./config-nats.ts";
import { itemsOf, filePath } from "./setting-types.ts";

const STANDBYS_MAX = 2;
const PORT_MAX = 65_535;
/** Minimum number of servers, because each message is stored by three of them. */
export const PEERS_MIN = 3;

/** Returns true for a host or host:port. An IPv6 address needs brackets. */
function isPeer(text: string): boolean {
  const parts = /^(?:\[[0-9a-fA-F:.]+\]|[^\s:/@[\]]+)(?::(\d{1,5}))?$/.exec(text);
  const port = Number(parts?.[1] ?? 1);
  return parts !== null && port >= 1 && port <= PORT_MAX;
}

export const clusterSchema = z
  .strictObject({
    enabled: z.boolean().optional().meta({
      description:
        "Form one server with all nodes that use the same NATS servers and the same storage.nats.cluster. Needs storage.engine jetstream.",
      defaultText: "true when cluster.peers is set",
    }),
    peers: z
      .string()
      .refine((text) => itemsOf(text).every(isPeer), {
        error: "must be addresses such as 10.0.0.1 or node1.example.org:6222, separated by commas",
      })
      .default("")
      .meta({
        description:
          "Addresses of all nodes, this one too, separated by commas. The nats-servers of these nodes then keep three copies of all data, or five if there are five nodes. At least three, and the same on all nodes. Without a port, cluster.port is used.",
      }),
    host: z
      .string()
      .min(1)
      .refine((host) => !host.startsWith("["), "expected an address without brackets")
      .default("0.0.0.0")
      .meta({
        description:
          "Address on which the node's own nats-server listens for other nodes, if cluster.peers is set.",
      }),
    port: z.int().min(1).max(PORT_MAX).default(6222).meta({
      description: "Port for the connections between the nats-servers of the nodes.",
    }),
    secretFile: filePath(
      "File with a secret that all nodes of the cluster share. The variable CAXTON_CLUSTER_SECRET also sets the secret.",
    ),
    tls: z
      .strictObject({
        cert: filePath(
          "File with the certificate of the node's own nats-server and the certificates that it was signed with, PEM. Other nodes and NATS clients then connect with TLS. The node reads the file again when it changes. Set it on all nodes.",
        ),
        key: filePath("File with the key of the certificate, PEM."),
        ca: filePath(
          "File with the certificate authorities of all nodes, PEM. Only servers with a certificate from them can join.",
        ),
      })
      .prefault({}),
    mode: z.enum(["distributed", "active-passive"]).default("distributed").meta({
      description:
        "distributed: all nodes run agents. active-passive: only the leader does, and another node takes over if it fails. Must be the same on all nodes.",
    }),
    standbys: z.int().min(0).max(STANDBYS_MAX).default(1).meta({
      description:
        "Number of nodes that follow the log of each partition, so that they can take it over at once. Must be the same on all nodes.",
    }),
    versionMax: z.int().min(FIRST_CLUSTER_VERSION).max(CLUSTER_VERSION).optional().meta({
      description:
        "Keeps the cluster version from rising above this value, so that you can still go back to the earlier release when all nodes are upgraded. One node is enough to hold it. Default: the newest version that this release supports.",
    }),
    zone: z
      .string()
      .regex(/^[a-z0-9-]{0,63}$/, "must be at most 63 of a-z, 0-9 and -")
      .default("")
      .meta({
        description:
          "Place of this node, such as a data centre. A partition and its standbys are kept in different zones if possible.",
      }),
  })
  .prefault({});

type ClusterValues = z.output<typeof clusterSchema>;

/** Settings with all defaults. Unlike in the file, `enabled` always has a value. */
export type ClusterConfig = Readonly<Omit<ClusterValues, "enabled">> & {
  readonly enabled: boolean;
};

/** Settings that are only for the nodes' own nats-servers. */
const OWN_SERVER_SETTINGS = ["host", "port", "tls.cert", "tls.key", "tls.ca"].map(
  (name) => `cluster.${name}`,
);

/** Returns the number of nodes that `cluster.peers` names. */
export function countPeers(peers: string): number {
  return new Set(itemsOf(peers)).size;
}

export function compileCluster(values: ClusterValues): ClusterConfig {
  return { ...values, enabled: values.enabled ?? values.peers !== "" };
}

/**
 * Returns a finding for each setting that contradicts another setting. `given` has the paths of all settings that
 * differ from their defaults.
 */
export function clusterConflicts(
  { enabled, peers, tls }: ClusterConfig,
  { engine, nats }: { readonly engine: StorageEngine; readonly nats: NatsConfig },
  given: ReadonlySet<string>,
): Finding[] {
  if (peers === "") {
    const unused = OWN_SERVER_SETTINGS.filter((at) => given.has(at));
    const message = "is for the servers of cluster.peers, which is empty";
    return [...unused.map((at) => ({ at, message })), ...(enabled ? needsJetStream(engine) : [])];
  }
  if (engine !== "jetstream") return needsJetStream(engine, "cluster.peers");
  if (!nats.managed) {
    const message = "is for the nodes' own nats-servers, but storage.nats.managed is false";
    const hint = "Remove it: the servers of storage.nats.servers already form a cluster.";
    return [{ at: "cluster.peers", message, hint }];
  }
  const count = countPeers(peers);
  if (count >= PEERS_MIN) return incompleteTls(tls);
  const message = `must name at least ${String(PEERS_MIN)} nodes, found ${String(count)}`;
  const hint = "Name all nodes, this one too. Each message is stored by three of them.";
  return [{ at: "cluster.peers", message, hint }];
}

/** Returns a finding for each missing file if only some of the files for TLS are set. */
function incompleteTls(tls: ClusterConfig["tls"]): Finding[] {
  const names = ["cert", "key", "ca"] as const;
  const there = names.find((name) => tls[name] !== undefined);
  if (there === undefined) return [];
  const message = `is required with cluster.tls.${there}`;
  return names
    .filter((name) => tls[name] === undefined)
    .map((name) => ({ at: `cluster.tls.${name}`, message }));
}

function needsJetStream(engine: StorageEngine, at = "cluster.enabled"): Finding[] {
  if (engine === "jetstream") return [];
  const message = `needs storage.engine jetstream, found ${engine}`;
  return [{ at, message, hint: "Set storage.engine to jetstream." }];
}
