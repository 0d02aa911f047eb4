/** Clients that add to shared counters and read them through all nodes. They record the history of each counter. */
import type { SeededRandom } from "../../src/base/random.ts";
import { type Wire, WireError } from "../support/wire.ts";
import type { ClusterClient } from "./cluster-client.ts";
import { faultsIn, type Operation } from "./history.ts";
import type { NatsClient } from "./nats-client.ts";

/** Name of the fixture that the counters run. */
export const COUNTER = "adder";

const COUNTERS = 6;
const AMOUNT_MAX = 100;
/** One of this many operations is an addition. The others read the stored state. */
const ADD_EVERY = 3;

export class Counters {
  readonly histories = Array.from({ length: COUNTERS }, (): Operation[] => []);
  natsAdditions = 0;

  /** Runs a client while `more` returns true. Resolves when its last operation is answered. */
  async run(
    name: string,
    client: ClusterClient,
    random: SeededRandom,
    more: () => boolean,
  ): Promise<void> {
    for (let n = 1; more(); n++) {
      if (random.below(ADD_EVERY) === 0) await this.#add(client, `${name}-${n}`, random);
      else await this.#read(client, random.below(COUNTERS));
    }
  }

  /** The same for a NATS client. It only adds, because NATS clients can't read stored state. */
  async runOverNats(
    name: string,
    client: NatsClient,
    random: SeededRandom,
    more: () => boolean,
  ): Promise<void> {
    for (let n = 1; more(); n++) {
      await this.#add(client, `${name}-${n}`, random);
      this.natsAdditions++;
    }
  }

  /** Reads each counter. Called after the last addition, so that the history shows if that was lost or doubled. */
  async readAll(client: ClusterClient): Promise<void> {
    for (const counter of this.histories.keys()) await this.#read(client, counter);
  }

  faults(): string[] {
    return this.histories.flatMap((history, counter) =>
      faultsIn(history).map((fault) => `counter ${counter}: ${fault}`),
    );
  }

  #add(client: ClusterClient | NatsClient, id: string, random: SeededRandom): Promise<void> {
    const amount = 1 + random.below(AMOUNT_MAX);
    const add = (address: string): Promise<string> => client.ask(address, String(amount), id);
    return this.#record(random.below(COUNTERS), add, amount);
  }

  #read(client: ClusterClient, counter: number): Promise<void> {
    return this.#record(counter, (address) => client.untilAnswered((wire) => read(wire, address)));
  }

  async #record(
    counter: number,
    operation: (address: string) => Promise<string>,
    amount?: number,
  ): Promise<void> {
    const invokedMs = performance.now();
    const answer = await operation(`default/${COUNTER}/counter-${counter}`);
    const answeredMs = performance.now();
    const [total = 0, additions = 0] = answer.split(" ").map(Number);
    this.histories[counter]!.push({
      ...(amount !== undefined && { amount }),
      ...{ invokedMs, answeredMs, total, additions },
    });
  }
}

/** Reads the stored state, which the node answers without a turn of the actor. */
async function read(wire: Wire, address: string): Promise<string> {
  const { state } = wire;
  try {
    const { entry } = await wire.call(state.getState.bind(state), { address, key: "total" });
    return Buffer.from(entry!.value).toString();
  } catch (error) {
    if (error instanceof WireError && error.detail?.code.endsWith("_NOT_FOUND") === true) return "";
    throw error;
  }
}
