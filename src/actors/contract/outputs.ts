/** The outputs of actors, as the API passes them to browsers: parts of streamed responses, and messages to WebSockets. */
import type { Message } from "../message/message.ts";

export interface Output {
  /** Shared by all readers of the actor on this node. */
  readonly message: Message;
  /** The position after this output. */
  readonly position: string;
}

export interface OutputReader {
  /**
   * Called with each output when it is durable, once and in the actor's order. Must not throw. Outputs from the log come as fast as
   * they are read, so a reader that can't keep up leaves, and follows again later from its position.
   */
  deliver(output: Output): void;
  /** Called when the reader has got all outputs that this node knew at the call of `follow`. May be called during that call. */
  caughtUp?(): void;
  /** Called with RESUME_TOKEN_EXPIRED if the log lacks outputs, and with NOT_READY if the node stops. Nothing is delivered afterwards. */
  failed(error: Error): void;
}

export interface Following {
  /** The position up to which the reader has got everything. It also advances while the actor has no outputs. */
  readonly position: string;
  /** Resolves when the reader has got all outputs that were durable at the call, or has left. */
  sync(): Promise<void>;
  leave(): void;
}

/**
 * Actors are named as clients write them. A position is a short text of letters, digits, `-` and `_`. It is valid on every node, and
 * clients may hold it, because it is signed. Needs the cluster feature `streams`. Ephemeral agents have no log, and so no outputs.
 */
export interface OutputOperations {
  /** Returns a recent position. All outputs that a later message causes come after it. Rejects while the partition has no owner. */
  position(actor: string): Promise<string>;
  /**
   * Delivers the actor's outputs after a position, without gaps, also while its partition moves or has no owner. Throws INVALID_ARGUMENT if the
   * position was not issued for this actor's partition. Must not be called from a method of a reader.
   */
  follow(actor: string, after: string, reader: OutputReader): Following;
  /** Returns true if the handler of a stream's request is open and has not replied. */
  isStreaming(actor: string, stream: string): Promise<boolean>;
  /** Random name of this process. */
  readonly holder: string;
  /**
   * Returns the processes that have followed a partition of this node within the time. A process shows this every few seconds, until
   * half a minute after its last reader has left. Undefined unless the partition has been open here for that long.
   */
  holders(partition: number, withinMs: number): ReadonlySet<string> | undefined;
}
