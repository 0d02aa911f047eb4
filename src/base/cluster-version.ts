/**
 * The cluster version names the formats that nodes may write: to the log, to checkpoints and to each other. The leader
 * raises it when all nodes can read the new formats, and it never falls. A node without a cluster uses the newest one.
 *
 * Code asks for a feature by its name, and never compares versions itself.
 */
import { CaxtonError } from "./errors.ts";

/** The formats of releases that had no cluster version. */
export const FIRST_CLUSTER_VERSION = 1;
/** The newest cluster version that this release supports. */
export const CLUSTER_VERSION = 12;

/** The cluster version from which all nodes know each feature. Earlier nodes would ignore, misread or refuse it. */
export const SINCE = {
  /** Frame 5 and checkpoint 8, which have the cluster version. */
  storedVersion: 2,
  /** Routers number the sends that have no id. */
  sendTickets: 2,
  /** The id of a webhook holds for its route alone. */
  routeScopedIds: 2,
  /** A reset or an upgrade ends all asks and timers of an actor with promises. */
  resetEndsPromises: 2,
  skippedLogEnds: 2,
  forgetBroadcast: 2,

  /** Checkpoint 9. Versions of an agent side by side: rollouts, rollbacks, pins, restore points and flags. */
  rollouts: 3,
  /** Upgrades with variables and in parts. A failed upgrade leaves the actor on its version. */
  upgradesInParts: 3,
  dryRuns: 3,

  /** Checkpoint 10. Declared namespaces, and the callers of agents. */
  namespaces: 4,
  quotas: 4,
  /** Earlier nodes would take every token for an admin. */
  roles: 4,

  /** Responses that stream, WebSockets, large bodies, sends to clients, and their keys of routes. */
  streams: 5,
  userTokens: 5,
  pythonLibraries: 5,

  /** Kept checkpoints, the inputs of failed turns, and shadow replays. */
  history: 6,
  revertsAndForks: 6,
  erasure: 6,

  /** Batches of calls between nodes. */
  callBatches: 7,
  idSeries: 7,
  vectors: 7,

  /** Checkpoint 11. The log has the settings that shape state, and every eviction of a dead letter. */
  loggedLimits: 8,
  /** Ephemeral actors are removed, without dead letters, when their agent is deleted or made durable. */
  unloggedActorsRemoved: 8,
  stateDigests: 8,
  /** A restore point serves only the rollback of the deployment that has made it. An announced restore outlasts deployments. */
  restorePointsByDeployment: 8,
  /** Actors wait only for a limited time on their way back to an earlier version. */
  boundedWayBack: 8,
  /** The handler of messages can get the requests in place of an app. */
  requestsTo: 8,
  /** The code TURN_LIMIT_EXCEEDED. */
  turnLimitCode: 8,
  /** Nodes mark the messages of WebSockets that their agent does not store. */
  unlistedSockets: 8,
  /** The client ids of a checkpoint include the number of each socket's newest message. */
  socketNumbers: 8,
  /** An open handler also leaves a dead letter if a timer has begun it, and when its agent is deleted. */
  handlerLetters: 8,
  /** The message of a timer does not outlast the memory that has set it. A timeout becomes a dead letter. */
  firedTimerLetters: 8,
  /** A paused schedule that a deployment removes keeps its pause. */
  pausesOfRemovedSchedules: 8,
  /** The record of a partition's history lists the parts that namespaces keep of deleted history. */
  historyExcerpts: 8,
  /** Subscribers get an agent's topic message with an id that is made from its event. */
  eventKeys: 8,
  /** An outside event that was accepted and is not handled becomes a dead letter. */
  eventLetters: 8,
  /** A quota that ends a retried ask, or an open handler, leaves a dead letter. A refused tick of an interval is repeated. */
  quotaKeepsWork: 8,
  /** Senders need credit for mailboxes that fill up. An earlier node with partition 0 would never renew it. */
  mailCredits: 8,
  /** A checkpoint has the receipts of webhooks. */
  webhookReceipts: 8,
  /** The node trims the topic stream, which refuses messages when it is full. */
  topicsTrimmed: 8,
  /** Nodes check each upgrade, and know `dropOnce`, `keep` and `caches` in `spec.upgrade`. */
  checkedUpgrades: 8,
  /** The log has the memory that results from an upgrade in JavaScript, in place of an export. */
  upgradedMemories: 8,

  /** Checkpoint 12. Idle actors sleep in an index, the log has `wake` entries, and packs list their owners. */
  sleepers: 9,
  /** Actors expire, and destroy themselves. */
  actorEnds: 9,

  /** Checkpoint 13. Contents that exceed a frame are logged and relayed in parts. */
  largeContents: 10,

  /** Checkpoint 14. Messages can be cancelled, and asks have their receivers. */
  cancellation: 11,

  /** Checkpoint 15. Asks can be tasks for outside programs. */
  tasks: 12,
  /** The idempotency key of an HTTP call has the time of its turn. */
  timedCallKeys: 12,
  /** A retried dead letter that is cancelled while it waits becomes a dead letter again. */
  cancelledRetries: 12,
  /** A failure after the reply or in a retry leaves a dead letter whatever its code, because no sender gets it. So does an error status in a retry. */
  lettersAfterReplies: 12,
  /** A quiet node sends a short beat in place of an unchanged report and a heartbeat. */
  beats: 12,
} as const;

export type ClusterFeature = keyof typeof SINCE;

export function supports(version: number, feature: ClusterFeature): boolean {
  return version >= SINCE[feature];
}

/** Returns CLUSTER_VERSION_TOO_OLD if the version lacks the feature. `subject` begins the error's text. */
export function missingFeature(
  version: number,
  feature: ClusterFeature,
  subject: string,
): CaxtonError | undefined {
  if (supports(version, feature)) return undefined;
  const text = `${subject} needs cluster version ${SINCE[feature]}, and the cluster has version ${version}.`;
  return new CaxtonError("CLUSTER_VERSION_TOO_OLD", text);
}

export function requireFeature(version: number, feature: ClusterFeature, subject: string): void {
  const error = missingFeature(version, feature, subject);
  if (error !== undefined) throw error;
}

/** Throws STORAGE_FORMAT_NEWER if this release does not support the version. `subject` begins the error's text. */
export function checkClusterVersion(version: number, subject: string): number {
  if (version <= CLUSTER_VERSION) return version;
  const text = `${subject} has cluster version ${version}; this release supports up to ${CLUSTER_VERSION}.`;
  throw new CaxtonError("STORAGE_FORMAT_NEWER", text);
}
