/**
 * Simulated operators. They suspend, quarantine, reset, delete, deploy, roll out, roll back, pin, set flags, remove and retry at
 * random, and repair everything at the end.
 */
import type { Actor } from "../../src/actors/partition/state/actor.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";
import { supports } from "../../src/base/cluster-version.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import type { Control } from "../../src/actors/partition/control.ts";
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import type { FlagRule } from "../../src/actors/agent/flags.ts";
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import { idOf, receiverOf, senderOf } from "../../src/actors/message/envelope.ts";
import {
  addressOf,
  AGENTS,
  environmentOf,
  EPHEMERAL,
  FLAGS,
  FOREIGN,
  TEMPORARY,
  TICK,
  WORK,
} from "./agents.ts";
import { tokenOf } from "./plan.ts";
import { quotaOf } from "./quotas.ts";
import type { SimNode } from "./sim-node.ts";
import { pick } from "./swarm.ts";
import type { Swarm } from "./swarm.ts";

type Deploy = Extract<Control, { kind: "deploy" }>;

const MINUTE_MS = 60_000;

export interface OperatorPorts {
  readonly swarm: Swarm;
  readonly random: SeededRandom;
  /** Returns a node that accepts messages for the partition. */
  at(partition: number): SimNode | undefined;
  /** Returns the awake actors, and copies of the sleeping ones. */
  actorsIn(state: PartitionState): Actor[];
}

export class Operator {
  private readonly ports: OperatorPorts;
  readonly revisions = new Map<number, AgentRevision>();
  /** Newest deployment of each agent, which stands for its record. */
  private readonly current = new Map<string, Deploy>();
  private generation = 0;
  /** Tokens of retried dead letters. The order of these messages is not guaranteed. */
  readonly retried = new Set<string>();
  /** Tokens of the messages whose cancellation had the outcome `removed`. */
  readonly withdrawn = new Set<string>();

  constructor(ports: OperatorPorts) {
    this.ports = ports;
    for (const agent of ports.swarm.hasNamespaces ? [...AGENTS, FOREIGN] : AGENTS) {
      const revision = this.newEnvironment(agent);
      this.current.set(agent, { kind: "deploy", agent, revision, resetMemory: false });
    }
  }

  private newEnvironment(agent: string): number {
    const revision = environmentOf(this.revisions.size + 1, agent, this.ports.swarm);
    this.revisions.set(revision.id, revision);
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
    const missing = [...this.current.values()].filter(({ agent, revision, generation = 0 }) => {
      const share = agents?.get(agent);
      return share?.revision.id !== revision || share.generation < generation;
    });
    await Promise.all(
      missing.map((deploy) => node.control(partition, { ...deploy, resetMemory: false })),
    );
  }

  meddle(): void {
    const { random, swarm } = this.ports;
    const partition = random.below(swarm.partitions);
    const state = this.ports.at(partition)?.processor(partition)?.state;
    if (state === undefined) return;
    const agent = pick(random, AGENTS);
    const actors = this.ports.actorsIn(state).filter((actor) => !actor.agent.isEphemeral);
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

  /** Deletes actors, most often busy ones. Some deletions arrive twice. */
  erase(): void {
    const { random, swarm } = this.ports;
    const partition = random.below(swarm.partitions);
    const state = this.ports.at(partition)?.processor(partition)?.state;
    if (state === undefined || !supports(state.clusterVersion, "erasure")) return;
    const actors = this.ports.actorsIn(state);
    const busy = actors.filter(({ phase, handlers }) => phase.kind !== "idle" || handlers.size > 0);
    for (const among of [busy, actors].filter(({ length }) => length > 0)) {
      const control = { kind: "delete", actor: pick(random, among).address } as const;
      for (let times = random.chance(0.2) ? 2 : 1; times > 0; times--) this.do(partition, control);
    }
    const node = this.ports.at(partition);
    const name = String(random.below(2));
    node?.attempt(node.query({ kind: "renew", partition, name, replacesPacks: true }));
  }

  /** Cancels a message that waits or has an open handler. Some cancellations arrive twice. */
  cancel(): void {
    const { random, swarm } = this.ports;
    const partition = random.below(swarm.partitions);
    const node = this.ports.at(partition);
    const state = node?.processor(partition)?.state;
    if (state === undefined || !supports(state.clusterVersion, "cancellation")) return;
    const envelopes = this.ports
      .actorsIn(state)
      .flatMap(({ handlers, inbox }) => [
        ...Array.from(handlers.values(), ({ root }) => root.envelope),
        ...Array.from(inbox, ({ bytes, offset }) => bytes.subarray(offset)),
      ])
      .filter((envelope) => idOf(envelope, 0) !== "");
    if (envelopes.length === 0) return;
    const envelope = pick(random, envelopes);
    const [receiver, id, sender] = [receiverOf, idOf, senderOf].map((read) => read(envelope, 0));
    const query = { kind: "cancel", partition, receiver: receiver!, id: id!, sender } as const;
    const token = tokenOf(envelope, 0);
    const note = (outcome: unknown): void => {
      if (outcome === "removed" && !receiver!.startsWith(EPHEMERAL)) this.withdrawn.add(token);
    };
    for (let times = random.chance(0.2) ? 2 : 1; times > 0; times--)
      node!.attempt(node!.query(query).then(note));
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
    const deploy: Deploy = { kind: "deploy", agent, revision, resetMemory };
    if (this.current.get(agent)!.generation !== undefined) this.retarget(deploy);
    else {
      this.current.set(agent, deploy);
      this.each(deploy);
    }
  }

  private retarget(deploy: Deploy): void {
    const control = { ...deploy, generation: ++this.generation };
    this.current.set(deploy.agent, control);
    this.each(control);
  }

  /** Takes a step of a rollout or a rollback, for the agent of some actor. */
  release(): void {
    const { random, swarm } = this.ports;
    const partition = random.below(swarm.partitions);
    const state = this.ports.at(partition)?.processor(partition)?.state;
    if (state === undefined || !supports(state.clusterVersion, "rollouts")) return;
    const actors = this.ports.actorsIn(state).filter(({ hasMemory }) => hasMemory);
    if (actors.length === 0) return;
    const upgraded = actors.filter(({ restorePoint }) => restorePoint !== undefined);
    const {
      address: actor,
      agent: share,
      restorePoint,
    } = pick(random, upgraded.length > 0 && random.chance(0.5) ? upgraded : actors);
    const { agent, revision, canary } = this.current.get(share.name)!;
    if (random.chance(0.7)) this.setFlags(agent, actor);
    const stable: Deploy = { kind: "deploy", agent, revision, resetMemory: false };
    const any = pick(
      random,
      [...this.revisions.values()].filter((each) => each.agent === agent),
    ).id;
    const chance = random.nextFloat();
    if (chance < 0.1)
      this.do(partition, {
        kind: "pin",
        actor,
        revision: chance < 0.05 ? undefined : share.revision.id,
      });
    else if (chance < 0.2) this.do(partition, { kind: "unpin", actor });
    else if (chance < 0.3) this.rehearse(partition, this.newEnvironment(agent));
    else if (restorePoint !== undefined && chance < 0.7) {
      this.retarget({ ...stable, revision: restorePoint.saved.revision.id, restore: true });
    } else if (chance < 0.4) this.retarget({ ...stable, revision: any });
    else if (canary === undefined) {
      this.retarget({ ...stable, canary: { revision: this.newEnvironment(agent), percent: 40 } });
    } else if (chance < 0.6) this.retarget({ ...stable, canary: { ...canary, percent: 80 } });
    else this.retarget({ ...stable, revision: chance < 0.9 ? canary.revision : revision });
  }

  /** Declares, changes and removes namespaces. Partitions that miss a change get the next one. */
  declare(): void {
    const { random, swarm } = this.ports;
    const partition = random.below(swarm.partitions);
    const state = this.ports.at(partition)?.processor(partition)?.state;
    if (state === undefined || !supports(state.clusterVersion, "namespaces")) return;
    const lists = [[], [], ["*"], ["sim", "other"], [WORK], [FOREIGN]];
    const rules = ["sim", "other"]
      .filter(() => random.chance(0.8))
      .map((name) => {
        const quota = swarm.hasQuotas ? quotaOf(this.generation, name === "sim") : undefined;
        return [name, { callers: pick(random, lists), quota }] as const;
      });
    this.each({ kind: "namespaces", generation: ++this.generation, rules });
  }

  /** Replaces the flags of an agent. Some are removed, restarted, or lose a variant. */
  private setFlags(agent: string, actor: string): void {
    const { random } = this.ports;
    const generation = ++this.generation;
    const rules = FLAGS.filter(() => random.chance(0.8)).map((name): FlagRule => {
      const weight = pick(random, [0, 30, 50, 100]);
      return {
        name,
        split: [
          { name: "a", weight },
          { name: "b", weight: 100 - weight },
        ],
        keys: random.chance(0.3) ? [[actor.split("/")[2]!, pick(random, ["a", "b"])]] : [],
        restart: random.chance(0.2) ? generation : 0,
      };
    });
    this.each({ kind: "flags", agent, generation, rules });
  }

  private rehearse(partition: number, revision: number): void {
    const node = this.ports.at(partition);
    node?.attempt(node.query({ kind: "rehearse", partition, revision, actorsMax: 2 }));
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
