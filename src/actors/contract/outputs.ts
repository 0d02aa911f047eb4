/** Actor outputs that the API passes to browsers: parts of streamed responses, and WebSocket messages. */
import type { Message } from "../message/message.ts";

export interface Output {
  /** Shared by all readers of the actor on this node. */
  readonly message: Message;
  /** The position after this output. */
  readonly position: string;
}

export interface OutputReader {
  /**
   * Called once for each output when it is durable, in the actor's order. Must not throw. There is no backpressure for
   * outputs from the log, so a reader that can't keep up must call `leave`, and later `follow` from its position.
   */
  deliver(output: Output): void;
  /** Called when the reader has all outputs that this node knew of when `follow` was called, possibly synchronously. */
  caughtUp?(): void;
  /** The last call that a reader gets. The error is RESUME_TOKEN_EXPIRED if outputs are missing from the log, or NOT_READY if the node stops. */
  failed(error: Error): void;
}

export interface Following {
  /** The position up to which all outputs were delivered. It also advances while the actor has no outputs. */
  readonly position: string;
  /** Resolves when the reader has received all outputs that were durable when `sync` was called, or when the reader has left. */
  sync(): Promise<void>;
  leave(): void;
}

/**
 * Addresses are unescaped. A position is a short string of letters, digits, `-` and `_`. It is valid on every node, and
 * signed, so it can be given to clients. Requires the cluster feature `streams`. Ephemeral agents have no log, and
 * therefore no outputs.
 */
export interface OutputOperations {
  /** Returns a recent position, which precedes all outputs of messages that are sent after this call. Rejects while the partition has no owner. */
  position(actor: string): Promise<string>;
  /**
   * Delivers the actor's outputs after a position, without gaps, even while its partition moves or has no owner. Throws
   * INVALID_ARGUMENT if the position is not for this actor's partition. Must not be called from a reader.
   */
  follow(actor: string, after: string, reader: OutputReader): Following;
  /** Compares two positions of one actor, without checking their signatures. */
  precedes(position: string, other: string): boolean;
  /** Returns true if the handler of a stream's request is open and has not replied. */
  isStreaming(actor: string, stream: string): Promise<boolean>;
  /** Random name of this process, as `holders` reports it. */
  readonly holder: string;
  /**
   * Returns the processes that have followed the outputs of a partition of this node in the last `withinMs`. A process keeps following for
   * half a minute after its last reader has left. Undefined if the partition has been open on this node for less than `withinMs`.
   */
  holders(partition: number, withinMs: number): ReadonlySet<string> | undefined;
}
