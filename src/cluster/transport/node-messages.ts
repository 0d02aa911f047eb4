/** Everything that the nodes of a cluster send to each other. */
import type {
  AgentLogPart,
  AgentLogRequest,
  AskInput,
  AskResult,
  NodeStatus,
  SendInput,
  SendResult,
  SupervisorNode,
} from "../../actors/contract/index.ts";
import type {
  BetweenPartitions,
  PartitionFrames,
  PartitionQuery,
} from "../../actors/pool/index.ts";
import type { CommittedMessages } from "../../actors/worker/index.ts";
import type { Control, LogEnd, SendTicket } from "../../actors/partition/index.ts";
import type { CaxtonError } from "../../base/errors.ts";
import type { RatesReport } from "../../base/rate-limits/node-rates.ts";
import type { NodeReport } from "../membership/members.ts";
import type { StampedTable } from "../placement/table-record.ts";
import type { Message } from "../raft/messages.ts";

/** Messages without an answer. They may get lost. */
export type NodeMessage =
  | { readonly kind: "election"; readonly message: Message }
  | { readonly kind: "report"; readonly report: NodeReport }
  /** Answers a beat whose full report this node lacks. See beats.ts. */
  | { readonly kind: "report-wanted" }
  | { readonly kind: "table"; readonly table: StampedTable }
  /** Names a node that an operator has removed. Needs cluster version 2. */
  | { readonly kind: "forget"; readonly node: string }
  | { readonly kind: "partitions"; readonly message: BetweenPartitions }
  /** Requests the messages of the receiver's frames. See message-watch.ts. */
  | { readonly kind: "watch"; readonly request: number }
  | { readonly kind: "watch-began"; readonly missed: PartitionFrames }
  | { readonly kind: "watch-published"; readonly frame: CommittedMessages };

/** Requests to a node, with the types of their answers. */
export interface NodeRequests {
  send: {
    readonly request: Addressed<SendInput> & { readonly ticket?: SendTicket | undefined };
    readonly answer: SendResult;
  };
  ask: { readonly request: Addressed<AskInput>; readonly answer: AskResult };
  query: { readonly request: PartitionQuery; readonly answer: unknown };
  control: {
    readonly request: { readonly partition: number; readonly control: Control };
    readonly answer: unknown;
  };
  /** This and the next requests go to all nodes, and the answers are merged. See `askAll` in operations.ts. */
  "node-status": { readonly request: undefined; readonly answer: NodeStatus };
  "supervisor-tree": {
    readonly request: { readonly actorsMax: number };
    readonly answer: SupervisorNode;
  };
  "agent-log": { readonly request: AgentLogRequest; readonly answer: AgentLogPart | undefined };
  /** Nodes of earlier releases answer with an error. */
  rates: { readonly request: undefined; readonly answer: RatesReport | undefined };
  /** The answer says that all earlier messages have arrived. See pacer.ts. Nodes of earlier releases answer with an error, which serves as well. */
  receipt: { readonly request: undefined; readonly answer: undefined };
  /** Tells a node to give up its partitions, or to accept partitions again. */
  drain: { readonly request: { readonly isDraining: boolean }; readonly answer: unknown };
  /** Tells the leader to hand the leadership over. */
  "transfer-leadership": { readonly request: { readonly to: string }; readonly answer: unknown };
  /** Asks the previous owner of a partition to close it. The answer says that it is closed. */
  release: {
    readonly request: { readonly partition: number; readonly version: number };
    readonly answer: unknown;
  };
  /** Requests the log ends of the receiver's partitions, as soon as they are recovered. */
  "log-ends": { readonly request: { readonly version: number }; readonly answer: LogEnd[] };
}

/** A message for an actor in a partition. */
export interface Addressed<T> {
  readonly partition: number;
  /** Version of the placement table by which the sender has chosen the owner. */
  readonly version: number;
  readonly input: T;
}

export type NodeRequestKind = keyof NodeRequests;

/** Requests to the owner of a partition. */
export type PartitionRequestKind = "send" | "ask" | "query" | "control";

/** Requests that every node answers for itself. */
export type NodePartKind = "node-status" | "supervisor-tree" | "agent-log" | "rates";

/** The interface through which a node talks to the others. */
export interface Transport {
  /** Sends a message to a node, or to all other nodes if `to` is EVERYONE. */
  post(to: string, message: NodeMessage): void;
  /**
   * Sends a request and resolves with the answer. Rejects with the error of the other node, or with
   * PARTITION_UNAVAILABLE if no answer arrives in time or `failRequests` was called.
   */
  request<K extends NodeRequestKind>(
    to: string,
    kind: K,
    request: NodeRequests[K]["request"],
    timeoutMs: number,
  ): Promise<NodeRequests[K]["answer"]>;
  /** Fails all requests to a node that is dead. */
  failRequests(to: string): void;
}

export type Answer = <K extends NodeRequestKind>(
  kind: K,
  request: NodeRequests[K]["request"],
) => Promise<NodeRequests[K]["answer"]>;

/** Handles what other nodes send. */
export interface TransportHandler {
  received(from: string, message: NodeMessage): void;
  /** Called for a beat that repeats a report which this node has not received. */
  lacksReport(from: string, processId: number): void;
  /** Called when the connection works again. Messages that were sent to this node meanwhile are lost. */
  reconnected(): void;
  readonly answer: Answer;
  /** Returns the cluster version that this node knows. */
  clusterVersion(): number;
  /** Called when another node uses a cluster version that this release does not support. */
  outdated(error: CaxtonError): void;
}

export function isSendOrAsk(kind: NodeRequestKind): boolean {
  return kind === "send" || kind === "ask";
}
