/** Starts and ends the nodes of a campaign. Keeps the logs of all their processes. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ClusterStatus, GetClusterResponse } from "../../src/gen/caxton/v1/cluster.ts";
import { TestCluster, type TestNode } from "../support/cluster.ts";
import { shiftedClock } from "../support/shifted-clock.ts";
import type { Network } from "./network.ts";

const STATUS_MS_MAX = 3000;

export interface CampaignNodesOptions {
  /** Time by which the wall clock of each node is ahead, by the node's id. */
  readonly clocks: ReadonlyMap<string, number>;
  readonly sets: readonly string[];
  /** Called when a node has ended although it was not stopped. */
  readonly crashed: (error: Error) => void;
}

export class CampaignNodes {
  readonly ids: readonly string[];
  readonly #cluster: TestCluster;
  readonly #network: Network;
  readonly #options: CampaignNodesOptions;
  /** All processes so far, also those that have ended. */
  readonly #started: TestNode[] = [];
  #isDisposed = false;

  private constructor(cluster: TestCluster, network: Network, options: CampaignNodesOptions) {
    this.ids = [...options.clocks.keys()];
    this.#cluster = cluster;
    this.#network = network;
    this.#options = options;
  }

  /** Starts no node yet. */
  static async on(network: Network, options: CampaignNodesOptions): Promise<CampaignNodes> {
    return new CampaignNodes(await TestCluster.start([], options.sets, network), network, options);
  }

  get running(): ReadonlyMap<string, TestNode> {
    return this.#cluster.nodes;
  }

  /**
   * Starts a node in its earlier folder, and again if it has ended because NATS did not answer. Operators leave that to
   * systemd or Kubernetes.
   */
  async start(id: string): Promise<void> {
    const directory = this.#started.find((node) => node.id === id)?.server.directory;
    const aheadMs = this.#options.clocks.get(id)!;
    const env = aheadMs === 0 ? {} : shiftedClock(aheadMs);
    while (!this.#isDisposed) {
      try {
        await this.#watch(await this.#cluster.add(id, directory, undefined, env));
        return;
      } catch (error) {
        if (!(error instanceof Error && error.message.includes("STORAGE_UNAVAILABLE"))) throw error;
      }
    }
  }

  async stop(id: string, signal: NodeJS.Signals): Promise<void> {
    await this.#cluster.stop(id, signal);
  }

  /** Returns the cluster as its leader sees it. Undefined if no node that answers is the leader. */
  async status(): Promise<ClusterStatus | undefined> {
    const answers = await Promise.all(this.#askAll("cluster"));
    return answers
      .flatMap((answer) => (JSON.parse(answer) as GetClusterResponse).cluster ?? [])
      .filter(({ leader, answeredBy }) => leader === answeredBy)
      .sort((a, b) => b.term - a.term)[0];
  }

  /** Writes the logs of all nodes and nats-servers, and what the running nodes say about their state. */
  async keepLogs(folder: string): Promise<void> {
    mkdirSync(folder, { recursive: true });
    const write = (name: string, lines: readonly string[]): void => {
      writeFileSync(join(folder, `${name}.log`), `${lines.join("\n")}\n`);
    };
    for (const id of this.ids) {
      const own = this.#started.filter((node) => node.id === id);
      write(
        id,
        own.flatMap(({ server }) => [`process ${server.pid}`, ...server.lines]),
      );
    }
    for (const server of this.#network.servers) write(`nats-${server.name}`, [server.log()]);
    write(
      "state",
      await Promise.all(["node", "cluster", "agents"].flatMap((p) => this.#askAll(p))),
    );
  }

  async dispose(): Promise<void> {
    this.#isDisposed = true;
    await this.#cluster.dispose();
    // The first process of a node deletes the folder, so it comes last.
    for (const { server } of this.#started.toReversed()) await server.dispose();
  }

  async #watch(node: TestNode): Promise<void> {
    // The campaign has failed while the node started.
    if (this.#isDisposed) return this.#cluster.kill(node.id);
    this.#started.push(node);
    void node.server.ended.then(({ code, signal }) => {
      if (this.running.get(node.id) !== node) return;
      this.#options.crashed(new Error(`${node.id} ended by itself with ${signal ?? code}.`));
    });
  }

  /** Returns the JSON that each running node answers over REST, or an empty object if it does not answer in time. */
  #askAll(path: string): Promise<string>[] {
    return [...this.running.values()].map(({ server }) =>
      fetch(`http://127.0.0.1:${server.restPort}/api/v1/${path}`, {
        signal: AbortSignal.timeout(STATUS_MS_MAX),
      })
        .then((response) => response.text())
        .catch(() => "{}"),
    );
  }
}
