import type { AttemptEnd, QueueShare, TaskContent } from "../partition/tasks/task-protocol.ts";

/** The queues of tasks. A `queue` has the form `namespace/name`. */
export interface QueueOperations {
  /** Called for each stream of a program. Throws CLUSTER_VERSION_TOO_OLD. The caller passes the stream's first request to `heard`. */
  serve(offer: ProgramOffer, events: ProgramEvents): ProgramSession;
  /** Lists the queues that have tasks or programs, by name. With `isOwn`, counts only the partitions of this node. */
  list(isOwn?: boolean): Promise<QueueInfo[]>;
  /** Lists the oldest tasks of a queue. */
  tasks(queue: string, max: number): Promise<OpenTask[]>;
}

export type QueueInfo = QueueShare;

export interface ProgramOffer {
  readonly queue: string;
  readonly program: string;
  readonly stream: number;
  readonly slots: number;
  /** 0 without a limit. */
  readonly queueSlots: number;
  readonly leaseMs: number;
}

/** Messages to a program. */
export interface ProgramEvents {
  /** True while the program has not read its earlier tasks. It then gets no further ones. */
  readonly isBehind: boolean;
  task(task: OfferedTask): void;
  answered(lease: string, answer: "renewed" | "stop" | "accepted" | "refused"): void;
}

/** One stream of a program. The methods that take leases throw INVALID_ARGUMENT if a text is no lease. */
export interface ProgramSession {
  readonly heartbeatMs: number;
  /** Called for each request, before its reports. */
  heard(held: readonly string[], isDraining: boolean): void;
  progress(lease: string, progress: TaskContent): void;
  finish(lease: string, end: AttemptEnd): void;
  /** Called when `isBehind` has become false. */
  caughtUp(): void;
  /** A program that has `left` holds no tasks. After `broken` it may be dead. After `refused` it will probably call another node. */
  close(how: "left" | "broken" | "refused"): void;
}

export interface OfferedTask extends TaskContent {
  readonly lease: string;
  readonly idempotencyKey: string;
  readonly attempt: number;
  readonly sender: string;
  readonly progress: TaskContent | undefined;
  /** May be Infinity. */
  readonly timeoutMs: number;
  readonly traceparent: string | undefined;
}

export interface OpenTask {
  readonly idempotencyKey: string;
  readonly sender: string;
  readonly ageMs: number;
  readonly attempts: number;
  readonly program: string | undefined;
  readonly retryInMs: number;
  readonly lastError: string;
  readonly progress: TaskContent | undefined;
}
