import type { Distribution } from "./counts.ts";

/** Counters that each partition maintains, and that can be summed over partitions. */
export interface KeptCounts {
  readonly actors: number;
  readonly quarantinedActors: number;
  readonly failedUpgrades: number;
  /** Nodes of earlier releases don't count these. */
  readonly actorsNearMemoryLimit?: number;
  readonly memoryBytes: number;
  readonly messagesHandled: number;
  readonly messagesFailed: number;
}

export interface AgentActivity extends Required<KeptCounts> {
  readonly namespace: string;
  readonly name: string;
  readonly version: string;
  readonly isSuspended: boolean;
  /** State of the newest rollout. Empty without one. */
  readonly rollout: string;
  readonly rolloutStartedAtMs: number;
  readonly latencySeconds: Distribution;
  /** Number of sends and asks that this agent has made, keyed by the receiving agent. */
  readonly sent: ReadonlyMap<string, number>;
}

export interface Activity {
  readonly agents: readonly AgentActivity[];
  /** Number of dead letters per receiving agent. Such an agent need not be deployed. */
  readonly deadLetters: ReadonlyMap<string, number>;
  /** Number of partitions that have not answered in time. */
  readonly partitionsMissing: number;
}

export interface ActorWait {
  readonly kind: "handler" | "reply" | "http" | "task" | "timer" | "retry" | "mailbox";
  /** Depends on `kind`: the sender of the handler's message, the HTTP receiver, the task's queue, the timer's id, or the agent whose mailbox is full. */
  readonly name: string;
  /** Id of the message whose handler is waiting. Empty if the wait belongs to no handler. */
  readonly messageId: string;
  /** 0 if the wait has no deadline. */
  readonly untilMs: number;
}
