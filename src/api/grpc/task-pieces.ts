/**
 * Cuts the inputs of tasks into pieces, and joins the pieces of results. On a slow link, a whole content could occupy its stream for
 * longer than a lease, and no renewal would pass meanwhile.
 */
import type { OfferedTask } from "../../actors/contract/index.ts";
import { KIB } from "../../base/quantities/units.ts";
import { Task, TaskReport, TaskReportKind } from "../../gen/caxton/v1/task.ts";
import { encodeTask } from "../service/task-service.ts";
import { refusal } from "../service/validate.ts";
import type { ResultHolder, ResultSpace } from "./result-space.ts";

export const PIECE_BYTES = 256 * KIB;
/** Approximate size of an answer, or of a task without its content. */
export const ITEM_BYTES = 64;

interface Unsent {
  /** Has the rest of the content. */
  task: OfferedTask;
  readonly sinceMs: number;
}

/** The tasks that are not written completely. They leave in their order, so that each actor's tasks start in theirs. */
export class UnsentTasks {
  bytes = 0;
  /** False if the program can't join pieces. */
  hasPieces = false;
  readonly #tasks = new Map<string, Unsent>();

  get leases(): Iterable<string> {
    return this.#tasks.keys();
  }

  add(task: OfferedTask): void {
    this.#tasks.set(task.lease, { task, sinceMs: performance.now() });
    this.bytes += bytesOf(task);
  }

  delete(lease: string): boolean {
    const unsent = this.#tasks.get(lease);
    if (unsent !== undefined) this.bytes -= bytesOf(unsent.task);
    return this.#tasks.delete(lease);
  }

  /** Removes and returns the next tasks or piece, of about PIECE_BYTES in all. */
  take(): Task[] {
    const tasks: Task[] = [];
    const before = this.bytes;
    for (const [lease, unsent] of this.#tasks) {
      const { task, sinceMs } = unsent;
      const { content, timeoutMs } = task;
      if (this.hasPieces && content.length > PIECE_BYTES) {
        tasks.push(
          Task.create({ lease, isPiece: true, content: content.subarray(0, PIECE_BYTES) }),
        );
        unsent.task = { ...task, content: content.subarray(PIECE_BYTES) };
        this.bytes -= PIECE_BYTES;
      } else {
        this.delete(lease);
        tasks.push(encodeTask({ ...task, timeoutMs: timeoutMs - (performance.now() - sinceMs) }));
      }
      if (before - this.bytes >= PIECE_BYTES) break;
    }
    return tasks;
  }
}

function bytesOf({ content, progress }: OfferedTask): number {
  return ITEM_BYTES + content.length + (progress?.content.length ?? 0);
}

/** Collects the pieces of one result after the other. */
export class ResultPieces {
  #lease = "";
  /** Empty if the result has exceeded the limit. */
  #pieces: Buffer[] = [];
  #bytes = 0;
  readonly #bytesMax: number;
  readonly #space: ResultSpace;
  readonly #holder: ResultHolder;

  constructor(bytesMax: number, space: ResultSpace, holder: ResultHolder) {
    this.#bytesMax = bytesMax;
    this.#space = space;
    this.#holder = holder;
  }

  /** Returns true for a first piece. Throws INVALID_ARGUMENT or OVERLOADED, because dropping a piece would cut a result short. */
  add({ lease, content }: TaskReport): boolean {
    const at = "reports.content";
    if (content.length !== PIECE_BYTES)
      throw refusal({ at, message: `must have ${PIECE_BYTES} bytes in a piece` });
    if (this.#bytes > 0 && lease !== this.#lease)
      throw refusal({ at, message: "begins a result before the previous one is complete" });
    this.#lease = lease;
    this.#bytes += PIECE_BYTES;
    if (this.#bytes <= this.#bytesMax) {
      this.#space.add(this.#holder, PIECE_BYTES);
      // A view would keep its whole request in memory.
      this.#pieces.push(Buffer.from(content));
    } else this.#drop();
    return this.#bytes === PIECE_BYTES;
  }

  /** Returns a final report with its whole content. Rejects a result above the limit: the library may have checked it against another node's. */
  complete(report: TaskReport): TaskReport {
    if (this.#bytes === 0 || report.lease !== this.#lease) return report;
    const [pieces, bytes] = [this.#pieces, this.#bytes + report.content.length];
    this.#bytes = 0;
    this.#drop();
    if (bytes <= this.#bytesMax || report.kind !== TaskReportKind.SUCCEEDED)
      return { ...report, content: Buffer.concat([...pieces, report.content]) };
    const error = `it has run, but its result has ${bytes} bytes, and limits.messageBytesMax is ${this.#bytesMax}`;
    return TaskReport.create({ lease: report.lease, kind: TaskReportKind.REJECTED, error });
  }

  #drop(): void {
    this.#pieces = [];
    this.#space.free(this.#holder);
  }
}
