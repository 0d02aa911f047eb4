/**
 * Backups and point-in-time recovery: backup files, the continuous archive, restores, and the pause after a restore. Also raises the number of partitions.
 *
 * - **timeline**: the archived history of a server since its creation or restore. Its **span** is the time range that can be restored.
 * - **claim**: a numbered lock object with which a server takes the sole right to write to its timeline.
 * - **track**: one series of frames in a timeline: a partition's log, or the record changes. Its **end** is its newest archived frame.
 * - **base**: a full backup of one track. An **announcement** (`*.begun`) lists the blobs of a base that is unfinished or has expired.
 * - **batch**: one upload of a node, with the new frames of all its tracks. A batch without frames is a **heartbeat**.
 * - **head**: the JSON metadata at the start of an archive object. The data follows in **blocks**.
 * - **log floor**: the oldest frame that a checkpoint needs. **pack**: a blob with the snapshots of several actors.
 * - **cut**: the last frame to restore in each partition's log, chosen so that no message between partitions is lost or duplicated.
 * - **listing**: all records as read at one time (in `restore/`), or the object names in a folder (in `archive/`).
 * - **copy** of the NATS streams: the messages that waited there at one time, in **chunks**. See archive/upload/streams-watch.ts.
 * - **cursor**: the frame of a partition up to which its emitted events have been published.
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
export { decideRepartition } from "./repartition/decide-repartition.ts";
export { finishRepartition, shrinkOldLogs } from "./repartition/finish-repartition.ts";
export { ArchiveRestore } from "./restore/archive-restore.ts";
export { isoTime } from "./restore/choose-timeline.ts";
export { fitStores, planFit, type StoresFit } from "./restore/fit-stores.ts";
export type { LaterChanges } from "./restore/later-changes.ts";
export { addLaterErasures } from "./restore/later-erasures.ts";
export { latestCut } from "./restore/latest-cut.ts";
export { isDamage } from "./restore/partition-ends.ts";
export { type StoresLayout, survivingEntries, survivingTimeMs } from "./restore/surviving-data.ts";
export { UnpublishedTopics } from "./restore/unpublished-topics.ts";
export { checkUnpublished, checkWaiting, missingPeriod } from "./restore/waiting-messages.ts";
export { chunkIn, copyIn } from "./streams-copy.ts";
