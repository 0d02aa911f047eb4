/**
 * Deploys new revisions of the agents that the clients use, and suspends and resumes them. Makes one change at a time,
 * and repeats it until it is acknowledged.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import { AgentStatus, type DeployAgentRequest } from "../../src/gen/caxton/v1/agent.ts";
import type { TestNode } from "../support/cluster.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { BANK, bankSource } from "./bank.ts";
import { ClusterClient } from "./cluster-client.ts";
import { COUNTER } from "./counters.ts";

export const SEQUENCE = "sequence";

/** The bank is never suspended, because a clerk would fail between the two halves of a transfer. */
const SUSPENDED_AGENTS = [SEQUENCE, COUNTER];
/** The bank gets new code, and its actors export their memory. The others get a new configuration. */
const DEPLOYED_AGENTS = [BANK, SEQUENCE, BANK, COUNTER];
/** One of this many changes is a suspension. */
const SUSPEND_EVERY = 3;
const QUIET_MS_SPAN = 10_000;
const SUSPENDED_MS_SPAN = 1000;
/** A change whose call has timed out could still take effect after the next change. So calls wait longer than any fault. */
const PATIENT = { timeoutMs: 600_000 };

export class Operator {
  readonly #nodes: ReadonlyMap<string, TestNode>;
  readonly #client: ClusterClient;
  /** One actor of the bank in each partition. */
  readonly #probes: readonly string[];
  /** Last acknowledged version of each agent. */
  readonly #versions = new Map<string, string>();
  readonly faults: string[] = [];
  deployments = 0;
  suspensions = 0;

  constructor(nodes: ReadonlyMap<string, TestNode>, partitions: number, signal: AbortSignal) {
    this.#nodes = nodes;
    this.#client = new ClusterClient(nodes, 0, signal);
    this.#probes = Array.from({ length: partitions }, (_, partition) => {
      for (let n = 0; ; n++) {
        const address = `default/${BANK}/probe-${n}`;
        if (partitionOfReceiver(address, partitions) === partition) return address;
      }
    });
  }

  async deployAll(): Promise<void> {
    for (const name of new Set(DEPLOYED_AGENTS)) await this.#deploy(name);
  }

  /** Makes changes while `more` returns true. No agent is suspended afterwards. */
  async run(random: SeededRandom, more: () => boolean): Promise<void> {
    const oneOf = (names: readonly string[]): string => names[random.below(names.length)]!;
    for (let change = 1; ; change++) {
      await sleep(random.below(QUIET_MS_SPAN));
      if (!more()) return;
      if (change % SUSPEND_EVERY === 0) {
        await this.#suspend(oneOf(SUSPENDED_AGENTS), random.below(SUSPENDED_MS_SPAN));
      } else {
        this.deployments++;
        await this.#deploy(oneOf(DEPLOYED_AGENTS));
      }
    }
  }

  /** Returns a text for each node and agent with another version or status than the last acknowledged one. */
  async disagreements(signal: AbortSignal): Promise<string[]> {
    const found: string[] = [];
    for (const [id, node] of this.#nodes) {
      const client = new ClusterClient(new Map([[id, node]]), 0, signal);
      const { agents } = await client.untilAnswered((wire) =>
        wire.call(wire.agents.listAgents.bind(wire.agents), { namespace: "" }),
      );
      for (const [name, version] of this.#versions) {
        const agent = agents.find((each) => each.name === name);
        if (agent?.version !== version) {
          found.push(`${id} has version ${agent?.version} of ${name}, not ${version}`);
        } else if (agent.status !== AgentStatus.RUNNING) {
          found.push(`${id} says that ${name} is suspended`);
        }
      }
    }
    return found;
  }

  async #deploy(name: string): Promise<void> {
    const request = revisionOf(name, this.deployments);
    const { agent } = await this.#client.untilAnswered((wire) =>
      wire.call(wire.agents.deployAgent.bind(wire.agents), request, PATIENT),
    );
    this.#versions.set(name, agent!.version);
    if (name === BANK) await Promise.all(this.#probes.map((probe) => this.#checkCode(probe)));
  }

  /** Checks that an idle actor handles its next message with the code whose deployment was just acknowledged. */
  async #checkCode(probe: string): Promise<void> {
    const found = await this.#client.ask(probe, "revision", `revision-${this.deployments}`);
    if (found === String(this.deployments)) return;
    this.faults.push(`${probe} ran revision ${found} after ${this.deployments} was acknowledged`);
  }

  async #suspend(name: string, forMs: number): Promise<void> {
    const agent = { namespace: "default", name };
    await this.#client.untilAnswered((wire) =>
      wire.call(wire.agents.suspendAgent.bind(wire.agents), { ...agent, reason: "" }, PATIENT),
    );
    await sleep(forMs);
    await this.#client.untilAnswered((wire) =>
      wire.call(wire.agents.resumeAgent.bind(wire.agents), agent, PATIENT),
    );
    this.suspensions++;
  }
}

function revisionOf(name: string, number: number): DeployAgentRequest {
  const files = { "index.ts": bankSource(number) };
  return {
    manifest: manifest(name, `{config: {number: "${number}"}}`),
    source:
      name === BANK
        ? { $case: "bundle", value: { language: "typescript", files } }
        : { $case: "module", value: fixtureModule(name) },
    resetMemory: false,
  };
}
