/**
 * The operations that a node offers to src/api, as types.
 *
 * - plain and escaped address: `namespace/agent/key` with the key as a client writes it, and with the key escaped as the log stores it.
 * - stable and canary version: the version that most actors run, and the one that a rollout gives to a share of the keys.
 * - pinned actor: an actor that stays on one version, whatever is deployed.
 * - tombstone: the record of a deletion. It hides the deleted history until an erasure round has removed the bytes.
 * - settled message: a message of a NATS stream whose outcome is durable, so that the stream may delete it.
 * - in doubt: work in a restored backup that the original server may already have done.
 *
 * May use agent, egress and message.
 */
export type { Activity, ActorWait, AgentActivity, KeptCounts } from "./activity.ts";
export {
  activityKeyOf,
  type ActivityOrder,
  type ActorFilter,
  type ActorInfo,
  type ActorOperations,
  type ActorStatus,
  type DeadLetter,
  type DeadLetterOperations,
  deadLetterSeqOf,
  type ListedSocket,
  type StateEntry,
} from "./actors.ts";
export type {
  AgentFilter,
  AgentInfo,
  AgentOperations,
  OutdatedActors,
  OutdatedReason,
  ScheduleInfo,
  ScheduleName,
  ScheduleOperations,
} from "./agents.ts";
export type { ArchiveOperations, ArchiveProgress, BackupOperations } from "./archive.ts";
export type { AgentCounts, Distribution, NodeCounts } from "./counts.ts";
export {
  type DeployImpact,
  type DeployRequest,
  type DeployResult,
  type DeploySource,
  type DeployStage,
  type DeployStageName,
  type Difference,
  SOURCE_LANGUAGES,
  type SourceLanguage,
} from "./deployments.ts";
export type {
  DeletedActor,
  DeletedActors,
  ErasureOperations,
  ErasureTimes,
  IsDeleted,
  PastDeletions,
  PrefixDeletion,
} from "./erasure.ts";
export type { Cursors, EmittedEvent, EventConsumer } from "./events.ts";
export type { FlagChange, FlagName, FlagOperations, FlagReport } from "./flags.ts";
export type {
  AddressScope,
  HistoryOperations,
  HttpView,
  LogReach,
  StateChange,
  Trace,
  TracedEffect,
  TracedEffectKind,
  TraceEvent,
  TraceFailure,
  TraceRoot,
  TraceSearch,
} from "./history.ts";
export type {
  DeliveredTimes,
  Ingress,
  IngressListener,
  Stall,
  StallLimits,
  StreamOffset,
  StreamPosition,
} from "./ingress.ts";
export { NOTHING_DELIVERED } from "./ingress.ts";
export { type KernelWatcher, NO_WATCHER } from "./kernel-watcher.ts";
export type { NodeKernel } from "./kernel.ts";
export {
  ASK_TIMEOUT_DEFAULT_MS,
  type AskInput,
  type AskResult,
  type CancelInput,
  type CancelOutcome,
  type RunListener,
  type RunSend,
  type SendInput,
  type SendResult,
  type SendRun,
  UNNAMED_CLIENT,
} from "./messages.ts";
export type {
  NamespaceChange,
  NamespaceInfo,
  NamespaceOperations,
  NamespaceRequest,
} from "./namespaces.ts";
export {
  NODE_COMPONENTS,
  type NodeOperations,
  type NodeStatus,
  type NotReadyReason,
  type PartitionStatus,
  type ProcessStatus,
  type SupervisorNode,
} from "./node.ts";
export type { ObservedAgent, Peaks, ProcessPeaks } from "./observations.ts";
export type { Following, Output, OutputOperations, OutputReader } from "./outputs.ts";
export type { FilteredPageRequest, Page, PageRequest } from "./pages.ts";
export type {
  ContentsRequest,
  EffectView,
  HistoryReach,
  MomentContents,
  MomentValue,
  PastMoment,
  PastOperations,
  SearchEnd,
  SearchHit,
  SearchItem,
  SearchRequest,
  ShownMoment,
  StepNotice,
  StepRange,
  StepsItem,
  StepsRequest,
  StepView,
  ValueRequest,
  WatchEnd,
  WatchItem,
  WatchRequest,
  WorkProgress,
} from "./past.ts";
export {
  CALLS_LISTED_MAX,
  type LaterErasures,
  type Pause,
  type PauseOperations,
  type ResumeRequest,
  type WaitingAgent,
  type WaitingWork,
} from "./pause.ts";
export type { QuotaOperations, QuotaUse } from "./quotas.ts";
export {
  type EffectText,
  RECORDING_BYTES_MAX,
  type RecordingResult,
  type RehearsalOperations,
  type RehearsalRequest,
  type RehearsalSample,
  type TurnRange,
} from "./rehearsal.ts";
export type {
  AgentName,
  PinResult,
  ReleaseOperations,
  RestoredActors,
  RollbackRequest,
  RollbackResult,
  RolloutCommand,
  RolloutEvent,
  RolloutInfo,
  StayingActors,
  VersionInfo,
  VersionRole,
} from "./releases.ts";
export type {
  CopiedState,
  ForkInput,
  LastingEffect,
  ReplacementOperations,
  ReplacementResult,
  RevertInput,
  RevertResult,
  TakenBack,
} from "./replacements.ts";
export type {
  AttemptEnd,
  OfferedTask,
  OpenTask,
  ProgramEvents,
  ProgramOffer,
  ProgramSession,
  QueueInfo,
  QueueOperations,
  TaskContent,
} from "./queues.ts";
export type { ScriptResult, ShownValue, Variable } from "./scripts.ts";
export type { LostData, UpgradePreview, VariablesReport } from "./upgrades.ts";
export type {
  CopiedMessage,
  EarlierStream,
  StreamsCopy,
  StreamsEnd,
  WaitingChunk,
  WaitingMessages,
  WaitingRange,
  WaitingStream,
} from "./waiting-messages.ts";
export {
  type AgentLogFilter,
  type AgentLogLine,
  type AgentLogOperations,
  type AgentLogPart,
  type AgentLogRequest,
  type AgentLogSubscriber,
  lineBytes,
  LOG_LEVELS,
  type LogLevel,
  logPositionAt,
  type MessageEvent,
  type MessageFilter,
  type Subscriber,
} from "./watch.ts";
