/**
 * Backups and point-in-time recovery: backup files, the continuous archive, restores, and the pause after a restore.
 *
 * - **timeline**: the archived history of a server since its creation or restore. Restores and recoveries begin new ones.
 * - **claim**: a numbered token with which a server takes the sole right to write to its timeline.
 * - **track**: one series of frames in a timeline. Each partition has a track, and the records have one more.
 * - **base**: a full backup of one track. An **announcement** stands for a base that is unfinished or has expired.
 * - **batch**: one upload of a node, with the new frames of all its tracks. A batch without frames is a **heartbeat**.
 * - **cut**: the last frame to restore in each partition's log, chosen so that the partitions are consistent.
 * - **listing**: all records as read at one time (in `restore/`), or the object names in a folder (in `archive/`).
 * - **copy** of the NATS streams: the messages that were waiting in the streams at one time, stored in **chunks**.
 * - **cursor**: a partition's consumer offset for events: the frame up to which its events have been published.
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
