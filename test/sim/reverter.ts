/** A simulated operator who remembers states of actors, and later reverts the actors to them or forks them. */
import { supports } from "../../src/base/cluster-version.ts";
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import { packMemory } from "../../src/actors/partition/replacement/replacement.ts";
import type {
  ActorCopy,
  ReplaceRequest,
} from "../../src/actors/partition/replacement/replacements.ts";
import type { Actor } from "../../src/actors/partition/state/actor.ts";
import { addressOf } from "./agents.ts";
import type { Coverage } from "./coverage.ts";
import { promise } from "./failure.ts";
import type { OperatorPorts } from "./operator.ts";
import { type Memory, newMemory } from "./script.ts";
import { pick } from "./swarm.ts";

/** Compressed, this is more than the frames of most runs take. */
const PADDING_BYTES = 100_000;

interface Remembered {
  readonly address: string;
  readonly agent: string;
  readonly turn: number;
  readonly copy: Omit<ActorCopy, "revision">;
}

export class Reverter {
  readonly #ports: Omit<OperatorPorts, "actorsIn"> & { readonly coverage: Coverage };
  readonly #remembered: Remembered[] = [];
  #padding: string | undefined;

  constructor(ports: Omit<OperatorPorts, "actorsIn"> & { readonly coverage: Coverage }) {
    this.#ports = ports;
  }

  step(): void {
    const { random, swarm } = this.#ports;
    this.#remember(random.below(swarm.partitions));
    if (this.#remembered.length === 0) return;
    const past = pick(random, this.#remembered);
    const isFork = random.chance(0.25);
    const address = isFork ? addressOf(past.agent, random.below(2 * swarm.keys)) : past.address;
    const partition = partitionOf(hashAddressText(address), swarm.partitions);
    this.#ports.at(partition)?.attempt(this.#replace(partition, address, past));
  }

  #remember(partition: number): void {
    const { random } = this.#ports;
    const processor = this.#ports.at(partition)?.processor(partition);
    if (processor === undefined || !supports(processor.state.clusterVersion, "revertsAndForks"))
      return;
    const actors = [...processor.state.actors].filter(isQuiet);
    if (actors.length === 0) return;
    const actor = pick(random, actors);
    this.#padding ??= Array.from({ length: PADDING_BYTES }, () => " \t\n\r"[random.below(4)]).join(
      "",
    );
    const image = JSON.stringify(memoryOf(actor)) + (random.chance(0.4) ? this.#padding : "");
    const aheadMs = processor.clock.nowMs() - processor.clock.elapsedMs();
    const copy = {
      memory: packMemory("image", Buffer.from(image)),
      importsTimers: random.chance(0.2),
      state: new Map(actor.state),
      atMs: processor.clock.nowMs(),
      timers: [...actor.timers.values()].map(({ id, rootSeq, dueMs, everyMs, payload }) => {
        return { id, isOfActor: rootSeq === 0, dueAtMs: dueMs + aheadMs, everyMs, payload };
      }),
    };
    const { address, agent, turnsTotal: turn } = actor;
    this.#remembered.push({ address, agent: agent.name, turn, copy });
  }

  /** Some requests arrive twice, as after a lost answer. */
  async #replace(partition: number, address: string, past: Remembered): Promise<void> {
    const { random, coverage } = this.#ports;
    const node = this.#ports.at(partition)!;
    const seen = await node.query({
      kind: "replaceable",
      partition,
      address,
    });
    const isSame = node.processor(partition)?.frames.epoch === seen?.epoch;
    if (seen === undefined || !isSame || this.#ports.at(partition) !== node) return;
    const kind = address === past.address ? "revert" : "fork";
    const request: ReplaceRequest = {
      ...{ kind: "replace", partition, address, seen },
      allowsNewTurns: random.chance(0.7),
      origin: { kind, address: past.address, turn: past.turn },
      isQuarantined: kind === "fork" && random.chance(0.3),
      copy: { ...past.copy, revision: pick(random, [seen.revision, seen.target]) },
    };
    const requests = random.chance(0.3) ? [request, request] : [request];
    const outcomes = await Promise.all(requests.map((each) => node.query(each)));
    const done = outcomes.filter((outcome) => outcome.kind === "done");
    promise(done.length <= 1, () => `a repeated ${kind} of ${address} took effect twice`);
    if (done.length < outcomes.length) coverage.hit("revert or fork refused");
  }
}

function memoryOf({ live }: Actor): Memory {
  return (live as { memory?: Memory } | undefined)?.memory ?? newMemory();
}

function isQuiet(actor: Actor): boolean {
  const { agent, phase, live, unwritten, handlers, asks, answers } = actor;
  if (agent.isEphemeral || phase.kind !== "idle" || live === undefined) return false;
  const open = Object.keys(memoryOf(actor).open);
  return unwritten + handlers.size + asks.size + answers.length + open.length === 0;
}
