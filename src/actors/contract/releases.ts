/** The operations on the versions of agents: rollbacks, rollouts and pins. */
import type { ActorInfo, OutdatedReason } from "./kernel.ts";

export interface AgentName {
  readonly namespace: string;
  readonly name: string;
}

/** A `retired` version is no longer kept for a rollback, but some actors still run it. */
export type VersionRole = "current" | "canary" | "earlier" | "rolled-back" | "retired";

export interface VersionInfo {
  readonly version: string;
  readonly role: VersionRole;
  /** When the version got its role of current version or canary. 0 for a retired one. */
  readonly deployedAtMs: number;
  /** Number of actors whose memory belongs to the version. */
  readonly actors: number;
  readonly pinnedActors: number;
  /** Why the version was rolled back. Empty for other roles. */
  readonly reason: string;
}

export type RolloutState = "running" | "paused" | "promoted" | "rolled-back" | "aborted";

export type RolloutEvent = "started" | "advanced" | "resumed" | Exclude<RolloutState, "running">;

/** What a version has done in the present step of a rollout. */
export interface VersionUsage {
  readonly messages: number;
  readonly failures: number;
  readonly fuel: number;
}

export interface RolloutInfo extends AgentName {
  readonly state: RolloutState;
  readonly version: string;
  readonly previousVersion: string;
  /** Number of the present or last step, from 1. */
  readonly step: number;
  readonly steps: number;
  readonly percent: number;
  readonly startedAtMs: number;
  /** Earliest end of the present step. 0 if the rollout has ended. */
  readonly holdUntilMs: number;
  /** Why the rollout waits, or why it has ended. */
  readonly reason: string;
  /** Undefined if the rollout has ended. */
  readonly stable: VersionUsage | undefined;
  readonly canary: VersionUsage | undefined;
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
  pin(address: string, version: string | undefined): Promise<ActorInfo>;
  unpin(address: string): Promise<ActorInfo>;
}
