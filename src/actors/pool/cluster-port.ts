/**
 * The interfaces between the kernel of a node and the cluster that the node belongs to. The cluster decides which
 * partitions the node owns, and passes calls and messages between the nodes.
 */
import type { CaxtonError } from "../../base/errors.ts";
import type { Tasks } from "../../base/tasks.ts";
import type { LogEndEvidence } from "../log/lost-log-ends.ts";
import type { LogEnd } from "../partition/state/outbox.ts";
import type { FrameWatcher, PartitionFrames } from "./calls/message-feed.ts";
import type { OutputsAnswer, OutputsQuery } from "../feeds/outputs/recent-outputs.ts";
import type { Control } from "../partition/control.ts";
import type { SendTicket } from "../partition/state/routed-sends.ts";
import type { Query, QueryAnswers } from "../partition/query-protocol.ts";
import type { RefetchRelays, RelayAcknowledged, RelayMessages } from "../worker/worker-protocol.ts";
import type { NodeOperations } from "../contract/node.ts";
import type {
  AskInput,
  AskResult,
  RunListener,
  SendInput,
  SendResult,
  SendRun,
} from "../contract/messages.ts";
import type { AgentLogPart, AgentLogRequest } from "../contract/watch.ts";

/** Messages that partitions send to each other. */
export type BetweenPartitions = RelayMessages | RelayAcknowledged | RefetchRelays;

/** A query to the node that owns a partition. The partition's worker answers a `Query`, and the main thread answers an `OutputsQuery`. */
export type PartitionQuery<K extends keyof PartitionAnswers = keyof PartitionAnswers> = (
  | Query
  | OutputsQuery
) & { readonly kind: K };

export interface PartitionAnswers extends QueryAnswers {
  outputs: OutputsAnswer;
}

/**
 * Calls to partitions. A node's own implementation reaches only that node's partitions, and fails with PARTITION_UNAVAILABLE for all
 * others. The cluster's implementation routes each call to the partition's owner.
 */
export interface PartitionCalls {
  /** If `ticket` is set, the cluster's router chose the message id, not the client. The partition then detects a duplicate by the ticket. */
  send(input: SendInput, ticket?: SendTicket): Promise<SendResult>;
  sendRun(run: SendRun, listener: RunListener): void;
  ask(input: AskInput): Promise<AskResult>;
  query<K extends keyof PartitionAnswers>(query: PartitionQuery<K>): Promise<PartitionAnswers[K]>;
  control(partition: number, control: Control): Promise<void>;
  /**
   * Passes on messages from one partition to another. Messages may get lost: the receiving partition then notices the gap in their
   * numbers, and requests them again.
   */
  deliver(message: BetweenPartitions): void;
}

/** A `next-owner` is a standby that gets the partition as soon as it has caught up. */
export type Role = "owner" | "next-owner" | "standby" | "none";

export interface PartitionSummary {
  /** Open partitions, with the numbers of their newest durable frames. */
  readonly open: PartitionFrames;
  /** Partitions that this node follows and has caught up with. */
  readonly caughtUp: readonly number[];
  /** Number of times that this node has opened a partition. */
  readonly opened: number;
  /** Highest lag of the partitions that this node follows. 0 if it follows none. */
  readonly standbyLagMs: number;
}

/** Returns the number of a partition's newest frame, as its owner has just reported it. Undefined without such a report. */
export type LogEndOf = (partition: number) => number | undefined;

/** Runs the partitions that the cluster gives to this node. */
export interface HostedPartitions {
  /** Called once. Until then, a full log that can't be trimmed, or a worker that keeps crashing, fails the node's start. Afterwards, the node retries. */
  started(): void;
  /**
   * Sets the role of each partition, by partition number. A missing role is `none`. Resolves when each partition is open or closed as its
   * role requires, or can't be opened for now.
   */
  assign(roles: readonly Role[]): Promise<void>;
  partition(id: number): {
    /** Resolves when the partition matches its role, or can't be opened for now. */
    settled(): Promise<void>;
    /** Like `settled`, but returns undefined if the partition is open. Callers that wait continue in the order in which they called. */
    untilOpen(): Promise<void> | undefined;
  };
  /**
   * Reads the new frames of some of the partitions for which this node is a standby. `share` is the fraction of them to read. The standbys
   * of `likelyToMove` also load the newest checkpoint if they lack it. A standby that has reached `logEndOf` reads nothing. Called regularly.
   */
  follow(share: number, likelyToMove: readonly number[], logEndOf: LogEndOf): void;
  summary(): PartitionSummary;
  /** Resolves when all partitions that this node owns are recovered, with their log ends. */
  logEnds(): Promise<LogEnd[]>;
  /** Lets the partitions write the formats of this cluster version. */
  raiseClusterVersion(version: number): void;
  /**
   * Resends the newest message of each stalled outbox, and checks for takeovers if `seeksTakeovers` is set. Called regularly, because messages between nodes can
   * get lost unnoticed, and an idle partition does not notice that another node has taken it over.
   */
  probe(seeksTakeovers: boolean): void;
}

/** The kernel of a node, as its cluster uses it. */
export interface PartitionHost {
  readonly own: PartitionCalls;
  readonly partitions: HostedPartitions;
  readonly tasks: Pick<Tasks, "run">;
  /** Says why the partitions of this node accept no messages. Undefined if they do. */
  trouble(): string | undefined;
  /** Calls the watcher for the frames of this node, until the returned function is called. */
  watchMessages(watcher: FrameWatcher): () => void;
  /** Returns operations that report on this node alone. The node that receives an operator's call merges the answers of all nodes. */
  kernel(): { readonly node: NodeOperations; readonly agentLogs: AgentLogParts };
  /** Deletes blobs that nothing references. The leader calls it about once an hour. */
  sweepBlobs(): Promise<void>;
  /** Called when this node may no longer be a member of the cluster. From then on, the node refuses all requests and reports that it is not ready. */
  failed(error: CaxtonError): void;
}

export interface AgentLogParts {
  /** Returns log lines that this node has kept. Returns undefined if it does not know the agent. */
  part(request: AgentLogRequest): AgentLogPart | undefined | Promise<AgentLogPart | undefined>;
}

/** The cluster, as the kernel uses it. A node that runs alone has a SingleNode. */
export interface Cluster {
  readonly calls: PartitionCalls;
  /** Calls the watcher for the frames of all other nodes, until the returned function is called. */
  watchMessages(watcher: FrameWatcher): () => void;
  /**
   * Returns the numbers of the newest durable frames of the partitions 0 to `count` - 1, as far as this node knows. Returns undefined if
   * this node knows no frame number for one of these partitions.
   */
  durable(count: number): number[] | undefined;
  /**
   * Used when `durable` returns undefined. Returns a function that looks up a partition's newest durable frame as of this call. If no
   * owner had reported a frame for the partition by then, the function returns the first frame that is reported later.
   */
  durableAsOfNow?(): (partition: number) => number | undefined;
  /** Returns how far the wall clock of each known node is ahead of the clock of this node. */
  clocksAheadMs(): readonly number[];
  /** Returns the partitions to which calls through this node fail. */
  unreachable(): number[];
  /**
   * Asks the previous owner to close the partition, before this node recovers it. Resolves to true if that owner has stopped cleanly. If
   * it has not, the messages that it was handling are suspected of having crashed it.
   */
  release(partition: number): Promise<boolean>;
  /** Returns what other partitions and nodes know of a recovered partition's log end. The caller checks it for lost frames before opening the partition. */
  evidence(partition: number): Promise<LogEndEvidence>;
  /** Called when a partition was opened or closed, or when a standby has caught up. */
  changed(): void;
  /**
   * Called when a partition can't be opened, or when another node has taken it over. Returns whether this node tries again
   * later.
   */
  lost(partition: number, error: Error): boolean;
}
