/**
 * The nodes of a run. Either one node runs alone and owns all partitions, or several nodes form a cluster. These elect
 * their leader and place the partitions by themselves.
 *
 * Owns the processes, and what outlives them: the records, the data directories and the wall clocks.
 * 1. An ended process is replaced by another one with the same id.
 * 2. The wall clocks of the nodes of a cluster differ by up to an hour.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { SeededRandom } from "../../src/base/random.ts";
import { readTable, type StampedTable } from "../../src/cluster/placement/table-record.ts";
import type { Records } from "../../src/storage/port.ts";
import { recordsInMemory } from "../support/records-in-memory.ts";
import type { Membership } from "./sim-member.ts";
import { SimNetwork, type SimNetworkPorts } from "./sim-network.ts";
import type { SimNode } from "./sim-node.ts";
import { pick } from "./swarm.ts";
import type { Swarm } from "./swarm.ts";

const BOOT_MS_MAX = 60;
/** Maximum time for which a process continues after another one has replaced it. */
const REPLACED_MS_MAX = 1500;
/**
 * Possible times for which a node of a cluster is down, cut off or drained, each give or take a half. A node counts as dead
 * after a second, and nodes without a leader replace the voters after ten.
 */
const ABSENCES_MS = [50, 1000, 2000, 2000, 3000, 3000, 3000, 3000, 10_000];
/** Time after which another node usually writes to the partitions of a node that is cut off. */
const CUT_MS_MIN = 1500;
/** Maximum pause of a process. Its clients must still get their answers in time. */
const PAUSE_MS_MAX = 3000;
const CLOCKS_APART_MS_MAX = 3_600_000;
/** A directory in memory, if there is one: each vote is synced to a file. */
const TEMPORARY = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();

export interface SimClusterPorts extends SimNetworkPorts {
  readonly swarm: Swarm;
  /** Creates a process. */
  create(id: string): SimNode;
}

export class SimCluster {
  private readonly ports: SimClusterPorts;
  /** All running processes, including those that were replaced while they run. */
  readonly running = new Set<SimNode>();
  /** The newest process of each node, by the node's id. */
  private readonly current = new Map<string | undefined, SimNode>();
  private readonly ids: readonly string[];
  private readonly network: SimNetwork;
  private readonly records = recordsInMemory();
  private readonly clocksAheadMs = new Map<string, number>();
  private directory: string | undefined;
  /** The placement table in the records. */
  private table: StampedTable | undefined;

  constructor(ports: SimClusterPorts) {
    this.ports = ports;
    this.ids = Array.from({ length: ports.swarm.nodes }, (_, id) => String(id));
    this.network = new SimNetwork(ports);
    for (const id of this.isAlone ? [] : this.ids) this.setClock(id);
  }

  get isAlone(): boolean {
    return this.ports.swarm.nodes === 1;
  }

  // --- Processes ----------------------------------------------------------------------------------------

  start(): void {
    if (!this.isAlone) this.ports.coverage.hit("cluster started");
    for (const id of this.ids) this.boot(id, true);
  }

  private boot(id: string, wasClean: boolean): void {
    const node = this.ports.create(id);
    this.running.add(node);
    this.current.set(id, node);
    if (this.isAlone) node.start(wasClean);
    else node.join(this.membershipOf(node));
  }

  private membershipOf(node: SimNode): Membership {
    this.directory ??= mkdtempSync(join(TEMPORARY, "caxton-sim-"));
    const put: Records["put"] = async (...write) => {
      const written = await this.records.put(...write);
      this.placed((await readTable({ records: this.records })).table);
      return written;
    };
    return {
      connection: this.network.connect(node),
      directory: join(this.directory, node.id),
      records: { ...this.records, put },
    };
  }

  /** Ends a process. Another one replaces it some time later. */
  down(node: SimNode, withPower: boolean, wasClean = false): void {
    const { timeline, random } = this.ports;
    node.stop(withPower);
    this.running.delete(node);
    if (!this.isCurrent(node)) return;
    this.current.delete(node.id);
    timeline.after(this.isAlone ? random.nextFloat() * BOOT_MS_MAX : this.absenceMs(), () => {
      this.boot(node.id, wasClean);
    });
  }

  /** Ends a process as an operator does. In a cluster, other nodes take over its partitions before. */
  async stop(node: SimNode): Promise<void> {
    if (node.member?.isServing === false) return;
    await node.stopCleanly();
    this.down(node, false, true);
  }

  /** Ends all processes at once. */
  losePower(): void {
    for (const node of this.running) this.down(node, true);
  }

  /** Ends the run. Otherwise, the timers of the processes keep its memory. */
  close(): void {
    for (const node of this.running) node.stop(true);
    if (this.directory !== undefined) rmSync(this.directory, { recursive: true });
  }

  isCurrent(node: SimNode): boolean {
    return this.current.get(node.id) === node;
  }

  /** Returns one of the running processes. */
  some(random: SeededRandom): SimNode | undefined {
    return this.running.size === 0 ? undefined : pick(random, [...this.running]);
  }

  // --- Faults -------------------------------------------------------------------------------------------

  /** Lets others take over the partitions of a process that does not end. */
  cutOff(node: SimNode): void {
    const { timeline, random, swarm, coverage } = this.ports;
    if (!this.isCurrent(node)) return;
    // The next worker then finds that other nodes have opened its partitions.
    const { workers, faults } = swarm;
    if (faults.has("workerKills") && random.chance(0.5)) node.killWorker(random.below(workers));
    if (this.isAlone) {
      this.boot(node.id, false);
      timeline.after(random.nextFloat() ** 2 * REPLACED_MS_MAX, () => {
        this.down(node, false);
      });
    } else if (random.chance(0.25)) {
      coverage.hit("node paused");
      node.pause(Math.min(this.absenceMs(), PAUSE_MS_MAX));
    } else {
      const others = this.ids.filter((id) => id !== node.id);
      const other = random.chance(0.15) ? pick(random, others) : undefined;
      this.network.cut(node, other, CUT_MS_MIN + this.absenceMs());
    }
  }

  /** Asks a node of a cluster to make some node the leader, or to drain it for a while. The request may get lost. */
  move(asked: SimNode): void {
    const { timeline, random, coverage } = this.ports;
    const id = pick(random, this.ids);
    if (random.chance(0.25)) {
      asked.operate((cluster) => cluster.transferLeadership(id));
      return;
    }
    asked.operate(async (cluster) => {
      await cluster.setDraining(id, true);
      coverage.hit("node drained");
    });
    timeline.after(this.absenceMs(), () => {
      this.current.get(id)?.operate((cluster) => cluster.setDraining(id, false));
    });
  }

  /** Number of nodes that are down, starting, stopping, paused or cut off. */
  get absent(): number {
    return this.ids.filter((id) => {
      const node = this.current.get(id);
      return node?.member?.isServing !== true || node.isPaused || this.network.isCut(id);
    }).length;
  }

  private absenceMs(): number {
    const { random } = this.ports;
    return (0.5 + random.nextFloat()) * pick(random, ABSENCES_MS);
  }

  /** Sets the wall clock of a node of a cluster to a random time. */
  setClock(id: string): void {
    this.clocksAheadMs.set(id, this.ports.random.below(CLOCKS_APART_MS_MAX));
  }

  wallMs(id: string): number {
    return this.ports.timeline.wallMs + (this.clocksAheadMs.get(id) ?? 0);
  }

  // --- Partitions ---------------------------------------------------------------------------------------

  /** Called with the placement table after each write of a record. */
  private placed(table: StampedTable | undefined): void {
    const { coverage } = this.ports;
    const before = this.table;
    this.table = table;
    if (before === undefined || table === undefined) return;
    if (table.leader !== before.leader) coverage.hit("leader replaced");
    table.partitions.forEach(({ owner }, partition) => {
      if (owner === before.partitions[partition]!.owner) return;
      coverage.hit("partition given to another node");
    });
  }

  /** Returns the node that owns the partition, if the partition is open there. */
  owner(partition: number): SimNode | undefined {
    const node = this.current.get(this.isAlone ? "0" : this.table?.partitions[partition]!.owner);
    return node?.isReady(partition) === true ? node : undefined;
  }

  /** Returns a node that accepts messages for the partition. It may be a former owner that does not know it yet. */
  at(partition: number): SimNode | undefined {
    const ready = [...this.running].filter((node) => node.isReady(partition));
    return ready.length === 0 ? undefined : pick(this.ports.random, ready);
  }

  /** Returns a node of a cluster that passes the calls of clients to the owners of partitions. */
  entrance(): SimNode | undefined {
    const serving = [...this.running].filter(({ member }) => member?.isServing === true);
    return serving.length === 0 ? undefined : pick(this.ports.random, serving);
  }

  /**
   * True if a cluster has recovered from its faults: all nodes serve, know the leader that wrote the table, and have only
   * their own partitions open.
   */
  get isSettled(): boolean {
    if (this.isAlone) return true;
    const isSettled = (node: SimNode): boolean =>
      node.member!.cluster.operations.status().leader === this.table!.leader &&
      this.table!.partitions.every(({ owner }, p) => node.isReady(p) === (owner === node.id));
    return this.absent === 0 && [...this.running].every(isSettled);
  }

  /** Describes how each node sees the cluster, for error texts. */
  describe(): string[] {
    return [...this.running].flatMap(({ member }) =>
      member?.isServing === true ? JSON.stringify(member.cluster.operations.status()) : [],
    );
  }
}
