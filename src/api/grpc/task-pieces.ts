/**
 * Cuts the inputs of tasks into pieces, and joins the pieces of results. On a slow link, a whole content could occupy its stream for
 * longer than a lease, and no renewal would pass meanwhile.
 */
import type { OfferedTask } from "../../actors/contract/index.ts";
import { KIB } from "../../base/quantities/units.ts";
import { Task, type TaskReport } from "../../gen/caxton/v1/task.ts";
import { encodeTask } from "../service/task-service.ts";
import { refusal } from "../service/validate.ts";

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
  #pieces: Buffer[] = [];
  readonly #bytesMax: number;
  readonly #counted: (bytes: number) => void;

  /** Calls `counted` with each change of the size that it holds. */
  constructor(bytesMax: number, counted: (bytes: number) => void) {
    this.#bytesMax = bytesMax;
    this.#counted = counted;
  }

  /** Throws INVALID_ARGUMENT. Dropping a piece instead would cut a result short. */
  add({ lease, content }: TaskReport): void {
    const message = this.#faultOf(lease, content.length);
    if (message !== undefined) throw refusal({ at: "reports.content", message });
    this.#lease = lease;
    // A view would keep its whole request in memory.
    this.#pieces.push(Buffer.from(content));
    this.#counted(PIECE_BYTES);
  }

  #faultOf(lease: string, bytes: number): string | undefined {
    const { length } = this.#pieces;
    if (bytes !== PIECE_BYTES) return `must have ${PIECE_BYTES} bytes in a piece`;
    if (length > 0 && lease !== this.#lease)
      return "begins a result before the previous one is complete";
    if ((length + 1) * PIECE_BYTES <= this.#bytesMax) return undefined;
    return `makes a result exceed the ${this.#bytesMax} bytes of limits.messageBytesMax`;
  }

  /** Returns a final report with its whole content. */
  complete(report: TaskReport): TaskReport {
    const pieces = this.#pieces;
    if (pieces.length === 0 || report.lease !== this.#lease) return report;
    this.#pieces = [];
    this.#counted(-pieces.length * PIECE_BYTES);
    return { ...report, content: Buffer.concat([...pieces, report.content]) };
  }
}
