/** Decides with which configuration, ports and passwords the node's own nats-server runs. */
import { randomBytes } from "node:crypto";
import type { NatsConfig } from "../../../base/config/config-nats.ts";
import { freePort } from "./free-port.ts";
import {
  type ClientLimits,
  isWildcard,
  managedConfiguration,
  type ManagedPaths,
  type ServerCluster,
} from "./managed-config.ts";
import type { NatsProcessPlan } from "./nats-process.ts";

export interface PlanOptions {
  readonly binary: string;
  readonly nats: Pick<NatsConfig, "durability" | "port"> & ClientLimits;
  /** Password of NATS clients. Undefined if they need none. */
  readonly clientPassword: string | undefined;
  /** The cluster of the nodes' own servers. Undefined if the server is alone. */
  readonly cluster?: ServerCluster;
}

export interface ServerPlan extends NatsProcessPlan {
  readonly pidFile: string;
  /** Password of the user `caxton`. */
  readonly password: string;
  /** Content of the configuration file. */
  readonly text: string;
}

const LOOPBACK = "127.0.0.1";

/**
 * Returns a plan for the server. In a cluster, each call returns the same plan as long as the settings stay the same.
 * Otherwise, each plan has another name and password, and another free port if none is configured.
 */
export async function planServer(options: PlanOptions, paths: ManagedPaths): Promise<ServerPlan> {
  const { binary, nats, cluster } = options;
  const name = cluster?.serverName ?? `caxton-${randomBytes(6).toString("hex")}`;
  const password = cluster?.nodePassword ?? randomBytes(24).toString("hex");
  const port = nats.port === 0 ? await freePort() : nats.port;
  const listenHost = cluster?.host ?? LOOPBACK;
  const server = { name, host: listenHost, port, cluster };
  const text = managedConfiguration(paths, nats, server, password);
  const host = isWildcard(listenHost) ? LOOPBACK : listenHost;
  return { ...paths, binary, name, host, port, cluster, password, text };
}
