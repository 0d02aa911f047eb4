/**
 * Starts nodes that form one server. They share the nats-servers of the scenario, which continue when a node is killed.
 *
 * Owns the processes of the nodes.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import type { ClusterStatus } from "../../src/gen/caxton/v1/cluster.ts";
import { emptyStorage } from "./nats-storage.ts";
import { allCores } from "./pinning.ts";
import { LAUNCHER, ServerProcess } from "./server-process.ts";
import { Wire } from "./wire.ts";

const POLL_MS = 50;
const SETTLED_MS_MAX = 120_000;
const SETTINGS = ["cluster.enabled=true", "workers.count=1"];

export interface BenchNode {
  readonly id: string;
  readonly server: ServerProcess;
  readonly wire: Wire;
}

/** The same settings for all nodes, or a function that returns those of the node with an index. */
type Settings = readonly string[] | ((node: number) => readonly string[]);

export class BenchCluster {
  readonly #directory: string;
  readonly #settings: ReadonlyMap<string, readonly string[]>;
  readonly #launcher: string;
  readonly #nodes = new Map<string, BenchNode>();

  private constructor(
    directory: string,
    settings: ReadonlyMap<string, readonly string[]>,
    launcher: string,
  ) {
    this.#directory = directory;
    this.#settings = settings;
    this.#launcher = launcher;
  }

  /** Starts an empty cluster. Resolves when all nodes have partitions and all partitions work. */
  static async start(
    directory: string,
    nodes: number,
    settings: readonly string[] = [],
  ): Promise<BenchCluster> {
    if (process.env["CAXTON_STORAGE_NATS_SERVERS"] === undefined) {
      throw new Error("takes --storage jetstream or jetstream-fast");
    }
    await emptyStorage();
    return BenchCluster.open(directory, nodes, settings);
  }

  /** Like `start`, but keeps the data that an earlier server has left in NATS. */
  static async open(
    directory: string,
    nodes: number,
    settings: Settings,
    launcher = LAUNCHER,
  ): Promise<BenchCluster> {
    const ids = Array.from({ length: nodes }, (_, i) => `n${i + 1}`);
    const byId = new Map(
      ids.map((id, i) => [id, typeof settings === "function" ? settings(i) : settings]),
    );
    const cluster = new BenchCluster(directory, byId, launcher);
    try {
      await Promise.all(ids.map((id) => cluster.startNode(id)));
      await cluster.settled();
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  /** The running nodes. */
  get nodes(): readonly BenchNode[] {
    return [...this.#nodes.values()];
  }

  node(id: string): BenchNode {
    return this.#nodes.get(id)!;
  }

  /** Starts a node. If it was killed, it continues with its data. Resolves when it accepts requests. */
  async startNode(id: string): Promise<void> {
    const directory = join(this.#directory, id);
    // For a missing directory, the server would start with empty storage.
    mkdirSync(directory, { recursive: true });
    const settings = [`node.id=${id}`, ...SETTINGS, ...this.#settings.get(id)!];
    const server = await ServerProcess.start(directory, settings, allCores, this.#launcher);
    this.#nodes.set(id, { id, server, wire: new Wire(server.endpoint) });
  }

  async kill(id: string, signal?: "SIGTERM"): Promise<void> {
    const { server, wire } = this.node(id);
    this.#nodes.delete(id);
    await server.kill(signal);
    wire.close();
  }

  /** Resolves when the running nodes share the partitions evenly, all partitions are open, and none is about to move. */
  settled(): Promise<ClusterStatus> {
    return this.until("all partitions work and stay", ({ leader, nodes, partitions }) => {
      const running = nodes.filter(({ id, reachable }) => reachable && this.#nodes.has(id));
      const isSettled = partitions.every(({ open, nextOwner }) => open && nextOwner === "");
      const loads = running.map((node) => node.partitions);
      const isShared = Math.max(...loads) - Math.min(...loads) < 2;
      return leader !== "" && running.length === this.#nodes.size && isShared && isSettled;
    });
  }

  /** Resolves with the status of the cluster when it fulfils the condition. Asks the first running node. */
  async until(
    what: string,
    isSo: (status: ClusterStatus) => boolean,
    pollMs = POLL_MS,
  ): Promise<ClusterStatus> {
    for (const giveUpAt = performance.now() + SETTLED_MS_MAX; performance.now() < giveUpAt;) {
      const status = await this.nodes[0]!.wire.cluster();
      if (isSo(status)) return status;
      await wait(pollMs);
    }
    const status = JSON.stringify(await this.nodes[0]!.wire.cluster());
    throw new Error(`waited in vain until ${what}: ${status}`);
  }

  /** Returns the total processor time of the nodes. */
  cpuSeconds(): number {
    return this.nodes.reduce((sum, { server }) => sum + server.cpuSeconds(), 0);
  }

  async close(signal?: "SIGTERM"): Promise<void> {
    await Promise.all(this.nodes.map(({ id }) => this.kill(id, signal)));
  }
}

/** Returns the id of the node that owns the actor. */
export function ownerOf({ partitions }: ClusterStatus, address: string): string {
  return partitions[partitionOfReceiver(address, partitions.length)]!.owner;
}
