/** The messages from a worker to the main thread. worker-protocol.ts has the rules. */
import type {
  CheckpointReport,
  DurableCheckpoint,
} from "../partition/checkpoint/durable-checkpoint.ts";
import type { AgentRefusal } from "../message/agent-refusal.ts";
import type { Packed } from "./packed-bytes.ts";
import { CaxtonError, ensureError, type ErrorCode } from "../../base/errors.ts";
import type { Span } from "../../base/tracing/trace.ts";
import type { NodeCounts } from "../contract/counts.ts";
import type { AgentShareInfo } from "../partition/query-protocol.ts";
import type { SealedFrame } from "../partition/frames/frame-pipeline.ts";
import type { LogEnd } from "../partition/state/outbox.ts";
import type { RefetchRelays, RelayAcknowledged, RelayMessages } from "./worker-protocol.ts";

export type FromWorker =
  | PartitionRecovered
  | RecoveryFailed
  /** Reports that a standby's state differs from the digest that the owner has logged. */
  | { readonly kind: "diverged"; readonly reason: string }
  /** Asks that a standby starts again from the newest checkpoint. The worker ignores further frames until `close`. */
  | { readonly kind: "outgrown"; readonly partition: number }
  /** Reports that data of sleeping actors can't be read. */
  | { readonly kind: "damaged"; readonly reason: string }
  /** Answer to `open`, sent when the partition's epoch frame is durable. */
  | { readonly kind: "opened"; readonly partition: number }
  /** Answer to `close`. The partition can now be recovered again, in this worker or in another process. */
  | { readonly kind: "closed"; readonly partition: number }
  | FinalCounts
  | AppendGroup
  | ClientResults
  | StreamSettled
  | RelayMessages
  | RelayAcknowledged
  | RefetchRelays
  | ReadLog
  | StoreBlob
  | FetchBlob
  /** Requests the module of a revision. The main thread answers with `module` or `module-failed`. */
  | { readonly kind: "load-module"; readonly revision: number }
  | TrimLog
  | HttpRequested
  | HttpEnded
  | Answer
  /** Requests that an agent is suspended in all partitions, because it has crashed the server too often. */
  | { readonly kind: "escalate"; readonly agent: string; readonly reason: string }
  /** Reports how long each activation of an actor took. */
  | { readonly kind: "activated"; readonly tookMs: readonly number[] }
  /** Reports that an actor was upgraded. */
  | { readonly kind: "upgraded" }
  | { readonly kind: "logs"; readonly lines: readonly PostedLogLine[] }
  | ObservationStarted
  | { readonly kind: "slow"; readonly turns: readonly PostedSlowTurn[] }
  | { readonly kind: "refusals"; readonly refusals: readonly AgentRefusal[] }
  | { readonly kind: "spans"; readonly spans: readonly Span[] }
  | CommittedMessages
  | WorkerFailed;

/** The last values of a closing partition's counters, for the metrics. A closed partition answers no query, so the worker sends them before `closed`. */
export interface FinalCounts {
  readonly kind: "final-counts";
  readonly partition: number;
  readonly sinceOpened: NodeCounts;
  readonly agents: readonly Pick<AgentShareInfo, "name" | "turnMetrics">[];
}

/** Answer to `log-end`, sent when the partition's state is in memory. */
export interface PartitionRecovered extends LogEnd {
  readonly kind: "recovered";
  /** Number of messages that wait to be handled. */
  readonly pending: number;
  /** Number of the last frame in the partition's log. */
  readonly lastFrameNo: number;
  /** SHA-256 hashes of the blobs that the partition needs. */
  readonly blobs: readonly string[];
  /** The newest checkpoint. `logBytes` is the size of the frames after it. */
  readonly checkpoint?: DurableCheckpoint;
  readonly logBytes: number;
}

/** Answer to a checkpoint or frames that can't be applied. The partition must be closed and recovered again. */
export interface RecoveryFailed extends Failure {
  readonly kind: "recovery-failed";
  readonly partition: number;
}

export interface PostedFrame extends Omit<SealedFrame, "frame" | "results" | "requests"> {
  readonly frame: Uint8Array;
}

/** Frames to append together, after earlier frames of their partitions. The main thread answers with `committed`. */
export interface AppendGroup {
  readonly kind: "group";
  readonly group: number;
  readonly frames: readonly PostedFrame[];
  /** Answers that the main thread sends to clients when all frames of the group are durable. */
  readonly results: ClientResults | undefined;
  /** HTTP requests of actors. The main thread starts or ends them when all frames of the group are durable. */
  readonly requests: readonly (HttpRequested | HttpEnded)[];
  /** The messages that the frames have accepted. The main thread publishes them to subscribers when the group is durable. */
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
  /** Stream sequence numbers of the messages whose outcome is durable. */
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
  /** Length of `content`, needed because a view of 4 GiB or more arrives truncated. */
  readonly bytes: number;
}

/** Requests a part of a blob. The main thread answers with `fetched`. */
interface FetchBlob extends Packed {
  readonly kind: "fetch";
  readonly requestId: number;
  readonly partition: number;
  readonly sha256: string;
  readonly isRetry?: boolean | undefined;
}

/** Reports a durable checkpoint. The partition no longer needs `blobs`, nor the frames below the checkpoint's `floor`. */
interface TrimLog {
  readonly kind: "trim";
  readonly partition: number;
  readonly checkpoint: CheckpointReport;
  readonly blobs: readonly string[];
}

/**
 * Asks the main thread to make an actor's HTTP request, and to answer with `http-responded`. First sent with the frame that logs the
 * request. Until the worker sends `http-ended`, it sends this message again after each recovery, and each time the actor's agent changes.
 */
export interface HttpRequested {
  readonly kind: "http-request";
  readonly partition: number;
  /** Number of the actor's ask. */
  readonly ask: number;
  /** Id of the agent revision that the actor runs. */
  readonly revision: number;
  readonly isEphemeral: boolean;
  /** Whether the agent has feature flags. If so, the LLM tokens that the request uses are counted per flag variant. */
  readonly hasFlags: boolean;
  /** Whether the request must wait, because the agent is suspended or the actor is quarantined. */
  readonly isPaused: boolean;
  /** Whether the request is not safe to retry and may already have been sent before a crash. */
  readonly mayHaveLeft: boolean;
  /** See `HttpRequest`. */
  readonly turnNowMs: number | undefined;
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
  /** Set if the request has failed. */
  readonly failure?: Failure;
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

/** Answer to `observe`, with each partition's newest committed frame. Subscribers get the messages of all later frames. */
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

/**
 * The messages that a frame accepted, for subscribers. They are normally part of the frame's `AppendGroup`. If `observe` arrived after that
 * group was posted, they are sent separately when the frame commits.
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

interface Failure {
  readonly code: ErrorCode;
  readonly reason: string;
}

export function failureOf(thrown: unknown): Failure {
  const error = ensureError(thrown);
  const code = error instanceof CaxtonError ? error.code : "INTERNAL";
  return { code, reason: code === "INTERNAL" ? (error.stack ?? error.message) : error.message };
}
