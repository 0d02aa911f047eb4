export {
  type OpenedNats,
  type OpenedStorage,
  type StorageOptions,
  openStorage,
  serveStorage,
} from "./open-storage.ts";
export { StorageAvailability } from "./storage-availability.ts";
export {
  type EmbeddedStorageOptions,
  openEmbeddedStorage,
} from "./embedded/open-embedded-storage.ts";
export {
  type JetStreamStorageOptions,
  openJetStreamStorage,
} from "./jetstream/open-jetstream-storage.ts";
export { decodeJson, encodeJson, JsonRecord } from "./json-record.ts";
export { keepCopy } from "./keep-copy.ts";
export { prepareRecovery, type Survivor } from "./jetstream/membership/recovery.ts";
export { LineFiles } from "./line-files.ts";
export { copyStorage, partitionsOf } from "./copy-storage.ts";
export {
  type AppendOutcome,
  type AppendReserve,
  type Blobs,
  type FrameRange,
  type Log,
  type LogRecord,
  LOSS_ACCEPTED_RECORD,
  NODE_RECORD,
  type NodeIdentity,
  RECOVERED_RECORD,
  RESTORING_RECORD,
  type Storage,
  type StoredRecord,
  type Stores,
} from "./port.ts";
export { ClusterHold } from "./cluster-hold.ts";
export { beginRestore, checkRestoreTarget } from "./embedded/restore-mark.ts";
export { withCheckpointFrame } from "./frame-header-edit.ts";
export { restoreBackup } from "./restore-backup.ts";
export { CachedRecord } from "./cached-record.ts";
export { policyOf, type RecordKey } from "./record-kinds.ts";
export { SharedList } from "./shared-list.ts";
export { type Hold, StorageHold } from "./storage-hold.ts";
export { repeatUntil, withRetries } from "./retrying-storage.ts";
