/**
 * Simulated operators. They suspend, quarantine, reset, deploy, remove and retry at random, and repair everything at
 * the end.
 */
import type { SeededRandom } from "../../src/base/random.ts";
import type { Control } from "../../src/actors/partition/control.ts";
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import { addressOf, AGENTS, environmentOf, TEMPORARY, TICK, WORK } from "./agents.ts";
import { tokenOf } from "./plan.ts";
import type { SimNode } from "./sim-node.ts";
import { pick } from "./swarm.ts";
import type { Swarm } from "./swarm.ts";

const MINUTE_MS = 60_000;

export interface OperatorPorts {
  readonly swarm: Swarm;
  readonly random: SeededRandom;
  /** Returns a node that accepts messages for the partition. */
  at(partition: number): SimNode | undefined;
}

export class Operator {
  private readonly ports: OperatorPorts;
  readonly revisions = new Map<number, AgentRevision>();
  /** Newest revision of each agent. */
  private readonly current = new Map<string, number>();
  /** Tokens of retried dead letters. The order of these messages is not guaranteed. */
  readonly retried = new Set<string>();

  constructor(ports: OperatorPorts) {
    this.ports = ports;
    for (const agent of AGENTS) this.newEnvironment(agent);
  }

  private newEnvironment(agent: string): number {
    const revision = environmentOf(this.revisions.size + 1, agent, this.ports.swarm);
    this.revisions.set(revision.id, revision);
    this.current.set(agent, revision.id);
    return revision.id;
  }

  private each(control: Control): void {
    for (let p = 0; p < this.ports.swarm.partitions; p++) this.do(p, control);
  }

  private do(partition: number, control: Control): void {
    const node = this.ports.at(partition);
    node?.attempt(node.control(partition, control));
  }

  suspend(agent: string, reason: string): void {
    this.each({ kind: "suspend", agent, reason });
  }

  /** Deploys the newest revisions that a partition lacks. Called when a node has opened the partition. */
  async reconcile(node: SimNode, partition: number): Promise<void> {
    const agents = node.processor(partition)?.state.agents;
    const missing = [...this.current].filter(
      ([agent, revision]) => agents?.get(agent)?.revision.id !== revision,
    );
    const deploy = ([agent, revision]: readonly [string, number]): Promise<void> =>
      node.control(partition, { kind: "deploy", agent, revision, resetMemory: false });
    await Promise.all(missing.map(deploy));
  }

  meddle(): void {
    const { random, swarm } = this.ports;
    const partition = random.below(swarm.partitions);
    const state = this.ports.at(partition)?.processor(partition)?.state;
    if (state === undefined) return;
    const agent = pick(random, AGENTS);
    const actors = [...state.actors].filter((actor) => !actor.agent.isEphemeral);
    this.runSchedule();
    const chance = random.nextFloat();
    if (chance < 0.1) this.suspend(agent, "an operator wants it so");
    else if (chance < 0.2) this.each({ kind: "resume", agent });
    else if (chance < 0.45) this.deploy(agent);
    else if (chance < 0.5) this.redeploy();
    else if (chance < 0.8 && actors.length > 0) {
      this.handle(partition, pick(random, actors).address);
    } else {
      const letters = [...state.deadLetters.values()];
      if (letters.length === 0) return;
      const { seq, envelope } = pick(random, letters);
      const kind = random.chance(0.7) ? "dead-letter-retry" : "dead-letter-drop";
      if (kind === "dead-letter-retry") this.retried.add(tokenOf(envelope, 0));
      this.do(partition, { kind, seq });
    }
  }

  /** Requests the next run of the schedule, as src/actors/pool/calls/schedule-runner.ts does. Some requests arrive twice. */
  private runSchedule(): void {
    const { random, swarm } = this.ports;
    const partition = partitionOf(hashAddressText(addressOf(WORK, 0)), swarm.partitions);
    const share = this.ports.at(partition)?.processor(partition)?.state.agents.get(WORK);
    const progress = share?.schedules.get(TICK);
    if (progress === undefined) return;
    const { doneMs: sinceMs } = progress;
    const atMs = sinceMs + MINUTE_MS;
    const isSkipped = random.chance(0.1);
    const run = {
      kind: "schedule-run",
      agent: WORK,
      name: TICK,
      sinceMs,
      atMs,
      isSkipped,
    } as const;
    for (let times = random.chance(0.3) ? 2 : 1; times > 0; times--) this.do(partition, run);
  }

  private handle(partition: number, actor: string): void {
    const { random } = this.ports;
    const chance = random.nextFloat();
    if (chance < 0.3) this.do(partition, { kind: "reset", actor });
    else if (chance < 0.5) this.do(partition, { kind: "release", actor });
    else {
      this.do(partition, { kind: "hold", actor, code: "ACTOR_HELD", reason: "a look at it" });
      if (chance < 0.7) this.do(partition, { kind: "release", actor });
    }
  }

  private deploy(agent: string): void {
    const revision = this.newEnvironment(agent);
    const resetMemory = this.ports.random.chance(0.4);
    this.each({ kind: "deploy", agent, revision, resetMemory });
  }

  private redeploy(): void {
    this.each({ kind: "remove", agent: TEMPORARY });
    this.deploy(TEMPORARY);
  }

  /** Resumes suspended agents, and releases or resets quarantined actors. */
  mend(): void {
    for (let p = 0; p < this.ports.swarm.partitions; p++) {
      const node = this.ports.at(p);
      const state = node?.processor(p)?.state;
      if (node === undefined || state === undefined) continue;
      node.attempt(this.reconcile(node, p));
      // A node that runs alone notices at its next write that another process has taken over its partitions.
      const isReplaced = node.member === undefined && node.isSuperseded(p);
      if (isReplaced) this.do(p, { kind: "resume", agent: WORK });
      for (const { name, suspended } of state.agents.values()) {
        if (suspended !== undefined) this.do(p, { kind: "resume", agent: name });
      }
      for (const { phase, address } of state.actors) {
        if (phase.kind !== "quarantined") continue;
        const kind = phase.code === "REPLAY_DIVERGED" ? "reset" : "release";
        this.do(p, { kind, actor: address });
      }
    }
  }
}
