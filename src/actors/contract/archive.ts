/** The state of the archive, as the kernel reports it. */
import type { ErrorCode } from "../../base/errors.ts";

/** The times between `fromMs` and `toMs` can't be restored, because frames of the partitions were never archived. */
export interface ArchiveGap {
  readonly fromMs: number;
  readonly toMs: number;
  readonly partitions: readonly number[];
}

export interface TimelineStatus {
  readonly id: string;
  readonly createdAtMs: number;
  /** Empty and 0 if the server was not restored from this archive. */
  readonly parent: string;
  readonly parentAtMs: number;
  /** Both are 0 if nothing can be restored. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly gaps: readonly ArchiveGap[];
  readonly bytes: number;
  readonly bytesEstimated: boolean;
  /** Why the timeline can't be read. Undefined if it can. */
  readonly problem: ArchiveFailure | undefined;
}

export interface ArchiveFailure {
  readonly code: ErrorCode;
  readonly message: string;
  readonly atMs: number;
  readonly resolved: boolean;
}

export interface ArchiveStatus {
  readonly url: string;
  readonly timeline: string;
  readonly timelines: readonly TimelineStatus[];
  readonly lastError: ArchiveFailure | undefined;
}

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
  status(): Promise<ArchiveStatus>;
  readonly progress: ArchiveProgress;
}
