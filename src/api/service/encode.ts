/** Converts answers of the kernel to messages of the API. */
import {
  type AgentManifest,
  issuersOf,
  SOCKET_LIMITS,
  streamMsOf,
} from "../../actors/agent/index.ts";
import { type Message as KernelMessage, plainAddress } from "../../actors/message/index.ts";
import type {
  ActorInfo,
  ActorStatus as KernelActorStatus,
  AgentInfo,
  AgentLogLine,
  DeadLetter as KernelDeadLetter,
  DeployStage as KernelDeployStage,
  DeployStageName as KernelStageName,
  LogLevel as KernelLogLevel,
  NodeStatus as KernelNodeStatus,
  OutdatedReason as KernelOutdatedReason,
  ScheduleInfo,
  SupervisorNode as KernelSupervisorNode,
} from "../../actors/contract/index.ts";
import { type Actor, ActorStatus } from "../../gen/caxton/v1/actor.ts";
import {
  type Agent,
  AgentStatus,
  type DeployStage,
  DeployStageName,
  LogLevel,
  type Manifest,
  OutdatedReason,
  type StreamAgentLogResponse,
} from "../../gen/caxton/v1/agent.ts";
import type { DeadLetter } from "../../gen/caxton/v1/dead_letter.ts";
import type { Message } from "../../gen/caxton/v1/message.ts";
import type { NodeStatus } from "../../gen/caxton/v1/node.ts";
import type { Schedule } from "../../gen/caxton/v1/schedule.ts";
import { type SupervisorNode, SupervisorNodeKind } from "../../gen/caxton/v1/supervisor.ts";

export function encodeMessage(message: KernelMessage): Message {
  return {
    id: message.id,
    sender: plainAddress(message.sender),
    receiver: plainAddress(message.receiver),
    performative: message.performative,
    contentType: message.contentType,
    content: message.content,
    conversationId: message.conversationId ?? "",
    replyWith: message.replyWith ?? "",
    inReplyTo: message.inReplyTo ?? "",
    replyByMs: message.replyByMs ?? 0,
    ontology: message.ontology ?? "",
    language: message.language ?? "",
    protocol: message.protocol ?? "",
    headers: message.headers,
  };
}

export function encodeAgent(agent: AgentInfo): Agent {
  const { manifest, status, reason, outdatedActors, ...facts } = agent;
  return {
    ...facts,
    status: status === "running" ? AgentStatus.RUNNING : AgentStatus.SUSPENDED,
    reason: reason ?? "",
    manifest: encodeManifest(manifest),
    outdatedActors: outdatedActors.map((group) => ({
      ...group,
      reason: OUTDATED_REASON[group.reason],
      examples: group.examples.map(plainAddress),
    })),
  };
}

const OUTDATED_REASON: Readonly<Record<KernelOutdatedReason, OutdatedReason>> = {
  idle: OutdatedReason.IDLE,
  pinned: OutdatedReason.PINNED,
  "open-handler": OutdatedReason.OPEN_HANDLER,
  timers: OutdatedReason.TIMERS,
  "upgrade-failed": OutdatedReason.UPGRADE_FAILED,
  quarantined: OutdatedReason.QUARANTINED,
  suspended: OutdatedReason.SUSPENDED,
};

function encodeManifest(manifest: AgentManifest): Manifest {
  const { restartsMax, windowMs, groups } = manifest.supervision;
  return {
    description: manifest.description,
    durability: manifest.durability,
    reentrant: manifest.reentrant,
    limits: { ...manifest.limits },
    attemptsMax: manifest.attemptsMax,
    backoff: manifest.backoff,
    supervision: {
      restartsMax,
      windowMs,
      groups: groups.map((group) => ({ ...group, members: [...group.members] })),
    },
    config: manifest.config,
    flags: manifest.flags,
    subscribe: [...(manifest.subscribe ?? [])],
    publish: [...(manifest.publish ?? [])],
    egress: manifest.egress.map((rule) => ({
      ...rule,
      methods: [...rule.methods],
      paths: [...rule.paths],
    })),
    schedules: manifest.schedules.map(({ name }) => name),
    tools: (manifest.tools ?? []).map(({ input, content, ...tool }) => ({
      ...tool,
      cancellable: tool.cancellable === true,
      input: JSON.stringify(input),
      content: content === undefined ? "" : JSON.stringify(content),
    })),
    http: manifest.http.map(({ signature, ...route }) => ({
      ...route,
      users: Boolean(route.users),
      issuers: [...issuersOf(route)],
      origins: [...(route.origins ?? [])],
      streamMs: streamMsOf(route),
      endsWithCaller: route.endsWithCaller === true,
      cancellable: route.cancellable === true,
      sockets: route.websocket === true ? (route.sockets ?? SOCKET_LIMITS) : undefined,
      signatureScheme: signature?.scheme ?? "",
      idHeader: route.idHeader ?? "",
      bodyBytesMax: route.bodyBytesMax ?? manifest.limits.messageBytesMax,
    })),
  };
}

const STAGES: Readonly<Record<KernelStageName, DeployStageName>> = {
  static: DeployStageName.STATIC,
  sandbox: DeployStageName.SANDBOX,
  contract: DeployStageName.CONTRACT,
  resources: DeployStageName.RESOURCES,
};

export function encodeSchedule({ isPaused, ...schedule }: ScheduleInfo): Schedule {
  return { ...schedule, receiver: plainAddress(schedule.receiver), paused: isPaused };
}

export function encodeStage(stage: KernelDeployStage): DeployStage {
  return {
    ...stage,
    stage: STAGES[stage.stage],
    findings: stage.findings.map((finding) => ({ hint: "", ...finding })),
  };
}

export const LOG_LEVEL: Readonly<Record<KernelLogLevel, LogLevel>> = {
  debug: LogLevel.DEBUG,
  info: LogLevel.INFO,
  warn: LogLevel.WARN,
  error: LogLevel.ERROR,
};

/** Encodes a log line that `node` has kept. */
export function encodeLogLine(line: AgentLogLine, node: string): StreamAgentLogResponse {
  return { ...line, address: plainAddress(line.address), level: LOG_LEVEL[line.level], node };
}

export function decodeLogLevel(level: LogLevel): KernelLogLevel | undefined {
  return named(LOG_LEVEL, level);
}

const ACTOR_STATUS: Readonly<Record<KernelActorStatus, ActorStatus>> = {
  idle: ActorStatus.IDLE,
  ready: ActorStatus.READY,
  open: ActorStatus.OPEN,
  backoff: ActorStatus.BACKOFF,
  quarantined: ActorStatus.QUARANTINED,
  recovering: ActorStatus.RECOVERING,
};

export function encodeActor(actor: ActorInfo): Actor {
  const { address, status, reason = "", upgradeFailure = "", restorableUntilMs = 0 } = actor;
  const versions = { pinned: actor.isPinned === true, upgradeFailure, restorableUntilMs };
  return {
    ...actor,
    ...versions,
    upgradeWaitsFor: actor.upgradeWaitsFor ?? "",
    nearMemoryLimit: actor.isNearMemoryLimit === true,
    turnFrame: actor.turnFrame ?? 0,
    incarnation: actor.incarnation ?? 0,
    lastActiveMs: actor.lastActiveMs ?? 0,
    address: plainAddress(address),
    status: ACTOR_STATUS[status],
    reason,
  };
}

export function decodeActorStatus(status: ActorStatus): KernelActorStatus | undefined {
  return named(ACTOR_STATUS, status);
}

export function encodeDeadLetter(letter: KernelDeadLetter): DeadLetter {
  return { ...letter, message: encodeMessage(letter.message) };
}

const SUPERVISOR_KIND: Readonly<Record<KernelSupervisorNode["kind"], SupervisorNodeKind>> = {
  cluster: SupervisorNodeKind.CLUSTER,
  node: SupervisorNodeKind.NODE,
  worker: SupervisorNodeKind.WORKER,
  partition: SupervisorNodeKind.PARTITION,
  agent: SupervisorNodeKind.AGENT,
  actor: SupervisorNodeKind.ACTOR,
};

export function encodeSupervisorNode(node: KernelSupervisorNode): SupervisorNode {
  return {
    ...node,
    name: plainAddress(node.name),
    kind: SUPERVISOR_KIND[node.kind],
    strategy: node.strategy ?? "",
    children: node.children.map(encodeSupervisorNode),
  };
}

export function encodeNodeStatus(status: KernelNodeStatus): NodeStatus {
  return {
    ...status,
    limits: { ...status.limits },
    notReady: status.notReady.map(({ reason }) => reason),
    warnings: [...(status.warnings ?? [])],
    partitions: status.partitions.map((each) => ({ sleepingActors: 0, ...each })),
    storage: { totalBytes: 0, totalBytesMax: 0, ...status.storage },
    history: status.history && { ...status.history, sinceMs: status.history.sinceMs ?? 0 },
    paused: status.pause !== undefined,
    process: { ...status.process, cgroups: [...(status.process.cgroups ?? [])] },
  };
}

/** Returns the name for an enum value. Undefined for UNSPECIFIED and for values that this server does not know. */
function named<K extends string, V>(table: Readonly<Record<K, V>>, value: V): K | undefined {
  return (Object.keys(table) as K[]).find((name) => table[name] === value);
}
