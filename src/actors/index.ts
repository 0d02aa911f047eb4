export {
  agentOf,
  escapeAddress,
  escapeKey,
  escapePrefix,
  namespaceOf,
  partitionOfReceiver,
  plainAddress,
  unescapeAddress,
} from "./message/address.ts";
export { describeArchive } from "./archive/describe-archive.ts";
export type { ArchiveOperations, ArchiveProgress } from "./contract/archive.ts";
export { type AgentManifest, compileManifest } from "./agent/manifest.ts";
export {
  type HttpRoute,
  issuersOf,
  keyOf,
  matchRoute,
  type RequestSignature,
  USER,
  streamMsOf,
} from "./agent/http-routes.ts";
export {
  BODY_AT_HEADER,
  BODY_BYTES_HEADER,
  BODY_ID_HEADER,
  BODY_PART,
  LARGE_BODIES_FEATURE,
  NO_BODY,
  PART_BYTES_DEFAULT,
  PART_BYTES_HEADER,
} from "./message/large-bodies.ts";
export { PAGE_BYTES } from "./wasm/instance.ts";
export { compileNamespace, namespaceText } from "./agent/namespace.ts";
export type { AgentRefusal } from "./message/agent-refusal.ts";
export type { NamespaceInfo } from "./contract/namespaces.ts";
export { rolloutWarnings } from "./agent/rollout-findings.ts";
export { GATEWAY_HEADERS, HEADER_NAME, HEADER_VALUE, SECRET_NAME } from "./egress/egress-rules.ts";
export { requestIdOf, WEBHOOK_CLIENT } from "./partition/state/answered-webhooks.ts";
export type { RunningKernel } from "./node-kernel.ts";
export { isStuckReceiver } from "./partition/intake/stalls.ts";
export { isMailboxCode } from "./partition/state/quota-use.ts";
export { startKernel } from "./start-kernel.ts";
export { type Tool, toolMessage } from "./agent/tools.ts";
export type {
  ActorInfo,
  ActorStatus,
  AgentFilter,
  AgentInfo,
  DeadLetter,
  DeployRequest,
  DeploySource,
  DeployStage,
  DeployStageName,
  ListedSocket,
  NodeKernel,
  NodeStatus,
  OutdatedReason,
  PartitionStatus,
  ScheduleInfo,
  SendInput,
  Ingress,
  StreamOffset,
  IngressListener,
  SourceLanguage,
  Stall,
  StallLimits,
  SupervisorNode,
} from "./contract/kernel.ts";
export type { ActorWait } from "./contract/activity.ts";
export type { Quota } from "./agent/quota.ts";
export type { QuotaUse } from "./contract/quotas.ts";
export type { AgentName, RolloutCommand, StayingActors } from "./contract/releases.ts";
export { TEXT_FIELDS } from "./message/envelope-codes.ts";
export type { Message } from "./message/message.ts";
export type { AgentCounts, Distribution } from "./contract/counts.ts";
export type { FlagName, FlagReport } from "./contract/flags.ts";
export type { Following, Output, OutputOperations, OutputReader } from "./contract/outputs.ts";
export {
  LENGTH_HEADER,
  HTTP_STATUS,
  INTERRUPTED_HEADER,
  RESUME_HEADER,
  SOCKET_PREFIX,
  STATUS_HEADER,
  STOP_HEADER,
  STREAM_MS_HEADER,
  STREAM_PREFIX,
} from "./message/web-headers.ts";
export {
  CLOSE_REASON_BYTES_MAX,
  SOCKET_CODE_HEADER,
  SOCKET_EVENT_HEADER,
  SOCKET_EXCEPT_HEADER,
  SOCKET_HEADER,
  SOCKET_HOLDER_HEADER,
  SOCKET_KEY_PREFIX,
  SOCKET_NUMBER_HEADER,
  SOCKET_OPENED,
  SOCKET_REASON_HEADER,
  SOCKET_UNKNOWN,
  SOCKET_UNLISTED_HEADER,
  CLOSE_UNKNOWN,
  isAgentCloseCode,
  type SocketEvent,
} from "./message/socket-headers.ts";
export { SOCKET_LIMITS } from "./agent/socket-routes.ts";
export { socketIn, type StoredSocket } from "./partition/state/socket-keys.ts";
export type { PartitionQuery } from "./pool/cluster-port.ts";
export type { IsDeleted } from "./contract/erasure.ts";
export type { LastingEffect, ReplacementResult } from "./contract/replacements.ts";
export type { EmittedEvent, EventConsumer } from "./contract/events.ts";
export type {
  CopiedMessage,
  EarlierStream,
  StreamsEnd,
  WaitingChunk,
  WaitingMessages,
  WaitingRange,
  WaitingStream,
} from "./contract/waiting-messages.ts";
export { keyOfEvent, shortHash, topicMessageIdOf } from "./history/event-ids.ts";
export { chunkIn, copyIn } from "./history/streams-copy.ts";
export { UnpublishedTopics } from "./restore/unpublished-topics.ts";
export type { AddressScope, StateChange, TraceEvent, TracedEffect } from "./contract/history.ts";
export type {
  EffectView,
  PastMoment,
  SearchHit,
  SearchItem,
  ShownMoment,
  StepsItem,
  StepView,
  MomentContents,
  WatchEnd,
  WatchItem,
} from "./contract/past.ts";
export type { ScriptResult, ShownValue } from "./contract/scripts.ts";
export { mayUseTopic, topicOwnerOf, type TopicUse } from "./agent/topic-access.ts";
export { isTopic, matchesTopic } from "./agent/topics.ts";
export { NODE_COMPONENTS, SOURCE_LANGUAGES } from "./contract/kernel.ts";
export {
  type AgentLogFilter,
  type AgentLogLine,
  type AgentLogPart,
  type AgentLogRequest,
  type LogLevel,
  type MessageEvent,
  type MessageFilter,
  type Subscriber,
  lineBytes,
  logPositionAt,
} from "./contract/watch.ts";
export type { KernelWatcher } from "./contract/kernel-watcher.ts";
export type { EndedHttpCall } from "./egress/http-gateway.ts";
export type {
  BetweenPartitions,
  Cluster,
  HostedPartitions,
  PartitionCalls,
  PartitionHost,
  Role,
} from "./pool/cluster-port.ts";
export type { LogEnd, LogEndEvidence } from "./log/lost-log-ends.ts";
export {
  type AskInput,
  type AskResult,
  ASK_TIMEOUT_DEFAULT_MS,
  type SendResult,
  UNNAMED_CLIENT,
} from "./contract/kernel.ts";
export type { FrameWatcher, PartitionFrames } from "./pool/calls/message-feed.ts";
export type { Control } from "./partition/control.ts";
export type { CommittedMessages, RelayMessages } from "./worker/worker-protocol.ts";
export { Packer } from "./worker/packed-bytes.ts";
export {
  FIRST_NUMBERS,
  NUMBERS_PER_ROUTER,
  type SendTicket,
} from "./partition/state/routed-sends.ts";
export type { ObservedAgent, Peaks, ProcessPeaks } from "./contract/observations.ts";
export type { AgentLimits } from "./agent/manifest.ts";
export { checkSourceBytes, sourceBytes } from "./deploy/size-refusals.ts";
export { ArchiveRestore } from "./restore/archive-restore.ts";
export type { LaterChanges } from "./restore/later-changes.ts";
export { addLaterErasures } from "./restore/later-erasures.ts";
export { planFit, type StoresFit } from "./restore/fit-stores.ts";
export { type StoresLayout, survivingEntries, survivingTimeMs } from "./restore/surviving-data.ts";
export { isoTime } from "./restore/choose-timeline.ts";
export { openArchive } from "./archive/archive.ts";
export { Inspector } from "./inspector/inspector.ts";
export type { PastSource } from "./past/source.ts";
export { storedSource } from "./past/stored-source.ts";
export { REHEARSAL_LIMITS } from "./agent/upgrade-settings.ts";
export type { RehearsalRequest } from "./contract/rehearsal.ts";
export { rehearsalWarnings } from "./deploy/rehearsal-gate.ts";
export { testRecording } from "./past/rehearsal/recording-test.ts";
export { OLD_WORK_HEADER } from "./message/old-work.ts";
