/** Two declared namespaces and an open one on a server that needs tokens, and NATS clients that use them. */
import { jetstream } from "@nats-io/jetstream";
import {
  connect as connectNats,
  type ConnectionOptions,
  headers,
  type Msg,
} from "@nats-io/transport-node";
import { expect, onTestFinished } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";

/** `emit TOPIC TEXT` emits an event. `slowly` is answered late. `seen` returns all other messages that the actor has got. */
const SOURCE = `
const seen = [];
export async function onMessage(message, ctx) {
  const [word, topic, text] = message.text.split(" ");
  if (word === "seen") return JSON.stringify(seen);
  if (word === "slowly") await new Promise((resolve) => setTimeout(resolve, 1000));
  if (word === "emit") ctx.emit(topic, text);
  else seen.push([message.text, message.sender, message.headers["caxton-publisher"] ?? []].flat().join(" "));
  return message.sender;
}`;

export class Teams {
  readonly admin;
  #tokens = 0;

  constructor(endpoint: string, token?: string) {
    this.admin = connect({ endpoint, ...(token !== undefined && { token }) });
  }

  /** Deploys the agents while no namespace is declared, declares two, and makes a token. */
  static async setUp(endpoint: string, token?: string): Promise<Teams> {
    const open = new Teams(endpoint, token);
    await open.deploy("pay/ledger", { subscribe: ["pay.>"], publish: ["pay.>"] });
    await open.deploy("shop/cart", { subscribe: [">"], publish: [">"] });
    await open.deploy("open/spy", { subscribe: [">"], publish: [">"] });
    await open.declare("pay");
    await open.declare("shop");
    const { secret } = await open.admin.tokens.createToken({ name: "admin" });
    open.admin.close();
    return new Teams(endpoint, secret);
  }

  deploy(agent: string, spec: object) {
    const [namespace, name] = agent.split("/");
    const manifest = JSON.stringify({
      apiVersion: "caxton/v1",
      kind: "Agent",
      metadata: { namespace, name },
      spec,
    });
    const value = { language: "typescript", files: { "index.ts": SOURCE } };
    return this.admin.agents.deployAgent({ manifest, source: { $case: "bundle", value } });
  }

  declare(name: string, spec = {}) {
    const manifest = JSON.stringify({
      apiVersion: "caxton/v1",
      kind: "Namespace",
      metadata: { name },
      spec,
    });
    return this.admin.namespaces.setNamespace({ manifest });
  }

  async token(role: string, scope: string, lifetimeMs = 0) {
    const name = `team-${++this.#tokens}`;
    const { secret } = await this.admin.tokens.createToken({
      name,
      role,
      scope,
      lifetimeMs,
    });
    return { name, token: secret };
  }

  async seen(actor: string): Promise<string[]> {
    return JSON.parse((await this.admin.ask(actor, "seen")).text) as string[];
  }

  async emit(actor: string, topic: string, text: string): Promise<void> {
    await this.admin.ask(actor, `emit ${topic} ${text}`);
  }

  /** Returns the refusals in the audit log, each as `caller method target result`. */
  async refusals(): Promise<string[]> {
    const { records } = await this.admin.audit.listAuditRecords({ refused: true, pageSize: 1000 });
    return records.map(
      ({ caller, method, target, result }) => `${caller} ${method} ${target} ${result}`,
    );
  }

  async expectRefusal(line: string): Promise<void> {
    await expect.poll(() => this.refusals()).toContain(line);
  }
}

export type Client = Awaited<ReturnType<typeof natsClient>>;

/** Connects for the time of a test. Each method resolves with a text for the outcome, also if that is a refusal. */
export async function natsClient(servers: string | string[], login: ConnectionOptions = {}) {
  const patience = { maxReconnectAttempts: -1, reconnectTimeWait: 50, reconnectJitter: 0 };
  const connection = await connectNats({ servers, ...patience, ...login });
  onTestFinished(() => connection.close());
  const events: string[] = [];
  void (async () => {
    for await (const status of connection.status()) {
      events.push(status.type === "error" ? status.error.message : status.type);
    }
  })();
  const optionsOf = (given: Record<string, string>) => {
    const head = headers();
    for (const [name, value] of Object.entries(given)) head.set(name, value);
    return { headers: head, timeout: 20_000 };
  };
  const publish = (subject: string, text: string, head: Record<string, string> = {}) =>
    jetstream(connection)
      .publish(`caxton.v1.${subject}`, text, optionsOf(head))
      .then(
        ({ duplicate }) => (duplicate ? "duplicate" : "stored"),
        (error: unknown) => (error as Error).message,
      );
  return {
    connection,
    /** Types of the connection's events, and the texts of its errors. */
    events,
    publish,
    async ask(actor: string, head: Record<string, string> = {}): Promise<string> {
      const reply = await connection.request(`caxton.v1.ask.${actor}`, "asked", optionsOf(head));
      const code = reply.headers?.get("Caxton-Error-Code");
      return code ? `${code}: ${reply.json<{ message: string }>().message}` : reply.string();
    },
    async listen(subject: string, queue?: string) {
      const heard = { texts: [] as string[], messages: [] as Msg[], isRefused: false };
      connection.subscribe(`caxton.v1.${subject}`, {
        ...(queue !== undefined && { queue }),
        callback: (error, message) => {
          if (error !== null) heard.isRefused = true;
          else if (heard.messages.push(message)) heard.texts.push(message.string());
        },
      });
      await connection.flush();
      return heard;
    },
  };
}
