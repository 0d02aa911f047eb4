/** Logs an error if a node stops before all of its frames are archived. */
import { minOf } from "../../../base/collections/long-lists.ts";
import type { Logger } from "../../../base/log/log.ts";
import type { PartitionUpload } from "./partition-upload.ts";

/**
 * Called after the partitions have stopped writing. Call the returned function after the last upload, whether that
 * succeeded, failed or is still running. Its argument says whether the messages waiting in NATS streams are archived.
 */
export function watchLastUpload(
  { log, nowMs }: { readonly log: Logger; readonly nowMs: () => number },
  partitions: readonly number[],
  uploads: () => ReadonlyMap<number, PartitionUpload> | undefined,
): (areStreamsCopied: boolean) => void {
  const stopMs = Math.floor(nowMs());
  // The last round drops the uploads of closed partitions.
  const before = new Map(uploads());
  return (areStreamsCopied) => {
    const all = new Map([...before, ...(uploads() ?? [])]);
    const ends = [...partitions, ...all.keys()].map((each) => all.get(each)?.end?.untilMs ?? 0);
    const untilMs = Math.min(stopMs, minOf(ends));
    if (untilMs >= stopMs && areStreamsCopied) return;
    const archivedUntil = untilMs === 0 ? "unknown" : new Date(untilMs).toISOString();
    const hint =
      "Only the server's disks have what came later. Keep them: the next owner of the partitions uploads it.";
    log.error({ archivedUntil, areStreamsCopied, hint }, "stopped before the archive was complete");
  };
}
