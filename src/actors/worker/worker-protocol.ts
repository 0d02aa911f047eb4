/**
 * Messages between the main thread and a worker thread.
 *
 * The bytes in a message are packed into one buffer, which is transferred without copying. Frames are in shared memory,
 * because the main thread writes them to the log while the worker still reads them. In both directions, messages arrive
 * in the order in which they were sent.
 *
 * Messages during the life of a partition (→ to the worker, ← to the main thread):
 *
 *   → checkpoint, frames, log-end   the worker rebuilds the partition's state
 *   ← recovered                     the state is in memory
 *   → open                          the worker starts a new epoch
 *   ← opened                        the epoch frame is durable, and the partition accepts messages
 *   → pause                         the log is full
 *   → resume                        the log has space again
 *   → close                         the partition moves to another node, or its recovery starts again
 *   ← closed                        the worker has no data of the partition any more
 */
import type {
  CheckpointReport,
  DurableCheckpoint,
} from "../partition/checkpoint/durable-checkpoint.ts";
import type { AgentRefusal } from "../message/agent-refusal.ts";
import type { StallLimits } from "../contract/kernel.ts";
import type { Packed } from "./packed-bytes.ts";
import type { NodeLimits, SnapshotConfig } from "../../base/config/config-schema.ts";
import { CaxtonError, ensureError, type ErrorCode } from "../../base/errors.ts";
import type { Span } from "../../base/tracing/trace.ts";
import type { Control, SkipLost } from "../partition/control.ts";
import type { SealedFrame } from "../partition/frames/frame-pipeline.ts";
import type { StreamedMessage } from "../partition/intake/stream-intake.ts";
import type { HttpResult } from "../partition/mail/http-mail.ts";
import type { Query } from "../partition/queries.ts";
import type { SentTo } from "../partition/state/outbox.ts";
import type { TemplateSharing } from "../wasm/sharing/shared-templates.ts";
import type { LiveInstanceBounds } from "../wasm/live-instances.ts";
import type { Announcement } from "./announced-agents.ts";
import type { AfterRestore } from "../message/old-work.ts";

/** Data with which a worker thread starts. */
export interface WorkerStart {
  readonly worker: number;
  readonly partitions: number;
  readonly incarnation: number;
  /** Secret key for the tokens of events (see ../message/event-token.ts). */
  readonly eventKey: string;
  /** Lowest number for messages that actors send. */
  readonly sendNoMin: number;
  readonly limits: NodeLimits;
  /** This worker's share of limits.liveActorsMax and limits.liveActorBytesMax. */
  readonly liveInstances: LiveInstanceBounds;
  /** Absent if each actor gets a copy of its template. */
  readonly sharing?: TemplateSharing | undefined;
  /** Bytes of log frames that may stay in memory for the replay of actors. */
  readonly replayBytesMax: number;
  readonly snapshots: SnapshotConfig;
  /** Duration in milliseconds above which a turn is reported as slow. 0 if no turns are reported. */
  readonly slowTurnMs: number;
  /** Whether spans of turns are exported. */
  readonly tracing: boolean;
  /** Memory that the worker shares with its watchdog (see step-report.ts). */
  readonly shared: SharedArrayBuffer;
  /**
   * Lock for messages that may crash the server. All workers of the node share it (see partition/crash-suspects.ts).
   */
  readonly suspects: SharedArrayBuffer;
  /** Fill levels of overfull mailboxes. All workers share them (see partition/state/mailbox-levels.ts). */
  readonly mailboxLevels: SharedArrayBuffer;
  /** Numbers of actors for quotas. All workers share them (see quotas/actor-counts.ts). */
  readonly actorCounts: SharedArrayBuffer;
}

// --- Messages and answers ---------------------------------------------------------------------------------------

/**
 * A message from the NATS stream that clients publish to. The length is 0 if the main thread has refused the message.
 */
export interface PackedStreamed extends Packed, Omit<StreamedMessage, "envelope"> {
  readonly partition: number;
}

/**
 * A message from one partition to another. `n` is the message's number in the outbox, or 0 if the message is not
 * logged.
 */
export interface PackedRelay extends Packed {
  readonly destination: number;
  readonly n: number;
}

// --- To a worker ----------------------------------------------------------------------------------------

export type ToWorker =
  | Announcement
  | RaiseClusterVersion
  | { readonly kind: "after-restore"; readonly restore: AfterRestore }
  | ReleaseMemory
  | RecoveryStep
  | OpenPartition
  | PausePartition
  | ResumePartition
  | ClosePartition
  | SubmitMessages
  | StreamMessages
  | ForgetRequest
  | GroupCommitted
  | RelayMessages
  | RelayAcknowledged
  | RefetchRelays
  | ProbeOutboxes
  | RequestCheckpoint
  | LogRanges
  | BlobStored
  | BlobFetched
  | HttpResponded
  | HttpPiped
  | ControlPartition
  | QueryPartition
  | ObserveFrames;

/** Allows the formats of this cluster version. Each partition logs the version before it writes such a format. */
interface RaiseClusterVersion {
  readonly kind: "cluster-version";
  readonly version: number;
}

/** Asks the worker to unload idle actors, because the process is short of memory. */
interface ReleaseMemory {
  readonly kind: "relieve";
}

/** Data from which a worker recovers a partition. The worker answers with `recovery-failed` if it can't use the data. */
export type RecoveryStep = LoadCheckpoint | LoadFrames | LogEndReached;

/** The checkpoint that a partition's recovery starts from. */
interface LoadCheckpoint {
  readonly kind: "checkpoint";
  readonly partition: number;
  readonly sha256: string;
  readonly content: Uint8Array;
  /** The length of `content`. A view of 4 GiB or more arrives shorter, although its whole buffer is transferred. */
  readonly bytes?: number;
}

/** Frames of the log after the checkpoint, in order. */
export interface LoadFrames {
  readonly kind: "frames";
  readonly partition: number;
  readonly frames: readonly { readonly sequence: number; readonly frame: Uint8Array }[];
  /** True to keep no frames in memory for the replay of actors. It may take long until this node owns the partition. */
  readonly isStandby: boolean;
}

/** Tells the worker that no more frames follow. The worker answers with `recovered`. */
interface LogEndReached {
  readonly kind: "log-end";
  readonly partition: number;
  /**
   * How far the wall clock of each known node is ahead of the clock of this node. Without it, a difference
   * between two clocks would count as time that has passed, and timers would fire too early or too late.
   */
  readonly clocksAheadMs: readonly number[];
}

/** Starts a new epoch of the partition. The worker answers with `opened` when the epoch frame is durable. */
export interface OpenPartition {
  readonly kind: "open";
  readonly partition: number;
  /** Whether the previous process stopped cleanly. */
  readonly wasClean: boolean;
  /** Whether the log is full. If it is, the partition writes only checkpoints until it gets `resume`. */
  readonly isLogFull: boolean;
  /** Entry for the epoch frame, if the operator has accepted the loss of frames. */
  readonly skip?: SkipLost | undefined;
}

/**
 * Pauses a partition because the log is full. The partition writes the results of work in progress, but starts no new
 * work.
 */
interface PausePartition {
  readonly kind: "pause";
  readonly partition: number;
}

interface ResumePartition {
  readonly kind: "resume";
  readonly partition: number;
}

/**
 * Discards a partition. Changes whose frame is not durable are lost, so their senders have to repeat them. The worker
 * answers with `closed`.
 */
interface ClosePartition {
  readonly kind: "close";
  readonly partition: number;
}

/** Messages from clients. client-rows.ts writes and reads them. */
export interface SubmitMessages {
  readonly kind: "submit";
  readonly rows: readonly number[];
  readonly bytes: Uint8Array<ArrayBuffer>;
}

export interface StreamMessages {
  readonly kind: "stream";
  readonly messages: readonly PackedStreamed[];
  readonly bytes: Uint8Array;
  /** Refused messages whose dead letters are durable. */
  readonly disposed: readonly { readonly partition: number; readonly n: number }[];
  readonly abandoned: readonly Abandonment[];
}

/** See `Ingress.abandon`. */
export interface Abandonment {
  readonly partition: number;
  readonly upTo: number;
  readonly limits: StallLimits;
}

/** Tells the worker that a client no longer waits for an answer. */
interface ForgetRequest {
  readonly kind: "forget";
  readonly partition: number;
  readonly requestId: number;
}

/** Tells the worker that all frames of a group are durable. */
interface GroupCommitted {
  readonly kind: "committed";
  readonly group: number;
}

/** Messages to partitions of another worker. The main thread forwards them. */
export interface RelayMessages {
  readonly kind: "relay";
  readonly source: number;
  readonly relays: readonly PackedRelay[];
  readonly bytes: Uint8Array;
}

/**
 * Tells the partition `source` that the partition `destination` has committed the messages from `source` up to number
 * `n`.
 */
export interface RelayAcknowledged {
  readonly kind: "acknowledged";
  readonly source: number;
  readonly destination: number;
  readonly n: number;
}

/**
 * Requests from the partition `source` all messages to the partition `destination` again, beginning with number `n`.
 */
export interface RefetchRelays {
  readonly kind: "refetch";
  readonly source: number;
  readonly destination: number;
  readonly n: number;
}

/**
 * Tells all partitions to send a message again to each partition that has acknowledged nothing for a while, because
 * messages between nodes can get lost.
 */
interface ProbeOutboxes {
  readonly kind: "probe-outboxes";
}

/** Requests a checkpoint of a partition, because the partition's oldest frame keeps a shared log from being trimmed. */
interface RequestCheckpoint {
  readonly kind: "request-checkpoint";
  readonly partition: number;
}

/** Answer to `read`, with the bytes of the requested log ranges. */
export interface LogRanges {
  readonly kind: "ranges";
  readonly requestId: number;
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly lengths: readonly number[];
}

/** Answer to `store`, sent when the blob is durable. */
interface BlobStored {
  readonly kind: "stored";
  readonly requestId: number;
  readonly sha256: string;
}

/** Answer to `fetch`, with the requested part of the blob. */
interface BlobFetched {
  readonly kind: "fetched";
  readonly requestId: number;
  /** Undefined if the blob does not exist. */
  readonly bytes: Uint8Array | undefined;
}

/** Answer to `http-request`. Ignored if the actor no longer waits for it. */
interface HttpResponded {
  readonly kind: "http-responded";
  readonly partition: number;
  readonly ask: number;
  readonly result: HttpResult;
}

/**
 * A piece of an HTTP response for the client that waits for the handler's reply. The actor gets the whole with
 * `http-responded`.
 */
interface HttpPiped {
  readonly kind: "http-piped";
  readonly partition: number;
  readonly ask: number;
  readonly bytes: Uint8Array;
}

/** Changes a partition's state. The worker sends `answer` when the change is durable. */
interface ControlPartition {
  readonly kind: "control";
  readonly requestId: number;
  readonly partition: number;
  readonly control: Control;
}

/** Queries a partition's state. The worker sends `answer` when the state in the answer is durable. */
interface QueryPartition {
  readonly kind: "query";
  readonly requestId: number;
  readonly query: Query;
}

/**
 * Tells the worker to send the messages of committed frames from now on, marked with this observation number. With
 * number 0, the worker stops sending them.
 */
interface ObserveFrames {
  readonly kind: "observe";
  readonly observation: number;
}

// --- From a worker --------------------------------------------------------------------------------------

export type FromWorker =
  | PartitionRecovered
  | RecoveryFailed
  | StateDiverged
  | PartitionOpened
  | PartitionClosed
  | AppendGroup
  | ClientResults
  | StreamSettled
  | RelayMessages
  | RelayAcknowledged
  | RefetchRelays
  | ReadLog
  | StoreBlob
  | FetchBlob
  | TrimLog
  | HttpRequested
  | HttpEnded
  | Answer
  | EscalateFailure
  | ActorsActivated
  | ActorUpgraded
  | AgentLogLines
  | ObservationStarted
  | SlowTurns
  | { readonly kind: "refusals"; readonly refusals: readonly AgentRefusal[] }
  | EndedSpans
  | CommittedMessages
  | WorkerFailed;

/** Answer to `log-end`, sent when the partition's state is in memory. */
export interface PartitionRecovered {
  readonly kind: "recovered";
  readonly partition: number;
  /** Number of messages that wait to be handled. */
  readonly pending: number;
  /** Number of the last frame in the partition's log. */
  readonly lastFrameNo: number;
  /** Number of the last message accepted from each source partition. */
  readonly cursors: readonly (readonly [source: number, n: number])[];
  readonly sent: readonly SentTo[];
  /** SHA-256 hashes of the blobs that the partition needs. */
  readonly blobs: readonly string[];
  /** The newest checkpoint, and the size of the frames after it. */
  readonly checkpoint?: DurableCheckpoint;
  readonly logBytes: number;
}

/** Answer to a checkpoint or frames that can't be applied. The partition must be closed and recovered from scratch. */
export interface RecoveryFailed extends Failure {
  readonly kind: "recovery-failed";
  readonly partition: number;
}

/** Reports that a standby's state differs from the digest that the owner has logged. */
interface StateDiverged {
  readonly kind: "diverged";
  readonly reason: string;
}

/** Answer to `open`, sent when the partition's epoch frame is durable. */
interface PartitionOpened {
  readonly kind: "opened";
  readonly partition: number;
}

/** Answer to `close`. The partition can now be recovered again, in this worker or in another process. */
interface PartitionClosed {
  readonly kind: "closed";
  readonly partition: number;
}

export interface PostedFrame extends Omit<SealedFrame, "frame" | "results" | "requests"> {
  readonly frame: Uint8Array;
}

/**
 * Frames that the main thread appends to the log together, after earlier frames of the same partitions. The main thread
 * answers with `committed`.
 */
export interface AppendGroup {
  readonly kind: "group";
  readonly group: number;
  readonly frames: readonly PostedFrame[];
  /** Answers that the main thread sends to clients when all frames of the group are durable. */
  readonly results: ClientResults | undefined;
  /** Requests that the main thread makes or ends when all frames of the group are durable. */
  readonly requests: readonly (HttpRequested | HttpEnded)[];
  /** Published to subscribers once the group is durable. */
  readonly messages: readonly CommittedMessages[];
}

/**
 * Answers to clients. If they belong to a group of frames, the main thread sends them when this group is durable, and
 * otherwise at once. client-rows.ts writes and reads them.
 */
export interface ClientResults {
  readonly kind: "results";
  readonly rows: readonly number[];
  readonly texts: readonly string[];
  readonly bytes: Uint8Array<ArrayBuffer>;
}

export interface PostedSettled {
  readonly partition: number;
  /** Numbers of messages that need no further processing. */
  readonly settled: readonly number[];
  /** Number of messages in `settled` that were accepted. */
  readonly accepted: number;
}

export interface PostedRefused {
  readonly partition: number;
  readonly n: number;
  readonly code: ErrorCode;
  readonly reason: string;
}

/** Outcomes of messages from the NATS stream that clients publish to. */
export interface StreamSettled {
  readonly kind: "streamed";
  readonly settled: readonly PostedSettled[];
  readonly refused: readonly PostedRefused[];
}

/** Requests ranges of a partition's log. The main thread answers with `ranges`. */
export interface ReadLog {
  readonly kind: "read";
  readonly requestId: number;
  readonly partition: number;
  /** Three numbers for each range: the sequence of the frame, the offset in the frame, and the length. */
  readonly ranges: Float64Array;
}

/** Requests that a blob is stored. The main thread answers with `stored` when the blob is durable. */
interface StoreBlob {
  readonly kind: "store";
  readonly requestId: number;
  readonly content: Uint8Array;
  /** See `LoadCheckpoint.bytes`. */
  readonly bytes: number;
}

/** Requests a part of a blob. The main thread answers with `fetched`. */
interface FetchBlob extends Packed {
  readonly kind: "fetch";
  readonly requestId: number;
  readonly partition: number;
  readonly sha256: string;
}

/** Reports a durable checkpoint. The partition no longer needs the frames below its floor, nor the blobs in `blobs`. */
interface TrimLog {
  readonly kind: "trim";
  readonly partition: number;
  readonly checkpoint: CheckpointReport;
  readonly blobs: readonly string[];
}

/**
 * Asks the main thread to make an HTTP request for an actor. The main thread answers with `http-responded`. Sent with
 * the frame that makes the request durable, and again after each recovery and each change of its agent, until `http-ended`.
 */
export interface HttpRequested {
  readonly kind: "http-request";
  readonly partition: number;
  /** Number of the actor's ask. */
  readonly ask: number;
  /** Id of the agent revision that the actor runs. */
  readonly revision: number;
  readonly isEphemeral: boolean;
  /** Whether the agent has flags, for whose variants the tokens of models are counted. */
  readonly hasFlags: boolean;
  /** Whether the request must wait, because the agent is suspended or the actor is quarantined. */
  readonly isPaused: boolean;
  /** Whether the request, which must not be repeated, may have left before a crash. */
  readonly mayHaveLeft: boolean;
  /** Envelope of the ask. Its content is the request. */
  readonly envelope: Uint8Array;
}

/** Reports that the response to an HTTP request is durable, or that the actor no longer waits for it. */
export interface HttpEnded {
  readonly kind: "http-ended";
  readonly partition: number;
  readonly ask: number;
}

/** Answer to `control` or `query`. */
interface Answer {
  readonly kind: "answer";
  readonly requestId: number;
  readonly value: unknown;
}

/** Requests that an agent is suspended in all partitions, because it has crashed the server too often. */
interface EscalateFailure {
  readonly kind: "escalate";
  readonly agent: string;
  readonly reason: string;
}

/** Reports for several actors how long it took to restore their memory. */
interface ActorsActivated {
  readonly kind: "activated";
  readonly tookMs: readonly number[];
}

interface ActorUpgraded {
  readonly kind: "upgraded";
}

export interface PostedLogLine {
  readonly address: string;
  readonly level: number;
  readonly text: string;
  /** Whether the turn that wrote the line failed, so that its effects were dropped. */
  readonly rolledBack: boolean;
  /** Trace id of the message that the turn handled. */
  readonly traceId?: string;
}

interface AgentLogLines {
  readonly kind: "logs";
  readonly lines: readonly PostedLogLine[];
}

/**
 * Answer to `observe`. `frames` has the newest committed frame of each partition. The messages of later frames will be
 * sent.
 */
export interface ObservationStarted {
  readonly kind: "observing";
  readonly observation: number;
  readonly frames: readonly (readonly [partition: number, frame: number])[];
}

export interface PostedSlowTurn {
  /** Name of the agent, in the form `namespace/name`. */
  readonly agent: string;
  readonly actor: string;
  /** Id of the message that the turn handled. */
  readonly message: string;
  readonly fuel: number;
  readonly tookMs: number;
  readonly traceId?: string;
}

interface SlowTurns {
  readonly kind: "slow";
  readonly turns: readonly PostedSlowTurn[];
}

interface EndedSpans {
  readonly kind: "spans";
  readonly spans: readonly Span[];
}

/**
 * Messages that arrived with a frame, for subscribers. They are in the group of the frame, or follow when it is committed if the
 * observation began in the meantime.
 */
export interface CommittedMessages {
  readonly kind: "messages";
  readonly observation: number;
  readonly partition: number;
  readonly frame: number;
  readonly messages: readonly Packed[];
  readonly bytes: Uint8Array<ArrayBuffer>;
}

/** Reports that the worker can't continue. */
interface WorkerFailed extends Failure {
  readonly kind: "failed";
}

/** Describes an error to the main thread. */
interface Failure {
  readonly code: ErrorCode;
  readonly reason: string;
}

export function failureOf(thrown: unknown): Failure {
  const error = ensureError(thrown);
  const code = error instanceof CaxtonError ? error.code : "INTERNAL";
  return { code, reason: code === "INTERNAL" ? (error.stack ?? error.message) : error.message };
}
