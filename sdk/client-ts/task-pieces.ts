/** Joins the pieces of inputs, and cuts results into pieces. Each stream of ServeTasks has its own. */
import { type Task, TaskReport, TaskReportKind } from "../../src/gen/caxton/v1/task.ts";

export class Pieces {
  #received: Task[] = [];
  /** The result of which some pieces are written. */
  #writing: TaskReport | undefined;
  #writtenBytes = 0;

  /** Returns the task that an item completes. */
  join(item: Task): Task | undefined {
    const pieces = this.#received[0]?.lease === item.lease ? this.#received : [];
    pieces.push(item);
    this.#received = item.isPiece ? pieces : [];
    if (item.isPiece) return undefined;
    if (pieces.length === 1) return item;
    return { ...item, content: Buffer.concat(pieces.map(({ content }) => content)) };
  }

  /**
   * Returns the next report that the caller must write for a final one, or undefined while another result is being written.
   * `isEnded` says that a node has ended the lease, so that no node would accept the result.
   */
  cut(final: TaskReport, pieceBytes: number, isEnded: boolean): TaskReport | undefined {
    if (pieceBytes === 0 || final.content.length <= pieceBytes) return final;
    if ((this.#writing ??= final) !== final) return undefined;
    const rest = final.content.subarray(this.#writtenBytes);
    const { lease } = final;
    if (isEnded || rest.length <= pieceBytes) {
      [this.#writing, this.#writtenBytes] = [undefined, 0];
      const kind = TaskReportKind.INTERRUPTED;
      return isEnded ? TaskReport.create({ lease, kind }) : { ...final, content: rest };
    }
    this.#writtenBytes += pieceBytes;
    const content = rest.subarray(0, pieceBytes);
    return TaskReport.create({ lease, kind: TaskReportKind.PIECE, content });
  }
}
