/**
 * Durable storage: a log for each partition, small records, and blobs. port.ts has the interfaces, which the engines
 * embedded/ and jetstream/ implement. Stores bytes, and knows nothing about agents.
 *
 * May use only base and gen. Worker threads import the frame codec directly, so that they don't load the engines.
 */
export { AppendWindow, hasFrame } from "./append-window.ts";
export { CachedRecord } from "./cached-record.ts";
export { ClusterHold } from "./cluster-hold.ts";
export { copyStorage, partitionsOf, refuseUnlessEmpty } from "./copy-storage.ts";
export {
  type EmbeddedStorageOptions,
  openEmbeddedStorage,
  segmentBytesOf,
} from "./embedded/open-embedded-storage.ts";
export { beginRestore, checkRestoreTarget } from "./embedded/restore-mark.ts";
export { withCheckpointFrame } from "./frame-codec.ts";
export { prepareRecovery, type Survivor } from "./jetstream/membership/recovery.ts";
export {
  type JetStreamStorageOptions,
  openJetStreamStorage,
} from "./jetstream/open-jetstream-storage.ts";
export { decodeJson, encodeJson, JsonRecord } from "./json-record.ts";
export { keepCopy } from "./keep-copy.ts";
export { LineFiles } from "./line-files.ts";
export {
  type OpenedNats,
  type OpenedStorage,
  openStorage,
  serveStorage,
  type StorageOptions,
} from "./open-storage.ts";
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
  PLACEMENT_RECORD,
  RECOVERED_RECORD,
  RESTORING_RECORD,
  type Storage,
  type StorageSpace,
  type StoredRecord,
  type Stores,
} from "./port.ts";
export { RecordChanges } from "./record-changes.ts";
export { policyOf, type RecordKey } from "./record-kinds.ts";
export { partitionCountHint, REPARTITION, REPARTITION_RECORD } from "./repartition-record.ts";
export { repeatUntil, withRetries } from "./retrying-storage.ts";
export { SharedList } from "./shared-list.ts";
export { StorageAvailability } from "./storage-availability.ts";
export { type Hold, StorageHold } from "./storage-hold.ts";
