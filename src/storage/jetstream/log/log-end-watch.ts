/**
 * Checks periodically that the servers still have the frames that they acknowledged. An append would detect a loss. But
 * a partition without appends can lose its newest frames too, after other partitions have already processed the
 * messages from these frames.
 */
import type { Tasks } from "../../../base/tasks.ts";
import type { Log } from "../../port.ts";

/** Starts the checks, the first one after `periodMs`. */
export function watchLogEnds(
  log: Pick<Log, "lastSequence">,
  partitions: number,
  periodMs: number,
  tasks: Tasks,
): void {
  tasks.every("checking the ends of the logs", periodMs, async () => {
    // If frames stay missing, `lastSequence` itself stops all writes.
    const checks = Array.from({ length: partitions }, (_, each) => log.lastSequence(each));
    // Waits for all checks, so that the next run can't overlap one of them.
    await Promise.allSettled(checks);
    await Promise.all(checks);
  });
}
