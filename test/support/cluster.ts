/** Starts several nodes that form one server. */
import { type NatsServer, startNatsServer } from "./nats-servers.ts";
import { LAUNCHER, runServerToItsEnd, type ServerProcess, startServerProcess } from "./server.ts";
import { Wire } from "./wire.ts";

export interface TestNode {
  readonly id: string;
  readonly server: ServerProcess;
  readonly wire: Wire;
}

/** The nats-servers of a cluster. */
export interface NodeNetwork {
  readonly servers: readonly NatsServer[];
  /** Returns the addresses under which a node reaches the servers. */
  urlsFor(node: string): Promise<string[]>;
  dispose(): Promise<void>;
}

const STORE_BYTES_MAX = 8 * 1024 ** 3;

export class TestCluster {
  readonly nodes = new Map<string, TestNode>();
  readonly #network: NodeNetwork;
  readonly #sets: readonly string[];

  private constructor(network: NodeNetwork, sets: readonly string[]) {
    this.#network = network;
    this.#sets = sets;
  }

  /** Starts the nodes, on one nats-server unless `network` is given. */
  static async start(
    ids: readonly string[],
    sets: readonly string[] = [],
    network?: NodeNetwork,
  ): Promise<TestCluster> {
    const cluster = new TestCluster(network ?? (await oneServer()), sets);
    await Promise.all(ids.map((id) => cluster.add(id)));
    return cluster;
  }

  /** The nats-server, or the first of them. */
  get nats(): NatsServer {
    return this.#network.servers[0]!;
  }

  /** Starts a node. Its folder is new, unless `directory` is given. `launcher` chooses another version. */
  async add(id: string, directory?: string, launcher = LAUNCHER, env = {}): Promise<TestNode> {
    const server = await startServerProcess({
      launcher,
      ...(directory !== undefined && { directory }),
      sets: await this.#setsOf(id),
      env,
    });
    const node = { id, server, wire: new Wire(server.endpoint) };
    this.nodes.set(id, node);
    return node;
  }

  /** Starts a node that the cluster must refuse. Resolves with what the node prints. */
  async refused(id: string, sets: readonly string[]): Promise<string> {
    const own = await this.#setsOf(id);
    const { stderr } = await runServerToItsEnd({ sets: [...own, ...sets] });
    return stderr;
  }

  async #setsOf(id: string): Promise<string[]> {
    const urls = await this.#network.urlsFor(id);
    return [
      "storage.engine=jetstream",
      `storage.nats.servers=${urls.join(",")}`,
      "cluster.enabled=true",
      `node.id=${id}`,
      ...this.#sets,
    ];
  }

  node(id: string): TestNode {
    return this.nodes.get(id)!;
  }

  /** Ends a node. Resolves with its folder, in which a new process can continue. */
  async stop(id: string, signal: NodeJS.Signals): Promise<string> {
    const { server, wire } = this.node(id);
    this.nodes.delete(id);
    await server.kill(signal);
    wire.close();
    return server.directory;
  }

  async kill(id: string): Promise<void> {
    const { server, wire } = this.node(id);
    this.nodes.delete(id);
    wire.close();
    await server.dispose();
  }

  async dispose(): Promise<void> {
    for (const id of [...this.nodes.keys()]) await this.kill(id);
    await this.#network.dispose();
  }
}

async function oneServer(): Promise<NodeNetwork> {
  // Nodes that start together create the same streams, and the server counts each of them for a moment.
  const server = await startNatsServer({ storeBytesMax: STORE_BYTES_MAX });
  return {
    servers: [server],
    urlsFor: () => Promise.resolve([server.url]),
    dispose: () => server.dispose(),
  };
}
