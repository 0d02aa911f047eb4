/**
 * The cluster version names the formats that nodes may write: to the log, to checkpoints and to each other. The leader
 * raises it when all nodes can read the new formats, and it never falls. A node without a cluster uses the newest one.
 *
 * 1: the formats of releases that had no cluster version
 * 2: frame 5 and checkpoint 8
 * 3: checkpoint 9; upgrades with variables and in parts; rollouts, pins, restore points and flags
 * 4: checkpoint 10; roles, grants, namespaces and quotas
 * 5: responses that stream, WebSockets, and the keys of manifests for browsers; libraries of agents in Python
 * 6: history that is kept, the inputs of failed turns, forks, reverts and deletions of actors, the archive, and the pause
 * 7: batches of calls between nodes; host calls for vectors
 * 8: checkpoint 11; settings and digests of the state in the log
 */
import { CaxtonError } from "./errors.ts";

export const FIRST_CLUSTER_VERSION = 1;
/** The newest cluster version that this release supports. */
export const CLUSTER_VERSION = 8;

/** Throws STORAGE_FORMAT_NEWER if this release does not support the version. `subject` begins the error's text. */
export function checkClusterVersion(version: number, subject: string): number {
  if (version <= CLUSTER_VERSION) return version;
  const text = `${subject} has cluster version ${version}; this release supports up to ${CLUSTER_VERSION}.`;
  throw new CaxtonError("STORAGE_FORMAT_NEWER", text);
}

/** The cluster version from which all nodes enforce roles, namespaces and quotas. Earlier nodes would ignore them. */
export const TEAMS_CLUSTER_VERSION = 4;

/** The cluster version from which all nodes serve streams and WebSockets, and know their keys of manifests. */
export const WEB_CLUSTER_VERSION = 5;

/** The cluster version from which all nodes keep history, and know the entries that change the past of an actor. */
export const HISTORY_CLUSTER_VERSION = 6;

/** The cluster version from which all nodes know batches of calls, series of message ids, and the host calls for vectors. */
export const SPEED_CLUSTER_VERSION = 7;

/** The cluster version from which the log has the settings that shape state, and digests. Owners log all evictions of dead letters. */
export const LOGGED_LIMITS_CLUSTER_VERSION = 8;

/** Throws CLUSTER_VERSION_TOO_OLD if the cluster does not allow a feature yet. `feature` begins the error's text. */
export function requireClusterVersion(feature: string, needed: number, present: number): void {
  if (present >= needed) return;
  const text = `${feature} needs cluster version ${needed}, and the cluster has version ${present}.`;
  throw new CaxtonError("CLUSTER_VERSION_TOO_OLD", text);
}
