/** Nodes with their own nats-servers. Each has an address of its own, which stands for a machine. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { reservePort } from "../support/ports.ts";
import { commandOf, temporaryFolder } from "../integration/nats/support.ts";
import type { TestNode } from "../support/cluster.ts";
import { LAUNCHER, type ServerOptions, startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { Wire } from "../support/wire.ts";

export const IDS = ["a", "b", "c"];

export class Machines {
  readonly ids: readonly string[];
  /** Options of the node's next start. Its `sets` come after those that make it a node of the cluster. */
  readonly options = new Map<string, ServerOptions & { readonly directory: string }>();
  readonly running = new Map<string, TestNode>();
  /** The nodes in `cluster.peers` at the next start. */
  peers: readonly string[];
  natsPort = 0;
  #clusterPort = 0;
  #hosts: string[] = [];

  constructor(ids: readonly string[] = IDS) {
    this.ids = this.peers = ids;
    for (const id of ids) this.options.set(id, { directory: temporaryFolder() });
  }

  /** Gives the machines addresses from `network`.`first` on, and new ports. Running nodes keep the old ones. */
  async setAddresses(first: number, network = "127.0.0"): Promise<void> {
    this.#hosts = this.ids.map((_, i) => `${network}.${first + i}`);
    [this.#clusterPort, this.natsPort] = [await reservePort(), await reservePort()];
  }

  hostOf(id: string): string {
    return this.#hosts[this.ids.indexOf(id)]!;
  }

  optionsOf(id: string): ServerOptions {
    const own = this.options.get(id)!;
    const sets = [
      "storage.engine=jetstream",
      `node.id=${id}`,
      `cluster.peers=${this.peers.map((peer) => this.hostOf(peer)).join()}`,
      `cluster.host=${this.hostOf(id)}`,
      `cluster.port=${this.#clusterPort}`,
      `storage.nats.port=${this.natsPort}`,
      ...(own.sets ?? []),
    ];
    const env = { CAXTON_CLUSTER_SECRET: "the secret of the machines" };
    return { env, ...own, sets };
  }

  node(id: string): TestNode {
    return this.running.get(id)!;
  }

  async start(...ids: string[]): Promise<void> {
    const startOne = async (id: string): Promise<void> => {
      const server = await startServerProcess(this.optionsOf(id));
      this.running.set(id, { id, server, wire: new Wire(server.endpoint) });
    };
    await Promise.all(ids.map(startOne));
  }

  /** Runs `caxton cluster recover` on a machine. Resolves with what it prints. */
  async recover(id: string, ...flags: string[]): Promise<string> {
    const { directory, via = [] } = this.options.get(id)!;
    const command = [LAUNCHER, "cluster", "recover", "--set", `storage.directory=${directory}`];
    const [program, ...words] = [...via, ...command, ...flags];
    return (await promisify(execFile)(program!, words)).stdout;
  }

  /** With SIGKILL, kills the nats-servers too. */
  async stop(signal: "SIGTERM" | "SIGKILL", ...ids: string[]): Promise<void> {
    const stopOne = async (id: string): Promise<void> => {
      const { server, wire } = this.node(id);
      const pid = this.natsPid(id);
      this.running.delete(id);
      const ended = server.kill(signal);
      try {
        if (signal === "SIGKILL") process.kill(pid, signal);
      } catch (error) {
        // It may have ended with its node already.
        if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
      }
      await ended;
      wire.close();
      await until(() => commandOf(pid).length === 0);
    };
    await Promise.all(ids.map(stopOne));
  }

  natsPid(id: string): number {
    const { pid, directory } = this.node(id).server;
    // The node may see another disk there than this process.
    const file = join(`/proc/${pid}/root`, directory, "nats/nats-server.pid");
    return Number(readFileSync(file, "utf8"));
  }

  dispose(): Promise<void> {
    return this.stop("SIGKILL", ...this.running.keys());
  }
}
