import type { ActorWait } from "./activity.ts";
import type { Message } from "../message/message.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { Stall, StallLimits } from "./ingress.ts";
import type { FilteredPageRequest, Page, PageRequest } from "./pages.ts";
import type { AgentFilter } from "./agents.ts";

export type ActorStatus = "idle" | "ready" | "open" | "backoff" | "quarantined" | "recovering";

export interface ActorInfo {
  readonly address: string;
  readonly partition: number;
  readonly status: ActorStatus;
  /** Why the actor is quarantined, or why backpressure from a receiver's mailbox holds it back. */
  readonly reason?: string;
  /** Agent version that the actor runs. After a deployment, this is an older version until the actor is upgraded. */
  readonly version: string;
  /** Missing in answers from nodes of earlier releases. */
  readonly isPinned?: boolean;
  readonly upgradeFailure?: string | undefined;
  readonly isNearMemoryLimit?: boolean | undefined;
  /** Set if the actor has to be upgraded, but has work in progress. */
  readonly upgradeWaitsFor?: "open-handler" | "timers" | undefined;
  /** Log frame of the newest turn, or 0 if the actor's snapshot includes that turn. Nodes of earlier releases omit it. */
  readonly turnFrame?: number;
  /** Time until which a rollback can restore the state that the actor had before its last upgrade. */
  readonly restorableUntilMs?: number | undefined;
  /** Set if a rollback has yet to restore the actor's earlier state. "at-unpin": the restore waits until the actor is unpinned. */
  readonly pendingRestore?: "due" | "at-unpin" | undefined;
  /** Number of turns that were committed since the actor was created. */
  readonly turns: number;
  /** Time of the newest turn, failed turn or revert. Nodes of earlier releases omit it. */
  readonly lastActiveMs?: number;
  /** Differs between the actors that have had this address. 0 if the actor is from an earlier release. */
  readonly incarnation?: number;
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

/** Orders by the last activity: which actors come first. */
export type ActivityOrder = "newest" | "oldest";

const TIME_DIGITS = 15;

/** Returns a text that sorts actors by their last activity, and then by address. */
export function activityKeyOf({
  lastActiveMs = 0,
  address,
}: Pick<ActorInfo, "lastActiveMs" | "address">): string {
  const ms = Math.min(Math.floor(lastActiveMs), 10 ** TIME_DIGITS - 1);
  return String(ms).padStart(TIME_DIGITS, "0") + address;
}

export function splitActivityKey(key: string): { lastActiveMs: number; address: string } {
  return { lastActiveMs: Number(key.slice(0, TIME_DIGITS)) || 0, address: key.slice(TIME_DIGITS) };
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

/** Returns the `seq` of a valid dead letter id, which has the form `<partition>-<seq>`. */
export function deadLetterSeqOf(id: string): number {
  return Number(id.split("-")[1]);
}

export interface ActorFilter extends AgentFilter {
  readonly status?: ActorStatus;
  readonly hasFailedUpgrade?: boolean;
  readonly isNearMemoryLimit?: boolean;
  /** Prefix of the actor keys. Requires `namespace` and `agent`. */
  readonly keyPrefix?: string;
  /** Sorts all actors by address. Otherwise they are listed partition by partition, which is faster for large pages. */
  readonly isSorted?: boolean;
  /** Sorts all actors by their last activity instead. */
  readonly order?: ActivityOrder | undefined;
}

export interface ActorOperations {
  list(filter: ActorFilter, page: FilteredPageRequest<ActorInfo>): Promise<Page<ActorInfo>>;
  get(address: string): Promise<ActorInfo>;
  waits(address: string): Promise<ActorWait[]>;
  /** Polled each second while a NATS message waits for this escaped address. Undefined if the actor is not stalled, or that is unknown. */
  stall(address: string, limits: StallLimits): Promise<Stall | undefined>;
  release(address: string): Promise<ActorInfo>;
  reset(address: string): Promise<ActorInfo>;
  getState(address: string, key: string): Promise<StateEntry>;
  listState(address: string, prefix: string, page: PageRequest): Promise<Page<StateEntry>>;
  /** Lists the open WebSockets of a partition's actors, optionally of one process only. Wakes no actor. */
  sockets(partition: number, process?: string, allowsStale?: boolean): Promise<ListedSocket[]>;
}

export interface ListedSocket {
  readonly actor: string;
  readonly id: string;
  /** Has the form `<process that holds the connection>.<number>` (see SOCKET_HOLDER_HEADER). */
  readonly holder: string;
}

export interface DeadLetterOperations {
  list(filter: AgentFilter, page: FilteredPageRequest<DeadLetter>): Promise<Page<DeadLetter>>;
  get(id: string): Promise<DeadLetter>;
  /** Puts the message of a dead letter into its receiver's mailbox again. */
  retry(id: string): Promise<void>;
  drop(id: string): Promise<void>;
}
