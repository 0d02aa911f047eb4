/** The queries by which the node of a task program works with the partitions. All need cluster version 12. A `queue` has the form `namespace/name`. */
import type { AttemptEnd, QueueInfo, TaskContent } from "../../contract/queues.ts";
import type { Claim, TaskProgress } from "../state/pending-task.ts";

/** The longest time for which a partition holds a `task-poll`. It is below the timeout of calls between nodes. */
export const POLL_MS = 10_000;
export const CLAIM_TASKS_MAX = 1000;

interface OfQueue {
  readonly queue: string;
}

export interface TaskPoll extends OfQueue {
  /** Waits for a task that can start, or for an attempt that ends without a report of its program. */
  readonly until: "ready" | "stopped";
}

/** A retry gets the tasks of the first request. With `tasksMax` 0, it starts none if the first has not. */
export interface TaskClaim extends OfQueue, Claim {
  readonly tasksMax: number;
  readonly leaseMs: number;
}

/** The facts of a task that programs and operators get. */
export interface TaskFacts {
  readonly idempotencyKey: string;
  readonly failures: number;
  readonly progress: TaskProgress | undefined;
}

export interface ClaimedTask extends TaskFacts {
  readonly ask: number;
  readonly envelope: Uint8Array;
  readonly timeoutMs: number;
  /** Set if the attempt has a span. */
  readonly traceparent: string | undefined;
}

export interface ClaimAnswer {
  readonly tasks: readonly ClaimedTask[];
  /** Number of further tasks that can start. */
  readonly ready: number;
}

export interface LeaseReport extends Omit<Claim, "program"> {
  readonly ask: number;
  /** Makes the lease end after this time. */
  readonly leftMs?: number | undefined;
  readonly progress?: TaskContent | undefined;
  /** Says that a stream has brought the first piece of the result. */
  readonly beginsResult?: boolean | undefined;
  readonly end?: AttemptEnd | undefined;
}

/** The answer says for each report whether its lease was valid. */
export interface LeaseReports extends OfQueue, Omit<Claim, "claim"> {
  readonly reports: readonly LeaseReport[];
  /** Says that the program has no other leases of its earlier streams in this partition. */
  readonly isComplete?: boolean | undefined;
}

/** Sent to the queue's home partition, which has the hash of its name. */
export interface ProgramStatus extends OfQueue, Omit<Claim, "claim"> {
  /** 0 if the program takes no tasks. */
  readonly slots: number;
  readonly queueSlots: number;
  /** Slots in use, and further ones that the program wants to use. */
  readonly used: number;
  readonly wanted: number;
  /** Time after which the status lapses. */
  readonly leftMs: number;
  /** Set in reply to "needs-census". */
  readonly census?: readonly ProgramAttempts[] | undefined;
}

export interface ProgramAttempts {
  readonly program: string;
  readonly leftMs: number;
}

export type ProgramAnswer =
  | { readonly kind: "unlimited" }
  | { readonly kind: "needs-census" }
  /** `free` is negative if more slots are in use than the limit allows. */
  | { readonly kind: "limited"; readonly free: number };

export interface ListedTask extends TaskFacts {
  readonly sender: string;
  readonly ageMs: number;
  readonly program: string | undefined;
  readonly retryInMs: number;
  readonly lastError: string;
}

export const TASK_QUERIES: ReadonlySet<string> = new Set<keyof TaskReads | keyof TaskCommands>([
  "task-poll",
  "task-census",
  "queues",
  "tasks",
  "task-claim",
  "task-reports",
  "task-program",
]);

export interface TaskReads {
  /** Answers with the number of tasks that can start, or with 1 if an attempt has stopped. The answer is 0 after POLL_MS. */
  "task-poll": [TaskPoll, number];
  /** Has one item for each running attempt. */
  "task-census": [OfQueue, ProgramAttempts[]];
  queues: [unknown, QueueInfo[] | undefined];
  /** The oldest tasks of a queue. */
  tasks: [OfQueue & { readonly max: number }, ListedTask[]];
}

export interface TaskCommands {
  "task-claim": [TaskClaim, ClaimAnswer];
  "task-reports": [LeaseReports, boolean[]];
  "task-program": [ProgramStatus, ProgramAnswer];
}
