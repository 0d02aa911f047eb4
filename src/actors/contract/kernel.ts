/**
 * The operations that a node's kernel offers to the gRPC, REST and NATS APIs, as types without any transport.
 * Every operation fails with a `CaxtonError`.
 */
import type { Activity, ActorWait } from "./activity.ts";
import type { CgroupUsage } from "../../base/cgroup/cgroup-usage.ts";
import type { RatesReport } from "../../base/rates/node-rates.ts";
import type { Tasks } from "../../base/tasks.ts";
import type { SecretStore } from "../egress/secrets/secret-store.ts";
import type { TextField } from "../message/envelope-codes.ts";
import type { Message } from "../message/message.ts";
import type { CaxtonError, ErrorCode, Finding } from "../../base/errors.ts";
import type { RehearsalReport } from "../../gen/caxton/v1/rehearsal.ts";
import type { ObservedAgent, ProcessPeaks } from "./observations.ts";
import type { AgentCounts, NodeCounts } from "./counts.ts";
import type { UpgradePreview } from "./upgrades.ts";
import type { ArchiveOperations } from "./archive.ts";
import type { EventOperations } from "./events.ts";
import type { HistoryOperations, HistoryUsage } from "./history.ts";
import type { PastOperations } from "./past.ts";
import type { RehearsalOperations } from "./rehearsal.ts";
import type { ReleaseOperations, RolloutInfo } from "./releases.ts";
import type { AgentManifest } from "../agent/manifest.ts";
import type { AgentTopics } from "../agent/topics.ts";
import type {
  AgentLogFilter,
  AgentLogLine,
  AgentLogSubscriber,
  MessageSubscriber,
} from "./watch.ts";
import type { ErasureOperations, ErasureTimes } from "./erasure.ts";
import type { ReplacementOperations } from "./replacements.ts";
import type { FlagOperations } from "./flags.ts";
import type { OutputOperations } from "./outputs.ts";
import type { NamespaceOperations } from "./namespaces.ts";
import type { QuotaOperations } from "./quotas.ts";
import type { Pause, PauseOperations } from "./pause.ts";
import type { AgentStatus } from "../agent/agent-records.ts";

export interface SendInput extends Readonly<Partial<Record<TextField, string>>> {
  readonly receiver: string;
  /**
   * Id of the message, chosen by the client. With an id, the client can safely repeat the call. Without an id, every
   * call sends a new message.
   */
  readonly id?: string;
  readonly performative?: string;
  readonly contentType?: string;
  readonly content: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  /** Name of the client, which becomes the sender of the message. */
  readonly client?: string;
  /**
   * True if the message settles an event that the receiver waits for. Its id is then the event's token. Rejects with
   * EVENT_NOT_FOUND if the receiver does not wait for the event.
   */
  readonly settlesEvent?: boolean;
  /**
   * True for a message of a batch. It waits a few seconds for a full mailbox before it is refused, because later messages are
   * in flight already and would overtake its repeat.
   */
  readonly waitsForMailbox?: boolean;
  /**
   * True to get the result of an earlier message with this id, whatever its content was. Rejects with MESSAGE_NOT_FOUND if
   * there is none.
   */
  readonly isLookup?: boolean;
}

/** Sender of the messages of clients that have no name. */
export const UNNAMED_CLIENT = "client";

export interface SendResult {
  readonly id: string;
  /** Whether a message with this id was already accepted. If so, this message was ignored. */
  readonly duplicate: boolean;
  readonly partition: number;
  /** Number of the frame that made the message durable, or 0 if the receiver's agent is ephemeral. */
  readonly frame: number;
}

/** Time for which a client waits for a reply if it names no other. */
export const ASK_TIMEOUT_DEFAULT_MS = 30_000;

export interface AskInput extends SendInput {
  /** Maximum time to wait for the reply, in milliseconds. Default: ASK_TIMEOUT_DEFAULT_MS. */
  readonly timeoutMs?: number;
  /**
   * True to reject with ASK_TIMEOUT as soon as the ask is durable, unless it is a repeat that has its outcome already.
   * Ignored for ephemeral agents, which keep no outcome for a later lookup.
   */
  readonly isImpatient?: boolean;
}

export interface AskResult {
  readonly id: string;
  readonly duplicate: boolean;
  /** True for a duplicate that this node may have caused itself, by repeating the ask. */
  readonly isRepeatedByNode?: boolean;
  /** For a duplicate that had its reply already: the frame of that reply. Owners of earlier releases don't send it. */
  readonly replyFrame?: number;
  readonly reply: Message;
}

/** Gets calls from the kernel about messages that the kernel received through an `Ingress`. */
export interface IngressListener {
  /**
   * Called when messages need no further processing and their outcome is durable. The messages can then be deleted from
   * the stream. `accepted` is the number of messages that were accepted as new.
   */
  settled(partition: number, settled: readonly number[], accepted: number): void;
  /** Called when a message will never be accepted. The listener stores a dead letter and then calls `deadLettered`. */
  refused(partition: number, n: number, error: CaxtonError): void;
  /**
   * Called when partitions have lost their messages in flight. The listener must read these messages from the stream
   * again, starting at the position that `Ingress.position` returns.
   */
  lost(partitions: readonly number[]): void;
}

/** A partition's position in the NATS stream that clients publish to. */
export interface StreamPosition {
  /** Identifies the stream. 0 if the partition has not received a message from any stream yet. */
  readonly incarnation: number;
  /** Number of the newest message that the partition has seen. */
  readonly upTo: number;
  /**
   * Latest time at which the stream stored one of the messages that the partition has seen, in seconds since 1970. 0 if
   * unknown.
   */
  readonly upToS: number;
  /** Number up to which all messages are settled, so that they need no further processing. */
  readonly floor: number;
}

/** Identifies a message in the NATS stream that clients publish to. */
export interface StreamOffset {
  /** Sequence number of the message in the stream. */
  readonly n: number;
  /** Time at which the stream stored the message, in seconds since 1970. */
  readonly storedS: number;
}

/** State of a receiver that makes no progress. "stopped" means suspended or quarantined. "busy" becomes "hung" with time. */
export type Stall = "stopped" | "busy" | "hung";

export interface StallLimits {
  /** Time after which a suspended or quarantined receiver is stuck. */
  readonly stoppedMs: number;
  /** Time without progress after which any other receiver is stuck. */
  readonly hungMs: number;
}

/**
 * Receives the messages of the NATS stream that clients publish to. The gateway that reads the stream calls these
 * methods. A partition ignores messages that it has already seen, so the gateway may deliver a message more than once.
 */
export interface Ingress {
  /**
   * Returns the position of a partition of this node. Rejects while the partition is recovered, because it would drop the
   * messages that the gateway reads from this position on.
   */
  position(partition: number): Promise<StreamPosition>;
  /** Returns the position, or an earlier one, of a partition that may be on another node. */
  knownPosition(partition: number): Promise<StreamPosition>;
  /**
   * Called when the stream was replaced (and has another `incarnation`) or lost its newest messages. The partition then
   * treats all messages numbered above `last` as new, and drops the messages in flight. Resolves when this change is
   * durable. `isRestored` says that the new stream has the messages of the old one up to `last`.
   */
  rewind(
    partition: number,
    incarnation: number,
    last: number,
    isRestored?: boolean,
  ): Promise<StreamPosition>;
  /**
   * Delivers a message to a partition. Called in the order of the stream. `chosenId` says that the client chose the
   * message's id, so that another message with the same id is a duplicate. Throws if the message is invalid. The caller
   * must then call `refuse`.
   */
  ingest(partition: number, offset: StreamOffset, input: SendInput, chosenId: boolean): void;
  /**
   * Records that a message is invalid, so that later messages may overtake it. The listener's `refused` follows, or its
   * `settled` if the partition has accepted the message earlier.
   */
  refuse(partition: number, offset: StreamOffset): void;
  /**
   * Records that a refused message needs no further processing. Called when the dead letter of the message is durable.
   */
  deadLettered(partition: number, n: number): void;
  /**
   * Checks all receivers for which messages wait, and refuses the messages up to number `upTo` of the stuck ones. Called every
   * second for the partition of each consumer's oldest message.
   */
  abandon(partition: number, upTo: number, limits: StallLimits): void;
}

export type ActorStatus = "idle" | "ready" | "open" | "backoff" | "quarantined" | "recovering";

/** Reason why an actor has not been upgraded to the newest version of its agent. */
export type OutdatedReason =
  | "idle"
  | "open-handler"
  | "timers"
  | "upgrade-failed"
  | "pinned"
  | "quarantined"
  | "suspended";

/** Actors of an agent that still run the same older version for the same reason. */
export interface OutdatedActors {
  readonly version: string;
  readonly reason: OutdatedReason;
  readonly actors: number;
  /** Addresses of a few actors in this group. */
  readonly examples: readonly string[];
}

export interface AgentInfo {
  readonly namespace: string;
  readonly name: string;
  /** SHA-256 hash of the agent's module and manifest, in lowercase hex. */
  readonly version: string;
  /** The version that a rollout gives to a share of the keys. Empty without a rollout. */
  readonly canaryVersion: string;
  readonly status: AgentStatus;
  /** Reason for the suspension, if the agent is suspended. */
  readonly reason?: string;
  readonly deployedAtMs: number;
  /** See DeployRequest. Empty if the agent has none. */
  readonly origin: string;
  readonly language: string;
  readonly moduleBytes: number;
  readonly manifest: AgentManifest;
  readonly actors: number;
  readonly messagesHandled: number;
  readonly messagesFailed: number;
  /** Groups of actors that have not been upgraded yet, the largest group first. */
  readonly outdatedActors: readonly OutdatedActors[];
  /** Total linear memory of the agent's live actors, in bytes. */
  readonly memoryBytes: number;
}

export interface ActorInfo {
  readonly address: string;
  readonly partition: number;
  readonly status: ActorStatus;
  /** Reason for a quarantine, or for a wait for credit. */
  readonly reason?: string;
  /** Agent version that the actor runs. After a deployment, this is an older version until the actor is upgraded. */
  readonly version: string;
  /** Nodes of earlier releases lack this field. */
  readonly isPinned?: boolean;
  /** Reason why the actor could not be upgraded, if its upgrade has failed. */
  readonly upgradeFailure?: string | undefined;
  /** Set if the actor has to be upgraded, but has work in progress. */
  readonly upgradeWaitsFor?: "open-handler" | "timers" | undefined;
  /** Frame of the newest turn, or 0 if the actor's image includes it. Nodes of earlier releases lack this field. */
  readonly turnFrame?: number;
  /** Time until which a rollback can restore the state that the actor had before its last upgrade. */
  readonly restorableUntilMs?: number | undefined;
  /** Set if a rollback has yet to restore the actor. */
  readonly pendingRestore?: "due" | "at-unpin" | undefined;
  /** Number of turns that were committed since the actor was created. */
  readonly turns: number;
  readonly mailboxMessages: number;
  readonly stateKeys: number;
  readonly stateBytes: number;
  readonly timers: number;
  /** Number of failed attempts at the message that the actor handles next. */
  readonly attempts: number;
  readonly restarts: number;
  readonly memoryBytes: number;
  /** Number of the newest frame whose changes this answer includes. */
  readonly frame: number;
}

/** Identifies a schedule: the name of its agent and its own. */
export interface ScheduleName {
  readonly namespace: string;
  readonly agent: string;
  readonly name: string;
}

export interface ScheduleInfo extends ScheduleName {
  readonly cron: string;
  readonly timezone: string;
  /** Address of the actor that gets the messages. */
  readonly receiver: string;
  readonly isPaused: boolean;
  /** Time of the newest message, or 0 if there was none. */
  readonly lastRunMs: number;
  /** 0 while the schedule is paused. */
  readonly nextRunMs: number;
}

export interface StateEntry {
  readonly key: string;
  readonly value: Uint8Array;
  /** Number of the newest frame whose changes this answer includes. */
  readonly frame: number;
}

export interface DeadLetter {
  readonly id: string;
  readonly message: Message;
  readonly code: ErrorCode;
  readonly reason: string;
  readonly attempts: number;
  readonly atMs: number;
  readonly partition: number;
}

export interface SupervisorNode {
  readonly kind: "cluster" | "node" | "worker" | "partition" | "agent" | "actor";
  readonly name: string;
  readonly status: string;
  readonly strategy?: string;
  readonly restarts: number;
  readonly children: readonly SupervisorNode[];
  /** Number of children that were left out of the list. */
  readonly omitted: number;
}

export const SOURCE_LANGUAGES = ["assemblyscript", "python", "typescript"] as const;

export type SourceLanguage = (typeof SOURCE_LANGUAGES)[number];

export type DeploySource =
  | { readonly kind: "module"; readonly bytes: Uint8Array }
  | {
      readonly kind: "source";
      readonly language: SourceLanguage;
      /**
       * Contents of the source files, by their paths inside the agent's folder. The entry file is `index.ts`, or the
       * only file. In Python it is the file with the function `handle`.
       */
      readonly files: ReadonlyMap<string, string>;
      /** In Python, the paths that do not belong to packages. Earlier clients send none. */
      readonly ownFiles?: readonly string[] | undefined;
      /** In Python, files that the program can read. */
      readonly dataFiles?: ReadonlyMap<string, Uint8Array> | undefined;
    };

export interface DeployRequest {
  /** Text of the manifest, in YAML or JSON. */
  readonly manifest: string;
  readonly source: DeploySource;
  /** Whether the memory of the agent's actors is deleted. Their key-value state is kept in any case. */
  readonly resetMemory: boolean;
  /** True to deploy a version that was rolled back. */
  readonly again?: boolean | undefined;
  /** True to build and check the version, and to answer as if it were deployed, without deploying it. */
  readonly isDryRun?: boolean | undefined;
  /** A manifest of the agent's namespace, which a dry run uses instead of the stored one. */
  readonly assumedNamespace?: string | undefined;
  /** Longest history that the caller may ask for, unless the agent has it already. */
  readonly keepMsMax?: number | undefined;
  /** Names the file that declares the agent. Only clients interpret it. */
  readonly origin?: string | undefined;
}

export type DeployStageName = "static" | "sandbox" | "contract" | "resources";

export interface DeployStage {
  readonly stage: DeployStageName;
  readonly passed: boolean;
  readonly durationMs: number;
  readonly findings: readonly Finding[];
  /** Details for the user: sizes, exports, fuel of the sandbox run. */
  readonly facts: Readonly<Record<string, string>>;
}

/** Effect of a deployment on actors that had open handlers or timers. */
export interface DeployImpact {
  /** Number of actors that keep the previous version until their open handlers end. */
  readonly actorsWithOpenHandlers: number;
  /** Number of actors that keep the previous version until their timers end. */
  readonly actorsWithTimers: number;
  /** Number of messages whose open handlers were ended because the actors' memory was deleted. */
  readonly messagesEnded: number;
}

export interface DeployResult {
  /** Has the version and manifest of this deployment, also during its rollout. */
  readonly agent: AgentInfo;
  readonly rollout: RolloutInfo | undefined;
  /** Routes that may not work as their author expects. */
  readonly warnings: readonly Finding[];
  /** Whether the agent was changed. False if this version was already deployed. */
  readonly changed: boolean;
  readonly stages: readonly DeployStage[];
  readonly impact: DeployImpact;
  /** Undefined if no existing actor gets the version. */
  readonly upgrade?: UpgradePreview | undefined;
  readonly rehearsal?: RehearsalReport | undefined;
  /** Only a dry run has them. */
  readonly differences?: readonly Difference[] | undefined;
}

/** A part of an agent that a deployment changes. Both texts are empty if they are left out. */
export interface Difference {
  readonly name: string;
  readonly before: string;
  readonly after: string;
}

export interface Page<T> {
  readonly items: readonly T[];
  /** Token for the next page. Undefined if this is the last page. */
  readonly nextPageToken?: string;
}

export interface PageRequest {
  readonly pageSize: number;
  readonly pageToken?: string;
}

export interface FilteredPageRequest<T> extends PageRequest {
  /** Selects the items. The page is full nonetheless, and its token names no other item. */
  readonly shows?: ((item: T) => boolean) | undefined;
}

export interface PartitionStatus {
  readonly partition: number;
  readonly worker: number;
  readonly ready: boolean;
  readonly epoch: number;
  readonly frame: number;
  readonly actors: number;
  readonly pendingMessages: number;
  readonly deadLetters: number;
  readonly turns: number;
  readonly turnsFailed: number;
  /** Number of turns that were run again to rebuild the memory of actors, since the process started. */
  readonly turnsReplayed: number;
  /** Number of unhandled messages at the time of the partition's recovery. */
  readonly recoveredPending: number;
  readonly sinceOpened: NodeCounts;
}

/** Parts of a node whose state can make the node refuse messages. */
export const NODE_COMPONENTS = ["node", "storage", "partitions"] as const;

export interface NotReadyReason {
  readonly component: (typeof NODE_COMPONENTS)[number];
  readonly reason: string;
}

/** Memory and processor time of the server's process, with all its threads. */
export interface ProcessStatus {
  /** Counts the pages that actors share once. */
  readonly rssBytes: number;
  readonly sharedTemplateBytes: number;
  readonly heapBytes: number;
  /** Processor time since the process started. */
  readonly cpuSeconds: number;
  /** Undefined if the node has no child cgroups. */
  readonly cgroups?: readonly CgroupUsage[] | undefined;
}

export interface NodeStatus {
  readonly nodeId: string;
  readonly version: string;
  readonly startedAtMs: number;
  readonly ready: boolean;
  /** Reasons why the node is not ready. Empty if the node is ready. */
  readonly notReady: readonly NotReadyReason[];
  /** Faults that leave the node ready. Nodes of earlier releases don't report them. */
  readonly warnings?: readonly string[];
  /** Missing for nodes of earlier releases. */
  readonly peaks?: ProcessPeaks;
  readonly history?: HistoryUsage;
  /** Set while the server is paused after a restore. */
  readonly pause?: Pause | undefined;
  readonly workers: number;
  readonly partitions: readonly PartitionStatus[];
  readonly counts: NodeCounts;
  readonly storage: {
    readonly engine: string;
    readonly directory: string;
    readonly bytes: number;
    readonly bytesMax: number;
    readonly fsyncs: number;
    readonly commits: number;
    readonly full: boolean;
    /** Whether the storage was closed properly before the node started. */
    readonly cleanStart: boolean;
    readonly durability: "durable" | "fast";
    /** Whether the node could check how the storage servers are configured. */
    readonly durabilityVerified: boolean;
  };
  /** The current value of every setting below `limits`, by name. */
  readonly limits: Readonly<Record<string, number>>;
  readonly process: ProcessStatus;
}

/** All operations of a node's kernel, by subject. */
export interface NodeKernel {
  readonly agents: AgentOperations;
  readonly namespaces: NamespaceOperations;
  readonly pause: PauseOperations;
  /** Background tasks that end with the kernel. Their lasting failures are warnings of the node. */
  readonly tasks: Pick<Tasks, "every" | "run">;
  readonly quotas: QuotaOperations;
  readonly releases: ReleaseOperations;
  readonly agentLogs: AgentLogOperations;
  readonly messages: MessageOperations;
  readonly outputs: OutputOperations;
  readonly history: HistoryOperations;
  readonly past: PastOperations;
  readonly rehearsals: RehearsalOperations;
  readonly events: EventOperations;
  readonly actors: ActorOperations;
  readonly erasure: ErasureOperations;
  readonly replacements: ReplacementOperations;
  readonly deadLetters: DeadLetterOperations;
  readonly schedules: ScheduleOperations;
  readonly flags: FlagOperations;
  readonly node: NodeOperations;
  readonly backups: BackupOperations;
  /** Undefined without `backup.url`. */
  readonly archive: ArchiveOperations | undefined;
  readonly secrets: Pick<SecretStore, "list" | "set" | "remove" | "read">;
}

export interface BackupOperations {
  /** Reads a consistent copy of all durable data while the node keeps working. Only one backup can run at a time. */
  read(): AsyncGenerator<Buffer, void, undefined>;
}

export interface AgentOperations {
  deploy(request: DeployRequest): Promise<DeployResult>;
  list(namespace: string | undefined): Promise<AgentInfo[]>;
  activity(): Promise<Activity>;
  get(namespace: string, name: string): Promise<AgentInfo>;
  /** The times are 0 if nothing is erased. */
  delete(namespace: string, name: string, erases?: boolean): Promise<ErasureTimes>;
  suspend(namespace: string, name: string, reason: string): Promise<AgentInfo>;
  resume(namespace: string, name: string): Promise<AgentInfo>;
  /** Returns the observed use of all agents, of those of a namespace, or of one. Rejects with AGENT_NOT_FOUND for an unknown one. */
  observed(namespace?: string, name?: string): Promise<ObservedAgent[]>;
  /** Returns the manifests of all agents. */
  manifests(): AgentManifest[];
  /** Returns the manifest of `namespace/name`, or undefined. Fast enough for each message. */
  manifestOf(agent: string): AgentManifest | undefined;
  /** Returns a number that rises with each deployment, step of a rollout and rollback of the agent. 0 if it has none. */
  generationOf(agent: string): number;
  /** Whether the kit of the agent's version has declared a feature; during a rollout, the kits of both versions. */
  hasFeature(agent: string, feature: string): boolean;
  /** Lists the agents that subscribe to topics or publish to them. */
  topics(): AgentTopics[];
}

export interface AgentLogOperations {
  /** Returns the newest log lines that match the filter, oldest first. `tail` is the maximum number of lines. */
  read(filter: AgentLogFilter, tail: number): readonly AgentLogLine[];
  /** Delivers new log lines to the subscriber. Returns the function that ends the subscription. */
  subscribe(subscriber: AgentLogSubscriber): () => void;
}

export interface MessageOperations {
  /** Sends a message. Resolves when the message is durable. */
  send(input: SendInput): Promise<SendResult>;
  /**
   * Sends an ask and resolves with the reply. Rejects with ASK_TIMEOUT, AGENT_FAILED or another code if there is no
   * reply.
   */
  ask(input: AskInput): Promise<AskResult>;
  /** Connects the gateway that reads the NATS stream of client messages. Can be called only once. */
  openIngress(listener: IngressListener): Ingress;
  /**
   * Calls the listener with the partitions that are open on this node, now and after each change. Returns the function
   * that ends the calls.
   */
  watchPartitions(listener: (open: ReadonlySet<number>) => void): () => void;
  /**
   * Delivers new messages to the subscriber. With a resume token, first delivers the messages since the token was
   * issued. Returns the function that ends the subscription.
   */
  subscribe(subscriber: MessageSubscriber, resumeToken?: string): () => void;
  /** Returns a token with which a subscription can later resume from the present end of the logs. */
  resumeToken(): string;
  /** Returns the last frame of the receiver's partition before a resume token. Undefined if the token or the receiver is invalid. */
  frameAt(resumeToken: string, receiver: string): number | undefined;
  /** Whether the messages of the actor with this address are in the log, and so reach subscribers. */
  isLogged(address: string): boolean;
}

/** Selects agents by their names. */
export interface AgentFilter {
  readonly namespace?: string;
  readonly agent?: string;
}

export interface ActorFilter extends AgentFilter {
  readonly status?: ActorStatus;
  readonly hasFailedUpgrade?: boolean;
  /** Start of the keys. Needs `namespace` and `agent`. */
  readonly keyPrefix?: string;
  /** Orders all actors by address. Otherwise the partitions follow each other, which is faster for large pages. */
  readonly isSorted?: boolean;
}

export interface ActorOperations {
  list(filter: ActorFilter, page: FilteredPageRequest<ActorInfo>): Promise<Page<ActorInfo>>;
  get(address: string): Promise<ActorInfo>;
  waits(address: string): Promise<ActorWait[]>;
  /** Called every second while a message of a NATS stream waits for the actor, with its escaped address. Undefined if it makes progress, or its node can't tell. */
  stall(address: string, limits: StallLimits): Promise<Stall | undefined>;
  release(address: string): Promise<ActorInfo>;
  reset(address: string): Promise<ActorInfo>;
  getState(address: string, key: string): Promise<StateEntry>;
  listState(address: string, prefix: string, page: PageRequest): Promise<Page<StateEntry>>;
  /** Returns the WebSockets that the actors of a partition list as open, of one process or of all. Wakes no actor. */
  sockets(partition: number, process?: string, allowsStale?: boolean): Promise<ListedSocket[]>;
}

export interface ListedSocket {
  readonly actor: string;
  readonly id: string;
  /** See SOCKET_HOLDER_HEADER. */
  readonly holder: string;
}

export interface DeadLetterOperations {
  list(filter: AgentFilter, page: FilteredPageRequest<DeadLetter>): Promise<Page<DeadLetter>>;
  get(id: string): Promise<DeadLetter>;
  /** Puts the message of a dead letter into its receiver's mailbox again. */
  retry(id: string): Promise<void>;
  drop(id: string): Promise<void>;
}

export interface ScheduleOperations {
  list(filter: AgentFilter): Promise<ScheduleInfo[]>;
  pause(schedule: ScheduleName): Promise<ScheduleInfo>;
  resume(schedule: ScheduleName): Promise<ScheduleInfo>;
  /** Sends the schedule's message now. Resolves when the message is durable. */
  trigger(schedule: ScheduleName): Promise<ScheduleInfo>;
}

export interface NodeOperations {
  supervisorTree(options: { actorsMax: number }): Promise<SupervisorNode>;
  status(): Promise<NodeStatus>;
  /**
   * Returns the counts of all agents on this node, by name. Unlike `AgentInfo`, they leave out the other nodes. Undefined if no
   * partition can answer now.
   */
  agentCounts(): Promise<AgentCounts[] | undefined>;
  rates(): RatesReport | undefined;
}
