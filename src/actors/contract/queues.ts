/** The queues of tasks. A `queue` has the form `namespace/name`. */
export interface QueueOperations {
  /** Called for each stream of a program. Throws NOT_READY while the cluster version lacks tasks. The caller passes the stream's first request to `heard`. */
  serve(offer: ProgramOffer, events: ProgramEvents): ProgramSession;
  /** Lists the queues that have tasks or programs, by name. With `isOwn`, counts only the partitions of this node. */
  list(isOwn?: boolean): Promise<QueueInfo[]>;
  /** Lists the oldest tasks of a queue. */
  tasks(queue: string, max: number): Promise<OpenTask[]>;
}

export interface ProgramOffer {
  readonly queue: string;
  readonly program: string;
  readonly stream: number;
  readonly slots: number;
  /** 0 without a limit. */
  readonly queueSlots: number;
  readonly leaseMs: number;
  /** If so, its leases end soon after its stream has broken. */
  readonly hasDefaultLease: boolean;
}

/** Messages to a program. */
export interface ProgramEvents {
  /** True while the program has not read its earlier tasks. It then gets no further ones. */
  readonly isBehind: boolean;
  /** The leases of the tasks that are not written completely, oldest first. The program can't renew them. */
  readonly unsent: Iterable<string>;
  task(task: OfferedTask): void;
  /** Takes a task back. Returns false if it is written completely. */
  withdraw(lease: string): boolean;
  answered(lease: string, answer: "renewed" | "stop" | "accepted" | "refused"): void;
  /** Called when a paused stream may be read again, such as when `unsavedBytes` of the session has fallen. */
  spaceFreed(): void;
}

/** One stream of a program. The methods that take leases throw INVALID_ARGUMENT if a text is no lease. */
export interface ProgramSession {
  readonly heartbeatMs: number;
  /** Size of the reports that are not durable yet. */
  readonly unsavedBytes: number;
  /** Called for each request, before its reports. */
  heard(held: readonly string[], isDraining: boolean): void;
  /** Called in place of the heartbeats that the node does not read. */
  renewAll(): void;
  progress(lease: string, progress: TaskContent): void;
  /** Called for the first piece of a result on this stream. */
  resultBegun(lease: string): void;
  finish(lease: string, end: AttemptEnd): void;
  /** Called when `isBehind` has become false. */
  caughtUp(): void;
  /** A program that is `done` has begun none of the tasks that it still has. After `broken` it may be dead. After `refused` it will probably call another node. */
  close(how: "done" | "broken" | "refused"): void;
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

export interface TaskContent {
  readonly contentType: string;
  readonly content: Uint8Array;
}

/** How an attempt has ended. A task is `released` if it has not reached the program, and `isUndelivered` if a broken stream was the reason. */
export type AttemptEnd =
  | ({ readonly kind: "succeeded" } & TaskContent)
  | { readonly kind: "failed" | "rejected" | "interrupted"; readonly error: string }
  | { readonly kind: "released"; readonly isUndelivered?: boolean };

/** A queue. In the answer of one partition, only the home partition has the programs. */
export interface QueueInfo {
  readonly queue: string;
  readonly waiting: number;
  readonly running: number;
  readonly oldestWaitingMs: number;
  readonly programs: number;
  readonly slots: number;
  readonly queueSlots: number;
}
