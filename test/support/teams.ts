/** The agents of two teams, `shop` and `pay`, and the calls that tests of access make to them. */
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import type { ServerProcess } from "./server.ts";

export const OPERATOR_TOKEN = "operator-".padEnd(40, "x");
/** The environment of a node whose callers must log in. */
export const WITH_OPERATOR = { CAXTON_OPERATOR_TOKEN: OPERATOR_TOKEN };
/** A text of the team `pay` that other teams, and viewers, must never get. */
export const PRIVATE = "private-to-pay";

const SOURCE = `
export async function onMessage(message, ctx) {
  const [word, rest] = message.text.split(" ");
  ctx.log.info("got", message.text);
  if (word === "fail") throw new Error("failed with " + rest);
  if (word === "ask") return ctx.ask(rest, "hello").then(({ text }) => text, ({ code }) => code);
  if (word === "wait") {
    const { path, message: settled } = ctx.event("go", { timeoutMs: 600000 });
    ctx.state.put("event", path);
    await settled;
  }
  ctx.state.put("last", message.text);
  return "for " + message.sender;
}`;

const SPEC = {
  attemptsMax: 1,
  supervision: { restartsMax: 1000 },
  flags: { fast: true, prompt: { split: { long: 50, short: 50 } } },
  schedules: [{ name: "yearly", cron: "0 0 1 1 *" }],
  tools: [
    {
      name: "note",
      description: "Keeps a note.",
      input: { type: "object", properties: { key: { type: "string" } }, required: ["key"] },
      key: "{key}",
      content: "noted",
    },
  ],
  http: [
    { path: "/notes/{key}", key: "{key}" },
    { path: "/open", public: true },
  ],
};

export function agentManifest(agent: string, spec: object = {}): string {
  const [namespace, name] = agent.split("/");
  const metadata = { namespace, name };
  return JSON.stringify({ apiVersion: "caxton/v1", kind: "Agent", metadata, spec });
}

export function namespaceManifest(name: string): string {
  return JSON.stringify({ apiVersion: "caxton/v1", kind: "Namespace", metadata: { name } });
}

/** Declares the namespace of the agent, and deploys the agent. */
export async function deployTeam(admin: CaxtonClient, agent: string): Promise<void> {
  const [namespace = ""] = agent.split("/");
  await admin.namespaces.setNamespace({ manifest: namespaceManifest(namespace) });
  const config = { note: namespace === "pay" ? PRIVATE : "plain" };
  const value = { language: "typescript", files: { "index.ts": SOURCE } };
  const manifest = agentManifest(agent, { ...SPEC, config });
  await admin.deploy({ manifest, source: { $case: "bundle", value } });
}

/** Makes clients of one node, and closes them. */
export class Callers {
  readonly admin: CaxtonClient;
  readonly #server: ServerProcess;
  readonly #clients: CaxtonClient[] = [];

  constructor(server: ServerProcess) {
    this.#server = server;
    this.admin = this.with(OPERATOR_TOKEN);
  }

  with(token: string | undefined): CaxtonClient {
    const client = connect({ endpoint: this.#server.endpoint, token, attemptsMax: 1 });
    this.#clients.push(client);
    return client;
  }

  async token(name: string, role: string, scope: string, lifetimeMs = 0): Promise<string> {
    return (await this.admin.tokens.createToken({ name, role, scope, lifetimeMs })).secret;
  }

  async as(name: string, role: string, scope: string, lifetimeMs = 0): Promise<CaxtonClient> {
    return this.with(await this.token(name, role, scope, lifetimeMs));
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }
}

export async function readAll<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const events: T[] = [];
  for await (const event of stream) events.push(event);
  return events;
}
