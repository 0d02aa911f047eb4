/** Clients whose last messages may be lost with two disks, and the check that no other messages are. */
import { setTimeout as sleep } from "node:timers/promises";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import type { TestNode } from "../support/cluster.ts";
import { bytes, type Wire } from "../support/wire.ts";
import { ClusterClient } from "./cluster-client.ts";
import { settled } from "./cluster-load.ts";
import { balanceOf, recordedBy, type Sent } from "./ledger.ts";
import { SEQUENCE } from "./operator.ts";

const RETRY_MS = 50;

export interface RiskedFindings {
  readonly acknowledged: number;
  /** Number of acknowledged messages that are gone, as the recovery has said. */
  readonly lost: number;
  readonly faults: readonly string[];
}

/** Sends numbers to one actor in each partition, which forwards them to the next partition. */
export class RiskedWrites {
  readonly #name: string;
  readonly #partitions: number;
  /** By partition: the wall time at which each number was acknowledged. */
  readonly #acknowledgedMs: number[][];
  readonly #clients: Promise<void>[];
  #isStopped = false;

  constructor(name: string, partitions: number, wire: Wire) {
    this.#name = name;
    this.#partitions = partitions;
    this.#acknowledgedMs = Array.from({ length: partitions }, () => []);
    this.#clients = this.#acknowledgedMs.map((_, partition) => this.#feed(partition, wire));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clients);
  }

  /** Compares the actors with `said`, the output of `caxton cluster recover`. */
  async check(
    said: string,
    nodes: ReadonlyMap<string, TestNode>,
    signal: AbortSignal,
  ): Promise<RiskedFindings> {
    const client = new ClusterClient(nodes, 0, signal);
    const found = { acknowledged: 0, lost: 0, faults: await this.#checkAllPaths(client) };
    for (const [partition, times] of this.#acknowledgedMs.entries()) {
      const newest = new RegExp(`^ *partition ${partition} +(\\S+)`, "m").exec(said)![1]!;
      const safe = times.filter((ms) => ms <= Date.parse(newest)).length;
      const actor = this.#actorIn(partition, "risked");
      const [count = 0, , , strays = 0] = await client.untilAnswered((wire) =>
        recordedBy(wire, actor, this.#name),
      );
      // One more number may have been stored without an acknowledgement.
      if (count < safe || count > times.length + 1 || strays > 0) {
        const acknowledged = `${safe} of ${times.length} were acknowledged by ${newest}`;
        found.faults.push(`${actor} has ${count} numbers, ${strays} out of order; ${acknowledged}`);
      }
      found.acknowledged += times.length;
      found.lost += Math.max(0, times.length - count);
    }
    return found;
  }

  /** Sends a message from each partition to each one. Their logs may disagree on how many they have exchanged. */
  async #checkAllPaths(client: ClusterClient): Promise<string[]> {
    const all = [...this.#acknowledgedMs.keys()];
    const paths = all.flatMap((from) =>
      all.map((to): Sent => {
        const [receiver, sink] = [this.#actorIn(from, `to${to}`), this.#actorIn(to, "after")];
        return { name: "after", receiver, sink, sent: 1 };
      }),
    );
    await Promise.all(
      paths.map(({ receiver, sink }) => client.ask(receiver, `after 1 ${sink}`, "1")),
    );
    const { missing, doubled } = await settled(
      () => client.untilAnswered((wire) => balanceOf(wire, paths)),
      ({ lost }) => lost === 0,
    );
    return [...missing, ...(doubled > 0 ? [`${doubled} doubled after the recovery`] : [])];
  }

  async #feed(partition: number, wire: Wire): Promise<void> {
    const times = this.#acknowledgedMs[partition]!;
    const receiver = this.#actorIn(partition, "risked");
    const sink = this.#actorIn((partition + 1) % this.#partitions, "sink");
    while (!this.#isStopped) {
      const n = times.length + 1;
      const content = bytes(`${this.#name} ${n} ${sink}`);
      await wire.send({ receiver, id: String(n), contentType: "text/plain", content }).then(
        () => times.push(Date.now()),
        () => sleep(RETRY_MS),
      );
    }
  }

  #actorIn(partition: number, role: string): string {
    for (let n = 0; ; n++) {
      const address = `default/${SEQUENCE}/${this.#name}-${role}-${n}`;
      if (partitionOfReceiver(address, this.#partitions) === partition) return address;
    }
  }
}
