/** A nats-server on the core of this process. It keeps its ports and its data when it is killed and started again. */
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { natsServerPath } from "../../examples/wordcount/nats-server.ts";
import { endsWithUs } from "./at-exit.ts";
import { freePorts, natsAccepts } from "./loopback.ts";
import { cpuSecondsOf } from "./process-stat.ts";

const HOST = "127.0.0.1";
const START_MS_MAX = 10_000;
const LOOK_MS = 20;
const STORE_BYTES_MAX = 1024 ** 4;

interface Ports {
  readonly clients: number;
  readonly routes: number;
  readonly monitor: number;
}

export class NatsServer {
  readonly name: string;
  readonly url: string;
  readonly #program: string;
  readonly #configuration: string;
  readonly #ports: Ports;
  #child: ChildProcess | undefined;
  #ended: Promise<unknown> = Promise.resolve();

  constructor(program: string, name: string, directory: string, ports: Ports, settings: object) {
    this.name = name;
    this.url = `${HOST}:${ports.clients}`;
    this.#program = program;
    this.#ports = ports;
    this.#configuration = join(directory, "nats-server.conf");
    mkdirSync(directory, { recursive: true });
    writeFileSync(this.#configuration, JSON.stringify(settings));
  }

  /** Starts the nats-server. Resolves when clients can connect. */
  async start(): Promise<void> {
    const child = spawn(this.#program, ["-c", this.#configuration], { stdio: "ignore" });
    this.#child = child;
    this.#ended = endsWithUs(child);
    const giveUpAt = performance.now() + START_MS_MAX;
    while (!(await natsAccepts(this.#ports.clients))) {
      if (child.exitCode !== null || performance.now() > giveUpAt) {
        await this.kill();
        throw new Error(`nats-server ${this.name} does not start`);
      }
      await wait(LOOK_MS);
    }
  }

  async kill(): Promise<void> {
    this.#child?.kill("SIGKILL");
    await this.#ended;
  }

  cpuSeconds(): number {
    return cpuSecondsOf(this.#child!.pid!);
  }

  /** Returns the names of the connected clients. */
  async clientNames(): Promise<string[]> {
    const answer = await fetch(`http://${HOST}:${this.#ports.monitor}/connz`);
    const { connections } = (await answer.json()) as { connections: { name?: string }[] };
    return connections.map(({ name = "" }) => name);
  }
}

/** Starts nats-servers concurrently. Two or more servers form a cluster. */
export async function startNatsServers(
  count: number,
  directory: string,
  syncInterval: string,
): Promise<NatsServer[]> {
  const program = natsServerPath();
  const ports = await freePortsOf(count);
  const routes = ports.map((each) => `nats://${HOST}:${each.routes}`);
  const servers = ports.map((own, i) => {
    const name = `n${i + 1}`;
    const folder = join(directory, name);
    return new NatsServer(program, name, folder, own, {
      server_name: name,
      listen: `${HOST}:${own.clients}`,
      http: `${HOST}:${own.monitor}`,
      jetstream: {
        store_dir: folder,
        sync_interval: syncInterval,
        max_file_store: STORE_BYTES_MAX,
      },
      ...(count > 1 && { cluster: { name: "bench", listen: `${HOST}:${own.routes}`, routes } }),
    });
  });
  try {
    await Promise.all(servers.map((server) => server.start()));
    return servers;
  } catch (error) {
    await Promise.all(servers.map((server) => server.kill()));
    throw error;
  }
}

/** Returns the total CPU time of the servers. */
export function cpuSecondsOfServers(servers: readonly NatsServer[]): number {
  return servers.reduce((sum, server) => sum + server.cpuSeconds(), 0);
}

async function freePortsOf(servers: number): Promise<Ports[]> {
  const ports = await freePorts(servers * 3);
  return Array.from({ length: servers }, (_, i) => {
    const [clients, routes, monitor] = ports.slice(i * 3);
    return { clients: clients!, routes: routes!, monitor: monitor! };
  });
}

/** Returns the nats-server that a node is connected to. Without an id, any node counts. */
export async function serverOfNode(servers: readonly NatsServer[], id = ""): Promise<NatsServer> {
  for (const server of servers) {
    if ((await server.clientNames()).some((name) => name.startsWith(`caxton ${id}`))) return server;
  }
  throw new Error("the node is connected to none of the nats-servers");
}

export async function withConnection<T>(
  servers: readonly NatsServer[],
  work: (connection: NatsConnection) => Promise<T>,
): Promise<T> {
  const connection = await connect({ servers: servers.map(({ url }) => url) });
  try {
    return await work(connection);
  } finally {
    await connection.close();
  }
}
