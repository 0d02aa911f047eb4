/** Runs the nodes of a cluster in this process, with a clock of their own, so that minutes pass in milliseconds. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as settled } from "node:timers/promises";
import { pino } from "pino";
import type { LogEndOf, PartitionHost, Role } from "../../../src/actors/pool/cluster-port.ts";
import type { Config } from "../../../src/base/config/config-schema.ts";
import { CaxtonError } from "../../../src/base/errors.ts";
import { pause, type Scheduler } from "../../../src/base/scheduler.ts";
import { Tasks } from "../../../src/base/tasks.ts";
import { ClusterNode, type ClusterView } from "../../../src/cluster/index.ts";
import type { Records } from "../../../src/storage/port.ts";
import { recordsInMemory } from "../../support/records-in-memory.ts";
import { Wires } from "../../support/wires.ts";

export interface SmallNode {
  readonly node: ClusterNode;
  readonly started: Promise<void>;
  /** Partitions that are open on this node. */
  readonly open: ReadonlySet<number>;
  /** While this is false, the node stands still. */
  isRunning: boolean;
  /** Whether the node can reach neither the other nodes nor the storage. */
  isCut: boolean;
  isDiskFull: boolean;
  hasFailed: boolean;
  trouble?: string | undefined;
  opened: number;
  /** The cluster version that the node has given to its partitions. */
  clusterVersion?: number;
  /** The newest values that the node has given to its metrics. */
  view?: ClusterView;
  /** Number of the newest frame of each partition that is open on this node. */
  frame: number;
  ticks: number;
  /** The log ends that the node has given to its standbys at its last tick. */
  logEndOf?: LogEndOf;
}

const PARTITIONS = 4;
/** Time until the storage answers. */
const ANSWER_MS = 1;

export class SmallCluster {
  mode: Config["cluster"]["mode"] = "distributed";
  private nowMs = 0;
  private seed = 1;
  private readonly directory = mkdtempSync(join(tmpdir(), "caxton-cluster-"));
  /** Links that lose all messages, each as the ids of the sender and the receiver. */
  readonly cuts = new Set<string>();
  /** The calls of `moveLeaders`. */
  readonly movedLeaders: string[] = [];
  private readonly wires = new Wires<{ id: string; isUp(): boolean }>((from, to, arrive) => {
    if (from.isUp() && to.isUp() && !this.cuts.has(`${from.id} ${to.id}`)) arrive();
  });
  readonly records = recordsInMemory();
  private timers: { atMs: number; run: () => void; of: SmallNode }[] = [];

  /** Starts a node. It joins the cluster while `run` lets the time pass. */
  start(id: string, settings: Partial<Config["cluster"]> = {}, frameBytesMax = 1): SmallNode {
    const open = new Set<number>();
    const flags = { isRunning: true, isCut: false, isDiskFull: false, hasFailed: false };
    const isUp = (): boolean => flags.isRunning && !flags.isCut;
    const scheduler: Scheduler = {
      soon: setImmediate,
      after: (delayMs, run) => {
        const timer = { atMs: this.nowMs + delayMs, run, of: started };
        this.timers.push(timer);
        return () => (this.timers = this.timers.filter((each) => each !== timer));
      },
    };
    let roles: readonly Role[] = [];
    const withRole = (...wanted: Role[]) =>
      roles.flatMap((role, id) => (wanted.includes(role) ? id : []));
    const host: Partial<PartitionHost> = {
      partitions: {
        started: () => undefined,
        assign: async (next) => {
          roles = next;
          const before = new Set(open);
          open.clear();
          for (const partition of withRole("owner")) open.add(partition);
          started.opened += open.difference(before).size;
          // The last write to a partition must be settled before it is closed.
          while (flags.isCut && before.size > open.size) await pause(scheduler, ANSWER_MS);
        },
        partition: () => ({ settled: async () => undefined, untilOpen: () => undefined }),
        follow: (_share, _likelyToMove, logEndOf) => {
          started.ticks++;
          started.logEndOf = logEndOf;
        },
        summary: () => ({
          open: [...open].map((partition) => [partition, started.frame]),
          caughtUp: withRole("standby", "next-owner"),
          opened: started.opened,
          standbyLagMs: 0,
        }),
        logEnds: async () => [],
        raiseClusterVersion: (version) => (started.clusterVersion = version),
        probe: () => undefined,
      },
      own: { query: async () => id } as unknown as PartitionHost["own"],
      tasks: new Tasks(pino({ enabled: false })),
      trouble: () => started.trouble,
      sweepBlobs: async () => undefined,
      failed: () => (flags.hasFailed = true),
    };
    const config = {
      node: { id },
      cluster: { mode: this.mode, standbys: 1, zone: "", peers: "", ...settings },
      partitions: { count: PARTITIONS },
      storage: {
        directory: join(this.directory, id),
        nats: { cluster: "default", durability: "durable" },
      },
      limits: { effectsBytesMax: 1, frameBytesMax },
    } as Config;
    const node = new ClusterNode(
      {
        config,
        storage: {
          records: reachable(this.records, isUp, scheduler),
          bytesFree: async () => (flags.isDiskFull ? 0 : Infinity),
        },
        connection: Object.assign(this.connect(id, isUp), { info: { server_name: `nats-${id}` } }),
        moveLeaders: async (from, to) => void this.movedLeaders.push(`${from.join()} to ${to}`),
        clock: { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs },
        scheduler,
        seed: this.seed++,
        log: pino({ enabled: false }),
        stopRequest: new AbortController().signal,
        watcher: { callForwarded: () => undefined, clusterSeen: (view) => (started.view = view) },
      },
      host as PartitionHost,
    );
    const started: SmallNode = Object.assign(flags, {
      node,
      open,
      opened: 0,
      frame: 1,
      ticks: 0,
      started: Promise.resolve(),
    });
    return Object.assign(started, { started: node.start() });
  }

  connect(id: string, isUp = () => true) {
    return this.wires.connect({ id, isUp });
  }

  /** Lets time pass. A node that stands still does everything that is due when it runs again. */
  async run(durationMs: number): Promise<void> {
    const endMs = this.nowMs + durationMs;
    for (;;) {
      const due = this.timers
        .filter(({ atMs, of }) => atMs <= endMs && of.isRunning)
        .sort((a, b) => a.atMs - b.atMs)[0];
      if (due === undefined) break;
      this.timers.splice(this.timers.indexOf(due), 1);
      this.nowMs = Math.max(this.nowMs, due.atMs);
      due.run();
      await settled();
    }
    this.nowMs = endMs;
  }

  dispose(): void {
    rmSync(this.directory, { recursive: true });
  }
}

/** Returns records that can be used only while `isUp` returns true. */
function reachable(records: Records, isUp: () => boolean, scheduler: Scheduler): Records {
  const check = (): void => {
    if (!isUp()) throw new CaxtonError("STORAGE_UNAVAILABLE");
  };
  return {
    ...records,
    get: async (key) => {
      check();
      await pause(scheduler, ANSWER_MS);
      return records.get(key);
    },
    put: async (...write) => {
      check();
      return records.put(...write);
    },
  };
}
