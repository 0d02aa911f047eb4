/**
 * The storage port: the interfaces between the kernel and a storage engine. Two engines exist: `embedded` keeps data in
 * local files, `jetstream` on NATS servers. A new engine implements `Storage` and passes the contract suite in
 * test/contract/storage.
 *
 * **Durable** means that the data survives a crash and a power loss (but see `Durability`). A promise of a write
 * resolves only when its data is durable. The kernel relies on this order:
 *
 * 1. A frame is durable before anything that follows from it leaves the node: replies to clients, messages to other
 *    partitions, published events.
 * 2. The epoch frame of a new owner is durable before the owner appends any other frame to that partition.
 * 3. The blobs of a checkpoint are durable before the kernel appends the frame that references the checkpoint.
 * 4. The frame that references a checkpoint is durable before the kernel trims older frames or deletes the blobs of the
 *    previous checkpoint.
 * 5. The blobs of an agent revision are durable before the kernel writes the record that references them.
 *
 * The kernel calls all methods concurrently. Methods reject with these `CaxtonError` codes:
 *
 * - STORAGE_UNAVAILABLE: the NATS servers do not answer. The caller retries.
 * - STORAGE_FULL: no space left. Nothing was written. The caller retries once there is space.
 * - STORAGE_FAILED: a write or sync failed. The engine writes nothing any more; the node has to stop.
 * - STORAGE_CORRUPT: stored data is damaged or missing. A retry fails in the same way.
 */

/**
 * The outcome of an append.
 *
 * - `acked`: the frame is durable at `sequence`. The caller can now send the replies and messages that follow from the
 *   frame.
 * - `unknown`: no answer arrived, so the frame may be in the log, or may still get there. The caller appends the same
 *   bytes with the same expected sequence again, until the outcome is a different one. The caller must not append
 *   another frame instead. An epoch frame must not be sent twice: its caller reads the log again and starts a higher
 *   epoch.
 * - `refused`: the append wrote no frame that readers see. `lastSequence` is the sequence of the newest frame that the
 *   engine knows. This outcome does not prove that another node owns the partition, because an earlier attempt of this
 *   append may have succeeded. The caller scans from the expected sequence plus 1. If it finds its own frame there, the
 *   frame is durable. If it finds a frame of another owner, it stops writing to the partition. If it finds nothing, it
 *   appends the frame again.
 */
export type AppendOutcome =
  | { readonly kind: "acked"; readonly sequence: number }
  | { readonly kind: "unknown"; readonly cause: string }
  | { readonly kind: "refused"; readonly lastSequence: number };

/**
 * Part of the log's reserve that an append may use. The reserve is a small part of the log that an engine keeps free of
 * ordinary frames. So a full log still has space for a checkpoint, after which older frames can be trimmed.
 *
 * - `none`: for ordinary frames. They are rejected with STORAGE_FULL when only the reserve is left.
 * - `most`: for frames that were already in flight when the log became full. They must be in the log before a
 *   checkpoint can follow. They leave at least an eighth of the reserve free.
 * - `all`: for frames that reference a checkpoint. Epoch frames always count as `all`, so that a node can start on a
 *   full log.
 */
export type AppendReserve = "none" | "most" | "all";

export interface LogRecord {
  /** Position in the partition's log: 1, 2, 3 and so on, without a gap. */
  readonly sequence: number;
  readonly frame: Uint8Array;
}

/** A byte range inside one stored frame. */
export interface FrameRange {
  readonly sequence: number;
  readonly offset: number;
  readonly length: number;
}

/**
 * The log: one durable sequence of frames for each partition. Frames are opaque bytes to the engine. The engine needs
 * to know only their epoch, which the caller passes separately.
 *
 * **Epochs.** An epoch is one period of ownership of a partition. A new owner first appends an epoch frame, without an
 * expected sequence, so that this append succeeds while the previous owner still writes. From then on the log refuses
 * frames of lower epochs.
 *
 * **Superseded frames.** If two nodes can write to one log, an epoch frame can arrive after a frame of the same or a
 * higher epoch. The epoch frame is then superseded: the engine gives it no sequence, hides it from all readers and
 * reports `refused`. So the epochs that a reader sees never decrease, and each starts with its epoch frame. An engine
 * that allows one writer at a time has no superseded frames.
 */
export interface Log {
  /** Size in bytes of the largest frame that can be appended. */
  readonly frameBytesMax: number;
  /**
   * Appends one frame. An engine may rely on the checksums in the frame's header, so the frame must be intact.
   *
   * `expectedSequence` is the sequence of the newest frame in the partition, 0 if there is none. The engine compares
   * this number with the log and writes the frame in one step, so that only one of two concurrent writers succeeds.
   * `null` appends without this comparison, and is only for epoch frames.
   *
   * `epoch` is the epoch of the frame. A frame below the log's highest epoch is refused. An engine that allows one
   * writer at a time need not check this.
   *
   * The engine decides the appends to a partition in the order of the calls. It may write frames of several calls and
   * partitions in one physical commit. Rejects with STORAGE_FULL or STORAGE_FAILED.
   */
  append(
    partition: number,
    expectedSequence: number | null,
    frame: Uint8Array,
    epoch: number,
    reserve?: AppendReserve,
  ): Promise<AppendOutcome>;
  /**
   * Returns the sequence of the newest frame, 0 if there is none.
   *
   * This method, `scan` and `readRanges` read the authoritative copy of the log, never a replica that may lag behind.
   * They reject with STORAGE_UNAVAILABLE while the authoritative copy is unreachable.
   */
  lastSequence(partition: number): Promise<number>;
  /**
   * Sets the sequence of the first frame of an empty partition. Called when a trimmed log is copied, so that its frames
   * keep their sequences.
   */
  setFirstSequence(partition: number, sequence: number): Promise<void>;
  /**
   * Reads the frames of a partition in order. Starts at `fromSequence`, or at the oldest frame if that is newer. Ends
   * at the frame that was the newest at the time of the call. Skips frames that are trimmed during the scan. The caller
   * may keep and change the memory of each frame.
   */
  scan(partition: number, fromSequence: number): AsyncIterable<LogRecord>;
  /**
   * Reads byte ranges of stored frames and returns them in the order of `ranges`. The caller must not change
   * the bytes. Rejects with STORAGE_CORRUPT if the log does not have one of the frames.
   */
  readRanges(partition: number, ranges: readonly FrameRange[]): Promise<Uint8Array[]>;
  /**
   * Allows the engine to remove the frames below `belowSequence`. The engine decides when it removes them, and may keep
   * them for a long time. It always keeps the newest frame of a partition. The kernel calls this method when a durable
   * checkpoint covers the frames.
   */
  trim(partition: number, belowSequence: number): Promise<void>;
  /**
   * Returns the disk usage of the log. If `partitions` is given and the engine can tell them apart, returns the usage of
   * those partitions.
   */
  usage(partitions?: readonly number[]): LogUsage;
}

export interface LogUsage {
  /** Bytes on the disk, including preallocated space. */
  readonly bytes: number;
  readonly bytesMax: number;
  /**
   * Used share of the space for ordinary frames, which is all space except the reserve. At about 1, the engine rejects
   * ordinary frames. If parts of the log can fill up independently, this is the share of the fullest part.
   */
  readonly fullShare: number;
  /**
   * Number of physical commits since the engine was opened, and of syncs (`fsyncs`). Both are 0 with the JetStream
   * engine, where the NATS servers write the data.
   */
  readonly commits: number;
  readonly fsyncs: number;
  readonly framesAppended: number;
  readonly bytesAppended: number;
  /**
   * Partitions that stop the engine from removing older frames. The partition that holds back most bytes is first.
   *
   * An engine that removes frames of several partitions only together has to keep everything after the oldest frame
   * that one of these partitions needs. The kernel then takes a checkpoint of the partitions in this list and trims
   * them. The list is empty if the engine can remove frames of each partition separately.
   */
  readonly heldBackBy: readonly HeldBack[];
}

export interface HeldBack {
  readonly partition: number;
  /** Sequence of the oldest frame that the partition still needs. */
  readonly sequence: number;
  /**
   * Bytes in the log that can't be removed because this partition still needs its oldest frame. Includes frames of
   * other partitions.
   */
  readonly bytes: number;
}

export interface StoredRecord {
  readonly key: string;
  readonly value: Uint8Array;
  /** Revision of the record: 1 after the first write of the key, and higher after each later write. */
  readonly revision: number;
}

/**
 * Result of a conditional write. `conflict`: nothing was written, because the record has another revision than
 * expected. `revision` is then the record's current revision, 0 if the record does not exist.
 */
export type RecordWrite =
  | { readonly kind: "written"; readonly revision: number }
  | { readonly kind: "conflict"; readonly revision: number };

/** Key of the record that identifies the node that owns the data: a NodeIdentity as JSON. */
export const NODE_RECORD = "node/identity";

/** Key of a record that exists after `caxton cluster recover`: logs may then lack frames that other logs depend on. */
export const LOSS_ACCEPTED_RECORD = "cluster/loss-accepted";
/** Key of a record that exists from then until the server has continued its archive, which may have what the server has lost. */
export const RECOVERED_RECORD = "backup/recovered";
/** Key of the record with the owners and standbys of a cluster's partitions. */
export const PLACEMENT_RECORD = "cluster/placement";
/** Exists while a restore writes the storage. No node starts meanwhile. */
export const RESTORING_RECORD = "node/restoring";

export interface NodeIdentity {
  readonly incarnation: number;
  readonly partitions: number;
  /** Time at which the data was restored from a backup, in seconds since 1970. */
  readonly restoredAtS?: number;
  /** Time to which the newest restore has set the data back. Earlier releases wrote neither this field nor the next. */
  readonly restoredToMs?: number;
  /** `restoredAtS` of each restore, the oldest first. */
  readonly restoresAtS?: readonly number[];
  /** Secret key for the tokens of events (src/actors/message/event-token.ts). */
  readonly eventKey: string;
}

/**
 * Small records that change rarely: agents, their revisions, the node's identity, positions of event consumers.
 */
export interface Records {
  get(key: string): Promise<StoredRecord | undefined>;
  /**
   * Writes a record if its current revision is `expectedRevision`. The value 0 means that the record must not exist,
   * and null allows any revision. A key that is deleted and created again continues its revisions, so that a writer
   * with an old revision gets a conflict.
   */
  put(key: string, value: Uint8Array, expectedRevision: number | null): Promise<RecordWrite>;
  /** Deletes a record if its current revision is `expectedRevision`, or if that is null. */
  delete(key: string, expectedRevision: number | null): Promise<RecordWrite>;
  /** Returns the records whose keys start with the prefix, in byte order of the keys. The caller must not change their values. */
  list(prefix: string): Promise<StoredRecord[]>;
  /** Reports the key of each write, until the returned function is called. Only engines with one writer have it. */
  readonly watch?: (written: (key: string) => void) => () => void;
  /**
   * Returns a number that differs from each earlier result if any record was written since that call. A poller can skip most other reads.
   * Only engines whose reads are requests have it, and concurrent callers share one request.
   */
  readonly position?: (() => Promise<number>) | undefined;
}

/** Immutable content, addressed by its hash. */
export interface Blobs {
  /** Stores the content and returns its SHA-256 in lowercase hex. Storing the same content again is safe. */
  put(content: Uint8Array): Promise<string>;
  /**
   * Returns the content, or undefined if the blob does not exist. Rejects with STORAGE_CORRUPT if the content does not
   * match the hash.
   */
  get(sha256: string): Promise<Uint8Array | undefined>;
  /**
   * Reads `length` bytes from `offset` on, without checking the hash: the caller has a checksum of its own. Returns
   * undefined if the blob does not exist, is shorter or can't be read. After another node has deleted the blob, a cache may answer
   * for a few seconds. A `length` of 0 tests whether the blob exists, and uses no cache. Nor does a read with `isRetry`.
   */
  readRange(
    sha256: string,
    offset: number,
    length: number,
    isRetry?: boolean,
  ): Promise<Uint8Array | undefined>;
  /** Returns the hashes of all blobs. */
  list(): Promise<string[]>;
  /** Returns the current position. All blobs stored so far are at or before it, and later ones are after it. */
  position(): Promise<number>;
  /**
   * Deletes a blob that nothing references.
   *
   * If several nodes share the storage, the engine must keep a blob that another node has stored after `position`,
   * because the other node is about to reference the blob. The default is the position at which this node opened the
   * storage.
   */
  delete(sha256: string, position?: number): Promise<void>;
}

/**
 * Removes from the disks the bytes that an engine has only marked as deleted. A call may take minutes. Each call can be repeated,
 * also on another node.
 */
export interface Scrubber {
  /** Set if the bytes of a blob from after `begin` may outlast its deletion. */
  readonly leavesLaterBlobs?: true;
  /** Separates all data so far from later data. The caller passes the result to `finish`. */
  begin(): Promise<number>;
  /** Whether a frame and all before it are trimmed. A scan can't tell, because it may read a cache. */
  isTrimmed(partition: number, sequence: number): Promise<boolean>;
  /**
   * Called when all frames from before `begin` are trimmed. Afterwards, no file has these frames, nor the blobs from before `begin`
   * that are deleted by now. Rejects with STORAGE_FULL if there is no space for copies of the data that stays.
   */
  finish(begun: number): Promise<void>;
}

export interface Storage {
  readonly engine: "embedded" | "jetstream";
  readonly durability: Durability;
  readonly log: Log;
  readonly records: Records;
  readonly blobs: Blobs;
  readonly opening: StorageOpening;
  /** Only engines that keep files have it. */
  readonly scrubber?: Scrubber | undefined;
  /** Free bytes of the file system that holds the data. Infinity if the engine can't tell. */
  bytesFree(): Promise<number>;
  /**
   * Measures the storage. The kernel calls it up to once a second, so it must not read all blobs. The sizes may lag, above all after a start.
   * Rejects with STORAGE_UNAVAILABLE if the servers don't answer.
   */
  space(): Promise<StorageSpace>;
  /** Frees the space that the engine keeps for reuse, if it keeps any. The kernel calls it every second while space is scarce. */
  freeReusable?(): Promise<void>;
  /**
   * Returns the names of the servers whose copy of the data is missing or incomplete. Empty if the engine keeps no copies.
   * Rejects with STORAGE_UNAVAILABLE if the servers don't answer or have no majority.
   */
  incompleteCopies(): Promise<readonly string[]>;
  /**
   * Makes releases that don't support this cluster version refuse the storage when they start. The leader of a cluster calls it
   * before it raises the version. Only engines that several nodes can share have it.
   */
  readonly requireClusterVersion?: (version: number) => Promise<void>;
  /** Finishes writes in flight, marks the stop as clean and releases the lock on the data. */
  close(): Promise<void>;
}

export interface StorageSpace {
  /** Size of one copy of the log, the blobs and the records. */
  readonly bytes: number;
  /** Bytes that can still be stored. Infinity if the engine knows no bound. */
  readonly bytesFree: number;
  /** The source of `bytesFree`: the file system, the limit of the NATS account, or the maximum size of the blob stream. */
  readonly boundBy: "disk" | "account" | "stream";
  /** Number of further measurements that it may take until `bytes` includes all earlier writes. Default: 0. */
  readonly lagMeasurements?: number;
}

export type Stores = Pick<Storage, "log" | "blobs" | "records">;

/** Protection of acknowledged writes against a power loss. */
export interface Durability {
  /**
   * `durable`: data is synced to disk before the write is acknowledged. `fast`: data is synced seconds or minutes
   * later, so a power loss can lose acknowledged writes.
   */
  readonly profile: "durable" | "fast";
  /** False if `profile` is taken from the configuration and the engine can't check that the servers comply. */
  readonly isVerified: boolean;
}

/** State of the data when the engine opened it. */
export interface StorageOpening {
  /** True if the last stop was clean, and for new data. False after a crash, a kill or a power loss. */
  readonly clean: boolean;
  /** True if the storage had no data before. */
  readonly created: boolean;
  /** Number of bytes of an unfinished last write that the engine removed. 0 if it found none. */
  readonly tornBytesCut: number;
}
