/**
 * Follows the running attempts at a partition's tasks to their end.
 *
 * Owns their leases. Renewals are not logged, so each lease begins again when the partition is opened.
 * 1. Only a report with the lease of the running attempt counts, and only the first final one.
 * 2. Progress and final reports are answered when they are durable.
 * 3. Time in which the node is frozen does not count against a lease.
 */
import type { AttemptEnd, TaskContent } from "../../contract/queues.ts";
import { asBuffer } from "../../../base/bytes.ts";
import { LOG_WARN } from "../../contract/watch.ts";
import { retryDelayOf } from "../../message/task-rules.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import type { PartitionProcessor } from "../processor.ts";
import { shortReason } from "../state/availability.ts";
import type { TaskControl } from "../state/pending-task.ts";
import type { LeaseReport, LeaseReports } from "./task-protocol.ts";
import { namesOf, type QueuedTask } from "./task-queue.ts";
import type { TaskQueues } from "./task-queues.ts";
import { recordAttempt } from "./task-spans.ts";

/** Least time that a program has to find the new owner of a partition. */
const INHERITED_LEASE_MS_MIN = 30_000;
/** Least time between two passes over the running attempts. */
const SWEEP_MS = 100;
/** Longest time between two such passes. A pass that is this late shows that the node was frozen. */
const WATCH_MS = 250;
/** Number of broken deliveries of a large input or result that fail an attempt. A content that never arrives would be sent for ever. */
const BROKEN_DELIVERIES_MAX = 5;
/** A smaller task does not cause such breaks, but may wait behind one that does. */
const LARGE_TASK_BYTES = 256 * 1024;
/** Space for an entry with a shortened error, in which JSON may escape each character. */
const ENTRY_BYTES = 3 * SMALL_ENTRY_BYTES;

export class TaskAttempts {
  /** On the `servedMs` clock. */
  nextTickMs = Infinity;
  readonly #host: PartitionProcessor;
  readonly #tasks: TaskQueues;

  constructor(host: PartitionProcessor, tasks: TaskQueues) {
    this.#host = host;
    this.#tasks = tasks;
  }

  begin(queued: QueuedTask, leaseMs: number): void {
    const attempt = queued.task.attempt!;
    queued.queue.started(queued, attempt);
    queued.stream = attempt.stream;
    queued.resultStreams = undefined;
    this.#setLease(queued, this.#host.clock.servedMs() + leaseMs);
  }

  /** Called for an attempt that an earlier owner has started. */
  inherit(queued: QueuedTask): void {
    this.begin(queued, Math.max(queued.task.attempt!.leaseMs, INHERITED_LEASE_MS_MIN));
  }

  #setLease(queued: QueuedTask, untilMs: number): void {
    queued.leaseUntilMs = untilMs;
    const watchMs = this.#host.clock.servedMs() + WATCH_MS;
    this.nextTickMs = Math.min(this.nextTickMs, untilMs, timeoutAtMs(queued), watchMs);
  }

  tick(nowMs: number): void {
    if (this.nextTickMs > nowMs) return;
    const lateMs = nowMs - this.nextTickMs;
    let nextMs = Infinity;
    for (const { running } of this.#tasks.queues.values()) {
      for (const queued of running) {
        if (lateMs > WATCH_MS) extendLease(queued, lateMs, nowMs);
        nextMs = Math.min(nextMs, nowMs + WATCH_MS);
        const dueMs = Math.min(queued.leaseUntilMs, timeoutAtMs(queued));
        if (dueMs > nowMs || queued.isEnding) nextMs = Math.min(nextMs, dueMs);
        else this.#cutOff(queued, nowMs);
      }
    }
    this.nextTickMs = Math.max(nextMs, nowMs + SWEEP_MS);
  }

  #cutOff(queued: QueuedTask, nowMs: number): void {
    const isLate = timeoutAtMs(queued) <= nowMs;
    recordAttempt(this.#host, queued, isLate ? "timeout" : "lost");
    const why = isLate
      ? `took longer than its timeout of ${queued.rules.attemptTimeoutMs} ms`
      : `was lost: the program ${queued.task.attempt!.program} has stopped, or has not renewed its lease`;
    this.#failed(queued, why, true);
  }

  report(request: LeaseReports, answer: (areValid: boolean[]) => void): void {
    const { frames } = this.#host;
    let unwritten = 1;
    const written = (): void => {
      if (--unwritten === 0) frames.afterCommit(() => answer(areValid));
    };
    if (request.isComplete === true) this.#releaseOthers(request);
    const areValid = request.reports.map((report) => {
      const queued = this.#attemptOf(request, report);
      if (queued === undefined) return false;
      const { end } = report;
      if (queued.isEnding && queued.onWritten === undefined) return false;
      if (end !== undefined) {
        unwritten++;
        (queued.onWritten ??= []).push(written);
      }
      if (!queued.isEnding) this.#take(queued, request.stream, report);
      return true;
    });
    // Renewals change nothing that is logged. But an ended lease must not be reported before its end is durable.
    const isRenewal = areValid.every((isValid, i) => isValid && !changesTask(request.reports[i]!));
    if (isRenewal) answer(areValid);
    else frames.whenSpace(0, written);
  }

  #attemptOf(
    { queue, program }: LeaseReports,
    { ask, stream, claim }: LeaseReport,
  ): QueuedTask | undefined {
    const queued = this.#tasks.byAsk.get(ask);
    const attempt = queued?.queue.name === queue ? queued.task.attempt : undefined;
    const isSame = attempt?.program === program && attempt.stream === stream;
    return isSame && attempt.claim === claim ? queued : undefined;
  }

  #take(queued: QueuedTask, stream: number, report: LeaseReport): void {
    const { leftMs, progress, beginsResult, end } = report;
    // The node of an earlier stream may notice its break only after the program has opened the next one.
    if (stream >= queued.stream) {
      queued.stream = stream;
      if (leftMs !== undefined) this.#setLease(queued, this.#host.clock.servedMs() + leftMs);
      if (progress !== undefined) this.#progress(queued, progress);
    }
    if (end !== undefined) this.#end(queued, end);
    else if (beginsResult === true) this.#resultBegun(queued, stream);
  }

  #resultBegun(queued: QueuedTask, stream: number): void {
    if ((queued.resultStreams ??= new Set()).add(stream).size <= BROKEN_DELIVERIES_MAX) return;
    const streams = `${BROKEN_DELIVERIES_MAX} streams of the program ${queued.task.attempt!.program}`;
    const error = `it has run, but ${streams} have ended before its result had arrived`;
    this.#end(queued, { kind: "interrupted", error });
  }

  #progress(queued: QueuedTask, { contentType, content }: TaskContent): void {
    const { ask, task, queue } = queued;
    const base64 = asBuffer(content).toString("base64");
    this.#host.frames.whenSpace(SMALL_ENTRY_BYTES + base64.length, () => {
      if (!queue.running.has(queued)) return;
      // A program writes its newest progress again on each new stream.
      if (task.progress?.base64 === base64 && task.progress.contentType === contentType) return;
      const progress = { number: (task.progress?.number ?? 0) + 1, contentType, base64 };
      this.#tasks.write({ kind: "task-progress", ...namesOf(queue, [queued]), progress });
      this.#tasks.watched(ask);
    });
  }

  #end(queued: QueuedTask, end: AttemptEnd): void {
    queued.isEnding = true;
    const { messageBytesMax: max } = queued.ask.actor.revision.manifest.limits;
    const isTooLarge = end.kind === "succeeded" && end.content.length > max;
    if (end.kind !== "released")
      recordAttempt(this.#host, queued, isTooLarge ? "rejected" : end.kind);
    if (isTooLarge) {
      const size = `${end.content.length} bytes, and the agent's spec.limits.messageBytesMax is ${max}`;
      this.#tasks.fail(queued, "TASK_REJECTED", `has run, but its result has ${size}`);
    } else if (end.kind === "succeeded") this.#tasks.succeed(queued, end);
    else if (end.kind === "released") this.#release(queued, end.isUndelivered === true);
    else if (end.kind === "rejected")
      this.#tasks.fail(queued, "TASK_REJECTED", `was rejected: ${end.error}`);
    else if (end.kind === "failed") this.#failed(queued, `failed: ${end.error}`, false);
    else this.#failed(queued, `was interrupted: ${end.error}`, true);
  }

  #release(queued: QueuedTask, isUndelivered: boolean): void {
    const { attempt, envelope } = queued.task;
    const isCounted = isUndelivered && envelope.length > LARGE_TASK_BYTES;
    if (isCounted && ++queued.brokenDeliveries % BROKEN_DELIVERIES_MAX === 0) {
      const times = `broke ${BROKEN_DELIVERIES_MAX} times before its ${envelope.length} bytes had arrived`;
      const why = `has not begun: the connection to a program, last ${attempt!.program}, ${times}`;
      this.#failed(queued, why, false);
    } else this.#requeue(queued, { kind: "task-release", ...namesOf(queued.queue, [queued]) });
  }

  /** `why` continues a sentence about the attempt. */
  #failed(queued: QueuedTask, why: string, isCutOff: boolean): void {
    const { ask, task, queue, rules } = queued;
    const { clock, ports } = this.#host;
    const count = (task.failures?.count ?? 0) + 1;
    const isInDoubt = isCutOff || task.failures?.isInDoubt === true;
    queued.isEnding = true;
    if (count >= rules.attemptsMax) {
      const code = isCutOff ? "OUTCOME_UNKNOWN" : "TASK_FAILED";
      this.#tasks.fail(queued, code, `has no attempt left: attempt ${count} ${why}`);
      return;
    }
    const lastError = shortReason(why);
    const line = `a task in the queue ${queue.name} will be retried: attempt ${count} ${lastError}`;
    ports.logError(ask.actor.address, line, LOG_WARN);
    const retryAtMs = clock.servedMs() + retryDelayOf(rules, count);
    const failures = { count, lastError, isInDoubt, retryAtMs };
    this.#requeue(queued, { kind: "task-retry", ...namesOf(queue, [queued]), failures });
  }

  #requeue(queued: QueuedTask, control: TaskControl): void {
    const { queue } = queued;
    this.#host.frames.whenSpace(ENTRY_BYTES, () => {
      if (!queue.running.has(queued)) return;
      const { onWritten } = queued;
      queue.stopped(queued);
      this.#tasks.write(control);
      queued.isEnding = false;
      queued.onWritten = undefined;
      if (onWritten === undefined) this.#tasks.polls.wake(queue.name, "stopped", 1);
      for (const written of onWritten ?? []) written();
      this.#tasks.enqueue(queued);
    });
  }

  /** Releases the tasks that an earlier stream of the program has claimed, and that the program has not got. */
  #releaseOthers({ queue, program, stream, reports }: LeaseReports): void {
    const held = new Set(reports.map(({ ask, stream: of, claim }) => `${ask} ${of} ${claim}`));
    for (const queued of this.#tasks.queues.get(queue)?.running ?? []) {
      const attempt = queued.task.attempt!;
      if (attempt.program !== program || attempt.stream >= stream || queued.isEnding) continue;
      if (!held.has(`${queued.ask.number} ${attempt.stream} ${attempt.claim}`))
        this.#end(queued, { kind: "released", isUndelivered: true });
    }
  }
}

/** A lease that was renewed since the freeze gains nothing. */
function extendLease(queued: QueuedTask, byMs: number, nowMs: number): void {
  const wholeMs = Math.max(queued.leaseUntilMs, nowMs + queued.task.attempt!.leaseMs);
  queued.leaseUntilMs = Math.min(queued.leaseUntilMs + byMs, wholeMs);
}

function changesTask({ end, progress }: LeaseReport): boolean {
  return end !== undefined || progress !== undefined;
}

function timeoutAtMs({ task, rules }: QueuedTask): number {
  return task.attempt!.startedMs + rules.attemptTimeoutMs;
}
