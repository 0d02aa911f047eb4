/**
 * Time-travel debugging: rebuilds past states of actors from checkpoints and the log, for traces, expressions, shadow
 * replays and reverts. Its jobs run on the inspector's thread, and never change a running partition.
 *
 * May use compile, actors and storage.
 */
export { Inspector, type InspectorStart } from "./inspector/inspector.ts";
export { HISTORY_JOBS, type JobName, type Jobs } from "./inspector/jobs.ts";
export { remoteSource, type ServedSource } from "./inspector/remote-source.ts";
export { type CursorPorts, revisionsIn } from "./rebuild/partition-cursor.ts";
export { PastCode } from "./rebuild/past-code.ts";
export { Past } from "./rebuild/past.ts";
export type { HistoryBounds } from "./rebuild/seek.ts";
export type { HistoryStart, PastSource } from "./rebuild/source.ts";
export { storedSource } from "./rebuild/stored-source.ts";
export { Tally } from "./shadow-replay/tally.ts";
export type { ChangeOffset, StoredRange } from "./traces/log-jobs.ts";
