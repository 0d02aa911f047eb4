import type { CgroupUsage } from "../../base/cgroup/cgroup-usage.ts";
import type { RatesReport } from "../../base/rate-limits/node-rates.ts";
import type { ProcessPeaks } from "./observations.ts";
import type { AgentCounts, NodeCounts } from "./counts.ts";
import type { HistoryUsage } from "./history.ts";
import type { Pause } from "./pause.ts";

export interface SupervisorNode {
  readonly kind: "cluster" | "node" | "worker" | "partition" | "agent" | "actor";
  readonly name: string;
  readonly status: string;
  readonly strategy?: string;
  readonly restarts: number;
  readonly children: readonly SupervisorNode[];
  /** Number of children that are not listed. */
  readonly omitted: number;
}

export interface PartitionStatus {
  readonly partition: number;
  readonly worker: number;
  readonly ready: boolean;
  readonly epoch: number;
  readonly frame: number;
  readonly actors: number;
  /** The part of `actors` that is asleep. Nodes of earlier releases omit this field and the next three. */
  readonly sleepingActors?: number;
  /** Estimated memory of the awake durable actors, without their WebAssembly memory. */
  readonly awakeBytes?: number;
  /** Stored size of the index of the sleeping actors. */
  readonly indexBytes?: number;
  readonly isCheckpointing?: boolean;
  readonly pendingMessages: number;
  readonly deadLetters: number;
  readonly turns: number;
  readonly turnsFailed: number;
  /** Number of turns that were run again to rebuild the memory of actors, since the process started. */
  readonly turnsReplayed: number;
  /** Number of unhandled messages at the time of the partition's recovery. */
  readonly recoveredPending: number;
  readonly sinceOpened: NodeCounts;
}

/** Parts of a node whose state can make the node refuse messages. */
export const NODE_COMPONENTS = ["node", "storage", "partitions"] as const;

export interface NotReadyReason {
  readonly component: (typeof NODE_COMPONENTS)[number];
  readonly reason: string;
}

/** Memory and CPU time of the server's process, with all its threads. */
export interface ProcessStatus {
  /** Pages that actors share are counted only once. */
  readonly rssBytes: number;
  readonly sharedTemplateBytes: number;
  readonly heapBytes: number;
  /** CPU time since the process started. */
  readonly cpuSeconds: number;
  /** Undefined if the node has no child cgroups. */
  readonly cgroups?: readonly CgroupUsage[] | undefined;
}

export interface Shortages {
  readonly isStorageScarce: boolean;
  /** Also true while memory is full. */
  readonly isMemoryScarce: boolean;
  readonly isMemoryFull: boolean;
  readonly refusesGrowth: boolean;
}

export interface NodeStatus {
  readonly nodeId: string;
  readonly version: string;
  readonly startedAtMs: number;
  readonly ready: boolean;
  readonly notReady: readonly NotReadyReason[];
  /** Problems that don't affect readiness. Nodes of earlier releases don't report them. */
  readonly warnings?: readonly string[];
  /** Missing for nodes of earlier releases. */
  readonly peaks?: ProcessPeaks;
  readonly history?: HistoryUsage;
  readonly shortages?: Shortages;
  /** Set while the server is paused after a restore. */
  readonly pause?: Pause | undefined;
  readonly workers: number;
  readonly partitions: readonly PartitionStatus[];
  readonly counts: NodeCounts;
  readonly storage: {
    readonly engine: string;
    readonly directory: string;
    /** This field and the next one cover only the log. */
    readonly bytes: number;
    readonly bytesMax: number;
    /** Size of the log, the blobs and the records. Nodes of earlier releases omit this field and the next one. */
    readonly totalBytes?: number;
    /** `totalBytes` plus the free space. 0 if the free space is unknown. */
    readonly totalBytesMax?: number;
    readonly fsyncs: number;
    readonly commits: number;
    readonly full: boolean;
    /** Whether the storage was closed cleanly before this start. */
    readonly cleanStart: boolean;
    readonly durability: "durable" | "fast";
    /** Whether the node could check how the storage servers are configured. */
    readonly durabilityVerified: boolean;
  };
  /** The current value of every setting below `limits`, by name. */
  readonly limits: Readonly<Record<string, number>>;
  readonly process: ProcessStatus;
}

export interface NodeOperations {
  supervisorTree(options: { actorsMax: number }): Promise<SupervisorNode>;
  status(): Promise<NodeStatus>;
  /** Metrics of all agents, sorted by name. Unlike `AgentInfo`, they cover only this node. Undefined if no partition can answer. */
  agentCounts(): Promise<AgentCounts[] | undefined>;
  rates(): RatesReport | undefined;
}
