/**
 * A frame that takes new entries, with the actions that follow when the frame is durable. A partition has several such
 * objects and reuses their buffers: one frame is open while others are in flight.
 */
import type { PendingAsk } from "../state/actor.ts";
import type { ClientResult } from "../state/client-result.ts";
import { FrameWriter } from "../../../storage/frame-codec.ts";
import type { PendingMessage } from "../state/pending-message.ts";

/**
 * A message that is sent to another partition or to an ephemeral actor when its frame is durable. `n` is the message's
 * number in the outbox, or 0 if the receiver is ephemeral.
 */
export interface Outbound {
  readonly destination: number;
  readonly n: number;
  readonly offset: number;
  readonly length: number;
  /** Sent in place of the stub at `offset`, to an ephemeral actor. */
  readonly whole?: Buffer;
}

/** Bytes that the turns of one agent have written to a frame. */
export interface Written {
  readonly account: { unsavedBytes: number; readonly namespace: { unsavedBytes: number } };
  bytes: number;
}

export class OpenFrame {
  writer: FrameWriter;
  /** Messages whose bytes are in this frame's buffer. */
  readonly messages: PendingMessage[] = [];
  readonly outbound: Outbound[] = [];
  /** Functions that are called in this order when the frame is durable. */
  readonly afterCommit: (() => void)[] = [];
  /** Answers for clients. They are passed to the main thread with the frame, and sent when the frame is durable. */
  results: ClientResult[] = [];
  /** Requests to HTTP servers that begin or end with this frame. They are also passed to the main thread with the frame. */
  requests: PendingAsk[] = [];
  /** Number of the newest message that this frame accepts from each source partition. */
  accepted = new Map<number, number>();
  /** Total size of the messages from other partitions in this frame. */
  relayedBytes = 0;
  /** Size of the parts of large contents that this partition has written. */
  partBytes = 0;
  /** Size of the entries that change no state. */
  neutralBytes = 0;
  hasEvents = false;
  /** Bytes that the agents' turns have written to this frame. */
  written: Written[] = [];
  readonly #bytesMax: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.writer = new FrameWriter(bytesMax);
  }

  get hasChanges(): boolean {
    const { entriesBytesMax, freeBytes } = this.writer;
    return entriesBytesMax - freeBytes > this.neutralBytes;
  }

  /**
   * Whether the frame has space for entries of this size. An empty frame grows if it is too small, because the message may have been accepted,
   * or the agent deployed, when limits.frameBytesMax was higher.
   */
  reserve(bytes: number): boolean {
    if (this.writer.freeBytes >= bytes) return true;
    if (!this.writer.isEmpty) return false;
    this.writer = new FrameWriter(this.writer.capacity - this.writer.freeBytes + bytes);
    return true;
  }

  /** Empties the frame, after copying the messages that are still pending out of its buffer. */
  reuse(): void {
    for (const message of this.messages) if (!message.consumed) message.evacuate();
    if (this.writer.capacity > this.#bytesMax) this.writer = new FrameWriter(this.#bytesMax);
    this.writer.start();
    this.messages.length = 0;
    this.outbound.length = 0;
    this.afterCommit.length = 0;
    this.results = [];
    this.requests = [];
    // Allocates a new map instead of calling `clear()`: V8 puts a cleared map's new table into the old generation, where only a full GC frees it.
    this.accepted = new Map();
    this.relayedBytes = 0;
    this.partBytes = 0;
    this.neutralBytes = 0;
    this.hasEvents = false;
    this.written = [];
  }
}

/** Maximum size of a log entry that contains no message. Such entries record failures, dead letters and crash markers. */
export const SMALL_ENTRY_BYTES = 2048;
