/**
 * The definition of an agent: its manifest, its revisions, and the form of its stored record.
 *
 * May use egress and message.
 */
export {
  AGENT_PREFIX,
  type AgentRecord,
  blobsOfRevision,
  DEPLOYING_PREFIX,
  fullName,
  isRolling,
  keptOf,
  type KeptVersion,
  NEWEST_ID_KEY,
  newestRevision,
  readAgent,
  readRevision,
  RETIRED_PREFIX,
  retiredKey,
  REVISION_PREFIX,
  revisionKey,
  type RevisionRecord,
  revisionsOf,
  type RollingRecord,
  type Rollout,
  type RolloutState,
  writeAgent,
  writeRevision,
} from "./agent-records.ts";
export {
  type AgentRevision,
  type GuestKind,
  hasSameMemory,
  memoryKeyOf,
  templateKeyOf,
  wayBetween,
} from "./agent-revision.ts";
export { Calendar } from "./calendar.ts";
export type { UsageCounts } from "./canary.ts";
export {
  declaredFlags,
  firstByName,
  flagNameFindings,
  type FlagOverrides,
  type FlagRule,
  ruleFindings,
  switchRule,
  totalFindings,
  variantFindings,
} from "./flags.ts";
export { groupPartitionFindings } from "./group-partitions.ts";
export {
  type HttpRoute,
  issuersOf,
  keyOf,
  matchRoute,
  type RequestSignature,
  streamMsOf,
  USER,
} from "./http-routes.ts";
export { changesBetween, type Descendant, lineageAfter, newDropOnce, ownerOf } from "./lineage.ts";
export { neededFeatures } from "./manifest-features.ts";
export {
  type AgentLimits,
  type AgentManifest,
  compileManifest,
  withoutLargeContents,
  declaredAgent,
  FUEL_PER_MESSAGE,
  fuelBoundOf,
} from "./manifest.ts";
export {
  compileNamespace,
  type DeclaredNamespace,
  NAMESPACES_KEY,
  namespaceText,
  type StoredNamespaces,
} from "./namespace.ts";
export type { Quota } from "./quota.ts";
export { givesRequestsToHandler, ignoresChoice, receiverWarnings } from "./request-receiver.ts";
export { rolloutFindings, rolloutWarnings } from "./rollout-findings.ts";
export { soonerExpiry } from "./expiry-change.ts";
export { routeWarnings } from "./route-warnings.ts";
export { scheduledActor } from "./scheduled-message.ts";
export { refuseExpiryOfSockets, SOCKET_LIMITS } from "./socket-routes.ts";
export { type Tool, toolMessage } from "./tools.ts";
export { checkTopics, mayUseTopic, topicOwnerOf, type TopicUse } from "./topic-access.ts";
export { type AgentTopics, isTopic, matchesTopic } from "./topics.ts";
export { drainBackMs, REHEARSAL_LIMITS, type UpgradeSettings } from "./upgrade-settings.ts";
export {
  isFallback,
  migrationWaypointOf,
  revisionsOnTheWay,
  ROLLED_BACK_MAX,
  waypointsAfter,
  waypointsFrom,
} from "./waypoints.ts";
