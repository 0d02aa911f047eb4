/** The logged state of a task, and the control entries that change it. ../tasks/ has the work of the partition's owner. */
import type { BinaryReader, BinaryWriter } from "../../message/binary.ts";
import type { PartitionState } from "./partition-state.ts";

const TASK_BYTES = 768;

/** Identifies a claim: one request of a program for tasks. */
export interface Claim {
  readonly program: string;
  /** Number of the program's stream, and of the claim in this stream. */
  readonly stream: number;
  readonly claim: number;
}

/** Times are on the `servedMs` clock. */
export interface RunningAttempt extends Claim {
  readonly startedMs: number;
  readonly leaseMs: number;
}

export interface TaskProgress {
  /** Counts the progress entries of all attempts. */
  readonly number: number;
  readonly contentType: string;
  readonly base64: string;
}

export interface PendingTask {
  /** The task's ask. */
  readonly envelope: Buffer;
  /** Time of its turn, on the `servedMs` clock and on the agents' clock. */
  readonly createdMs: number;
  readonly turnNowMs: number;
  attempt: RunningAttempt | undefined;
  /** Set when an attempt has failed. `isInDoubt` says that one of them was cut off, and so may have taken effect. */
  failures:
    | {
        readonly count: number;
        readonly lastError: string;
        readonly isInDoubt: boolean;
        readonly retryAtMs: number;
      }
    | undefined;
  progress: TaskProgress | undefined;
  /** The newest ask for progress, with the number of the progress that the actor has. */
  watcher: { readonly ask: number; readonly seen: number } | undefined;
}

/** Changes the tasks whose asks have these numbers. `queue` has the form `namespace/name`. */
export type TaskControl = { readonly queue: string; readonly asks: readonly number[] } & (
  | { readonly kind: "task-start"; readonly attempt: RunningAttempt }
  /** Undoes a start whose task has not reached the program. */
  | { readonly kind: "task-release" }
  | { readonly kind: "task-retry"; readonly failures: NonNullable<PendingTask["failures"]> }
  | { readonly kind: "task-progress"; readonly progress: TaskProgress }
);

export function newTask(envelope: Buffer, createdMs: number, turnNowMs: number): PendingTask {
  return {
    envelope,
    createdMs,
    turnNowMs,
    attempt: undefined,
    failures: undefined,
    progress: undefined,
    watcher: undefined,
  };
}

/** Estimates the bytes of a task, with its ask and its place in the queue. */
export function memoryOf({ envelope, progress, failures }: PendingTask): number {
  return (
    TASK_BYTES +
    envelope.length +
    (progress?.base64.length ?? 0) +
    (failures?.lastError.length ?? 0)
  );
}

export function applyTaskControl(
  { asks, counters }: Pick<PartitionState, "asks" | "counters">,
  control: TaskControl,
): void {
  for (const number of control.asks) {
    const task = asks.get(number)?.task;
    if (task === undefined) continue;
    counters.grownBytes -= memoryOf(task);
    if (control.kind === "task-progress") task.progress = control.progress;
    else task.attempt = control.kind === "task-start" ? control.attempt : undefined;
    if (control.kind === "task-retry") task.failures = control.failures;
    counters.grownBytes += memoryOf(task);
  }
}

export function writeTask(writer: BinaryWriter, { envelope, ...fields }: PendingTask): void {
  const { createdMs, turnNowMs, ...changes } = fields;
  writer.constantBlock(envelope);
  writer.f64(createdMs);
  writer.f64(turnNowMs);
  // Most tasks of a long queue have not changed.
  const hasChanged = Object.values(changes).some((each) => each !== undefined);
  writer.option(hasChanged ? changes : undefined, (some) => writer.utf8(JSON.stringify(some)));
}

export function readTask(reader: BinaryReader): PendingTask {
  const task = newTask(Buffer.from(reader.block()), reader.f64(), reader.f64());
  return Object.assign(
    task,
    reader.option(() => JSON.parse(reader.utf8()) as Partial<PendingTask>),
  );
}
