/**
 * The interfaces between the kernel of a node and the cluster that the node belongs to. The cluster decides which
 * partitions the node owns, and passes calls and messages between the nodes.
 */
import type { CaxtonError } from "../../base/errors.ts";
import type { FrameWatcher } from "./message-feed.ts";
import type { Control } from "../partition/control.ts";
import type { Query } from "../partition/queries.ts";
import type { RefetchRelays, RelayAcknowledged, RelayMessages } from "../worker/worker-protocol.ts";
import type {
  AskInput,
  AskResult,
  NodeOperations,
  SendInput,
  SendResult,
} from "../contract/kernel.ts";
import type { AgentLogPart, AgentLogRequest } from "../contract/watch.ts";

/** Messages that partitions send to each other. */
export type BetweenPartitions = RelayMessages | RelayAcknowledged | RefetchRelays;

/**
 * Calls to partitions. The calls of a node reach only its own partitions, and fail with PARTITION_UNAVAILABLE for all
 * others. The calls of a cluster reach the owner of each partition.
 */
export interface PartitionCalls {
  send(input: SendInput): Promise<SendResult>;
  ask(input: AskInput): Promise<AskResult>;
  query<T>(query: Query): Promise<T>;
  control(partition: number, control: Control): Promise<void>;
  /**
   * Passes on messages from one partition to another. They may get lost. The receiving partition notices the gap, and
   * requests them again.
   */
  deliver(message: BetweenPartitions): void;
}

/** Runs the partitions that the cluster gives to this node. */
export interface PartitionHost {
  readonly own: PartitionCalls;
  /**
   * Takes over a partition. Resolves when the partition accepts messages. `wasClean` says that the previous owner has
   * closed it. Otherwise, the messages that it was handling are suspected of having crashed it.
   */
  open(partition: number, wasClean: boolean): Promise<void>;
  /**
   * Writes changes of agents to an open partition that they have not reached, because the node that made them has
   * failed. Those changes were not confirmed to any client.
   */
  reconcile(partition: number): Promise<void>;
  /**
   * Reads what the partition's owner, another node, has written since the last call. `open` is quick then. Resolves to
   * false if this node must read the partition from scratch, which the next call does.
   */
  follow(partition: number): Promise<boolean>;
  /** Gives up a partition, or stops following it. Resolves when this node writes nothing more to its log. */
  close(partition: number): Promise<void>;
  /** Returns the number of the newest durable frame of a partition. Undefined if the partition is not open here. */
  newestFrame(partition: number): number | undefined;
  /** Calls the watcher for the frames of this node, until the returned function is called. */
  watchMessages(watcher: FrameWatcher): () => void;
  /** Returns operations that report on this node alone. The node that an operator asks merges the answers of all nodes. */
  kernel(): { readonly node: NodeOperations; readonly agentLogs: AgentLogParts };
  /** Deletes blobs that nothing references. The leader calls it about once an hour. */
  sweepBlobs(): Promise<void>;
  /**
   * Called regularly. Messages between nodes can get lost without a trace, and an idle partition does not notice that
   * another node has taken it over.
   */
  probe(): void;
  /** Called when the node may not be part of the cluster any more. From then on it accepts nothing and is not ready. */
  failed(error: CaxtonError): void;
}

export interface AgentLogParts {
  /** Returns log lines that this node has kept. Returns undefined if it does not know the agent. */
  part(request: AgentLogRequest): AgentLogPart | undefined;
}

export interface Cluster {
  readonly calls: PartitionCalls;
  /** Calls the watcher for the frames of all other nodes, until the returned function is called. */
  watchMessages(watcher: FrameWatcher): () => void;
  /**
   * Returns the numbers of the newest durable frames of the partitions 0 to `count` - 1, as far as this node knows.
   * Undefined if one is not known at all.
   */
  durable(count: number): number[] | undefined;
  /** Returns how far the wall clock of each known node is ahead of the clock of this node. */
  clocksAheadMs(): readonly number[];
  /** Called when another node has taken over a partition that was open here. The partition is closed already. */
  takenOver(partition: number): void;
}
