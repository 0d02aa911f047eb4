/** One attempt at a task, from the call of the program's handler to its final report. */
import {
  type Task as TaskMessage,
  TaskReport,
  TaskReportKind,
  type TaskTerms,
} from "../../src/gen/caxton/v1/task.ts";
import { encode } from "../content/encode.ts";
import { type Content, contentOf, encodeContent } from "./content.ts";

const PROGRESS_BYTES_MAX = 16 * 1024;
const ERROR_CHARACTERS_MAX = 2000;
/** Bounds the search of an error, whose getters can make causes without end. */
const NESTED_ERRORS_MAX = 100_000;
/** The node's clock for an attempt starts before the task arrives, by up to about this time. */
const DELIVERY_MS = 1000;

/** The reasons for an abort. */
export const STOPPING = "The program is stopping.";
export const LAPSED = "The task's lease has lapsed.";
const TIMED_OUT = "The attempt has timed out.";
const ENDED = "The node has ended the attempt, such as for a cancellation.";

/** The input of a task, and the facts of this attempt. */
export interface Task extends Content {
  readonly contentType: string;
  /** The same in all attempts. Store it with the task's effect, so that a retry can detect that the work is done. */
  readonly idempotencyKey: string;
  /** 1 for the first attempt. */
  readonly attempt: number;
  /** Address of the actor that waits for the result. */
  readonly sender: string;
  /** Aborts when the task is cancelled, when its time is over, when its lease can't be renewed, or at a stop that aborts. The reason's text says which. */
  readonly signal: AbortSignal;
  /** Time from the start after which the node ends the attempt. May be Infinity. */
  readonly timeoutMs: number;
  /** W3C trace context, if the task is traced. */
  readonly traceparent: string | undefined;
  /** The newest progress of earlier attempts. */
  readonly lastProgress: Content | undefined;
  /** Reports progress of at most 16 KiB to the agent and to later attempts. A quick succession is thinned out. */
  progress(content: unknown): void;
}

/**
 * Returns the result, which is encoded like the content of a message. An error fails the attempt.
 * Async handlers run concurrently, so they must not share the object that they return.
 * After the task's signal has aborted, any result or error counts as an interruption, because the work may be half done.
 */
export type TaskHandler = (task: Task) => unknown;

/** Thrown by a handler to fail its task without a retry. The agent gets TASK_REJECTED with the error's text, unless the attempt was aborted. */
export class TaskRejection extends Error {
  override readonly name = "TaskRejection";
}

/** Thrown by a handler whose work was cut off, and so may have taken effect. */
export class TaskInterruption extends Error {
  override readonly name = "TaskInterruption";
}

export class TaskAttempt {
  readonly lease: string;
  /** Time of the task or of its newest renewal, by `performance.now`. */
  renewedMs: number;
  /** Like `renewedMs`, but the earliest time at which it may have arrived. It may have waited in a buffer since. */
  confirmedMs: number;
  /** Set when the handler has ended. */
  final: TaskReport | undefined;
  /** The newest progress, until it is written on the present stream. */
  progress: TaskReport | undefined;
  /** Kept for the next stream, because a node may die before it has stored the progress. */
  newestProgress: TaskReport | undefined;
  readonly #timeoutAtMs: number;
  /** Reason for the lease's end. Set when a node first reports that end. */
  #ending: string | undefined;
  #controller: AbortController | undefined;
  #reason: Error | undefined;

  constructor({ lease, timeoutMs }: TaskMessage, arrivedMs: number) {
    this.lease = lease;
    this.renewedMs = this.confirmedMs = arrivedMs;
    this.#timeoutAtMs = arrivedMs + (Math.max(timeoutMs / 2, timeoutMs - DELIVERY_MS) || Infinity);
  }

  get isAborted(): boolean {
    return this.#reason !== undefined;
  }

  get isEnded(): boolean {
    return this.#ending !== undefined;
  }

  /**
   * Called when a node has ended the lease. Returns the reason, which follows from the times, because the node gives none.
   * No lease lapses within `safeMs` of a renewal.
   */
  ended(safeMs: number): string {
    const nowMs = performance.now();
    if (nowMs - this.confirmedMs > safeMs) return (this.#ending ??= LAPSED);
    return (this.#ending ??= nowMs >= this.#timeoutAtMs ? TIMED_OUT : ENDED);
  }

  abort(why: string): void {
    if (this.final !== undefined || this.isAborted) return;
    this.#reason = new DOMException(why, "AbortError");
    this.#controller?.abort(this.#reason);
  }

  /** Made at the first use, because a controller takes longer than a small task. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#reason !== undefined) this.#controller.abort(this.#reason);
    return this.#controller.signal;
  }

  /** Runs the handler, unless the attempt is aborted, and sets `final`. Calls `progressed` after each progress. Never rejects. */
  async run(
    message: TaskMessage,
    handler: TaskHandler,
    { resultBytesMax }: TaskTerms,
    progressed: () => void,
  ): Promise<void> {
    let result: unknown;
    try {
      if (this.#reason !== undefined) throw this.#reason;
      result = handler(taskOf(message, this, progressed));
      // Copies a plain result at once, because the next handler may reuse its buffer.
      if (isThenable(result)) result = await result;
      if (this.isAborted)
        throw new Error(`the handler returned after its abort: ${this.#reason!.message}`);
    } catch (error) {
      this.#fail(this.#kindOf(error), textOf(error));
      return;
    }
    try {
      const { body, type: contentType } = encode(result ?? "");
      const isBlob = typeof body !== "string" && !(body instanceof Uint8Array);
      const content = isBlob ? new Uint8Array(await body.arrayBuffer()) : Buffer.from(body);
      if (content.length > resultBytesMax)
        throw new RangeError(
          `The content has ${content.length} bytes; limits.messageBytesMax is ${resultBytesMax}.`,
        );
      const kind = TaskReportKind.SUCCEEDED;
      this.final = { lease: this.lease, kind, contentType, content, error: "" };
    } catch (error) {
      // A retry would repeat the work, and fail in the same way.
      this.#fail(
        TaskReportKind.REJECTED,
        `it has run, but its result is refused: ${textOf(error)}`,
      );
    }
  }

  #kindOf(error: unknown): TaskReportKind {
    // An interruption wins, because the other kinds deny that the work may have taken effect.
    if (this.isAborted || nested(error, partsOf).some((each) => each instanceof TaskInterruption))
      return TaskReportKind.INTERRUPTED;
    const leaves = nested(error, membersOf).filter((each) => !isGroup(each));
    if (leaves.length > 0 && leaves.every((each) => each instanceof TaskRejection))
      return TaskReportKind.REJECTED;
    return TaskReportKind.FAILED;
  }

  #fail(kind: TaskReportKind, text: string): void {
    const error = text.slice(0, ERROR_CHARACTERS_MAX).toWellFormed();
    this.final = TaskReport.create({ lease: this.lease, kind, error });
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === "function";
}

function taskOf(message: TaskMessage, attempt: TaskAttempt, progressed: () => void): Task {
  const { content, contentType, idempotencyKey, sender, progressContentType } = message;
  const task = Object.assign(contentOf(content), {
    ...{ contentType, idempotencyKey, sender, attempt: message.attempt },
    timeoutMs: message.timeoutMs || Infinity,
    traceparent: message.traceparent || undefined,
    lastProgress: progressContentType === "" ? undefined : contentOf(message.progress),
    progress(value: unknown): void {
      const { content: bytes, contentType: type } = encodeContent(value);
      if (bytes.length > PROGRESS_BYTES_MAX)
        throw new RangeError(`Progress can have ${PROGRESS_BYTES_MAX} bytes, not ${bytes.length}.`);
      if (attempt.final !== undefined) return;
      const fields = { kind: TaskReportKind.PROGRESS, contentType: type, error: "" };
      attempt.progress = { ...fields, lease: attempt.lease, content: Buffer.from(bytes) };
      attempt.newestProgress = attempt.progress;
      progressed();
    },
  });
  return Object.defineProperty(task, "signal", { get: () => attempt.signal }) as Task;
}

/** Returns the error and the errors inside it, outermost first. Lists each once, because errors can contain each other. */
function nested(error: unknown, inside: (error: unknown) => unknown[]): unknown[] {
  const found = new Set([error]);
  for (const each of found) {
    try {
      for (const part of inside(each)) if (found.size < NESTED_ERRORS_MAX) found.add(part);
    } catch {
      // A getter that throws must not cost the attempt its report.
    }
  }
  return [...found];
}

function isGroup(error: unknown): error is AggregateError {
  return error instanceof AggregateError;
}

function membersOf(error: unknown): unknown[] {
  return isGroup(error) ? error.errors : [];
}

function partsOf(error: unknown): unknown[] {
  if (!(error instanceof Error)) return [];
  // `using` throws a SuppressedError if a disposal fails too. Compilers make their own class for it.
  const pair = "suppressed" in error && "error" in error ? [error.error, error.suppressed] : [];
  return [error.cause, ...membersOf(error), ...pair].filter((part) => part !== undefined);
}

function textOf(error: unknown): string {
  const [outermost, ...parts] = nested(error, partsOf);
  let text = ownTextOf(outermost);
  for (const part of parts) {
    if (text.length >= ERROR_CHARACTERS_MAX) break;
    const own = ownTextOf(part);
    // Many errors quote their cause.
    if (!text.includes(own)) text += `; caused by ${own}`;
  }
  return text;
}

function ownTextOf(error: unknown): string {
  try {
    if (!(error instanceof Error))
      return typeof error === "string" ? error : JSON.stringify([error]).slice(1, -1);
    const isPlain = error.name === "Error" || error.name.startsWith("Task");
    if (!error.message) return error.name;
    const prefix = isPlain ? "" : `${error.name}: `;
    return `${prefix}${error.message}`;
  } catch {
    return "an error that can't be shown";
  }
}
