/** The earlier versions of Caxton that this one must work with. See "Formats and upgrades" in docs/contributing.md. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";

/** The first release: frames of version 2, checkpoints of version 3. Its data needs a migration. */
export const OLDEST = "4974169";
/** No release, but the only commit that tests the checkpoints of version 4. */
export const CHECKPOINT_4 = "b2f221de";
/** The release without a cluster version. */
const CLUSTER_VERSION_1 = "c83afb19";
/** The last release whose code carries no variables, and which has no rollouts. */
export const CLUSTER_VERSION_2 = "acbafe35";
/** The release that took variables of zod and similar packages for those of the agent. */
export const MISREAD_COMMENTS = "e302d90c";
/** The last release without roles and namespaces. */
export const WITHOUT_ROLES = "82791748";
/** The last release without streams and WebSockets. */
export const WITHOUT_STREAMS = "899fa0c8";
/** The last release without history and the archive. */
export const WITHOUT_HISTORY = "7ffc499d";
/** The last release: frames of version 5, checkpoints of version 10, cluster version 7. Its nodes work in one cluster with nodes of this version. */
export const PREVIOUS = "34f44d5d";
export const PREVIOUS_CLUSTER_VERSION = 7;
/** The last release that evicted dead letters without a log entry. */
export const UNLOGGED_EVICTIONS = "34f44d5d";
/** The last release without batches of messages. */
export const WITHOUT_BATCHES = "118b8a33";
/** The release with the first format of the archive, failed turns that can be run again, and reverts. */
export const HISTORY_FORMATS = "34f44d5d";
/** The first commit with checkpoints of version 11, and with settings and digests in the log (cluster version 8). */
export const CHECKPOINT_11 = "63d99d8b";
export const RELEASES = [
  OLDEST,
  CLUSTER_VERSION_1,
  CLUSTER_VERSION_2,
  MISREAD_COMMENTS,
  WITHOUT_ROLES,
  WITHOUT_STREAMS,
  WITHOUT_HISTORY,
  WITHOUT_BATCHES,
  PREVIOUS,
] as const;

/** Returns the launcher of a commit. Installs the commit if necessary. */
export function launcherOf(commit: string): string {
  const script = join(import.meta.dirname, "../../scripts/earlier-version.sh");
  return execFileSync("sh", [script, commit], { encoding: "utf8" }).trim();
}
