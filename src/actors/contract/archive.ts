/** Backup files, and the state of the archive. */
import type { GetBackupStatusResponse } from "../../gen/caxton/v1/backup.ts";

/** The uploads of one node since its start. */
export interface ArchiveProgress {
  /** Age of the oldest end among the node's partitions. */
  readonly endAgeMs: number;
  readonly isFailing: boolean;
  readonly objects: number;
  readonly bytes: number;
  readonly gaps: number;
}

export interface ArchiveOperations {
  /** Reads the archive. If it does not answer, the result has no timelines and the error. */
  status(): Promise<GetBackupStatusResponse>;
  readonly progress: ArchiveProgress;
}

export interface BackupOperations {
  /** Reads a consistent copy of all durable data while the node keeps working. Only one backup can run at a time. */
  read(): AsyncGenerator<Buffer, void, undefined>;
}
