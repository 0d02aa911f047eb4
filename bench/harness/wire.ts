/** The gRPC client of the benchmarks. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { credentials, type ServiceError } from "@grpc/grpc-js";
import {
  type Actor,
  ActorServiceClient,
  type GetActorResponse,
  ListActorsRequest,
  type ListActorsResponse,
} from "../../src/gen/caxton/v1/actor.ts";
import { AgentServiceClient, type DeployAgentRequest } from "../../src/gen/caxton/v1/agent.ts";
import {
  ClusterServiceClient,
  type ClusterStatus,
  type GetClusterResponse,
} from "../../src/gen/caxton/v1/cluster.ts";
import {
  type AskResponse,
  MessageServiceClient,
  OutgoingMessage,
} from "../../src/gen/caxton/v1/message.ts";
import {
  type GetStatusResponse,
  NodeServiceClient,
  type NodeStatus,
} from "../../src/gen/caxton/v1/node.ts";

export type AgentSource = NonNullable<DeployAgentRequest["source"]>;
type Callback<A> = (error: ServiceError | null, answer: A) => void;

const PAGE_ACTORS_MAX = 1000;
const ANY_SIZE = { "grpc.max_receive_message_length": -1 };

export class Wire {
  readonly #actors: ActorServiceClient;
  readonly #agents: AgentServiceClient;
  readonly #cluster: ClusterServiceClient;
  readonly #messages: MessageServiceClient;
  readonly #node: NodeServiceClient;

  constructor(endpoint: string) {
    const channel = [endpoint, credentials.createInsecure(), ANY_SIZE] as const;
    this.#actors = new ActorServiceClient(...channel);
    this.#agents = new AgentServiceClient(...channel);
    this.#cluster = new ClusterServiceClient(...channel);
    this.#messages = new MessageServiceClient(...channel);
    this.#node = new NodeServiceClient(...channel);
  }

  async deploy(manifest: string, source: AgentSource): Promise<void> {
    const request = { manifest, source, resetMemory: false };
    await promised((done) => this.#agents.deployAgent(request, done));
  }

  /** Sends a message. If the message has an `id`, it can be sent again without being handled twice. */
  async send(receiver: string, content: Uint8Array, performative = "", id = ""): Promise<void> {
    const message = OutgoingMessage.create({ receiver, content, performative, id });
    await promised((done) => this.#messages.sendMessage({ message }, done));
  }

  /** Sends a message. Resolves with the content of the reply. */
  async ask(receiver: string, content: Uint8Array, performative = ""): Promise<Uint8Array> {
    const message = OutgoingMessage.create({ receiver, content, performative });
    const request = { message, timeoutMs: 600_000 };
    const answer = await promised<AskResponse>((done) => this.#messages.ask(request, done));
    return answer.reply!.content;
  }

  async cancel(receiver: string, id: string): Promise<void> {
    const request = { receiver, id, client: "", sender: "" };
    await promised((done) => this.#messages.cancelMessage(request, done));
  }

  async actor(address: string): Promise<Actor> {
    const answer = await promised<GetActorResponse>((done) =>
      this.#actors.getActor({ address }, done),
    );
    return answer.actor!;
  }

  async *actors(agent: string): AsyncGenerator<Actor> {
    const request = { namespace: "default", agent, pageSize: PAGE_ACTORS_MAX };
    let pageToken = "";
    do {
      const page = await promised<ListActorsResponse>((done) =>
        this.#actors.listActors(ListActorsRequest.create({ ...request, pageToken }), done),
      );
      yield* page.actors;
      pageToken = page.nextPageToken;
    } while (pageToken !== "");
  }

  async status(): Promise<NodeStatus> {
    const answer = await promised<GetStatusResponse>((done) => this.#node.getStatus({}, done));
    return answer.status!;
  }

  async cluster(): Promise<ClusterStatus> {
    const answer = await promised<GetClusterResponse>((done) => this.#cluster.getCluster({}, done));
    return answer.cluster!;
  }

  /** Makes a node give its partitions to the others. Resolves when the node has begun. */
  async drain(node: string): Promise<void> {
    await promised((done) => this.#cluster.drainNode({ node }, done));
  }

  async undrain(node: string): Promise<void> {
    await promised((done) => this.#cluster.undrainNode({ node }, done));
  }

  close(): void {
    const clients = [this.#actors, this.#agents, this.#cluster, this.#messages, this.#node];
    for (const client of clients) client.close();
  }
}

function promised<A>(call: (done: Callback<A>) => unknown): Promise<A> {
  return new Promise((resolve, reject) => {
    call((error, answer) => {
      if (error === null) resolve(answer);
      else reject(new Error(`${error.details} (status ${error.code})`));
    });
  });
}

/** Calls `work` for each index from 0 to `count` - 1. At most `concurrency` calls run at the same time. */
export async function eachConcurrently(
  count: number,
  concurrency: number,
  work: (index: number) => Promise<void>,
): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: Math.min(count, concurrency) }, lane));
}

/** Deploys the agent whose agent.yaml and index.ts are in the folder. `spec` is added to the manifest. */
export async function deployTypeScript(wire: Wire, folder: string, spec = ""): Promise<void> {
  const manifest = (await readFile(join(folder, "agent.yaml"), "utf8")) + spec;
  const files = { "index.ts": await readFile(join(folder, "index.ts"), "utf8") };
  await wire.deploy(manifest, { $case: "bundle", value: { language: "typescript", files } });
}
