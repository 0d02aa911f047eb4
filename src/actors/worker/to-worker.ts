/** The messages from the main thread to a worker. worker-protocol.ts has the rules. */
import type { DeliveredTimes, StallLimits } from "../contract/ingress.ts";
import type { Packed } from "./packed-bytes.ts";
import type { Control, SkipLost } from "../partition/control.ts";
import type { StreamedMessage } from "../partition/intake/stream-intake.ts";
import type { HttpResult } from "../partition/mail/http-mail.ts";
import type { Query } from "../partition/query-protocol.ts";
import type { GrowthRefusals } from "../partition/state/growth-refusals.ts";
import type { Announcement } from "./announced-agents.ts";
import type { PartHead } from "../message/content-parts.ts";
import type { AfterRestore } from "../message/old-work.ts";
import type { ModuleMessage } from "./worker-modules.ts";
import type { RefetchRelays, RelayAcknowledged, RelayMessages } from "./worker-protocol.ts";

/** A message from the NATS stream that clients publish to. The length is 0 if the main thread refused it. */
export interface PackedStreamed extends Packed, Omit<StreamedMessage, "envelope"> {
  readonly partition: number;
}

export type ToWorker =
  | Announcement
  | ModuleMessage
  /** Lets partitions write the data formats of this cluster version. Each partition logs the version before it first writes such a format. */
  | { readonly kind: "cluster-version"; readonly version: number }
  | { readonly kind: "after-restore"; readonly restore: AfterRestore }
  /** Asks the worker to unload idle actors, because the process is short of memory. */
  | { readonly kind: "relieve" }
  /** Replaces the refusals that all partitions apply because the node is short of storage or memory. */
  | { readonly kind: "growth-refusals"; readonly refusals: GrowthRefusals }
  | { readonly kind: "delivered"; readonly times: DeliveredTimes }
  | RecoveryStep
  | OpenPartition
  /** Pauses a partition because the log is full. It writes the results of work in flight, but starts no new work. */
  | { readonly kind: "pause"; readonly partition: number }
  | { readonly kind: "resume"; readonly partition: number }
  /** Discards a partition. Senders must retry changes that were not durable. The worker answers with `closed`. */
  | { readonly kind: "close"; readonly partition: number }
  | SubmitMessages
  | StreamMessages
  /** Tells the worker that a client no longer waits for an answer. */
  | { readonly kind: "forget"; readonly partition: number; readonly requestId: number }
  /** Tells the worker that all frames of a group are durable. */
  | { readonly kind: "committed"; readonly group: number }
  | RelayMessages
  | RelayAcknowledged
  | RefetchRelays
  /** Makes each partition resend its newest message to any partition that has stopped acknowledging. The receiver then notices if messages were lost. */
  | { readonly kind: "probe-outboxes" }
  /** Requests a checkpoint of a partition, because the partition's oldest frame keeps a shared log from being trimmed. */
  | { readonly kind: "request-checkpoint"; readonly partition: number }
  | LogRanges
  /** Answer to `store`, sent when the blob is durable. */
  | { readonly kind: "stored"; readonly requestId: number; readonly sha256: string }
  | BlobFetched
  | HttpResponded
  | HttpPiped
  | ControlPartition
  /** Queries a partition's state. The worker sends `answer` when the state in the answer is durable. */
  | { readonly kind: "query"; readonly requestId: number; readonly query: Query }
  /** Makes the worker send the messages of committed frames to the main thread for subscribers, tagged with `observation`. The value 0 stops sending. */
  | { readonly kind: "observe"; readonly observation: number };

/** Data from which a worker recovers a partition. If it is unusable, the worker answers with `recovery-failed`. */
export type RecoveryStep = LoadCheckpoint | LoadFrames | LogEndReached;

/** The checkpoint that a partition's recovery starts from. */
interface LoadCheckpoint {
  readonly kind: "checkpoint";
  readonly partition: number;
  readonly sha256: string;
  readonly content: Uint8Array;
  /** Length of `content`, needed because a view of 4 GiB or more arrives truncated, although its buffer is whole. */
  readonly bytes?: number;
}

/** Frames of the log after the checkpoint, in order. */
export interface LoadFrames {
  readonly kind: "frames";
  readonly partition: number;
  readonly frames: readonly { readonly sequence: number; readonly frame: Uint8Array }[];
  /** Whether this node is a standby. A standby caches no frames for actor replays, because it may be a long time until it becomes the owner. */
  readonly isStandby: boolean;
  /** Whether the standby has read past a newer checkpoint than its own. The worker may then answer with `outgrown`. */
  readonly hasSkippedCheckpoint?: boolean;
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
  /** Set if the operator has accepted the loss of the log's end. This entry skips the lost messages' numbers, and goes in the new epoch's first frame. */
  readonly skip?: SkipLost | undefined;
  /** Set with `skip`. The unfinished large contents of all partitions, some of which the lost frames may have begun. */
  readonly unfinished?: readonly PartHead[] | undefined;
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
  /** Refused messages whose dead letters are now durable, so that they can be deleted from the NATS stream. */
  readonly disposed: readonly { readonly partition: number; readonly n: number }[];
  readonly abandoned: readonly Abandonment[];
}

/** Makes a partition refuse each waiting NATS message whose receiver is stuck, up to the sequence number `upTo` (see `Ingress.abandon`). */
export interface Abandonment {
  readonly partition: number;
  readonly upTo: number;
  readonly limits: StallLimits;
}

/** Answer to `read`, with the bytes of the requested log ranges. */
export interface LogRanges {
  readonly kind: "ranges";
  readonly requestId: number;
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly lengths: readonly number[];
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
 * A chunk of an HTTP response, streamed on to the client that waits for the handler's reply. The actor gets the
 * complete response with `http-responded`.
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
