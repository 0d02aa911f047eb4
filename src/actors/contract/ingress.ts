import type { CaxtonError } from "../../base/errors.ts";
import type { SendInput } from "./messages.ts";

/** Callbacks from the kernel about the messages that it received through an `Ingress`. */
export interface IngressListener {
  /**
   * Called when the outcome of the messages with these sequence numbers is durable, so that they can be deleted from the stream. `accepted`
   * counts those that were accepted as new.
   */
  settled(partition: number, settled: readonly number[], accepted: number): void;
  /** Called when a message will never be accepted. The listener stores a dead letter and then calls `deadLettered`. */
  refused(partition: number, n: number, error: CaxtonError): void;
  /**
   * Called when partitions have lost their messages in flight. The listener must read these messages from the stream
   * again, starting at the position that `Ingress.position` returns.
   */
  lost(partitions: readonly number[]): void;
}

/** A partition's position in the NATS stream that clients publish to. */
export interface StreamPosition {
  /** Identifies the stream. 0 if the partition has not received a message from any stream yet. */
  readonly incarnation: number;
  /** Number of the newest message that the partition has seen. */
  readonly upTo: number;
  /** Latest stream timestamp among the messages that the partition has seen, in Unix seconds. 0 if unknown. */
  readonly upToS: number;
  /** All messages up to this number have a durable outcome, and need not be delivered again. */
  readonly floor: number;
}

/** Identifies a message in the NATS stream that clients publish to. */
export interface StreamOffset {
  /** Sequence number of the message in the stream. */
  readonly n: number;
  /** Time at which the stream stored the message, in seconds since 1970. */
  readonly storedS: number;
}

/**
 * Times before which every message that NATS has stored was delivered, in milliseconds since 1970. Later messages may be held up.
 * An outdated time is safe, because it is an earlier one.
 */
export interface DeliveredTimes {
  /** For the sends to each partition. Lacks the partitions whose time is unknown. */
  readonly sendsMs: ReadonlyMap<number, number>;
  /** For the messages of all topics. */
  readonly topicsMs: number;
}

export const NOTHING_DELIVERED: DeliveredTimes = { sendsMs: new Map(), topicsMs: -Infinity };

/** "stopped": suspended or quarantined for `stoppedMs`. Any other receiver is "busy" after `stoppedMs` without progress, and "hung" after `hungMs`. */
export type Stall = "stopped" | "busy" | "hung";

export interface StallLimits {
  /** Time after which a suspended or quarantined receiver counts as stuck. */
  readonly stoppedMs: number;
  /** Time without progress after which any other receiver counts as stuck. */
  readonly hungMs: number;
}

/**
 * Receives the messages of the NATS stream that clients publish to. The gateway that reads the stream calls these
 * methods. A partition ignores messages that it has already seen, so the gateway may deliver a message more than once.
 */
export interface Ingress {
  /**
   * Returns the position from which the gateway must read for a partition of this node. Rejects during the partition's recovery, because
   * the partition would drop the messages that the gateway then delivers.
   */
  position(partition: number): Promise<StreamPosition>;
  /** Like `position`, but the partition may be on another node, and the result may lag behind the real position. */
  knownPosition(partition: number): Promise<StreamPosition>;
  /**
   * Called when the stream was replaced (and has another `incarnation`) or lost its newest messages. The partition then
   * treats all messages numbered above `last` as new, and drops the messages in flight. Resolves when this change is
   * durable. `isRestored` says that the new stream has the messages of the old one up to `last`.
   */
  rewind(
    partition: number,
    incarnation: number,
    last: number,
    isRestored?: boolean,
  ): Promise<StreamPosition>;
  /**
   * Delivers a message to a partition. Called in the order of the stream. `chosenId` says that the client chose the
   * message's id, so that another message with the same id is a duplicate. Throws if the message is invalid. The caller
   * must then call `refuse`.
   */
  ingest(partition: number, offset: StreamOffset, input: SendInput, chosenId: boolean): void;
  /**
   * Reports an invalid message, so that the partition does not hold back later ones for it. The listener's `refused` is then called, or its
   * `settled` if the partition has accepted the message earlier.
   */
  refuse(partition: number, offset: StreamOffset): void;
  /** Called when the dead letter of a refused message is durable. The message can then be deleted from the stream. */
  deadLettered(partition: number, n: number): void;
  /**
   * Checks all receivers that have waiting messages, and refuses the messages of stuck receivers up to number `upTo`.
   * Called every second for the partition of each consumer's oldest message.
   */
  abandon(partition: number, upTo: number, limits: StallLimits): void;
  /** Called every few seconds while an agent has expiry. Its actors count as idle only up to these times. */
  delivered(times: DeliveredTimes): void;
}
