/** Reverts and forks, which give an actor the memory, the key-value state and the timers of a past turn. */
import type { ActorInfo } from "./actors.ts";
import type { PastMoment } from "./past.ts";

/** An external effect of the actor, which a revert can't undo. */
export interface LastingEffect {
  readonly kind: "send" | "reply" | "event" | "http" | "task";
  readonly turn: number;
  readonly atMs: number;
  /** The receiver, the topic, the queue, or the method and the URL. */
  readonly target: string;
  /** Empty for an event. For an HTTP call or a task, this is the idempotency key that the node gives it. */
  readonly messageId: string;
}

/** The past state that a revert or fork gives to an actor. */
export interface CopiedState {
  /** The state is copied as of the end of this turn. */
  readonly turn: number;
  readonly atMs: number;
  /** The version that the actor ran at that turn. Set only if the copied state had to be upgraded. */
  readonly upgradedFrom: string | undefined;
  readonly stateKeys: number;
  readonly timers: number;
  /** Number of the timers whose time has passed. They fire at once. */
  readonly overdueTimers: number;
}

/** The turns that a revert undoes. */
export interface TakenBack {
  /** Number of the last undone turn. */
  readonly newestTurn: number;
  /** A revert to this turn undoes this revert. It is the newest turn without open handlers or asks or, if there is none, the target of this revert. */
  readonly undoTurn: number;
  /** Set if the actor was reset or restored after `undoTurn`. Undoing the revert then needs this time instead of the turn. */
  readonly undoAtMs: number | undefined;
  readonly counts: Readonly<Record<LastingEffect["kind"], number>>;
  /** The newest effects, oldest first. Replies are only counted. */
  readonly effects: readonly LastingEffect[];
}

export interface RevertInput {
  readonly address: string;
  readonly to: PastMoment;
  readonly dryRun: boolean;
  /** Precondition: the revert fails unless the actor has had exactly this number of turns. */
  readonly ifTurn: number | undefined;
  readonly ifIncarnation?: number | undefined;
}

export interface ForkInput {
  readonly address: string;
  readonly key: string;
  readonly at: PastMoment;
  /** Lets the fork's timers run immediately. Otherwise a fork with timers starts quarantined. */
  readonly release: boolean;
}

export interface ReplacementResult {
  readonly actor: ActorInfo;
  readonly copied: CopiedState;
  /** Whether an earlier call has already made this change. */
  readonly duplicate: boolean;
}

export interface RevertResult extends ReplacementResult, TakenBack {
  /** Number of open handlers that the revert fails. `openAsks` counts the asks, calls and events that the actor then stops awaiting. */
  readonly openHandlers: number;
  readonly openAsks: number;
}

/** Both methods require cluster version 6, and resolve when the change is durable. */
export interface ReplacementOperations {
  revert(input: RevertInput): Promise<RevertResult>;
  fork(input: ForkInput): Promise<ReplacementResult>;
}
