/** The earlier versions of Caxton that this one must work with. See "Formats and upgrades" in docs/internals/contributing.md. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";

/** The first release: frames of version 2, checkpoints of version 3. Its data needs a migration. */
export const OLDEST = "4974169";
/** Frames of version 3, checkpoints of version 4. */
const CHECKPOINT_4 = "b2f221de";
/** The release without a cluster version: frames of version 4, checkpoints of version 7. */
export const CLUSTER_VERSION_1 = "c83afb19";
/** Checkpoints of version 8. Its code carries no variables, and it has no rollouts. */
export const CLUSTER_VERSION_2 = "acbafe35";
/**
 * Checkpoints of version 9. It has no roles, namespaces, streams, history or batches, and it took variables of zod and
 * similar packages for those of the agent.
 */
export const CLUSTER_VERSION_3 = "e302d90c";
/** The last release. Its nodes work in one cluster with nodes of this version. */
export const PREVIOUS = "34f44d5d";
export const PREVIOUS_CLUSTER_VERSION = 7;
/** The last release that evicted dead letters without a log entry. */
export const UNLOGGED_EVICTIONS = "34f44d5d";
/** Frames of version 5, checkpoints of version 10, the first format of the archive, failed turns that can be run again, and reverts. */
export const HISTORY_FORMATS = "34f44d5d";
/** Checkpoints of version 11, and settings, digests and upgraded memories in the log (cluster version 8). */
export const CHECKPOINT_11 = "bb98262b";
/** Checkpoints of version 12, and the index of sleeping actors (cluster version 9). */
export const CHECKPOINT_12 = "a5e7b386";
/** Checkpoints of version 13, and large contents in parts (cluster version 10). */
export const CHECKPOINT_13 = "6292ce0c";
/** Checkpoints of version 14, and cancellations (cluster version 11). */
export const CHECKPOINT_14 = "c05d058f";
/** Checkpoints of version 15, tasks, and times in the keys of HTTP calls (cluster version 12). */
export const CHECKPOINT_15 = "1ee0eadd";

export const RELEASES = [OLDEST, CLUSTER_VERSION_1, PREVIOUS] as const;
/** One commit for each stored format that is not the format of a release. */
export const OTHER_FORMATS = [
  CHECKPOINT_4,
  CLUSTER_VERSION_2,
  CLUSTER_VERSION_3,
  CHECKPOINT_11,
  CHECKPOINT_12,
  CHECKPOINT_13,
  CHECKPOINT_14,
  CHECKPOINT_15,
] as const;

/** Returns the launcher of a commit. Installs the commit if necessary. */
export function launcherOf(commit: string): string {
  const script = join(import.meta.dirname, "../../scripts/earlier-version.sh");
  return execFileSync("sh", [script, commit], { encoding: "utf8" }).trim();
}
