/**
 * The protocol between the main thread and a worker thread: the start of a worker, and the relayed messages, which pass
 * in both directions. to-worker.ts and from-worker.ts have all other messages.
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
import type { Packed } from "./packed-bytes.ts";
import type { NodeLimits, SnapshotConfig } from "../../base/config/config-schema.ts";
import type { TemplateSharing } from "../wasm/sharing/shared-templates.ts";
import type { LiveInstanceBounds } from "../wasm/live-instances.ts";

export interface WorkerStart {
  readonly worker: number;
  readonly partitions: number;
  readonly incarnation: number;
  /** Secret key for the tokens that identify the events that actors wait for (see ../message/event-token.ts). */
  readonly eventKey: string;
  /** Lowest sequence number for the ids of the messages that actors send. */
  readonly sendNoMin: number;
  readonly limits: NodeLimits;
  /** This worker's share of limits.liveActorsMax and limits.liveActorBytesMax. */
  readonly liveInstances: LiveInstanceBounds;
  /** Undefined if actors get a copy of their agent's initial memory, instead of sharing its pages. */
  readonly sharing?: TemplateSharing | undefined;
  /** Bytes of log frames that may stay in memory for the replay of actors. */
  readonly replayBytesMax: number;
  /** Bytes that may cache the index of sleeping actors. */
  readonly indexCacheBytesMax: number;
  readonly snapshots: SnapshotConfig;
  /** Turns that take longer are reported as slow. 0 turns the reports off. */
  readonly slowTurnMs: number;
  readonly tracing: boolean;
  /** See `skipping` in src/base/clock.ts. */
  readonly skippedMs?: Float64Array | undefined;
  /** Memory that the worker shares with its watchdog (see step-report.ts). */
  readonly shared: SharedArrayBuffer;
  /** Lock that makes retries of suspected poison messages run one at a time. All workers of the node share it (see ../partition/crash-suspects.ts). */
  readonly suspects: SharedArrayBuffer;
  /** Fill levels of overfull mailboxes. All workers share them (see ../partition/state/mailbox-levels.ts). */
  readonly mailboxLevels: SharedArrayBuffer;
  /** Actor counts for quotas. All workers share them (see quotas/actor-counts.ts). */
  readonly actorCounts: SharedArrayBuffer;
}

/** A message from one partition to another. `n` is its number in the outbox, or 0 if it is not logged. */
export interface PackedRelay extends Packed {
  readonly destination: number;
  readonly n: number;
}

/** Messages to partitions of another worker. The main thread forwards them. */
export interface RelayMessages {
  readonly kind: "relay";
  readonly source: number;
  readonly relays: readonly PackedRelay[];
  readonly bytes: Uint8Array;
}

/** Tells the partition `source` that `destination` has committed its messages up to number `n`. */
export interface RelayAcknowledged {
  readonly kind: "acknowledged";
  readonly source: number;
  readonly destination: number;
  readonly n: number;
}

/** Asks the partition `source` to resend all its messages to `destination`, beginning with number `n`. */
export interface RefetchRelays {
  readonly kind: "refetch";
  readonly source: number;
  readonly destination: number;
  readonly n: number;
}
