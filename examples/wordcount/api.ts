/** The calls of Caxton's gRPC API that this example needs. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseDocument } from "yaml";
import { CaxtonError, type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { ActorStatus } from "../../src/gen/caxton/v1/actor.ts";
import type { ClusterStatus } from "../../src/gen/caxton/v1/cluster.ts";
import type { PartitionStatus } from "../../src/gen/caxton/v1/node.ts";

const PAGE_SIZE = 1000;

export interface NodeFacts {
  /** Number of messages that are accepted but not handled yet. */
  readonly pending: number;
  /** Number of messages handled since the data directory was created. */
  readonly handled: number;
  /** Number of turns that the node has replayed since its start to restore memory. */
  readonly replayed: number;
  /** Number of messages that were waiting when the node started. */
  readonly recovered: number;
  readonly deadLetters: number;
}

export class Api {
  readonly #caxton: CaxtonClient;

  /** Messages with the same client name and the same id take effect once. */
  constructor(endpoint: string, client = "wordcount") {
    // Makes one attempt for each call, because the feeder repeats messages itself.
    this.#caxton = connect({ endpoint, client, timeoutMs: 60_000, attemptsMax: 1 });
  }

  close(): void {
    this.#caxton.close();
  }

  /**
   * Deploys an agent. `folder` contains agent.yaml, and either TypeScript sources or the compiled AssemblyScript
   * module.
   */
  async deploy(folder: string, config: Readonly<Record<string, number>>): Promise<void> {
    const manifest = parseDocument(readFileSync(join(folder, "agent.yaml"), "utf8"));
    for (const [name, value] of Object.entries(config)) {
      manifest.setIn(["spec", "config", name], String(value));
    }
    const source = typeScriptIn(folder) ?? moduleIn(folder);
    const request = { manifest: manifest.toString(), source, resetMemory: false };
    await this.#caxton.deploy(request);
  }

  /** Sends a message. Resolves when the message is durable. It is safe to send the message again with the same id. */
  async send(receiver: string, id: string, text: string): Promise<void> {
    await this.#caxton.send(receiver, text, { id });
  }

  async facts(): Promise<NodeFacts> {
    return factsOf(await this.partitions());
  }

  /** Returns the partitions that work on the node. */
  async partitions(): Promise<readonly PartitionStatus[]> {
    const { status: node } = await this.#caxton.node.getStatus({});
    return node!.partitions.filter(({ ready }) => ready);
  }

  async cluster(): Promise<ClusterStatus> {
    const { cluster } = await this.#caxton.cluster.getCluster({});
    return cluster!;
  }

  /** Resolves when every partition has answered, on whatever node it is. The list of agents counts their actors in all. */
  async askEveryPartition(): Promise<void> {
    await this.#caxton.agents.listAgents({});
  }

  /**
   * Returns the addresses of an agent's actors in the namespace `default`: all actors, or only those with an open
   * handler.
   */
  async *actors(agent: string, which: "all" | "open" = "all"): AsyncGenerator<string> {
    const filter = {
      namespace: "default",
      agent,
      status: which === "open" ? ActorStatus.OPEN : ActorStatus.UNSPECIFIED,
    };
    let pageToken = "";
    do {
      const request = { ...filter, pageSize: PAGE_SIZE, pageToken };
      const page = await this.#caxton.actors.listActors(request);
      for (const { address } of page.actors) yield address;
      pageToken = page.nextPageToken;
    } while (pageToken !== "");
  }

  /** Returns the key-value state of an existing actor, for keys that begin with `prefix`. */
  async state(address: string, prefix = ""): Promise<Map<string, string>> {
    const values = new Map<string, string>();
    let pageToken = "";
    do {
      const request = { address, prefix, pageSize: PAGE_SIZE, pageToken };
      const page = await this.#caxton.state.listState(request);
      for (const { key, value } of page.entries) values.set(key, Buffer.from(value).toString());
      pageToken = page.nextPageToken;
    } while (pageToken !== "");
    return values;
  }

  stateText(address: string, key: string): Promise<string | undefined> {
    return stateText(this.#caxton, address, key);
  }
}

/** Returns a value of an actor's state as text. Returns undefined if the actor or the key does not exist. */
export async function stateText(
  { state }: CaxtonClient,
  address: string,
  key: string,
): Promise<string | undefined> {
  try {
    const { entry } = await state.getState({ address, key });
    return Buffer.from(entry!.value).toString();
  } catch (error) {
    if (error instanceof CaxtonError && error.status === "NOT_FOUND") return undefined;
    throw error;
  }
}

export function factsOf(partitions: readonly PartitionStatus[]): NodeFacts {
  const facts = { pending: 0, handled: 0, replayed: 0, recovered: 0, deadLetters: 0 };
  for (const partition of partitions) {
    facts.pending += partition.pendingMessages;
    facts.handled += partition.turns;
    facts.replayed += partition.turnsReplayed;
    facts.recovered += partition.recoveredPending;
    facts.deadLetters += partition.deadLetters;
  }
  return facts;
}

/** Returns the TypeScript sources in a folder, for a deployment. Returns undefined if there are none. */
export function typeScriptIn(folder: string) {
  const names = readdirSync(folder).filter((name) => /\.(ts|html)$/.test(name));
  if (names.length === 0) return undefined;
  const files = names.map((name) => [name, readFileSync(join(folder, name), "utf8")] as const);
  const value = { language: "typescript", files: Object.fromEntries(files) };
  return { $case: "bundle" as const, value };
}

function moduleIn(folder: string) {
  return { $case: "module" as const, value: readFileSync(join(folder, "assembly/agent.wasm")) };
}
