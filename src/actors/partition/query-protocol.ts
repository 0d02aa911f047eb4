/** The requests to a partition's owner, each with the type of its answer. They pass between threads and nodes. */
import type { Schedule } from "../agent/schedules.ts";
import type { Peaks } from "../contract/observations.ts";
import type { PartitionStatus, SupervisorNode } from "../contract/node.ts";
import type { ActorInfo, DeadLetter, ListedSocket, StateEntry } from "../contract/actors.ts";
import type { OutdatedActors } from "../contract/agents.ts";
import type { Stall, StallLimits, StreamPosition } from "../contract/ingress.ts";
import type { RestoredActors } from "../contract/releases.ts";
import type { ActorWait, KeptCounts } from "../contract/activity.ts";
import type { ActorsQuery, AddressFilter } from "./actor-views.ts";
import type { QuotaGrants, WorkerReport } from "./quota-reports.ts";
import type { ReplacedActor, ReplaceOutcome, ReplaceRequest } from "./replacement/replacements.ts";
import type { ScheduleProgress } from "./state/agent-share.ts";
import type { UsageCounts } from "../agent/canary.ts";
import type { LogEnd } from "./state/outbox.ts";
import type { FlagCounts } from "./state/flags/flag-test.ts";
import type { WaitingWork } from "../contract/pause.ts";
import type { RehearsedActor } from "./turns/rehearsals.ts";
import type { CancelInput } from "../contract/messages.ts";
import type { CancelAnswer } from "./cancel/cancellations.ts";
import type { TaskCommands, TaskReads } from "./tasks/task-protocol.ts";
import type { Refusal } from "./intake/admission.ts";

interface OfActor {
  readonly address: string;
}

/**
 * Requests that only read, by kind: the fields of each request, and its answer. A node answers with undefined if its
 * release lacks the kind, such as `waits`, `stall` or `activity`.
 */
interface Reads {
  actor: [OfActor, ActorInfo | undefined];
  actors: [ActorsQuery, ActorInfo[]];
  /** Like `actors`, but reads only the index, so it also finds sleepers whose data is damaged. Needs cluster version 9. */
  addresses: [Pick<ActorsQuery, "prefix" | "after" | "max">, string[]];
  /** Whether an open handler has yet to reply to the message with this `replyWith`. Needs cluster version 5. */
  answers: [OfActor & { readonly stream: string }, boolean];
  /** The WebSockets that a server process holds: those whose `holder` starts with `process`. Needs cluster version 5. */
  sockets: [{ readonly process: string }, ListedSocket[]];
  waits: [OfActor, ActorWait[] | undefined];
  stall: [OfActor & { readonly limits: StallLimits }, Stall | undefined];
  activity: [unknown, PartitionActivity | undefined];
  state: [OfActor & { readonly key: string }, StateEntry | undefined];
  states: [
    OfActor & { readonly prefix: string; readonly after: string; readonly max: number },
    StateEntry[],
  ];
  /** The answer ends with the letter whose content reaches `bytesMax`. Earlier releases neither send nor obey that field. */
  "dead-letters": [
    AddressFilter & { readonly after: number; readonly max: number; readonly bytesMax?: number },
    DeadLetter[],
  ];
  "dead-letter": [{ readonly seq: number }, RetriableLetter | undefined];
  /** `isBrief` leaves out the counts that need a pass over all actors. `only` names the one agent of interest, which earlier releases ignore. */
  agents: [{ readonly isBrief?: boolean; readonly only?: string | undefined }, AgentShareInfo[]];
  /** An upgrade dry run: upgrades copies of some actors to the revision. */
  rehearse: [{ readonly revision: number; readonly actorsMax: number }, readonly RehearsedActor[]];
  /** The state of an actor before a revert. Undefined if its agent is not deployed. Needs cluster version 6. */
  replaceable: [OfActor, ReplacedActor | undefined];
  /** The schedules whose actors are in the partition. */
  schedules: [unknown, ScheduleShare[]];
  /** The ids of the agent revisions that a recovery of the partition would need. */
  revisions: [unknown, readonly number[]];
  /** The SHA-256 hashes of the blobs that the partition needs. */
  blobs: [unknown, readonly string[]];
  "renewal-obstacles": [unknown, string[]];
  "log-end": [unknown, LogEnd];
  stream: [unknown, StreamPosition];
  /** The work that waits while the server is paused. Needs cluster version 6. */
  waiting: [unknown, WaitingWork];
  status: [unknown, PartitionCounts];
  supervisor: [{ readonly actorsMax: number }, SupervisorNode];
  /** Only a node in a test asks this, and only its own partitions. */
  "next-work": [NextWorkQuery, NextWork];
  /** Quota usage of the partition's worker. Without `isAll`, covers only agents and namespaces that have a quota. */
  "quota-use": [{ readonly isAll: boolean }, WorkerReport | undefined];
}

/** Requests that change something. They are sent as queries, because nodes of earlier releases expect them there. */
interface Commands {
  /** Cancels a message. The addresses are in their escaped form. Needs cluster version 11. */
  cancel: [CancelInput, CancelAnswer];
  /** Reverts or forks an actor. Needs cluster version 6. */
  replace: [ReplaceRequest, ReplaceOutcome];
  /**
   * Requests a self-contained checkpoint, which references no data from before a cutoff (see checkpoint/renewal.ts). The first request with
   * a given `name` sets the cutoff, so the caller can poll by repeating the request. Needs cluster version 6.
   */
  renew: [{ readonly name: string; readonly replacesPacks: boolean }, number | undefined];
  /** Counts a caller's timeout against the actor's version in a rollout. Nodes of earlier releases ignore it. */
  "timed-out": [OfActor, undefined];
  "quota-grants": [QuotaGrants, undefined];
}

type Requests = Reads & Commands & TaskReads & TaskCommands;

export type QueryKind = keyof Requests;

export type CommandKind = keyof Commands | keyof TaskCommands;

export type Query<K extends QueryKind = QueryKind> = {
  [Kind in K]: Requests[Kind][0] & {
    readonly kind: Kind;
    readonly partition: number;
    /**
     * Lets a node answer without confirming that it still owns the partition, which saves a request to the storage.
     * Only for callers that tolerate a stale read.
     */
    readonly allowsStale?: boolean;
  };
}[K];

export type QueryAnswers = { [K in QueryKind]: Requests[K][1] };

export interface NextWorkQuery {
  /** The queues whose waiting tasks will start soon. */
  readonly servedQueues: readonly string[];
}

export interface NextWork {
  /** Names the work that is in progress, if any. */
  readonly busy: string | undefined;
  /** Time until a timer, deadline or retry is due. May be Infinity. */
  readonly inMs: number;
  /** Number of turns so far. */
  readonly turns: number;
}

export interface RetriableLetter extends DeadLetter {
  /** Set if a retry would be refused. */
  readonly retryRefusal: Refusal | undefined;
}

/** Facts about an agent's actors in one partition. */
export interface AgentShareInfo {
  readonly name: string;
  readonly actors: number;
  /** Counts the actors that have memory, by the agent revision that the memory belongs to. */
  readonly actorsByRevision: readonly (readonly [revision: number, actors: number])[];
  /** Like `actorsByRevision`, but only for pinned actors. Nodes of earlier releases omit this field, `generation` and `usage`. */
  readonly pinnedByRevision?: readonly (readonly [revision: number, actors: number])[];
  readonly generation?: number;
  readonly canaryPercent?: number | undefined;
  /** Counts of a rollout's two versions, since this generation began or the partition was opened. */
  readonly usage?: { readonly stable: UsageCounts; readonly canary: UsageCounts };
  /** Set only if the newest deployment was a restore. Not checkpointed, so it is lost when a checkpoint is loaded. */
  readonly restore?: RestoredActors | undefined;
  readonly boundsWayBack?: boolean;
  readonly hasEndedActors?: boolean;
  readonly openHandlers: number;
  readonly outdated: readonly OutdatedActors[];
  readonly messagesHandled: number;
  readonly messagesFailed: number;
  readonly suspended: string | undefined;
  readonly revision: number;
  /** Total size of the live instances' linear memory. */
  readonly memoryBytes: number;
  /** Histograms of the agent's turns, in the format of `TurnMetrics.values`. */
  readonly turnMetrics: Float64Array | undefined;
  /** Peak usage of the stable revision. Missing before that revision's first turn, and in answers from nodes of earlier releases. */
  readonly peaks?: Peaks | undefined;
  readonly flagGeneration?: number;
  /** Missing in a brief answer. */
  readonly flags?: readonly FlagCounts[] | undefined;
}

export interface PartitionActivity {
  /** Leaves out the agents that the partition has never run. */
  readonly agents: readonly (KeptCounts &
    Pick<AgentShareInfo, "name" | "turnMetrics"> & { readonly sent: readonly CountOfAgent[] })[];
  readonly deadLetters: readonly CountOfAgent[];
}

type CountOfAgent = readonly [agent: string, count: number];

export interface ScheduleShare extends ScheduleProgress {
  /** Name of the agent, in the form `namespace/name`. */
  readonly agent: string;
  readonly isAgentSuspended: boolean;
  readonly schedule: Schedule;
  /** Whether a run would overlap the previous one. Not computed, and so always false, with `overlap: queue`. */
  readonly isBusy: boolean;
}

export type PartitionCounts = Omit<PartitionStatus, "worker" | "ready">;
