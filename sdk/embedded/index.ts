/** The package @caxton/embedded: the client library, together with a node that belongs to the program. */
import { CaxtonClient, type ConnectOptions } from "../client-ts/client.ts";
import { deployFiles, type SpawnedAgent, type SpawnOptions } from "./deploy-files.ts";
import { type NodeOptions, OwnNode } from "./own-node.ts";

export { CaxtonError } from "../client-ts/index.ts";
export type { AskOptions, CancelOutcome, Content, Reply, SendOptions } from "../client-ts/index.ts";
export type { SpawnedAgent, SpawnOptions };

export interface StartOptions extends Omit<ConnectOptions, "endpoint">, NodeOptions {
  /** Address of a server. If it is omitted or empty, a node is started. Otherwise the options of the node are ignored. */
  readonly endpoint?: ConnectOptions["endpoint"] | undefined;
}

/** Resolves when the node is ready. With an endpoint it resolves at once, and the first call connects. */
export async function start(options: StartOptions = {}): Promise<Caxton> {
  const { endpoint = "" } = options;
  if (endpoint.length > 0) return new Caxton({ ...options, endpoint });
  const node = await OwnNode.start(options);
  try {
    return new Caxton({ ...options, endpoint: node.endpoint, ca: undefined }, node);
  } catch (error) {
    await node.stop();
    throw error;
  }
}

class Caxton extends CaxtonClient {
  /** Address of the gRPC API, as `caxton --endpoint` takes it. */
  readonly endpoint: string;
  /** Address of the REST API of the program's own node. Undefined with a server. */
  readonly restUrl: string | undefined;
  readonly #options: ConnectOptions;
  readonly #node: OwnNode | undefined;

  constructor(options: ConnectOptions, node?: OwnNode) {
    super(options);
    this.endpoint = [options.endpoint].flat().join(",");
    this.restUrl = node?.restUrl;
    this.#options = options;
    this.#node = node;
  }

  /** Deploys a folder with agent.yaml, a source file or a module, as `caxton agent deploy` does. */
  async spawnAgent(path: string | URL, options: SpawnOptions = {}): Promise<SpawnedAgent> {
    // Waits for a server that restarts, which the command line does not.
    await this.node.getVersion({});
    return deployFiles(path, options, { ...this.#options, endpoint: this.endpoint });
  }

  /** Closes the connection and stops the program's own node. Resolves when the data directory is free. */
  async stop(): Promise<void> {
    super.close();
    await this.#node?.stop();
  }

  override close(): void {
    void this.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

export type { Caxton };
