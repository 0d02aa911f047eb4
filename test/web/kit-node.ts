/** A node for the tests of the TypeScript kit's routes. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { readAgent } from "../../cli/agent-source.ts";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";

type Deployment = Parameters<CaxtonClient["deploy"]>[0];

export const ANY_ROUTE = { method: "ANY", path: "/*", public: true, requestsMax: 1000 };

export function manifestOf(name: string, spec: object): string {
  return JSON.stringify({ apiVersion: "caxton/v1", kind: "Agent", metadata: { name }, spec });
}

/** `edit` changes the bundled code. */
export async function fixture(name: string, edit = (code: string) => code): Promise<Deployment> {
  const agent = await readAgent(join(import.meta.dirname, "../agents/fixtures", name), {});
  const { files } = agent.source.value as { files: Record<string, string> };
  files["index.js"] = edit(files["index.js"]!);
  return agent;
}

export class KitNode {
  server!: ServerProcess;
  client!: CaxtonClient;
  readonly #sets: readonly string[];
  readonly #env: Readonly<Record<string, string>>;

  constructor(sets: readonly string[] = [], env: Readonly<Record<string, string>> = {}) {
    this.#env = env;
    this.#sets = ["egress.allowedAddresses=127.0.0.1", "partitions.count=2", ...sets];
  }

  async start(directory?: string): Promise<void> {
    this.server = await startServerProcess({
      sets: this.#sets,
      env: this.#env,
      ...(directory && { directory }),
    });
    this.client = connect({ endpoint: this.server.endpoint });
  }

  async crash(): Promise<void> {
    this.client.close();
    await this.server.kill("SIGKILL");
    await this.start(this.server.directory);
  }

  async stop(): Promise<void> {
    this.client.close();
    await this.server.dispose();
    rmSync(this.server.directory, { recursive: true, force: true });
  }

  get origin(): string {
    return `http://127.0.0.1:${this.server.restPort}`;
  }

  /** `path` begins with the name of the agent. */
  fetch(path: string, init?: RequestInit): Promise<Response> {
    return fetch(`${this.origin}/agents/default/${path}`, { redirect: "manual", ...init });
  }

  deploy(name: string, code: string, spec: object = { http: [ANY_ROUTE] }) {
    const source = { language: "typescript", files: { "index.ts": code } };
    const manifest = manifestOf(name, spec);
    return this.client.deploy({ manifest, source: { $case: "bundle", value: source } });
  }
}
