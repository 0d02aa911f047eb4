/** Creates the configuration of the node's own nats-server, with its accounts. */
import { createHash, createHmac } from "node:crypto";
import type { NatsConfig } from "../../../base/config/config-nats.ts";
import { PUBLISHED_TOPIC_ROOT } from "../../../base/nats/client-policy.ts";
import {
  ALL_EVENT_SUBJECTS,
  ASK_SUBJECTS,
  ERROR_SUBJECTS,
  SEND_SUBJECTS,
  STORED_TOPIC_SUBJECTS,
  TOPIC_SUBJECTS,
  USER_ERROR_ROOT,
  USER_ROOT,
} from "../../../base/nats/subjects.ts";
import type { ServerCertificate } from "../../../base/tls/server-certificate.ts";
import { LoginSigner } from "./client-logins/login-signer.ts";
import { isOutside, type ServerStage } from "./server-stage.ts";

export const NODE_USER = "caxton";
export const CLIENT_USER = "client";
/** User as which a server connects to the others of its cluster. */
export const SERVER_USER = "server";
/** User of the system account. It has the password of the nodes. */
export const SYSTEM_USER = "system";

const MAX_PAYLOAD_BYTES = 1024 * 1024;
/** Size of a login. The default of 4 KiB is too small for the token of a user with many groups. */
const CONTROL_LINE_BYTES_MAX = 48 * 1024;
/**
 * Storage limit of the whole server, far above the size of any disk, because each stream has its own limit. Without
 * this value, the server would limit itself to a share of the disk.
 */
const STORE_BYTES_MAX = 1024 ** 5;
const LOG_FILE_BYTES_MAX = 8 * 1024 * 1024;
/** Time for a TLS handshake. The default of 2 s is too short for a busy machine. */
const TLS_TIMEOUT_S = 10;
/** Time for a login, in which a node has to answer. Clients give up for good after two logins that have failed. */
const LOGIN_TIMEOUT_S = 5;
/**
 * Closes a route that has been silent for 3 to 4 s. With the default of 90 s, a server keeps a dead route after the network
 * is repaired, sends into it, and refuses the new one as a duplicate.
 */
const ROUTE_PINGS = { ping_interval: "1s", ping_max: 3 };
/**
 * Number of routes to each other server, besides that of the system account. An account uses one route, and only the node's
 * account sends messages between servers. Further routes would carry only pings and the subscriptions of clients.
 */
const ROUTE_POOL_SIZE = 1;

export interface ManagedPaths {
  /** Folder of the server. Its subfolder `jetstream` contains all data. */
  readonly store: string;
  readonly configuration: string;
  readonly pidFile: string;
  readonly logFile: string;
}

export function pathsIn(store: string): ManagedPaths {
  return {
    store,
    configuration: `${store}/nats-server.conf`,
    pidFile: `${store}/nats-server.pid`,
    logFile: `${store}/nats-server.log`,
  };
}

/** The cluster that the server forms with the servers of other nodes. */
export interface ServerCluster {
  /** Name of the cluster. Servers refuse connections from other clusters. */
  readonly name: string;
  /** Name of this server. JetStream knows the owner of a replica by it, so it must be unique and never change. */
  readonly serverName: string;
  readonly stage: ServerStage;
  /** Address on which the server listens, for other servers and for clients. */
  readonly host: string;
  /** Port for other servers. */
  readonly port: number;
  /** Addresses of all servers as host:port, this one too. */
  readonly peers: readonly string[];
  /** Certificate of this server. Undefined if the cluster has no TLS. */
  readonly certificate: Pick<ServerCertificate, "paths" | "current"> | undefined;
  /** Password with which the servers connect to each other. */
  readonly serverPassword: string;
  /** Password of the nodes, the same on all servers. So a node can also use the server of another node. */
  readonly nodePassword: string;
}

/** The settings that limit the connections of shared clients and of users, with the prefixes of their accounts. */
const ACCOUNT_PREFIXES = { clientsMax: "CLIENT", usersMax: "USER" } as const;
export type ClientLimit = keyof typeof ACCOUNT_PREFIXES;
/** Without a limit, the server takes no such clients. */
export type ClientLimits = Readonly<Partial<Record<ClientLimit, number>>>;

/** Returns the names of a server's accounts for clients. They differ between servers, because accounts span a cluster. */
export function clientAccountsOf(serverName: string, limit: ClientLimit, count = 0): string[] {
  const prefix = `${ACCOUNT_PREFIXES[limit]}_${tokenOf(serverName)}`;
  return Array.from({ length: count }, (_, i) => `${prefix}_${i}`);
}

export function isClientAccount(account: string): boolean {
  return Object.values(ACCOUNT_PREFIXES).some((prefix) => account.startsWith(`${prefix}_`));
}

export function userRootOf(serverName: string): string {
  return `${USER_ROOT}.${tokenOf(serverName)}`;
}

function tokenOf(serverName: string): string {
  return createHash("sha256").update(serverName).digest("hex").slice(0, 12);
}

export const NODE_ACCOUNT = "CAXTON";
/**
 * Subjects on which clients send requests to the node. The server delivers the responses only to the client's account,
 * whatever reply subject a request contains.
 */
const SERVICES = [SEND_SUBJECTS, ASK_SUBJECTS, "$SRV.>", TOPIC_SUBJECTS];
const STREAMS = [ALL_EVENT_SUBJECTS, ERROR_SUBJECTS];
const PUBLISHED_TOPIC_SUBJECTS = `${PUBLISHED_TOPIC_ROOT}.>`;
const USER_ERROR_SUBJECTS = `${USER_ERROR_ROOT}>`;

/**
 * Returns the accounts of the server: one for the node, the system account, and one for each client (client-logins.ts).
 *
 * In a shared account, permissions alone would not protect the node's log. JetStream sends acknowledgements to the
 * reply subject of a message, so a client could make JetStream write to a subject of the log.
 */
function accountsOf(password: string, serverName: string, limits: ClientLimits): object {
  const account = NODE_ACCOUNT;
  const common = {
    limits: { max_connections: 1 },
    mappings: { [TOPIC_SUBJECTS]: PUBLISHED_TOPIC_SUBJECTS },
  };
  const topics = { stream: { account, subject: STORED_TOPIC_SUBJECTS }, to: TOPIC_SUBJECTS };
  const shared = {
    ...common,
    imports: [
      ...SERVICES.map((subject) => ({ service: { account, subject } })),
      { service: { account, subject: TOPIC_SUBJECTS }, to: PUBLISHED_TOPIC_SUBJECTS },
      ...STREAMS.map((subject) => ({ stream: { account, subject } })),
      topics,
    ],
  };
  // With `share`, the server adds the name of the connection to each message. JetStream would not store it.
  const toNode = (subject: string, to: string): object => ({
    service: { account, subject: `${userRootOf(serverName)}.${subject}` },
    to,
    share: true,
  });
  const user = {
    ...common,
    imports: [
      toNode("send.*.*.*", SEND_SUBJECTS),
      toNode("ask.*.*.*", ASK_SUBJECTS),
      toNode("topic.>", PUBLISHED_TOPIC_SUBJECTS),
      { service: { account, subject: "$SRV.>" } },
      { stream: { account, subject: ALL_EVENT_SUBJECTS } },
      { stream: { account, subject: USER_ERROR_SUBJECTS }, to: ERROR_SUBJECTS },
      topics,
    ],
  };
  const pool = (limit: ClientLimit, settings: object): object =>
    Object.fromEntries(
      clientAccountsOf(serverName, limit, limits[limit]).map((name) => [name, settings]),
    );
  return {
    [NODE_ACCOUNT]: {
      jetstream: "enabled",
      users: [{ user: NODE_USER, password }],
      exports: [
        ...[...SERVICES, `${USER_ROOT}.>`].map((service) =>
          service === "$SRV.>" ? { service, response_type: "stream" } : { service },
        ),
        ...[...STREAMS, STORED_TOPIC_SUBJECTS, USER_ERROR_SUBJECTS].map((stream) => ({ stream })),
      ],
    },
    $SYS: { users: [{ user: SYSTEM_USER, password }] },
    ...pool("clientsMax", shared),
    ...pool("usersMax", user),
  };
}

/**
 * Returns the settings of the cluster.
 *
 * The routes include the server itself. JetStream then elects the first leader of a new cluster only when all servers
 * have joined. With fewer routes, some servers that have lost their data could form a new, empty cluster while the
 * others are off.
 */
function clusterOf(cluster: ServerCluster): object {
  const { name, serverName, stage, host, port, serverPassword: password } = cluster;
  const peers = isOutside(stage) ? [] : cluster.peers;
  return {
    name: isOutside(stage) ? outsideName(name, stage) : name,
    host,
    port,
    authorization: {
      user: SERVER_USER,
      password: stage === "filling" ? fillingPassword(password, serverName) : password,
    },
    routes: peers.map((peer) => `nats://${SERVER_USER}:${password}@${peer}`),
    // A server on all interfaces would advertise all its addresses to clients, also those that other machines can't
    // reach.
    no_advertise: isWildcard(host),
    ...ROUTE_PINGS,
    pool_size: ROUTE_POOL_SIZE,
    // Both servers of a connection then need a certificate.
    ...tlsOf(cluster),
  };
}

/** Returns the name of the cluster that a server outside shows. The members refuse routes to another cluster. */
export function outsideName(cluster: string, stage: ServerStage): string {
  return `${cluster}:${stage}`;
}

/** Returns the password that a filling server accepts. No other server sends it, so two that fill have no route. */
export function fillingPassword(serverPassword: string, serverName: string): string {
  return createHmac("sha256", serverPassword).update(serverName).digest("hex");
}

function tlsOf({ certificate }: ServerCluster): object {
  if (certificate === undefined) return {};
  const { cert, key, ca } = certificate.paths;
  return { tls: { cert_file: cert, key_file: key, ca_file: ca, timeout: TLS_TIMEOUT_S } };
}

/** Returns true if a server with this host listens on all interfaces. */
export function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}

export interface ListeningServer {
  readonly name: string;
  /** Address and port for clients. */
  readonly host: string;
  readonly port: number;
  /** Undefined if the server is alone. */
  readonly cluster: ServerCluster | undefined;
}

/** Returns the server's configuration as JSON, which nats-server accepts. */
export function managedConfiguration(
  paths: ManagedPaths,
  { durability, ...limits }: Pick<NatsConfig, "durability"> & ClientLimits,
  { name, host, port, cluster }: ListeningServer,
  nodePassword: string,
): string {
  const configuration = {
    server_name: name,
    host,
    port,
    max_payload: MAX_PAYLOAD_BYTES,
    max_control_line: CONTROL_LINE_BYTES_MAX,
    pid_file: paths.pidFile,
    log_file: paths.logFile,
    logfile_size_limit: LOG_FILE_BYTES_MAX,
    logfile_max_num: 2,
    jetstream: {
      enabled: cluster === undefined || !isOutside(cluster.stage),
      store_dir: paths.store,
      max_file_store: STORE_BYTES_MAX,
      sync_interval: durability === "durable" ? "always" : "2m",
    },
    ...(cluster !== undefined && { ...tlsOf(cluster), cluster: clusterOf(cluster) }),
    authorization: {
      timeout: LOGIN_TIMEOUT_S,
      auth_callout: {
        issuer: new LoginSigner(nodePassword).issuer,
        account: "$SYS",
        auth_users: [NODE_USER, SYSTEM_USER],
      },
    },
    accounts: accountsOf(nodePassword, name, limits),
  };
  return `${JSON.stringify(configuration, null, 2)}\n`;
}
