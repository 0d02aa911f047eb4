/** The operations on the versions of agents: rollbacks, rollouts and pins. */
import type { AgentVersion, Rollout } from "../../gen/caxton/v1/release.ts";
import type { ActorInfo } from "./actors.ts";
import type { OutdatedReason } from "./agents.ts";
import type { RolloutState } from "../agent/agent-records.ts";

export interface AgentName {
  readonly namespace: string;
  readonly name: string;
}

/** A `retired` version is no longer kept for a rollback, but some actors still run it. */
export type VersionRole = "current" | "canary" | "earlier" | "rolled-back" | "retired";

export interface VersionInfo extends AgentVersion {
  readonly role: VersionRole;
}

export type RolloutEvent = "started" | "advanced" | "resumed" | Exclude<RolloutState, "running">;

export interface RolloutInfo extends Rollout {
  readonly state: RolloutState;
}

export interface RollbackRequest extends AgentName {
  /** The beginning of a version's hash. Undefined for the version before the newest deployment. */
  readonly to: string | undefined;
  readonly restore: boolean;
}

/** Actors that do not run the version of a rollback with their next message. */
export interface StayingActors {
  readonly version: string;
  /** `no-way` says that the code can't import the state of these actors. */
  readonly reason: Exclude<OutdatedReason, "idle"> | "no-way";
  readonly actors: number;
  readonly examples: readonly string[];
  /** Error of the upgrade, if one has failed. */
  readonly detail: string;
  /** Time after which their open handlers and timers are ended. Undefined if there is no limit, or they wait for neither. */
  readonly waitMsMax?: number | undefined;
}

export interface RestoredActors {
  /** Actors that get their state from before the version that is taken back. */
  readonly restored: number;
  /** Actors that ran a newer version and keep their state, because they have no earlier one or are pinned. */
  readonly unrestored: number;
  readonly unrestoredExamples: readonly string[];
  /** Those of `unrestored` that are restored when they are unpinned. */
  readonly restoredAtUnpin: number;
}

export interface PinResult {
  readonly actor: ActorInfo;
  /** Whether the actor now gets its earlier state, because of an earlier rollback. */
  readonly restores: boolean;
}

export interface RollbackResult {
  readonly version: string;
  /** The version that the agent has left, now or with an earlier call. */
  readonly previousVersion: string;
  readonly changed: boolean;
  /** Number of actors that ran another version, and run this one from their next message on. */
  readonly actorsReturning: number;
  readonly staying: readonly StayingActors[];
  /** Undefined without a restore, and if a partition does not know what the restore has done. */
  readonly restore: RestoredActors | undefined;
}

export type RolloutCommand = "pause" | "resume" | "promote" | "abort";

export interface ReleaseOperations {
  versions(agent: AgentName): Promise<VersionInfo[]>;
  rollback(request: RollbackRequest): Promise<RollbackResult>;
  /** Returns the agent's rollout. One that has ended is kept until the agent's version changes again. */
  rollout(agent: AgentName): Promise<RolloutInfo>;
  /** Repeating a command changes nothing. */
  steer(agent: AgentName, command: RolloutCommand): Promise<RolloutInfo>;
  /** Returns the actors that don't run the stable version with their next message. */
  staying(agent: AgentName): Promise<StayingActors[]>;
  /** Called by entrances that keep an ask waiting after its caller's timeout. Counts against the actor's version in a rollout. */
  countTimeout(address: string): void;
  /** `version` is the beginning of a hash. Without it, the actor keeps the version that it runs. */
  pin(address: string, version: string | undefined): Promise<PinResult>;
  unpin(address: string): Promise<PinResult>;
}
