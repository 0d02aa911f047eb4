/**
 * The part of a simulated process that makes it a member of a cluster: the real `ClusterNode`, with the election, the
 * placement, the router and the transport. It runs the partitions of the process, like src/node/node-runtime.ts.
 */
import type { Query } from "../../src/actors/partition/query-protocol.ts";
import type { NatsConnection } from "@nats-io/transport-node";
import type {
  BetweenPartitions,
  Cluster,
  PartitionHost,
} from "../../src/actors/pool/cluster-port.ts";
import type { WorkerPool } from "../../src/actors/pool/worker-pool.ts";
import type { Config } from "../../src/base/config/config-schema.ts";
import { CaxtonError, hasCode } from "../../src/base/errors.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import { Tasks } from "../../src/base/tasks.ts";
import type { ClusterOptions } from "../../src/cluster/cluster-options.ts";
import { ClusterNode } from "../../src/cluster/index.ts";
import type { Records } from "../../src/storage/port.ts";
import type { Coverage } from "./coverage.ts";
import { RoutedRequests } from "./routed-requests.ts";
import type { SimLog } from "./sim-log.ts";
import type { SimNode } from "./sim-node.ts";
import type { Swarm } from "./swarm.ts";

const REPEAT_MS_MAX = 40;

/** The things that a process gets from its cluster. */
export interface Membership {
  readonly connection: NatsConnection;
  /** The data directory, which the next process of the node gets too. */
  readonly directory: string;
  readonly records: Records;
}

export interface SimMemberPorts
  extends Membership, Pick<ClusterOptions, "clock" | "scheduler" | "log"> {
  readonly node: SimNode;
  readonly pool: WorkerPool;
  readonly swarm: Swarm;
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  readonly faults: Pick<SimLog, "strikes">;
  /** Deploys the agents that a partition lacks. */
  reconcile(partition: number): Promise<void>;
  failed(error: Error): void;
}

export class SimMember {
  readonly cluster: ClusterNode;
  readonly forKernel: Cluster;
  private caughtUp: ReadonlySet<number> = new Set();
  readonly requests: RoutedRequests;
  /** True from the end of the start to the beginning of the stop. */
  isServing = false;
  private readonly ports: SimMemberPorts;

  constructor(ports: SimMemberPorts) {
    this.ports = ports;
    const { node, swarm, random, coverage, connection, clock, scheduler, log } = ports;
    const config = {
      node: { id: node.id },
      cluster: { mode: swarm.mode, standbys: swarm.standbys, zone: "", peers: "" },
      partitions: { count: swarm.partitions },
      storage: { directory: ports.directory, nats: { cluster: "default", durability: "durable" } },
      limits: swarm.limits,
    } as Config;
    const storage = {
      records: this.records(),
      bytesFree: () => Promise.resolve(Infinity),
    };
    const watcher = {
      callForwarded: () => {
        coverage.hit("call forwarded");
      },
      clusterSeen: () => undefined,
    };
    const [seed, stopRequest] = [random.nextUint32(), new AbortController().signal];
    this.cluster = new ClusterNode(
      { config, storage, connection, clock, scheduler, log, watcher, seed, stopRequest },
      this.host(),
    );
    this.forKernel = this.counted(this.cluster);
    let before: ReadonlySet<number> = new Set();
    ports.pool.watch((open) => {
      for (const partition of open.difference(before))
        node.after(0, () => this.reconcile(partition));
      before = open;
    });
    for (let id = 0; id < swarm.partitions; id++) {
      const life = ports.pool.partition(id);
      const missedBlob = life.missedBlob.bind(life);
      life.missedBlob = () => {
        if (life.hasSkippedCheckpoint) coverage.hit("outdated standby missed a blob");
        return missedBlob();
      };
    }
    const follow = ports.pool.follow.bind(ports.pool);
    ports.pool.follow = (share, likelyToMove, logEndOf) => {
      if (likelyToMove.some((id) => ports.pool.partition(id).hasSkippedCheckpoint))
        ports.coverage.hit("outdated standby expected a takeover");
      follow(share, likelyToMove, logEndOf);
    };
    this.requests = new RoutedRequests({
      ...ports,
      partitions: swarm.partitions,
      router: () => this.cluster.calls,
    });
  }

  async start(): Promise<void> {
    await this.cluster.start();
    this.isServing = true;
  }

  /** Ends the calls of clients, and gives the partitions to other nodes. */
  async stop(): Promise<void> {
    this.isServing = false;
    this.requests.lose();
    await this.cluster.stop();
  }

  /** Returns records that may lose the answer to a write. A node that starts repeats such a write by itself. */
  private records(): Records {
    const { records, faults, coverage } = this.ports;
    return {
      ...records,
      put: async (...write) => {
        const written = await records.put(...write);
        if (!faults.strikes("acksLost")) return written;
        coverage.hit("record ack lost");
        if (this.isServing) throw new CaxtonError("STORAGE_UNAVAILABLE");
        return records.put(...write);
      },
    };
  }

  private host(): PartitionHost {
    const { node, pool } = this.ports;
    const notUsed = (): never => {
      throw new Error("not simulated");
    };
    return {
      own: {
        send: (input, ticket) => this.requests.serve(input, ticket),
        sendRun: notUsed,
        ask: (input) => this.requests.serve(input),
        query: (query) => node.query(query as Query) as Promise<never>,
        control: (partition, control) => node.control(partition, control),
        deliver: (message) => {
          this.deliver(message);
        },
      },
      partitions: pool,
      tasks: new Tasks(this.ports.log, this.ports),
      trouble: () => undefined,
      watchMessages: notUsed,
      kernel: notUsed,
      // Only blobs that are older than an hour would be deleted.
      sweepBlobs: () => Promise.resolve(),
      failed: (error) => {
        this.ports.failed(error);
      },
    };
  }

  /** Passes on a message of another node. Sometimes repeats it after later messages, which partitions must tolerate. */
  private deliver(message: BetweenPartitions): void {
    const { node, pool, faults, random, coverage } = this.ports;
    pool.deliver(message);
    // A message of an ephemeral actor has no number, so a repeat would be a new message.
    const isNumbered = message.kind !== "relay" || message.relays.every(({ n }) => n > 0);
    if (!isNumbered || !faults.strikes("messagesLost")) return;
    coverage.hit("message between nodes repeated");
    node.after(random.nextFloat() * REPEAT_MS_MAX, () => {
      pool.deliver(message);
    });
  }

  /** Counts what the kernel and the cluster do. */
  private counted(cluster: ClusterNode): Cluster {
    const { pool, swarm, coverage } = this.ports;
    return {
      calls: cluster.calls,
      watchMessages: cluster.watchMessages,
      durable: cluster.durable,
      clocksAheadMs: cluster.clocksAheadMs,
      evidence: cluster.evidence,
      unreachable: () => cluster.unreachable(),
      release: async (partition) => {
        const { length: known } = cluster.operations.status().nodes;
        if (known < swarm.nodes) coverage.hit("opened with unknown clocks");
        if (pool.partition(partition).hasSkippedCheckpoint)
          coverage.hit("outdated standby became the owner");
        const wasClean = await cluster.release(partition);
        if (wasClean) coverage.hit("partition released");
        return wasClean;
      },
      changed: () => {
        const caughtUp = new Set(pool.summary().caughtUp);
        if (caughtUp.size > 0) coverage.hit("partition followed");
        const isDropped = (id: number): boolean =>
          pool.partition(id).isStandby && !caughtUp.has(id);
        if ([...this.caughtUp].some(isDropped))
          coverage.hit("partition followed from scratch again");
        this.caughtUp = caughtUp;
        cluster.changed();
      },
      lost: (partition, error) => {
        if (hasCode(error, "PARTITION_FENCED")) coverage.hit("partition taken over");
        return cluster.lost(partition, error);
      },
    };
  }

  /** Tries until it succeeds or the partition is closed. */
  private reconcile(partition: number): void {
    const { node } = this.ports;
    if (!node.isReady(partition)) return;
    this.ports.reconcile(partition).catch(() => node.after(1000, () => this.reconcile(partition)));
  }
}
