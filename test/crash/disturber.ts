/** Kills, pauses and drains the nodes of a cluster, and disturbs its nats-servers and its network. */
import { setTimeout as sleep } from "node:timers/promises";
import { SeededRandom } from "../../src/base/random.ts";
import type { ClusterStatus } from "../../src/gen/caxton/v1/cluster.ts";
import type { NetworkFault } from "../support/tcp-proxy.ts";
import type { CampaignNodes } from "./campaign-nodes.ts";
import type { Network } from "./network.ts";

const ROLES = ["the leader", "an owner", "a standby"] as const;
type Role = (typeof ROLES)[number];

const PROCESS_FAULTS = [
  ...ROLES.map((role) => `kill of ${role}` as const),
  "kill of two nodes at once",
  "kill of all nodes at once",
  ...ROLES.map((role) => `pause of ${role}` as const),
  "pause of two nodes at once",
  "pause of all nodes at once",
  "stop of a node",
  "drain and undrain of a node",
  "kill of a nats-server",
  "pause of a nats-server",
] as const;

const SILENCE: NetworkFault = { held: ["requests", "answers"] };
/** Faults of the connections between a node and all nats-servers. */
const NODE_FAULTS = {
  "cut between a node and NATS": { isCut: true },
  "silence between a node and NATS": SILENCE,
  "a node can't hear NATS": { held: ["answers"] },
  "NATS can't hear a node": { held: ["requests"] },
  "slow network of a node": { delayMs: 150 },
} as const satisfies Record<string, NetworkFault>;
/** Faults of the connections between one nats-server and the others. */
const SERVER_FAULTS = {
  "cut between nats-servers": { isCut: true },
  "silence between nats-servers": SILENCE,
} as const satisfies Record<string, NetworkFault>;

export const DISTURBANCES: readonly string[] = [
  ...PROCESS_FAULTS,
  ...Object.keys(NODE_FAULTS),
  ...Object.keys(SERVER_FAULTS),
];

/**
 * Time between two disturbances. Most come before the cluster has recovered from the last one, and some long after
 * that.
 */
const QUIET_MS_MIN = 100;
const QUIET_MS_SPAN = 6000;
const DOWN_MS_SPAN = 2000;
const PAUSE_MS_SPAN = 3000;
/** Time to wait for a node with a role, or for a drained node to lose its partitions. */
const STATUS_MS_MAX = 15_000;
const POLL_MS = 200;

export interface DisturberOptions {
  readonly seed: number;
  readonly more: () => boolean;
  /** Called when a disturbance begins. */
  readonly disturbed: (text: string) => void;
}

export class Disturber {
  /** Number of disturbances that took effect. A cut connection that was not used meanwhile has no effect. */
  readonly counts: Record<string, number> = {};
  readonly #nodes: CampaignNodes;
  readonly #network: Network;
  readonly #options: DisturberOptions;

  constructor(nodes: CampaignNodes, network: Network, options: DisturberOptions) {
    this.#nodes = nodes;
    this.#network = network;
    this.#options = options;
  }

  /** Disturbs processes. Each round has every fault once, in a random order. So all roles take their turn. */
  async disturbProcesses(): Promise<void> {
    const random = new SeededRandom(this.#options.seed);
    const round: (typeof PROCESS_FAULTS)[number][] = [];
    while (await this.#quiet(random)) {
      if (round.length === 0) round.push(...PROCESS_FAULTS);
      const fault = round.splice(random.below(round.length), 1)[0]!;
      // Has its own numbers, so that the order of the faults does not depend on the state of the cluster.
      const own = new SeededRandom(random.nextUint32());
      if (await this.#disturbProcess(fault, own)) this.#count(fault);
    }
  }

  /** Disturbs connections. Runs beside `disturbProcesses`, so the network also fails while processes start. */
  async disturbNetwork(): Promise<void> {
    const random = new SeededRandom(~this.#options.seed >>> 0);
    const { servers } = this.#network;
    const faults = Object.entries<NetworkFault>({
      ...NODE_FAULTS,
      ...(servers.length > 1 && SERVER_FAULTS),
    });
    const during = (): Promise<void> => sleep(random.below(PAUSE_MS_SPAN));
    while (await this.#quiet(random)) {
      const [name, fault] = faults[random.below(faults.length)]!;
      const [id = ""] = this.#someNodes(1, random);
      const server = random.below(servers.length);
      const isOfNode = name in NODE_FAULTS;
      this.#options.disturbed(`${name}: ${isOfNode ? id : `nats-${servers[server]!.name}`}`);
      const tookEffect = isOfNode
        ? await this.#network.disturbNode(id, fault, during)
        : await this.#network.disturbServer(server, fault, during);
      if (tookEffect) this.#count(name);
    }
  }

  /** Waits between two disturbances. Resolves to false if the campaign is over. */
  async #quiet(random: SeededRandom): Promise<boolean> {
    await sleep(QUIET_MS_MIN + QUIET_MS_SPAN * random.nextFloat() ** 3);
    return this.#options.more();
  }

  #count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  /** Resolves to true if the disturbance took effect. */
  async #disturbProcess(fault: string, random: SeededRandom): Promise<boolean> {
    if (fault.endsWith("nats-server")) {
      await this.#disturbServer(fault, random);
      return true;
    }
    const ids = await this.#victimsOf(fault, random);
    if (ids.length === 0) return false;
    this.#options.disturbed(`${fault}: ${ids.join(", ")}`);
    if (fault.startsWith("drain")) return this.#drain(ids[0]!);
    if (fault.startsWith("pause")) await this.#pause(ids, random);
    else await this.#restart(ids, fault.startsWith("kill") ? "SIGKILL" : "SIGTERM", random);
    return true;
  }

  /** Returns no node if none has the role in time. */
  async #victimsOf(fault: string, random: SeededRandom): Promise<readonly string[]> {
    if (fault.includes("all nodes")) return this.#nodes.ids;
    if (fault.includes("two nodes")) return this.#someNodes(2, random);
    // Only the drain of an owner has an effect.
    const role = fault.startsWith("drain") ? "an owner" : ROLES.find((r) => fault.endsWith(r));
    if (role === undefined) return this.#someNodes(1, random);
    const status = await this.#statusWhen((each) => nodesWith(role, each).length > 0);
    if (status === undefined) return [];
    const ids = nodesWith(role, status);
    return [ids[random.below(ids.length)]!];
  }

  #someNodes(count: number, random: SeededRandom): string[] {
    const { ids } = this.#nodes;
    const from = random.below(ids.length);
    return [...ids.slice(from), ...ids.slice(0, from)].slice(0, count);
  }

  async #disturbServer(fault: string, random: SeededRandom): Promise<void> {
    const { servers } = this.#network;
    const server = servers[random.below(servers.length)]!;
    this.#options.disturbed(`${fault}: nats-${server.name}`);
    if (fault.startsWith("kill")) {
      await server.restart("SIGKILL", () => sleep(random.below(DOWN_MS_SPAN)));
      return;
    }
    server.pause();
    await sleep(random.below(PAUSE_MS_SPAN));
    server.resume();
  }

  async #pause(ids: readonly string[], random: SeededRandom): Promise<void> {
    const processes = ids.map((id) => this.#nodes.running.get(id)!.server);
    for (const each of processes) each.signal("SIGSTOP");
    await sleep(random.below(PAUSE_MS_SPAN));
    for (const each of processes) each.signal("SIGCONT");
  }

  async #restart(
    ids: readonly string[],
    signal: NodeJS.Signals,
    random: SeededRandom,
  ): Promise<void> {
    await Promise.all(ids.map((id) => this.#nodes.stop(id, signal)));
    await sleep(random.below(DOWN_MS_SPAN));
    await Promise.all(ids.map((id) => this.#nodes.start(id)));
  }

  /** Undrains when the node has no partitions, or earlier if that takes too long. Resolves to true if it has lost some. */
  async #drain(id: string): Promise<boolean> {
    await this.#order(id, "drain");
    const owned: number[] = [];
    await this.#statusWhen(({ nodes }) => {
      const node = nodes.find((each) => each.id === id);
      if (node?.draining === true) owned.push(node.partitions);
      return owned.includes(0);
    });
    await this.#order(id, "undrain");
    return owned.some((count) => count === 0 || count < owned[0]!);
  }

  /** Calls the node itself until it accepts the order. It refuses while it can't reach the other nodes. */
  async #order(id: string, verb: "drain" | "undrain"): Promise<void> {
    const request = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
    for (;;) {
      const { restPort } = this.#nodes.running.get(id)!.server;
      const url = `http://127.0.0.1:${restPort}/api/v1/cluster/nodes/${id}:${verb}`;
      // The node may close an idle connection just when the request leaves.
      const response = await fetch(url, request).catch(() => undefined);
      if (response !== undefined) {
        const answer = await response.text();
        if (response.ok) return;
        const mayRepeat = response.status === 503 || /NODE_NOT_FOUND|NO_OTHER_NODE/.test(answer);
        if (!mayRepeat) throw new Error(`The ${verb} of ${id} was refused: ${answer}`);
      }
      await sleep(POLL_MS);
    }
  }

  /** Returns the leader's status as soon as the condition is true. Undefined if that takes too long. */
  async #statusWhen(isSo: (status: ClusterStatus) => boolean): Promise<ClusterStatus | undefined> {
    const endMs = performance.now() + STATUS_MS_MAX;
    while (performance.now() < endMs) {
      const status = await this.#nodes.status();
      if (status !== undefined && isSo(status)) return status;
      await sleep(POLL_MS);
    }
    return undefined;
  }
}

/**
 * Returns the nodes with a role. The load uses every partition. The leader is left out of the other roles if possible,
 * because it has its own turn.
 */
function nodesWith(role: Role, { leader, partitions }: ClusterStatus): string[] {
  if (role === "the leader") return [leader];
  const ids = partitions
    .filter(({ open }) => open)
    .flatMap(({ owner, standbys }) => (role === "an owner" ? [owner] : standbys));
  const others = ids.filter((id) => id !== leader);
  return others.length > 0 ? others : ids;
}
