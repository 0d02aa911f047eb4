/** Tells the operator if a node stops before the archive has all of its frames. */
import { minOf } from "../../../base/collections/long-lists.ts";
import type { Logger } from "../../../base/log/log.ts";
import type { PartitionUpload } from "./partition-upload.ts";

/**
 * Called when the partitions write no more. Returns the function to call after the last upload, whether that has ended, failed
 * or is still running. Its argument says whether the archive has the messages that wait in the streams of NATS.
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
