/**
 * Decides when a standby that has read past a checkpoint loads the newest one. Reading on saves a load for each checkpoint. In return, the
 * standby keeps actors that the owner has put to sleep, and must load the newest checkpoint and the later frames before a takeover.
 */

/** Total size of the checkpoints that all standbys of a cluster may leave unread. Those of a silent owner should load before it counts as dead. */
const UNREAD_BYTES_MAX = 64 * 1024 * 1024;

export interface StandbySizes {
  /** Size of the checkpoint that the standby has loaded. */
  readonly baseBytes: number;
  /** Size of the frames that it has applied since. */
  readonly logBytes: number;
  /** Growth of its awake actors' memory since then. A short `wake` entry can add much. */
  readonly grownBytes: number;
  readonly newestBytes: number;
}

/** A standby reads on until it holds twice as much as the newest checkpoint. So a load costs at most about as much as the work since the last one. */
export function isOutgrown(
  { baseBytes, logBytes, grownBytes, newestBytes }: StandbySizes,
  partitions: number,
): boolean {
  if (newestBytes > UNREAD_BYTES_MAX / partitions) return true;
  return baseBytes + logBytes + Math.max(0, grownBytes) > 2 * newestBytes;
}
