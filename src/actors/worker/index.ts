/**
 * The worker thread, which runs its partitions in a loop and replays their actors.
 *
 * May use wasm and the folders below it.
 */
export { EntryReplay, nextChunk, revisionOfEntry } from "./entry-replay.ts";
export type {
  CommittedMessages,
  FromWorker,
  PostedFrame,
  PostedLogLine,
  PostedSlowTurn,
} from "./from-worker.ts";
export { Packer } from "./packed-bytes.ts";
export type { RelayMessages } from "./worker-protocol.ts";
