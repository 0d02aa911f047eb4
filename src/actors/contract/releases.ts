import type { AgentVersion, Rollout } from "../../gen/caxton/v1/release.ts";
import type { ActorInfo } from "./actors.ts";
import type { OutdatedReason } from "./agents.ts";
import type { RolloutState } from "../agent/agent-records.ts";

export interface AgentName {
  readonly namespace: string;
  readonly name: string;
}

/** A `retired` version is no longer in the agent's record, so no rollback can reach it, but some actors still run it. */
export type VersionRole = "current" | "canary" | "earlier" | "rolled-back" | "retired";

export interface VersionInfo extends AgentVersion {
  readonly role: VersionRole;
}

export type RolloutEvent = "started" | "advanced" | "resumed" | Exclude<RolloutState, "running">;

export interface RolloutInfo extends Rollout {
  readonly state: RolloutState;
}

export interface RollbackRequest extends AgentName {
  /** A prefix of the target version's hash. Undefined means the version before the newest deployment. */
  readonly to: string | undefined;
  readonly restore: boolean;
  /** Accepts a version whose actors expire sooner. */
  readonly allowExpiry?: boolean;
}

/** Actors that will not switch to the rollback's target version with their next message. */
export interface StayingActors {
  readonly version: string;
  /** "no-way": the target version can't import the state of these actors. */
  readonly reason: Exclude<OutdatedReason, "idle"> | "no-way";
  readonly actors: number;
  readonly examples: readonly string[];
  /** Error of the upgrade, if one has failed. */
  readonly detail: string;
  /** Time after which their open handlers and timers are cancelled. Undefined without a limit, or if they have none. */
  readonly waitMsMax?: number | undefined;
}

export interface RestoredActors {
  /** Number of actors that get back their state from before the rolled-back version. */
  readonly restored: number;
  /** Number of actors that ran a newer version but keep their state: they are pinned, or have no restore point. */
  readonly unrestored: number;
  readonly unrestoredExamples: readonly string[];
  /** Number of `unrestored` actors that will be restored when they are unpinned. */
  readonly restoredAtUnpin: number;
}

export interface PinResult {
  readonly actor: ActorInfo;
  /** Whether this call has triggered a restore of the actor's earlier state, which a previous rollback had requested. */
  readonly restores: boolean;
}

export interface RollbackResult {
  readonly version: string;
  /** The version that was rolled back, by this call or by an earlier one. */
  readonly previousVersion: string;
  readonly changed: boolean;
  /** Number of actors that switch to `version` with their next message. */
  readonly actorsReturning: number;
  readonly staying: readonly StayingActors[];
  /** Undefined if no restore was requested, or if some partition does not know the restore's outcome. */
  readonly restore: RestoredActors | undefined;
}

export type RolloutCommand = "pause" | "resume" | "promote" | "abort";

export interface ReleaseOperations {
  versions(agent: AgentName): Promise<VersionInfo[]>;
  rollback(request: RollbackRequest): Promise<RollbackResult>;
  /** Returns the agent's rollout. One that has ended is kept until the agent's version changes again. */
  rollout(agent: AgentName): Promise<RolloutInfo>;
  /** Pauses, resumes, promotes or aborts the agent's rollout. Idempotent. */
  steer(agent: AgentName, command: RolloutCommand): Promise<RolloutInfo>;
  /** Returns the actors that will not switch to the stable version with their next message. */
  staying(agent: AgentName): Promise<StayingActors[]>;
  /** Counts a timeout against the actor's version in a rollout. Called by APIs that time out a caller but let its ask continue. */
  countTimeout(address: string): void;
  /** `version` is a prefix of a version's hash. Without it, the actor is pinned to the version that it runs. */
  pin(address: string, version: string | undefined): Promise<PinResult>;
  unpin(address: string): Promise<PinResult>;
}
