/**
 * The main thread's use of the log: appends, reads, trimming, the retention of history, and the tombstones of deleted
 * actors.
 *
 * May use worker and the folders below it.
 */
export {
  type ErasureProgress,
  isUnfinished,
  NO_ROUND,
  PROGRESS,
  PROGRESS_KEY,
  readProgress,
  type Stage,
} from "./erasure-progress.ts";
export { ENCRYPTED_MAGIC, readProtected, storeRoundKey } from "./excerpt-keys.ts";
export {
  type Excerpt,
  type ExcerptPart,
  type ExcerptParts,
  type ExcerptRequest,
  leadingTo,
} from "./excerpts.ts";
export { withinFrames } from "./frame-limits.ts";
export {
  HISTORY_PREFIX,
  historyKeyOf,
  type HistoryRecord,
  historyRecord,
  referencesOfHistory,
} from "./kept-starts.ts";
export { blobsOfHistory, oldestFrame } from "./load-starts.ts";
export { LogAppender } from "./log-appender.ts";
export { LogRetention, PURGE_DELAY_MS } from "./log-retention.ts";
export { scanInTimeOrder, type ScannedFrame } from "./log-scan.ts";
export { deletionsInFrame, LATE_MS_MAX, LoggedErasures, withErasure } from "./logged-deletions.ts";
export { type LogEndEvidence, missingNumbers } from "./lost-log-ends.ts";
export {
  checkpointAsOf,
  frameAt,
  newestCheckpoint,
  newestValidFrame,
} from "./newest-checkpoint.ts";
export {
  nodeIdentity,
  positionIdentityOf,
  sendNoMinOf,
  wrongPartitionCount,
} from "./node-identity.ts";
export { FoundFrame, type LogGap, readLog, type ScanRange } from "./read-log.ts";
export {
  Deletions,
  isKeptId,
  keptIdOf,
  replaceTombstones,
  type Tombstone,
  tombstoneIdOf,
  tombstonesIn,
  TombstoneStore,
} from "./tombstones.ts";
export { readWhole } from "./read-parts.ts";
