/**
 * The part of a simulated process that makes it a member of a cluster: the real `ClusterNode`, with the election, the
 * placement, the router and the transport. It runs the partitions of the process, like src/actors/node-kernel.ts.
 */
import type { NatsConnection } from "@nats-io/transport-node";
import type { BetweenPartitions, PartitionHost } from "../../src/actors/index.ts";
import type { LogAppender } from "../../src/actors/log/log-appender.ts";
import type { WorkerPool } from "../../src/actors/pool/worker-pool.ts";
import type { Config } from "../../src/base/config/config-schema.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import type { ClusterOptions } from "../../src/cluster/cluster-options.ts";
import { ClusterNode } from "../../src/cluster/index.ts";
import type { Records } from "../../src/storage/port.ts";
import type { Coverage } from "./coverage.ts";
import { RoutedRequests } from "./routed-requests.ts";
import type { SimLog } from "./sim-log.ts";
import type { SimNode } from "./sim-node.ts";
import type { Swarm } from "./swarm.ts";

/** Errors of a partition that can't be recovered. */
const BROKEN: ReadonlySet<string> = new Set(["INTERNAL", "STORAGE_CORRUPT"]);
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
  readonly appender: LogAppender;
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
  readonly requests: RoutedRequests;
  /** True from the end of the start to the beginning of the stop. */
  isServing = false;
  private readonly ports: SimMemberPorts;

  constructor(ports: SimMemberPorts) {
    this.ports = ports;
    const { node, swarm, random, coverage, connection, clock, scheduler, log } = ports;
    const config = {
      node: { id: node.id },
      cluster: { mode: swarm.mode, standbys: swarm.standbys, zone: "" },
      partitions: { count: swarm.partitions },
      storage: { directory: ports.directory, nats: { cluster: "default", durability: "durable" } },
      limits: swarm.limits,
    } as Config;
    const storage = {
      records: this.records(),
      bytesFree: () => Promise.resolve(Infinity),
      incompleteCopies: () => Promise.resolve([]),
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
    const { node, pool, appender, swarm, coverage } = this.ports;
    const notUsed = (): never => {
      throw new Error("not simulated");
    };
    return {
      own: {
        send: (input) => this.requests.serve(input),
        ask: (input) => this.requests.serve(input),
        query: (query) => node.query(query),
        control: (partition, control) => node.control(partition, control),
        deliver: (message) => {
          this.deliver(message);
        },
      },
      open: async (partition, wasClean) => {
        const { length: known } = this.cluster.status().nodes;
        if (known < swarm.nodes) coverage.hit("opened with unknown clocks");
        if (wasClean) coverage.hit("partition released");
        await this.unlessBroken(pool.open(partition, wasClean));
      },
      reconcile: (partition) => this.ports.reconcile(partition),
      follow: async (partition) => {
        const isCaughtUp = await this.unlessBroken(pool.follow(partition));
        coverage.hit(isCaughtUp ? "partition followed" : "partition followed from scratch again");
        return isCaughtUp;
      },
      close: (partition) => pool.close(partition),
      newestFrame: (partition) => appender.newestFrame(partition),
      watchMessages: notUsed,
      kernel: notUsed,
      // Only blobs that are older than an hour would be deleted.
      sweepBlobs: () => Promise.resolve(),
      probe: () => {
        void pool.probe();
      },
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

  /** The cluster tries again if a partition can't be recovered. Here this is a fault, unless the partition is contended. */
  private async unlessBroken<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (error instanceof CaxtonError && BROKEN.has(error.code)) this.ports.failed(error);
      throw error;
    }
  }
}
