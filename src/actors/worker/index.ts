/**
 * The worker thread, which runs its partitions in a loop and replays their actors.
 *
 * - shard: the loop of one worker, with its partitions. Each round runs one batch of turns and sends the new frames.
 * - group: frames that the main thread appends to the log together.
 * - relay: a message from one partition to another. The sender's outbox numbers it; the receiver's cursor is the last accepted number.
 * - observation: a period in which the worker sends committed messages to the main thread, for subscribers. Each period has a new number.
 * - image: a snapshot of an actor's memory. A window is the range of a partition's frames that is cached in memory to replay actors.
 * - meter: the usage of one agent or namespace on this worker. Its grant is the part of the quota that this worker may use.
 *
 * May use wasm and the folders below it.
 */
export { EntryReplay, nextChunk, revisionOfEntry } from "./entry-replay.ts";
export type {
  CommittedMessages,
  FinalCounts,
  FromWorker,
  PostedFrame,
  PostedLogLine,
  PostedSlowTurn,
} from "./from-worker.ts";
export { Packer } from "./packed-bytes.ts";
export type { ModuleMessage } from "./worker-modules.ts";
export type { RelayMessages } from "./worker-protocol.ts";
