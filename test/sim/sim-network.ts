/**
 * The network between the nodes of a cluster. The storage stays reachable, so a node that is cut off goes on writing.
 *
 * 1. Messages from one process to another keep their order, as in NATS. Each may be delayed or lost.
 * 2. A cut loses all messages from or to a node, or those between two nodes, in one direction or in both.
 */
import type { NatsConnection } from "@nats-io/transport-node";
import type { SeededRandom } from "../../src/base/random.ts";
import { Wires } from "../support/wires.ts";
import type { Coverage } from "./coverage.ts";
import type { SimLog } from "./sim-log.ts";
import type { SimNode } from "./sim-node.ts";
import { pick } from "./swarm.ts";
import type { Timeline } from "./timeline.ts";

const HOP_MS_MAX = 20;

/** Returns true if the cut loses the messages from one node to the other. */
type Cut = (from: string, to: string) => boolean;

export interface SimNetworkPorts {
  readonly timeline: Timeline;
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  readonly log: SimLog;
}

export class SimNetwork {
  private readonly ports: SimNetworkPorts;
  private readonly wires = new Wires<SimNode>((from, to, arrive) => {
    this.carry(from, to, arrive);
  });
  /** The cuts, by the id of the node that they affect. */
  private readonly cuts = new Map<string, Cut>();
  /** Messages in flight, by the ids of sender and receiver. */
  private readonly links = new Map<string, (() => void)[]>();

  constructor(ports: SimNetworkPorts) {
    this.ports = ports;
  }

  isCut(id: string): boolean {
    return this.cuts.has(id);
  }

  connect(node: SimNode): NatsConnection {
    return this.wires.connect(node);
  }

  /** Cuts a node off for some time, from all other nodes or from `other` alone. */
  cut(node: SimNode, other: string | undefined, forMs: number): void {
    const { timeline, random, coverage } = this.ports;
    const { id } = node;
    if (this.isCut(id)) return;
    const mute: Cut = (from, to) => from === id && to === (other ?? to);
    const deaf: Cut = (from, to) => mute(to, from);
    const both: Cut = (from, to) => mute(from, to) || deaf(from, to);
    const cut = pick(random, [mute, deaf, both, both, both]);
    coverage.hit(cut === both ? "network cut in both directions" : "network cut in one direction");
    this.cuts.set(id, cut);
    timeline.after(forMs, () => {
      this.cuts.delete(id);
      // A node notices the loss of its own connection, but not a cut between NATS servers.
      if (cut !== both || other !== undefined || random.chance(0.5)) return;
      node.run(() => {
        this.wires.reconnect(node);
      });
    });
  }

  private carry(from: SimNode, to: SimNode, arrive: () => void): void {
    const { timeline, random, coverage, log } = this.ports;
    if (!from.alive || !to.alive) return;
    if (from !== to && this.cuts.values().some((cut) => cut(from.id, to.id))) return;
    if (log.strikes("messagesLost")) {
      coverage.hit("message between nodes lost");
      return;
    }
    const name = `${from.id} ${to.id}`;
    const link = this.links.get(name) ?? [];
    this.links.set(name, link);
    link.push(() => {
      to.run(arrive);
    });
    timeline.after(random.nextFloat() ** 2 * HOP_MS_MAX, () => {
      link.shift()!();
    });
  }
}
