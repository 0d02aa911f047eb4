/** Starts the node of the example, deploys its agents and gives them the documentation. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { type NodePlace, NodeProcess } from "../wordcount/node-process.ts";
import { deployFolder, type Model, modelPlace, modelSpec } from "./agents.ts";

const ROOT = join(import.meta.dirname, "../..");
const ASK_MS = 86_400_000;

/** The node with its agents. After a crash, `restart` continues where the node was. */
export class Assistant {
  readonly caxton: CaxtonClient;
  /** Address of the REST API, where approvals can go. */
  readonly rest: string;
  /** Address of the web page, which the agent serves. */
  readonly page: string;
  readonly #place: NodePlace;
  #node: NodeProcess;

  private constructor(place: NodePlace, node: NodeProcess, grpc: string, rest: string) {
    // Uses the same ports after a restart, so that clients find the node again.
    const settings = { ...place.settings, "api.rest.port": portOf(rest) };
    this.#place = { ...place, grpcPort: portOf(grpc), settings };
    this.#node = node;
    this.rest = `http://${rest}`;
    this.page = `http://assistant.default.localhost:${portOf(rest)}/`;
    this.caxton = connect({ endpoint: grpc, client: "web", timeoutMs: ASK_MS });
  }

  /** Starts a node with its data in `folder`. The conversations of an earlier run are still there. */
  static async start(folder: string, model: Model, port = 0): Promise<Assistant> {
    const { settings, env } = modelPlace(model);
    const place = {
      ...{ folder, grpcPort: 0, storage: "embedded" as const, env },
      settings: { "api.rest.port": port, ...settings },
    };
    const node = new NodeProcess(place);
    const assistant = new Assistant(place, node, await node.ready, await node.rest);
    await deployAgents(assistant.caxton, model);
    return assistant;
  }

  get node(): NodeProcess {
    return this.#node;
  }

  async restart(): Promise<void> {
    this.#node = new NodeProcess(this.#place);
    await this.#node.ready;
  }
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}

async function deployAgents(caxton: CaxtonClient, model: Model): Promise<void> {
  // It gets all pages again below.
  await deployFolder(caxton, join(import.meta.dirname, "library"), { resetMemory: true });
  await deployFolder(caxton, join(import.meta.dirname, "assistant"), { spec: modelSpec(model) });
  for (const page of pages()) {
    const text = readFileSync(join(ROOT, page), "utf8");
    await caxton.send("default/library/docs", { page, text });
  }
}

/** Pages for people who work on Caxton itself. */
const OF_MAKERS = /^internals\/|^reference\/(agent-abi|benchmarks)\.md$/;

function pages(): string[] {
  const docs = readdirSync(join(ROOT, "docs"), { recursive: true, encoding: "utf8" }).filter(
    (name) => name.endsWith(".md") && !OF_MAKERS.test(name),
  );
  return ["README.md", ...docs.sort().map((name) => `docs/${name}`)];
}
