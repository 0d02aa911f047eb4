/** All clients of a campaign, over gRPC and over plain NATS, and the checks of what they were answered. */
import { setTimeout as sleep } from "node:timers/promises";
import { SeededRandom } from "../../src/base/random.ts";
import type { TestNode } from "../support/cluster.ts";
import { Bank } from "./bank.ts";
import { ClientStream } from "./client-stream.ts";
import { ClusterClient, isTemporary } from "./cluster-client.ts";
import { Counters } from "./counters.ts";
import type { Operation } from "./history.ts";
import { type Balance, balanceOf } from "./ledger.ts";
import { NatsClient } from "./nats-client.ts";
import { NatsStream } from "./nats-stream.ts";
import { Operator, SEQUENCE } from "./operator.ts";

export const PARTITIONS = 8;
/** Settings of the nodes under this load. */
export const SETS = [
  `partitions.count=${PARTITIONS}`,
  // Prevents messages from becoming dead letters because of the many crashes in this test.
  "limits.crashesPerMessageMax=100",
  // Makes the nodes write checkpoints all the time, and passivate and restore actors often.
  "snapshots.turnsMax=100",
  "snapshots.intervalMs=100",
  "retention.logMs=0",
];

/** Amounts of work that the clients have done, by their description. */
export type Work = Readonly<Record<string, number>>;

export interface Findings extends Omit<Balance, "missing"> {
  /**
   * Answers of counters that no order of the operations explains, wrong balances of accounts, and wrong revisions of
   * agents. If messages are lost, also where.
   */
  readonly faults: readonly string[];
}

type NamedClient = readonly [name: string, running: Promise<void>];

const STREAMS = 48;
/** Number of NATS clients that send, and of those that ask. */
const NATS_STREAMS = 8;
const ACTORS = 12;
const SINKS = 5;
const COUNTER_CLIENTS = 8;
const NATS_COUNTER_CLIENTS = 3;
const BANK_CLIENTS = 4;
const RETRY_MS = 50;
const SETTLED_MS_MAX = 90_000;

export class ClusterLoad {
  readonly #nodes: ReadonlyMap<string, TestNode>;
  readonly #natsUrls: readonly string[];
  readonly #seed: number;
  readonly #signal: AbortSignal;
  /** One client for each nats-server. */
  readonly #nats: NatsClient[] = [];
  readonly #operator: Operator;
  readonly #counters = new Counters();
  readonly #bank = new Bank();
  readonly #streams = Array.from({ length: STREAMS }, (_, i) => {
    const [receiver, sink] = routeOf(i);
    // With several requests in flight, one of them may overtake another one on its way through a broken network.
    return new ClientStream(`stream-${i}`, receiver, sink, receiver, 1);
  });
  readonly #natsSends = times(NATS_STREAMS, (i) => new NatsStream(`sends-${i}`, ...routeOf(i)));
  readonly #natsAsks = times(NATS_STREAMS, (i) => {
    return new NatsStream(`asks-${i}`, ...routeOf(NATS_STREAMS + i));
  });

  constructor(
    nodes: ReadonlyMap<string, TestNode>,
    natsUrls: readonly string[],
    seed: number,
    signal: AbortSignal,
  ) {
    this.#nodes = nodes;
    this.#natsUrls = natsUrls;
    this.#seed = seed;
    this.#signal = signal;
    this.#operator = new Operator(nodes, PARTITIONS, signal);
  }

  get histories(): readonly (readonly Operation[])[] {
    return this.#counters.histories;
  }

  get work(): Work {
    return {
      "numbered messages over gRPC": sum(this.#streams.map(({ sent }) => sent)),
      "numbered messages through the send stream of NATS": sum(this.#natsSends.map((s) => s.sent)),
      "numbered asks over NATS": sum(this.#natsAsks.map(({ sent }) => sent)),
      "repeats of numbered messages over gRPC": sum(this.#streams.map(({ resent }) => resent)),
      "repeats over NATS": sum(this.#nats.map(({ repeats }) => repeats)),
      "additions to shared counters, and reads of them": this.histories.flat().length,
      "of these, additions over NATS": this.#counters.natsAdditions,
      "transfers of money between actors": this.#bank.moved,
      "deployments of agents in use": this.#operator.deployments,
      "suspensions of agents in use": this.#operator.suspensions,
    };
  }

  /** Deploys the agents and connects to NATS. Called before the first disturbance. */
  async open(): Promise<void> {
    await this.#operator.deployAll();
    const urls = this.#natsUrls;
    for (const i of urls.keys()) {
      const own = [...urls.slice(i), ...urls.slice(0, i)];
      this.#nats.push(await NatsClient.connect(own, this.#signal));
    }
  }

  /** Starts all clients. Each one ends when `more` returns false and its last request is answered. */
  start(more: () => boolean): NamedClient[] {
    const seeds = new SeededRandom(this.#seed + 1);
    const random = (): SeededRandom => new SeededRandom(seeds.nextUint32());
    const nats = (i: number): NatsClient => this.#nats[i % this.#nats.length]!;
    const named = (count: number, kind: string, run: (name: string, i: number) => Promise<void>) =>
      times(count, (i): NamedClient => [`${kind}-${i}`, run(`${kind}-${i}`, i)]);
    return [
      ["the operator", this.#operator.run(random(), more)],
      ...named(STREAMS, "stream", (_, i) => this.#feed(i, more)),
      ...named(NATS_STREAMS, "sends", (_, i) => {
        const idHeader = i % 2 === 0 ? "Nats-Msg-Id" : "Caxton-Message-Id";
        return this.#natsSends[i]!.runSends(nats(i), idHeader, more);
      }),
      ...named(NATS_STREAMS, "asks", (_, i) => this.#natsAsks[i]!.runAsks(nats(i), more)),
      ...named(COUNTER_CLIENTS, "counting", (name, i) =>
        this.#counters.run(name, this.#client(i), random(), more),
      ),
      ...named(NATS_COUNTER_CLIENTS, "adding", (name, i) =>
        this.#counters.runOverNats(name, nats(i), random(), more),
      ),
      ...named(BANK_CLIENTS, "clerk", (name, i) =>
        this.#bank.run(name, this.#client(i), random(), more),
      ),
    ];
  }

  /** Compares the answers with the state of the cluster. Called when all clients have ended. */
  async check(): Promise<Findings> {
    const client = this.#client(0);
    const streams = [...this.#streams, ...this.#natsSends, ...this.#natsAsks];
    const { missing, ...balance } = await settled(
      () => client.untilAnswered((wire) => balanceOf(wire, streams)),
      ({ lost }) => lost === 0,
    );
    const disagreements = await settled(
      () => this.#operator.disagreements(this.#signal),
      ({ length }) => length === 0,
    );
    await this.#counters.readAll(client);
    const faults = [
      ...this.#counters.faults(),
      ...(await this.#bank.faults(client)),
      ...this.#operator.faults,
      ...disagreements,
      ...missing,
    ];
    return { ...balance, faults };
  }

  async close(): Promise<void> {
    await Promise.all(this.#nats.map((client) => client.close()));
  }

  #client(first: number): ClusterClient {
    return new ClusterClient(this.#nodes, first, this.#signal);
  }

  /** Sends through one node until that node is lost, and then through another one. */
  async #feed(number: number, more: () => boolean): Promise<void> {
    const stream = this.#streams[number]!;
    const client = this.#client(number);
    while (more() || stream.inFlight > 0) {
      await client.untilAnswered((wire) => stream.run(wire, more, () => undefined, isTemporary));
      await sleep(RETRY_MS);
    }
  }
}

/** Returns the receiver of a stream of numbers, and the sink to which the receiver forwards them. */
function routeOf(stream: number): [receiver: string, sink: string] {
  const actor = stream % ACTORS;
  return [`default/${SEQUENCE}/actor-${actor}`, `default/${SEQUENCE}/sink-${actor % SINKS}`];
}

/** Reads until the result is right, or for SETTLED_MS_MAX. Returns the last result. */
export async function settled<T>(
  read: () => Promise<T>,
  isRight: (result: T) => boolean,
): Promise<T> {
  const endMs = performance.now() + SETTLED_MS_MAX;
  for (;;) {
    const result = await read();
    if (isRight(result) || performance.now() > endMs) return result;
    await sleep(RETRY_MS);
  }
}

function times<T>(count: number, make: (i: number) => T): T[] {
  return Array.from({ length: count }, (_, i) => make(i));
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
