import type { ClusterFeature } from "../../base/cluster-version.ts";
import type { FlagOverrides } from "../agent/flags.ts";
import { scheduledActor } from "../agent/scheduled-message.ts";
import { receiverOf } from "../message/envelope.ts";
import type { CancelControl } from "./cancel/apply-cancel.ts";
import type { DigestBounds, StateDigest } from "./checkpoint/state-digest.ts";
import type { NamespacesControl } from "./state/namespace-rules.ts";
import type { PartitionState } from "./state/partition-state.ts";
import type { TaskControl } from "./state/pending-task.ts";
import type { RestorePointsDrop } from "./state/restore-point.ts";
import type { StateSettings } from "./state/state-settings.ts";
import type { TurnControl } from "./turns/turn-host.ts";

/** Rare changes of a partition's state, such as deployments and quarantines. Each change is a log entry in JSON. */
export type Control = ControlOfKind & {
  /** The time on the partition's owner, set in entries that may cause dead letters. Entries of older versions lack it. */
  readonly nowMs?: number;
};

type ControlOfKind =
  | {
      readonly kind: "deploy";
      readonly agent: string;
      /** The stable revision. Actors run it unless they are pinned or in the canary. */
      readonly revision: number;
      /** Resets the memory of the agent's actors. Has no effect unless the stable revision changes. */
      readonly resetMemory: boolean;
      /** Rises with each change of the agent's versions. This field and the next two need the feature `rollouts`. */
      readonly generation?: number | undefined;
      /** The canary revision, and the percentage of actor keys that run it. */
      readonly canary?: { readonly revision: number; readonly percent: number } | undefined;
      /** Makes the actors that were upgraded beyond this revision return to the state that they had before that upgrade. */
      readonly restore?: true | undefined;
      /** Time of the deployment. New schedules begin then. Entries of older versions lack it. */
      readonly atMs?: number;
    }
  /** Allows the formats of this cluster version in all later entries and checkpoints. */
  | { readonly kind: "cluster-version"; readonly version: number }
  /** Written when the settings of the partition's owner differ from the settings last recorded in the log. */
  | { readonly kind: "settings"; readonly settings: StateSettings }
  /** Has the digest of the owner's state at this entry. Precedes the entry of each checkpoint, and changes no state. */
  | (DigestBounds & {
      readonly kind: "digest";
      readonly digest: StateDigest;
      /** Size of the checkpoint. Earlier releases neither write nor read it. */
      readonly checkpointBytes?: number;
    })
  | SkipLost
  | NamespacesControl
  | { readonly kind: "remove"; readonly agent: string }
  | { readonly kind: "suspend"; readonly agent: string; readonly reason: string }
  | { readonly kind: "resume"; readonly agent: string }
  /** Replaces the flags that operators have set. */
  | ({ readonly kind: "flags"; readonly agent: string } & FlagOverrides)
  | TurnControl
  /** Quarantines the actor. */
  | {
      readonly kind: "hold";
      readonly actor: string;
      readonly code: string;
      readonly reason: string;
    }
  | CancelControl
  | TaskControl
  /** Fails all open handlers of the actor, or only the cancelled one whose `rootSeq` is `handler`. */
  | {
      readonly kind: "end-handlers";
      readonly actor: string;
      readonly handler?: number;
      readonly atMs: number;
      readonly code: string;
      readonly reason: string;
    }
  | { readonly kind: "release"; readonly actor: string }
  /** Keeps the actor on a revision, by default on its present one. */
  | { readonly kind: "pin"; readonly actor: string; readonly revision?: number | undefined }
  | { readonly kind: "unpin"; readonly actor: string }
  | RestorePointsDrop
  /**
   * Written when the wall clock was set to another time. This entry changes no state. Its frame records the new wall
   * clock, from which the next start computes how long no node ran.
   */
  | { readonly kind: "clock-set" }
  | { readonly kind: "reset"; readonly actor: string }
  /** Removes the actor with all its data. */
  | { readonly kind: "delete"; readonly actor: string }
  /** Removes an actor that has been idle for `spec.expireAfterIdleMs`. Unlike a deletion, it leaves dead letters and history, and causes no erasure. */
  | { readonly kind: "expire"; readonly actor: string }
  /**
   * Written before an HTTP request leaves that must not be repeated. `ask` is the number of the actor's ask. After a
   * crash, such a request has an unknown outcome. `isUndone` says that the attempt has not sent the request after all.
   * Releases that lack this field go on assuming that it has left, which is safe.
   */
  | { readonly kind: "http-leaving"; readonly ask: number; readonly isUndone?: true }
  /**
   * Sends the message for the run of a schedule at `atMs`, and records that all earlier runs need no message. Has no effect
   * unless the schedule's progress (`doneMs`) is exactly `sinceMs`, so a duplicate request does not repeat the run. With `isSkipped`,
   * the progress advances but no message is sent.
   */
  | {
      readonly kind: "schedule-run";
      readonly agent: string;
      readonly name: string;
      readonly sinceMs: number;
      readonly atMs: number;
      readonly isSkipped: boolean;
    }
  /** Sends the schedule's message now, because an operator has requested a run. */
  | {
      readonly kind: "schedule-trigger";
      readonly agent: string;
      readonly name: string;
      readonly atMs: number;
    }
  /** Pauses or resumes a schedule. Runs that are due during the pause don't count as missed. */
  | {
      readonly kind: "schedule-pause";
      readonly agent: string;
      readonly name: string;
      readonly isPaused: boolean;
      readonly atMs: number;
    }
  | { readonly kind: "dead-letter-retry"; readonly seq: number }
  /** `isEvicted` says that the letter was dropped to stay within the owner's limits. Releases that lack this field don't count it as an eviction. */
  | { readonly kind: "dead-letter-drop"; readonly seq: number; readonly isEvicted?: true }
  /** Drops the dead letters of a deleted agent. */
  | { readonly kind: "dead-letters-drop"; readonly deletedAgent: string }
  /**
   * Written when the stream that clients publish to was replaced or lost its newest messages. The partition then treats
   * all messages numbered above `last` as new. With `isRestored`, the stream has the messages of the old one up to `last`.
   */
  | {
      readonly kind: "stream-begin";
      readonly incarnation: number;
      readonly last: number;
      readonly isRestored?: true;
    }
  /**
   * Records that message `n` of the stream that clients publish to can't be accepted yet. `storedS` is the latest time
   * at which the stream stored one of the messages seen so far. Entries of older versions lack `storedS`.
   */
  | { readonly kind: "stream-wait"; readonly n: number; readonly storedS?: number }
  /**
   * Records that message `n` of the stream that clients publish to needs no further processing, although the log has no
   * entry that accepts the message. For example, the message was a repeat.
   */
  | { readonly kind: "stream-done"; readonly n: number; readonly storedS?: number };

/**
 * Written when the operator has accepted that the log may have lost its last frames. For each other partition, `received` has the
 * number of the newest message that the lost frames had accepted from it, and `sent` the number of the newest one sent to it. The ids
 * of the messages that actors send later are numbered from `sendNoMin` on.
 */
export interface SkipLost {
  readonly kind: "skip-lost";
  readonly received: readonly (readonly [source: number, n: number])[];
  readonly sent: readonly (readonly [destination: number, n: number])[];
  readonly sendNoMin: number;
  /** The partitions whose unfinished large contents can still be completed. Absent in entries of earlier releases. */
  readonly intact?: readonly number[];
}

/** The feature that each kind needs. A new kind does not compile without an entry. "always" marks those of the first cluster version. */
const FEATURES: Readonly<Record<Control["kind"], ClusterFeature | "always">> = {
  deploy: "always",
  remove: "always",
  suspend: "always",
  resume: "always",
  hold: "always",
  release: "always",
  reset: "always",
  "end-handlers": "always",
  "clock-set": "always",
  "http-leaving": "always",
  "schedule-run": "always",
  "schedule-trigger": "always",
  "schedule-pause": "always",
  "dead-letter-retry": "always",
  "dead-letter-drop": "always",
  "stream-begin": "always",
  "stream-wait": "always",
  "stream-done": "always",
  // Needs no feature: the frame with this entry has a format version that earlier releases refuse to read.
  "cluster-version": "always",
  "skip-lost": "skippedLogEnds",
  pin: "rollouts",
  unpin: "rollouts",
  restore: "rollouts",
  flags: "rollouts",
  "flag-usage": "rollouts",
  "upgrade-failed": "upgradesInParts",
  namespaces: "namespaces",
  delete: "erasure",
  expire: "actorEnds",
  destroy: "actorEnds",
  "dead-letters-drop": "erasure",
  settings: "loggedLimits",
  digest: "stateDigests",
  cancel: "cancellation",
  "task-start": "tasks",
  "task-release": "tasks",
  "task-retry": "tasks",
  "task-progress": "tasks",
  "restore-points-drop": "restorePointsByDeployment",
};

/** Returns the feature that a partition needs for the entry, or undefined if every cluster version can store it. */
export function featureOf(control: Control): ClusterFeature | undefined {
  if (control.kind === "deploy" && control.generation !== undefined) return "rollouts";
  const feature = FEATURES[control.kind];
  return feature === "always" ? undefined : feature;
}

/** A deployment as the log stores it. The id of the agent revision is in the field `environment`. */
type StoredDeploy = Omit<Extract<Control, { kind: "deploy" }>, "revision"> & {
  readonly environment: number;
};

export function encodeControl(control: Control): string {
  if (control.kind !== "deploy") return JSON.stringify(control);
  const { revision: environment, ...others } = control;
  return JSON.stringify({ ...others, environment } satisfies StoredDeploy);
}

export function decodeControl(json: string): Control {
  const stored = JSON.parse(json) as Exclude<Control, { kind: "deploy" }> | StoredDeploy;
  if (stored.kind !== "deploy") return stored;
  const { environment: revision, ...others } = stored;
  return { ...others, revision };
}

/** Returns the actor or the agent that a control entry deletes. */
export function deletedBy(control: Control): string | undefined {
  if (control.kind === "delete") return control.actor;
  if (control.kind === "dead-letters-drop") return control.deletedAgent;
  return control.kind === "remove" ? control.agent : undefined;
}

/** Returns the address of the actor that the entry changes or sends a message to, if there is one. */
export function addressOf(
  { agents, deadLetters }: PartitionState,
  control: Control,
): string | undefined {
  if ("actor" in control) return control.actor;
  if ("address" in control) return control.address;
  if (control.kind === "dead-letter-retry") {
    const letter = deadLetters.get(control.seq);
    return letter && receiverOf(letter.envelope);
  }
  if (control.kind !== "schedule-run" && control.kind !== "schedule-trigger") return undefined;
  const { schedules = [] } = agents.get(control.agent)?.revision.manifest ?? {};
  const schedule = schedules.find(({ name }) => name === control.name);
  return schedule && scheduledActor(control.agent, schedule);
}
