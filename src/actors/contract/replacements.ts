/** Reverts and forks, which give an actor the memory, the key-value state and the timers of a past turn. */
import type { ActorInfo } from "./actors.ts";
import type { PastMoment } from "./past.ts";

/** An effect that has left the actor, so that no revert takes it back. */
export interface LastingEffect {
  readonly kind: "send" | "reply" | "event" | "http";
  readonly turn: number;
  readonly atMs: number;
  /** The receiver, the topic, or the method and the URL. */
  readonly target: string;
  /** Empty for an event. An HTTP call has it as its `Idempotency-Key`. */
  readonly messageId: string;
}

/** The past state that an actor gets. */
export interface CopiedState {
  /** The state is that after this turn. */
  readonly turn: number;
  readonly atMs: number;
  /** The version that the actor ran then, if the state had to be upgraded. */
  readonly upgradedFrom: string | undefined;
  readonly stateKeys: number;
  readonly timers: number;
  /** Number of the timers whose time has passed. They fire at once. */
  readonly overdueTimers: number;
}

/** The turns that a revert takes back. */
export interface TakenBack {
  /** Number of the last one. */
  readonly newestTurn: number;
  /** The newest one to which the actor can be reverted later. */
  readonly undoTurn: number;
  /** Time of the last reset or restore after `undoTurn`. Only that time has the state to return to. */
  readonly undoAtMs: number | undefined;
  readonly counts: Readonly<Record<LastingEffect["kind"], number>>;
  /** The newest effects, oldest first. Replies are only counted. */
  readonly effects: readonly LastingEffect[];
}

export interface RevertInput {
  readonly address: string;
  readonly to: PastMoment;
  readonly dryRun: boolean;
  /** Makes the revert fail unless the actor has had exactly this number of turns. */
  readonly ifTurn: number | undefined;
}

export interface ForkInput {
  readonly address: string;
  readonly key: string;
  readonly at: PastMoment;
  /** Lets the timers of the fork run at once. */
  readonly release: boolean;
}

export interface ReplacementResult {
  readonly actor: ActorInfo;
  readonly copied: CopiedState;
  /** Whether an earlier call has already made this change. */
  readonly duplicate: boolean;
}

export interface RevertResult extends ReplacementResult, TakenBack {
  /** Numbers of the handlers that fail, and of the asks, calls and events for which the actor no longer waits. */
  readonly openHandlers: number;
  readonly openAsks: number;
}

/** Both need cluster version 6. They resolve when the change is durable. */
export interface ReplacementOperations {
  revert(input: RevertInput): Promise<RevertResult>;
  fork(input: ForkInput): Promise<ReplacementResult>;
}
