/** The tasks of one queue in one partition, as its owner keeps them in memory. Actors take turns, and the tasks of one actor start in their order. */
import type { TaskRules } from "../../message/task-rules.ts";
import type { Actor, PendingAsk } from "../state/actor.ts";
import type { Claim, PendingTask, TaskControl } from "../state/pending-task.ts";

export interface QueuedTask {
  readonly ask: PendingAsk;
  readonly task: PendingTask;
  readonly queue: TaskQueue;
  readonly rules: TaskRules;
  /** The end of the running attempt's lease, on the `servedMs` clock, and the newest stream that has renewed it. */
  leaseUntilMs: number;
  stream: number;
  /** Number of times that a broken stream has kept the task from its program, under this owner. */
  brokenDeliveries: number;
  /** The streams that have begun to bring the running attempt's result. */
  resultStreams?: Set<number> | undefined;
  /** Set while the entry that ends the attempt or the task waits for its frame. */
  isEnding: boolean;
  /** Set if that entry has the program's final report. The functions are called when it is written. */
  onWritten: (() => void)[] | undefined;
}

export class TaskQueue {
  /** Has the form `namespace/name`. */
  readonly name: string;
  /** Oldest first. */
  readonly all = new Set<QueuedTask>();
  readonly running = new Set<QueuedTask>();
  /** Number of tasks that can start. */
  ready = 0;
  /** The tasks that can start. The first actor is next. */
  readonly #lines = new Map<Actor, Set<QueuedTask>>();
  readonly #byClaim = new Map<string, Set<QueuedTask>>();

  constructor(name: string) {
    this.name = name;
  }

  makeReady(task: QueuedTask): void {
    const line = this.#lines.getOrInsertComputed(task.ask.actor, () => new Set());
    if (!line.has(task)) this.ready++;
    line.add(task);
  }

  /** Removes and yields the tasks that can start, in their turn. */
  *takeReady(): Generator<QueuedTask> {
    for (const [actor, line] of this.#lines) {
      const task = line.values().next().value!;
      line.delete(task);
      this.ready--;
      this.#lines.delete(actor);
      if (line.size > 0) this.#lines.set(actor, line);
      yield task;
    }
  }

  started(task: QueuedTask, claim: Claim): void {
    this.running.add(task);
    this.#byClaim.getOrInsertComputed(keyOf(claim), () => new Set()).add(task);
  }

  /** Called before the task loses its attempt. */
  stopped(task: QueuedTask): void {
    if (!this.running.delete(task)) return;
    const key = keyOf(task.task.attempt!);
    const claimed = this.#byClaim.get(key)!;
    claimed.delete(task);
    if (claimed.size === 0) this.#byClaim.delete(key);
  }

  claimedBy(claim: Claim): ReadonlySet<QueuedTask> | undefined {
    return this.#byClaim.get(keyOf(claim));
  }

  remove(task: QueuedTask): void {
    this.all.delete(task);
    this.stopped(task);
    const line = this.#lines.get(task.ask.actor);
    if (line?.delete(task) !== true) return;
    this.ready--;
    if (line.size === 0) this.#lines.delete(task.ask.actor);
  }
}

function keyOf({ program, stream, claim }: Claim): string {
  return `${stream} ${claim} ${program}`;
}

/** Returns the fields by which an entry names its tasks. */
export function namesOf(
  { name }: TaskQueue,
  tasks: readonly QueuedTask[],
): Pick<TaskControl, "queue" | "asks"> {
  return { queue: name, asks: tasks.map(({ ask }) => ask.number) };
}
