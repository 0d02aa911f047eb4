import type { FlagReport } from "./flags.ts";

/** Counts of a node since its process started, or of a partition since this node opened it. */
export interface NodeCounts {
  readonly turns: number;
  readonly turnsFailed: number;
  /** Number of turns that were run again to rebuild the memory of actors. */
  readonly turnsReplayed: number;
  readonly frames: number;
  readonly deadLettersAdded: number;
  /** Number of dead letters that were deleted because there were too many. */
  readonly deadLettersEvicted: number;
  /** Number of times that a sleeping actor was read back into memory. */
  readonly wakes: number;
}

export interface Distribution {
  /** Upper bounds of the buckets, in ascending order. */
  readonly bounds: readonly number[];
  /** Number of values in each bucket. The last number counts the values above all bounds. */
  readonly counts: readonly number[];
  readonly sum: number;
}

/** Current usage of an agent on one node, and its turns since the process started. */
export interface AgentCounts {
  /** Name in the form `namespace/name`. */
  readonly agent: string;
  readonly isSuspended: boolean;
  /** Share of the keys that a rollout gives to the new version. 0 without a rollout. */
  readonly canaryPercent: number;
  readonly actors: number;
  /** Total linear memory of the agent's live actors, in bytes. */
  readonly memoryBytes: number;
  readonly messagesHandled: number;
  readonly messagesFailed: number;
  /** Time from a message's acceptance to the end of the turn that handled it. */
  readonly latencySeconds: Distribution;
  readonly durationSeconds: Distribution;
  readonly fuel: Distribution;
  readonly flags: readonly FlagReport[];
}
