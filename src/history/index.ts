/**
 * Time-travel debugging: rebuilds past states of actors from checkpoints and the log, for traces, expressions, shadow replays and reverts.
 * Its jobs run on a separate thread, the **inspector**, and never change a running partition.
 *
 * - **start**: a state from which the log can be applied: a retained checkpoint, an excerpt, or the empty state.
 * - **excerpt**: one namespace's state and log entries, copied out before the shared log is trimmed. It grows in **parts**.
 * - **cursor**: a private copy of a partition's state that moves forward through the log. A **position** is a frame and an offset in it.
 * - **step**: a log entry that concerns one actor, such as a turn, a failure or an upgrade.
 * - **log floor**: the oldest frame that a checkpoint needs. **pack**: a blob with the snapshots of several actors.
 * - **heir**: one of the partitions among which a partition is divided when their number is raised.
 * - **script**: an operator's expression, or the listing of variables, run in a throwaway copy of an actor's memory.
 * - **session** (a **scene** in files): a shadow replay of consecutive turns from one starting state. A **wait** is an open ask or timer.
 *
 * May use compile, actors and storage.
 */
export { EXCERPT_MAGIC } from "./excerpts/excerpt-format.ts";
export { Inspector, type InspectorStart } from "./inspector/inspector.ts";
export { HISTORY_JOBS, type JobName, type Jobs } from "./inspector/jobs.ts";
export { remoteSource, type ServedSource } from "./inspector/remote-source.ts";
export { type CursorPorts, revisionsIn } from "./rebuild/partition-cursor.ts";
export { PastCode } from "./rebuild/past-code.ts";
export { readWakes, sleepersOf } from "./rebuild/past-sleepers.ts";
export { Past } from "./rebuild/past.ts";
export type { HistoryBounds } from "./rebuild/seek.ts";
export type { HistoryStart, PastSource } from "./rebuild/source.ts";
export { storedSource } from "./rebuild/stored-source.ts";
export { Tally } from "./shadow-replay/tally.ts";
export type { ChangeOffset, StoredRange } from "./traces/log-jobs.ts";
export type { Survey, SurveyRequest } from "./split/split-job.ts";
