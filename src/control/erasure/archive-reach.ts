import { type BackupConfig, baseIntervalMs } from "../../base/config/config-backup.ts";
import type { Config } from "../../base/config/config-schema.ts";
import { openArchive } from "../../backup/index.ts";

/** Time for the uploads that follow a checkpoint. */
const UPLOAD_MS = 60_000;

/** Returns how long erased data may stay in the archive: until a full backup without it is uploaded and the older ones expire. 0 without an archive. */
export function archiveDelayMs(backup: BackupConfig): number {
  if (backup.url === undefined) return 0;
  return Math.ceil(backup.keepMs + 2 * baseIntervalMs(backup) + UPLOAD_MS);
}

/** Returns, for each partition, the frame (`stateFrameNo`) of its oldest checkpoint anywhere in the archive. Infinity if there is none. */
export async function oldestArchived(
  { backup, egress }: Pick<Config, "backup" | "egress">,
  partitions: readonly number[],
): Promise<number[]> {
  const { url } = backup;
  const oldest = partitions.map(() => Infinity);
  if (url === undefined) return oldest;
  const archive = await openArchive({ ...backup, egress, url });
  try {
    for (const timeline of await archive.timelines()) {
      const reader = archive.reader(timeline);
      for (const id of partitions) {
        // A timeline from before a split has the partition's actors in its old partition, whose frame numbers it continues.
        const [first] = await reader.starts(id % timeline.partitions);
        oldest[id] = Math.min(oldest[id]!, first?.stateFrameNo ?? Infinity);
      }
    }
    return oldest;
  } finally {
    archive.close();
  }
}
