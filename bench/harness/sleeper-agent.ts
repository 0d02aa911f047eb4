/**
 * Deploys, creates and verifies the actors of bench/agents/sleeper. Uses the client library, which retries refused calls
 * without duplicates.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { compiledModule } from "./assemblyscript.ts";
import { countReaches } from "./turns.ts";
import { eachConcurrently } from "./wire.ts";

export const SLEEPER_KINDS = ["plain", "state", "timers", "backlog"] as const;

export interface SleeperShape {
  readonly kind: (typeof SLEEPER_KINDS)[number];
  /** Size of the key-value state, or of the message that waits. */
  readonly bytes: number;
}

const SOURCE = join(import.meta.dirname, "../agents/sleeper/assembly/index.ts");
export const SPAWNER = "spawner";
const QUERY = { performative: "query-ref" };
const TIMERS = 10;
const MAILBOX_BYTES_MAX = 2 ** 32;
/** The sends of one batch must fit into the effects of one turn. */
const BATCH_BYTES = 400_000;
const ENVELOPE_BYTES = 200;
const BATCHES_IN_FLIGHT = 3;
const PROGRESS_MS = 5000;
const CONCURRENT_ASKS = 64;

export class SleeperAgent {
  readonly #isSuspended: boolean;
  readonly #config: Readonly<Record<"stateBytes" | "mailBytes" | "timers", number>>;
  readonly #spec: object;
  readonly #agent: { readonly namespace: string; readonly name: string };
  readonly #prefix: string;

  /** `spec` is added to the manifest. */
  constructor({ kind, bytes }: SleeperShape, spec: object = {}, name = "sleeper") {
    this.#spec = spec;
    this.#agent = { namespace: "default", name };
    this.#prefix = `default/${name}/user-`;
    this.#isSuspended = kind === "backlog";
    this.#config = {
      stateBytes: kind === "state" ? bytes : 0,
      mailBytes: kind === "backlog" ? bytes : 0,
      timers: kind === "timers" ? TIMERS : 0,
    };
  }

  /** Deploys a version of the code. Resolves with the milliseconds that this took, without the compilation. */
  async deploy(client: CaxtonClient, version: number, name = this.#agent.name): Promise<number> {
    const deploy = await this.compile(version, name);
    const start = performance.now();
    await deploy(client);
    return performance.now() - start;
  }

  /** Compiles a version of the code, and returns the function that deploys it. */
  async compile(
    version: number,
    name = this.#agent.name,
  ): Promise<(client: CaxtonClient) => Promise<unknown>> {
    const code = (await readFile(SOURCE, "utf8")).replace("VERSION = 1", `VERSION = ${version}`);
    const source = { $case: "module", value: await compiledModule(code) } as const;
    const config = Object.fromEntries(
      Object.entries(this.#config).map(([key, value]) => [key, String(value)]),
    );
    const limits = { mailboxBytesMax: MAILBOX_BYTES_MAX };
    const spec = { config, limits, ...(name !== SPAWNER && this.#spec) };
    const manifest = JSON.stringify({
      apiVersion: "caxton/v1",
      kind: "Agent",
      metadata: { name },
      spec,
    });
    return (client) => client.deploy({ manifest, source });
  }

  /** Creates the sleepers on nodes without actors, given a client of each. A second agent sends the messages, because the first may be suspended. */
  async fill(
    nodes: readonly CaxtonClient[],
    sleepers: number,
    say: (text: string) => void,
  ): Promise<void> {
    const client = nodes[0]!;
    await this.deploy(client, 1);
    await this.deploy(client, 1, SPAWNER);
    if (this.#isSuspended) await client.agents.suspendAgent(this.#agent);
    const batch = Math.ceil(BATCH_BYTES / (ENVELOPE_BYTES + this.#config.mailBytes));
    let saidAtMs = performance.now();
    for (let from = 0; from < sleepers; from += batch) {
      const to = Math.min(sleepers, from + batch);
      await this.spawn(client, from, to);
      const due = to === sleepers ? to : to - BATCHES_IN_FLIGHT * batch;
      await countReaches(() => this.#created(nodes), due, "sleepers were created");
      if (performance.now() - saidAtMs < PROGRESS_MS) continue;
      saidAtMs = performance.now();
      say(`created ${to} of ${sleepers} sleepers`);
    }
  }

  /** Sends the first message to the sleepers from `from` to `to - 1`. The spawner must be deployed, and the sends must fit into one turn. */
  async spawn(client: CaxtonClient, from: number, to: number): Promise<void> {
    const content = `${this.#prefix} ${from} ${to}`;
    await client.ask(`default/${SPAWNER}`, content, { performative: "propagate" });
  }

  /** Verifies a sleeper with an ask. A suspended agent can't reply, so it only accepts the message. */
  async wake(client: CaxtonClient, sleeper: number): Promise<void> {
    if (this.#isSuspended) await client.send(this.#prefix + sleeper, "", QUERY);
    else await this.#expectReply(client, sleeper, 1);
  }

  /** Resumes the agent. Fails unless each sleeper runs this version, has handled one message, and has its value and timers. */
  async verify(client: CaxtonClient, sleepers: readonly number[], version: number): Promise<void> {
    if (this.#isSuspended) await client.agents.resumeAgent(this.#agent);
    await eachConcurrently(sleepers.length, CONCURRENT_ASKS, async (i) => {
      await this.#expectReply(client, sleepers[i]!, version);
      const address = this.#prefix + sleepers[i]!;
      const { timers } = (await client.actors.getActor({ address })).actor!;
      if (timers !== this.#config.timers) throw new Error(`${address} has ${timers} timers`);
    });
  }

  async #expectReply(client: CaxtonClient, sleeper: number, version: number): Promise<void> {
    const expected = `1 ${this.#config.stateBytes + this.#config.mailBytes} v${version}`;
    const { text } = await client.ask(this.#prefix + sleeper, "", QUERY);
    if (text !== expected)
      throw new Error(`sleeper ${sleeper} replied "${text}", not "${expected}"`);
  }

  /** Returns the number of sleepers that have handled their message, or have received it if the agent is suspended. */
  async #created(nodes: readonly CaxtonClient[]): Promise<number> {
    const answers = await Promise.all(nodes.map(({ node }) => node.getStatus({})));
    const partitions = answers.flatMap(({ status }) => status!.partitions);
    // Starts at -1, because the spawner is an actor too.
    return partitions.reduce(
      (sum, { actors, pendingMessages }) =>
        sum + actors - (this.#isSuspended ? 0 : pendingMessages),
      -1,
    );
  }
}
