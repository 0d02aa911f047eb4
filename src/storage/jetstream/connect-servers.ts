/** Connects to the configured NATS servers, or to the node's own nats-server, which it starts. */
import type { NatsConnection } from "@nats-io/transport-node";
import { apiPrefixOf, type NatsConfig } from "../../base/config/config-nats.ts";
import type { Config } from "../../base/config/config-schema.ts";
import { itemsOf } from "../../base/config/setting-types.ts";
import type { Logger } from "../../base/log/log.ts";
import type { OwnServerClients } from "../../base/nats/client-policy.ts";
import { readSettingFile } from "../../base/read-text.ts";
import { makeDirectory } from "../embedded/file-system.ts";
import type { Repeat } from "../retrying-storage.ts";
import { connectNats, type NatsObserver, type NatsTarget } from "./client/connect.ts";
import type { DiskSpace } from "./client/disk-space.ts";
import { passwordLogin, readLogin } from "./client/nats-login.ts";
import { openClusterCertificate } from "./nats-server/cluster-certificate.ts";
import { refuseForeignFiles } from "./nats-server/foreign-files.ts";
import { refuseClusterData } from "./nats-server/cluster-mark.ts";
import { membershipOf } from "./nats-server/cluster-membership.ts";
import { whenClusterRuns } from "./nats-server/cluster-wait.ts";
import { keepDataId } from "./nats-server/data-id.ts";
import { findNatsServer } from "./nats-server/find-nats-server.ts";
import { joinCluster } from "./membership/join-cluster.ts";
import { NODE_USER } from "./nats-server/managed-config.ts";
import { ManagedNatsServer, type ManagedServerOptions } from "./nats-server/managed-server.ts";
import { leaderMover, type MoveLeaders } from "./membership/move-leaders.ts";
import { waitForOwnCopy } from "./membership/own-copy.ts";
import { systemRequests } from "./membership/system-account.ts";
import { removeServer } from "./membership/shrinking.ts";

export interface ServersOptions {
  readonly config: Pick<Config, "node" | "storage" | "cluster" | "insecure">;
  readonly log: Logger;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly observer: NatsObserver;
  /** Called for each opened part, with a function that closes it. The caller runs these functions in reverse order. */
  readonly onOpened: (close: () => Promise<void>) => void;
}

export interface ConnectedServers {
  readonly connection: NatsConnection;
  /** Addresses for NATS clients: the node's own nats-server, or the configured ones. */
  readonly addresses: readonly string[];
  /** Disk space of the node's own nats-server. Undefined if the node uses other servers. */
  readonly space?: DiskSpace;
  /** Clients of the node's own nats-server. Undefined if the node uses other servers. */
  readonly clients?: OwnServerClients | undefined;
  /**
   * Calls a function that needs a majority of the servers. If the servers belong to several nodes, calls it again until
   * enough nodes run.
   */
  readonly whenReady: Repeat;
  /** Called when the streams exist, before the node uses them. Only the servers of several nodes have it. */
  readonly checkData?: () => Promise<void>;
  /** See `waitForOwnCopy` in own-copy.ts. Only the servers of several nodes have it. */
  readonly waitForOwnCopy?: () => Promise<boolean>;
  /** See `removeServer` in shrinking.ts. Only the servers of several nodes have it. */
  readonly removeServer?: (name: string) => Promise<boolean>;
  /** Undefined if the node has a single server of its own. */
  readonly moveLeaders?: MoveLeaders | undefined;
  /** Called when another node has fallen silent. Only the servers of several nodes have it. */
  readonly nodeLost?: (() => void) | undefined;
}

export async function connectServers(options: ServersOptions): Promise<ConnectedServers> {
  const { config, env } = options;
  const { nats } = config.storage;
  if (nats.managed) {
    await makeDirectory(`${config.storage.directory}/nats`);
    refuseForeignFiles(config.storage.directory);
    return config.cluster.peers === "" ? connectLoneServer(options) : connectCluster(options);
  }
  const servers = itemsOf(nats.servers);
  const foreign = { apiPrefix: apiPrefixOf(nats) };
  const connection = await connect(options, { servers, foreign, login: readLogin(nats, env) });
  const moveLeaders = leaderMover({ connection, cluster: nats.cluster, ...foreign });
  return { connection, addresses: servers, whenReady: (open) => open(), moveLeaders };
}

/** Starts a server that only this node uses. */
async function connectLoneServer(options: ServersOptions): Promise<ConnectedServers> {
  refuseClusterData(options.config.storage.directory);
  const server = await startServer(options, undefined, (plan) => ManagedNatsServer.start(plan));
  const servers = [server.address];
  const login = passwordLogin(NODE_USER, server.password);
  const connection = await connect(options, { servers, login });
  return {
    connection,
    addresses: servers,
    space: server,
    clients: server.logins,
    whenReady: (open) => open(),
  };
}

/** Starts a server that forms a cluster with the servers of other nodes. */
async function connectCluster(options: ServersOptions): Promise<ConnectedServers> {
  const { config, env, log, onOpened } = options;
  const certificate = await openClusterCertificate(config.cluster, log);
  onOpened(() => Promise.resolve(certificate?.stop()));
  const membership = membershipOf(config, env, certificate);
  const { cluster, clientAddresses, clientPassword } = membership;
  const login = passwordLogin(NODE_USER, cluster.nodePassword, certificate?.paths.ca);
  const { directory, nats } = config.storage;
  const server = await startServer(options, clientPassword, (plan) =>
    joinCluster({ membership, server: plan, target: { login, ...identityOf(config) } }),
  );
  certificate?.onChange(() => server.reloadCertificate());
  // The files may have changed while no node was running.
  if (certificate !== undefined && server.isAdopted) server.reloadCertificate();
  const whenReady: Repeat = (open) => whenClusterRuns(cluster, log, open);
  // Connects to the node's own server first. After a disconnection, the client library tries the servers in turn.
  const servers = [...new Set([server.address, ...clientAddresses])];
  const target = { servers, isOrdered: true, login, firstConnectMs: 0 };
  const connection = await whenReady(() => connect(options, target));
  // Records a new secret, which the others have accepted now.
  membership.enter("member");
  const { address } = server;
  const owner = { directory, serverName: cluster.serverName, cluster: nats.cluster };
  const system = systemRequests(address, cluster);
  return {
    connection,
    addresses: [address],
    space: server,
    clients: server.logins,
    whenReady,
    checkData: () => whenReady(() => keepDataId(owner, connection)),
    waitForOwnCopy: () => waitForOwnCopy({ ...owner, connection, system, log }),
    moveLeaders: leaderMover({ connection, cluster: nats.cluster, system }),
    nodeLost: () => void server.stopIfIsolated(),
    removeServer: (name) =>
      removeServer(name, { connection, address, servers: cluster, cluster: nats.cluster }),
  };
}

async function connect(
  { config, log, observer, onOpened }: ServersOptions,
  target: Omit<NatsTarget, "name" | "cluster">,
): Promise<NatsConnection> {
  const link = await connectNats({ ...identityOf(config), ...target }, log, observer);
  onOpened(() => link.close());
  return link.connection;
}

function identityOf({ node, storage }: Pick<Config, "node" | "storage">) {
  return { name: `caxton ${node.id}`, cluster: storage.nats.cluster };
}

async function startServer(
  { config, env, log, onOpened }: ServersOptions,
  defaultClientPassword: string | undefined,
  start: (plan: ManagedServerOptions) => Promise<ManagedNatsServer>,
): Promise<ManagedNatsServer> {
  const { directory, nats } = config.storage;
  const clientPassword = clientPasswordOf(nats) ?? defaultClientPassword;
  const binary = await findNatsServer(env);
  const server = await start({ directory, binary, nats, log, clientPassword });
  onOpened(() => server.stop());
  const did = server.isAdopted ? "adopted" : "started";
  log.info({ servers: [server.address], pid: server.pid }, `${did} the node's nats-server`);
  return server;
}

function clientPasswordOf({ clientPasswordFile }: NatsConfig): string | undefined {
  if (clientPasswordFile === undefined) return undefined;
  return readSettingFile("storage.nats.clientPasswordFile", clientPasswordFile).trimEnd();
}
