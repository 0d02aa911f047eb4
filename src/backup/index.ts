/**
 * Backups and point-in-time recovery: backup files, the continuous archive, restores, and the pause after a restore.
 *
 * May use history, actors and storage.
 */
export { Archive, openArchive } from "./archive/archive.ts";
export { ArchivedSource } from "./archive/archived-source.ts";
export { describeArchive } from "./archive/describe-archive.ts";
export { OWN_TIMELINE } from "./archive/timeline-records.ts";
export { Archiver } from "./archive/upload/archiver.ts";
export { ClusterBackup } from "./file/cluster-backup.ts";
export { OnlineBackup } from "./file/online-backup.ts";
export { restoreBackup } from "./file/restore-backup.ts";
export { PauseAdmin } from "./pause/pause-admin.ts";
export { ServerPause } from "./pause/server-pause.ts";
export { ArchiveRestore } from "./restore/archive-restore.ts";
export { isoTime } from "./restore/choose-timeline.ts";
export { fitStores, planFit, type StoresFit } from "./restore/fit-stores.ts";
export type { LaterChanges } from "./restore/later-changes.ts";
export { addLaterErasures } from "./restore/later-erasures.ts";
export { latestCut } from "./restore/latest-cut.ts";
export { isDamage } from "./restore/partition-ends.ts";
export { type StoresLayout, survivingEntries, survivingTimeMs } from "./restore/surviving-data.ts";
export { UnpublishedTopics } from "./restore/unpublished-topics.ts";
export { chunkIn, copyIn } from "./streams-copy.ts";
