/** Three nodes with their own nats-servers. Each has a loopback address of its own, which stands for a machine. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../src/storage/jetstream/nats-server/free-port.ts";
import { commandOf, temporaryFolder } from "../integration/nats/support.ts";
import type { TestNode } from "../support/cluster.ts";
import { type ServerOptions, startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { Wire } from "../support/wire.ts";

export const IDS = ["a", "b", "c"];

export class Machines {
  /** Options of the node's next start. */
  readonly options = new Map<string, ServerOptions & { readonly directory: string }>(
    IDS.map((id) => [id, { directory: temporaryFolder() }]),
  );
  readonly #running = new Map<string, TestNode>();
  #hosts: string[] = [];
  #ports: string[] = [];

  /** Gives the machines three addresses from 127.0.0.`first` on, and new ports. Running nodes keep the old ones. */
  async setAddresses(first: number): Promise<void> {
    this.#hosts = IDS.map((_, i) => `127.0.0.${first + i}`);
    this.#ports = [`cluster.port=${await freePort()}`, `storage.nats.port=${await freePort()}`];
  }

  optionsOf(id: string): ServerOptions {
    const sets = [
      "storage.engine=jetstream",
      `node.id=${id}`,
      `cluster.peers=${this.#hosts.join()}`,
      `cluster.host=${this.#hosts[IDS.indexOf(id)]!}`,
      ...this.#ports,
    ];
    const env = { CAXTON_CLUSTER_SECRET: "the secret of the three machines" };
    return { sets, env, ...this.options.get(id) };
  }

  node(id: string): TestNode {
    return this.#running.get(id)!;
  }

  async start(...ids: string[]): Promise<void> {
    const startOne = async (id: string): Promise<void> => {
      const server = await startServerProcess(this.optionsOf(id));
      this.#running.set(id, { id, server, wire: new Wire(server.endpoint) });
    };
    await Promise.all(ids.map(startOne));
  }

  /** With SIGKILL, kills the nats-servers too, as a loss of power does. */
  async stop(signal: "SIGTERM" | "SIGKILL", ...ids: string[]): Promise<void> {
    const stopOne = async (id: string): Promise<void> => {
      const { server, wire } = this.node(id);
      const pid = this.natsPid(id);
      this.#running.delete(id);
      wire.close();
      const ended = server.kill(signal);
      if (signal === "SIGKILL") process.kill(pid, signal);
      await ended;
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
    return this.stop("SIGKILL", ...this.#running.keys());
  }
}
