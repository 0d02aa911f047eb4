/**
 * Keeps the tasks of a partition's actors in their queues, and starts them for programs. ADR 26 has the design.
 *
 * Owns the order of the waiting tasks. It is not logged, and is rebuilt when the partition is opened.
 * 1. A program gets a task only when the entry that starts its attempt is durable.
 * 2. The callbacks of the state can come in the middle of a turn's entry, so they leave all writing to `tick`.
 */
import type { TaskContent } from "../../contract/queues.ts";
import { MinHeap } from "../../../base/collections/heap.ts";
import { Queue } from "../../../base/collections/queue.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { SOURCE_SYSTEM } from "../../../storage/frame-codec.ts";
import { FLAG_REPLY } from "../../message/envelope-codes.ts";
import { encodeEnvelope, receiverOf } from "../../message/envelope.ts";
import { isOldCall } from "../../message/old-work.ts";
import { PROGRESS_ADDRESS, PROGRESS_HEADER } from "../../message/task-headers.ts";
import {
  queueNameOf,
  repeatsOldServer,
  taskRefusal,
  taskRulesOf,
} from "../../message/task-rules.ts";
import { encodeControl } from "../control.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { PendingAsk } from "../state/actor.ts";
import { unavailabilityOf } from "../state/availability.ts";
import { applyTaskControl, type TaskControl } from "../state/pending-task.ts";
import { QueuePrograms } from "./queue-programs.ts";
import { TaskAttempts } from "./task-attempts.ts";
import type { ClaimAnswer, TaskClaim, TaskPoll } from "./task-protocol.ts";
import { namesOf, type QueuedTask, TaskQueue } from "./task-queue.ts";
import { recordAttempt } from "./task-spans.ts";
import { claimedOf } from "./task-views.ts";
import { TaskPolls } from "./task-polls.ts";

/** Size at which a claim takes no further task. */
const CLAIM_BYTES = 1024 * 1024;
/** Space for the number of an ask in an entry. */
const ASK_BYTES = 20;
/** Codes that tell the agent that no attempt has succeeded or was cut off. */
const CERTAIN_FAILURES: ReadonlySet<ErrorCode> = new Set([
  "ASK_TIMEOUT",
  "TASK_FAILED",
  "TASK_REJECTED",
]);
const NOT_LOGGED = "the task may have run: its agent became ephemeral, and the node was restarted";

export class TaskQueues {
  /** By name, in the form `namespace/name`. A queue without tasks is removed. */
  readonly queues = new Map<string, TaskQueue>();
  readonly byAsk = new Map<number, QueuedTask>();
  readonly polls = new TaskPolls();
  readonly programs = new QueuePrograms();
  readonly attempts: TaskAttempts;
  readonly #host: PartitionProcessor;
  /** Numbers of the asks whose tasks wait for a retry, on the `servedMs` clock. */
  readonly #retries = new MinHeap<number>();
  /** Tasks that wait until their agent is resumed or their actor is released. */
  readonly #parked = new Set<QueuedTask>();
  readonly #jobs = new Queue<() => void>();

  constructor(host: PartitionProcessor) {
    this.#host = host;
    this.attempts = new TaskAttempts(host, this);
  }

  /** Called when the partition takes up work. */
  resume(): void {
    const { agents, asks, local } = this.#host.state;
    local.tasks = this;
    if (agents.size > 0) this.programs.awaitStatuses(this.#host.clock.servedMs());
    for (const ask of asks.values()) {
      if (ask.task === undefined) continue;
      // The task is from before its agent became ephemeral, so the log lacks its later attempts.
      if (ask.actor.agent.isEphemeral) this.#refuse(ask, "OUTCOME_UNKNOWN", NOT_LOGGED);
      else this.added(ask);
    }
  }

  added(ask: PendingAsk): void {
    const task = ask.task!;
    const [name, rules] = [queueNameOf(task.envelope), taskRulesOf(task.envelope)];
    const refusal = taskRefusal(name, rules);
    if (refusal !== undefined) {
      this.#refuse(ask, "INVALID_ARGUMENT", refusal);
      return;
    }
    const queue = this.queues.getOrInsertComputed(
      `${ask.actor.agent.namespace}/${name}`,
      (key) => new TaskQueue(key),
    );
    const live = { leaseUntilMs: 0, stream: 0, isEnding: false, onWritten: undefined };
    const queued = { ask, task, queue, rules, brokenDeliveries: 0, ...live };
    queue.all.add(queued);
    this.byAsk.set(ask.number, queued);
    if (task.attempt === undefined) this.enqueue(queued);
    else this.attempts.inherit(queued);
    if (task.watcher !== undefined) this.watched(ask);
  }

  /** Fails a task that is in no queue. */
  #refuse(ask: PendingAsk, code: ErrorCode, reason: string): void {
    this.#jobs.push(() => {
      if (this.#isOpen(ask)) this.#host.mail.failures.failAsk(ask.actor, ask.number, code, reason);
    });
  }

  ended(ask: PendingAsk): void {
    const queued = this.byAsk.get(ask.number);
    if (queued === undefined) return;
    const { queue, onWritten } = queued;
    if (queue.running.has(queued) && !queued.isEnding)
      recordAttempt(this.#host, queued, "cancelled");
    if (queue.running.has(queued) && onWritten === undefined)
      this.polls.wake(queue.name, "stopped", 1);
    this.byAsk.delete(ask.number);
    this.#parked.delete(queued);
    queue.remove(queued);
    if (queue.all.size === 0) this.queues.delete(queue.name);
    for (const written of onWritten ?? []) written();
  }

  /** Called when a task has new progress, or its actor has asked for it. */
  watched(ask: PendingAsk): void {
    this.#jobs.push(() => {
      const { watcher, progress } = ask.task!;
      const waiting = watcher && ask.actor.asks.get(watcher.ask);
      if (waiting === undefined || progress === undefined || progress.number <= watcher!.seen)
        return;
      const { contentType, base64, number } = progress;
      const content = { contentType, content: Buffer.from(base64, "base64") };
      const headers = { [PROGRESS_HEADER]: String(number) };
      this.#reply(waiting, `${PROGRESS_ADDRESS}${ask.number}`, content, headers);
    });
  }

  /** Called after an entry that may have made actors available. */
  availabilityChanged(): void {
    for (const queued of this.#parked) {
      const { actor } = queued.ask;
      if (unavailabilityOf(actor.agent, actor) !== undefined) continue;
      this.#parked.delete(queued);
      this.enqueue(queued);
    }
  }

  /** Makes a task without an attempt wait for its next one. */
  enqueue(queued: QueuedTask): void {
    const { ask, task, queue } = queued;
    const retryAtMs = task.failures?.retryAtMs;
    if (retryAtMs !== undefined && retryAtMs > this.#host.clock.servedMs()) {
      this.#retries.push(retryAtMs, ask.number);
      return;
    }
    queue.makeReady(queued);
    if (!this.#host.oldWork.isPaused) this.polls.wake(queue.name, "ready", queue.ready);
  }

  /** Called when the pause after a restore may have ended. */
  pauseEnded(): void {
    for (const { name } of this.queues.values()) {
      const ready = this.#readyIn(name);
      if (ready > 0) this.polls.wake(name, "ready", ready);
    }
  }

  /** On the `servedMs` clock. The polls have a time of their own. */
  get nextTickMs(): number {
    if (this.#jobs.length > 0) return 0;
    return Math.min(this.#retries.minKey, this.attempts.nextTickMs);
  }

  tick(nowMs: number): void {
    while (this.#jobs.length > 0) this.#jobs.shift()!();
    while (this.#retries.minKey <= nowMs) {
      const queued = this.byAsk.get(this.#retries.pop()!);
      if (queued !== undefined) this.enqueue(queued);
    }
    this.attempts.tick(nowMs);
    this.polls.tick(nowMs);
  }

  poll(poll: TaskPoll, answer: (count: number) => void): void {
    const ready = poll.until === "ready" ? this.#readyIn(poll.queue) : 0;
    if (ready > 0) answer(ready);
    else this.polls.add(poll, this.#host.clock.servedMs(), answer);
  }

  #readyIn(queue: string): number {
    return this.#host.oldWork.isPaused ? 0 : (this.queues.get(queue)?.ready ?? 0);
  }

  claim(claim: TaskClaim, answer: (answer: ClaimAnswer) => void): void {
    const { frames } = this.#host;
    frames.whenSpace(SMALL_ENTRY_BYTES + claim.tasksMax * ASK_BYTES, () => {
      const queue = this.queues.get(claim.queue);
      const started = queue && (queue.claimedBy(claim) ?? this.#start(queue, claim));
      const tasks = Array.from(started ?? [], (each) => claimedOf(this.#host, each));
      const respond = (): void => answer({ tasks, ready: this.#readyIn(claim.queue) });
      if (tasks.length === 0) respond();
      else frames.afterCommit(respond);
    });
  }

  #start(queue: TaskQueue, { tasksMax, program, stream, claim, leaseMs }: TaskClaim): QueuedTask[] {
    if (tasksMax === 0 || this.#readyIn(queue.name) === 0) return [];
    const tasks: QueuedTask[] = [];
    let bytes = 0;
    for (const queued of queue.takeReady()) {
      if (!this.#mayStart(queued)) continue;
      bytes += queued.task.envelope.length;
      if (tasks.push(queued) === tasksMax || bytes >= CLAIM_BYTES) break;
    }
    const attempt = { program, stream, claim, leaseMs, startedMs: this.#host.clock.servedMs() };
    this.write({ kind: "task-start", ...namesOf(queue, tasks), attempt });
    for (const queued of tasks) this.attempts.begin(queued, leaseMs);
    return tasks;
  }

  /** Parks or fails a task that may not start. */
  #mayStart(queued: QueuedTask): boolean {
    const { actor, deadlineMs } = queued.ask;
    // The next tick fails it.
    if (deadlineMs <= this.#host.clock.servedMs()) return false;
    if (unavailabilityOf(actor.agent, actor) !== undefined) {
      this.#parked.add(queued);
      return false;
    }
    if (!repeatsOldServer(this.#host.ports.afterRestore(), queued.task.envelope)) return true;
    const reason = "was not started: the server was restored, and the old one may have run it";
    this.#jobs.push(() => this.fail(queued, "OUTCOME_UNKNOWN", reason));
    return false;
  }

  /** Logs and applies an entry, for which the open frame must have space. The tasks of ephemeral actors are not in the log. */
  write(control: TaskControl): void {
    const { state, frames } = this.#host;
    const asks = control.asks.filter((ask) => !state.asks.get(ask)!.actor.agent.isEphemeral);
    if (asks.length > 0) frames.writer.control(encodeControl({ ...control, asks }));
    applyTaskControl(state, control);
  }

  /** Answers a task's ask with a result. */
  succeed({ ask, task }: QueuedTask, result: TaskContent): void {
    this.#reply(ask, receiverOf(task.envelope), result);
  }

  /** Answers a task's ask with a failure. `reason` continues a sentence about the task. */
  fail({ ask, task }: QueuedTask, code: ErrorCode, reason: string): void {
    if (!this.#isOpen(ask)) return;
    const doubt = CERTAIN_FAILURES.has(code) ? this.#doubtAbout(task) : "";
    const text = `the task in the queue ${queueNameOf(task.envelope)} ${doubt}${reason}`;
    this.#host.mail.failures.failAsk(
      ask.actor,
      ask.number,
      doubt === "" ? code : "OUTCOME_UNKNOWN",
      text,
    );
  }

  /** Returns why a task may have taken effect although its last attempt has not, or "". */
  #doubtAbout({ envelope, failures }: QueuedTask["task"]): string {
    if (failures?.isInDoubt === true) return "may have taken effect in an earlier attempt, and ";
    const restore = this.#host.ports.afterRestore();
    const isOld = restore !== undefined && isOldCall(restore, envelope);
    return isOld ? "may have run before the server was restored, and " : "";
  }

  /** Called when the deadline of an ask has passed. Returns false if the ask is no queued task. */
  expire(ask: PendingAsk): boolean {
    const queued = this.byAsk.get(ask.number);
    if (queued === undefined) return false;
    const { attempt, failures } = queued.task;
    const last = failures ? `; the last attempt ${failures.lastError}` : "";
    if (attempt !== undefined)
      this.fail(queued, "OUTCOME_UNKNOWN", "was still running at its deadline");
    else if (failures === undefined)
      this.fail(queued, "ASK_TIMEOUT", "was not started before its deadline");
    else this.fail(queued, "ASK_TIMEOUT", `has not succeeded before its deadline${last}`);
    return true;
  }

  #reply(
    ask: PendingAsk,
    sender: string,
    { contentType, content }: TaskContent,
    headers: Readonly<Record<string, string>> = {},
  ): void {
    const { actor, number } = ask;
    const head = { flags: FLAG_REPLY, id: "", sender, receiver: actor.address };
    const envelope = encodeEnvelope(
      { ...head, correlation: BigInt(number) },
      { contentType, content, headers },
    );
    this.#host.mail.acceptOwn(SOURCE_SYSTEM, actor, envelope, () => this.#isOpen(ask));
  }

  #isOpen(ask: PendingAsk): boolean {
    return this.#host.state.asks.get(ask.number) === ask;
  }
}
