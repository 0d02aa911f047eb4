/** What agents and actors do at the moment, for views that are refreshed often. */
import type { Distribution } from "./counts.ts";

/** Counts that partitions keep, and that can be added up. */
export interface KeptCounts {
  readonly actors: number;
  readonly quarantinedActors: number;
  readonly failedUpgrades: number;
  readonly memoryBytes: number;
  readonly messagesHandled: number;
  readonly messagesFailed: number;
}

export interface AgentActivity extends KeptCounts {
  readonly namespace: string;
  readonly name: string;
  readonly version: string;
  readonly isSuspended: boolean;
  /** State of the newest rollout. Empty without one. */
  readonly rollout: string;
  readonly rolloutStartedAtMs: number;
  readonly latencySeconds: Distribution;
  /** Numbers of sends and asks by the receiving agent. */
  readonly sent: ReadonlyMap<string, number>;
}

export interface Activity {
  readonly agents: readonly AgentActivity[];
  /** Numbers by the agent of the receiver, which may not be deployed. */
  readonly deadLetters: ReadonlyMap<string, number>;
  /** Number of partitions that have not answered in time. */
  readonly partitionsMissing: number;
}

export interface ActorWait {
  readonly kind: "handler" | "reply" | "http" | "timer" | "retry" | "mailbox";
  /** The sender of a handler's message, the receiver of an HTTP call, the id of a timer, or the agent with a full mailbox. */
  readonly name: string;
  /** Id of the message whose handler waits. Empty if the wait belongs to none. */
  readonly messageId: string;
  /** 0 if the wait has no end. */
  readonly untilMs: number;
}
