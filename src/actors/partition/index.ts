/**
 * One partition as a synchronous state machine: mailboxes, turns, timers, dead letters, checkpoints and recovery. Does
 * no I/O and reads no clock of its own, so the simulation can run it.
 *
 * May use contract, agent and message.
 */
export { decodeActorImage, readHandlers, readState, writeState } from "./checkpoint/actor-image.ts";
export { ActorImages } from "./checkpoint/actor-images.ts";
export { logFloorOfCheckpoint, packsOfCheckpoint } from "./checkpoint/checkpoint-packs.ts";
export { CHECKPOINT_MAGIC, writeCheckpoint } from "./checkpoint/checkpoint-writer.ts";
export { type DurableCheckpoint, durableCheckpoint } from "./checkpoint/durable-checkpoint.ts";
export { type MessageReference, PartitionRecovery } from "./checkpoint/recovery.ts";
export type { Located } from "./checkpoint/skipped-retries.ts";
export { type Control, decodeControl, deletedBy, encodeControl } from "./control.ts";
export type { PartitionLogEnd } from "./frames/frame-pipeline.ts";
export { isStuckReceiver } from "./intake/stalls.ts";
export { OUTDATED_EXAMPLES_MAX } from "./queries.ts";
export type {
  AgentShareInfo,
  NextWork,
  PartitionActivity,
  PartitionCounts,
  RetriableLetter,
  ScheduleShare,
} from "./query-protocol.ts";
export type { Backlog, NamedGrant, ReportedUse, WorkerReport } from "./quota-reports.ts";
export {
  keysThatDiffer,
  type PackedMemory,
  packMemory,
  type Replacement,
  type ReplacementOrigin,
  ReplacementParts,
} from "./replacement/replacement.ts";
export type {
  ActorCopy,
  CopiedTimer,
  ReplacedActor,
  ReplaceRequest,
} from "./replacement/replacements.ts";
export { type RangeSource, readFrom, type BlobReading } from "./state/index/reading.ts";
export { listSleepers, type SleeperPage } from "./sleep/stored-sleeper.ts";
export { heirIndexOf, splitState } from "./split/split-state.ts";
export type { AgentShare } from "./state/agent-share.ts";
export {
  Actor,
  type ActorImage,
  dueMsOfCopy,
  Handler,
  hasPromises,
  newAsk,
} from "./state/actor.ts";
export { requestIdOf, WEBHOOK_CLIENT } from "./state/answered-webhooks.ts";
export type { ClientOutcome } from "./state/client-ids.ts";
export {
  clientKeyOf,
  type ClientMessage,
  clientMessageOf,
  UNKNOWN_DIGEST,
  UNSCOPED,
} from "./state/client-message.ts";
export { firedTimers } from "./state/fired-timers.ts";
export { ActorFlags, type Variant } from "./state/flags/actor-flags.ts";
export {
  type FlagCounts,
  FlagTest,
  MEASURES,
  NO_COHORT,
  type Sums,
} from "./state/flags/flag-test.ts";
export { dictionariesOf, type PackRange, readImage } from "./state/image-compression.ts";
export type { MailGrant } from "./state/mail-credits.ts";
export { SAVED_FUEL_SECONDS } from "./state/meter.ts";
export type { NamespacesControl } from "./state/namespace-rules.ts";
export { type LogEnd, sentOf } from "./state/outbox.ts";
export type { LoggedTime } from "./state/partition-clock.ts";
export {
  type Delivery,
  type PartitionIdentity,
  PartitionState,
  type Undeliverable,
} from "./state/partition-state.ts";
export { PendingMessage } from "./state/pending-message.ts";
export { isMailboxCode } from "./state/quota-use.ts";
export { UNRESTORED_NAMES_MAX } from "./state/restore-outcome.ts";
export { FIRST_NUMBERS, NUMBERS_PER_ROUTER, type SendTicket } from "./state/routed-sends.ts";
export { socketIn, type StoredSocket } from "./state/socket-keys.ts";
export {
  logPosition,
  NO_TURN,
  offsetOf,
  rangeAt,
  sequenceOf,
  TurnIndex,
} from "./state/turn-index.ts";
export { TURN_METRICS_LENGTH, turnCounts } from "./state/turn-metrics.ts";
export {
  CLAIM_TASKS_MAX,
  type ClaimAnswer,
  type ClaimedTask,
  type LeaseReport,
  type ProgramStatus,
  type TaskFacts,
  type TaskPoll,
} from "./tasks/task-protocol.ts";
export { HostFailure } from "./turns/host-failures.ts";
export { codeAfterCancellation, replayedHandler, replayHandlers } from "./turns/open-handlers.ts";
export type { RehearsedActor } from "./turns/rehearsals.ts";
export {
  type LogLine,
  type ReplayBase,
  TURN_LEFT_OPEN,
  TurnBatch,
  type TurnFailure,
} from "./turns/turn-batch.ts";
export { dropSleepers, releaseActor } from "./state/sleepers.ts";
export { PACK_MAGIC } from "./state/image-packs.ts";
export { PART_MAGIC } from "./state/index/index-part.ts";
