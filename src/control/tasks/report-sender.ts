/**
 * Passes reports of one stream of a program to one partition.
 *
 * Owns the reports that the partition has not answered.
 * 1. One batch is in flight. The reports of a lease that come meanwhile are merged, so only its newest progress is logged.
 * 2. A batch is retried until it is answered, or the stream has ended. The program then sends its final reports again.
 */
import type { ProgramOffer } from "../../actors/contract/index.ts";
import type { LeaseReport } from "../../actors/partition/index.ts";
import { pause } from "../../base/scheduler.ts";
import type { Lease } from "./lease.ts";
import { type QueuePorts, RETRY_MS } from "./queue-ports.ts";

/** Size at which a batch takes no further report with a content. */
const BATCH_BYTES = 1024 * 1024;
/** Time for which progress waits for newer progress. */
const PROGRESS_MS = 100;

export type Change = Pick<LeaseReport, "leftMs" | "progress" | "beginsResult" | "end">;

/** By the text of the lease. */
type Batch = Map<string, LeaseReport>;

export interface ReportListener {
  answered(lease: string, report: LeaseReport, isValid: boolean): void;
  /** Called when the size of the unanswered reports has changed by `bytes`. */
  counted(bytes: number): void;
}

export class ReportSender {
  readonly #ports: QueuePorts;
  readonly #offer: ProgramOffer;
  readonly #partition: number;
  readonly #listener: ReportListener;
  #waiting: Batch = new Map();
  #isSending = false;
  #hasTimer = false;
  #isProgressDue = false;
  #isComplete = false;
  #isClosed = false;

  constructor(ports: QueuePorts, offer: ProgramOffer, partition: number, listener: ReportListener) {
    this.#ports = ports;
    this.#offer = offer;
    this.#partition = partition;
    this.#listener = listener;
  }

  add(text: string, { ask, stream, claim }: Lease, change: Change): void {
    const earlier = this.#waiting.get(text);
    if (earlier?.end !== undefined) return;
    const report = { ...earlier, ask, stream, claim, ...change };
    this.#waiting.set(text, report);
    this.#listener.counted(bytesOf(report) - bytesOf(earlier ?? {}));
    if (change.progress === undefined) this.#sendSoon();
    else if (!this.#hasTimer) {
      this.#hasTimer = true;
      this.#ports.scheduler.after(PROGRESS_MS, () => {
        [this.#hasTimer, this.#isProgressDue] = [false, true];
        this.#sendSoon();
      });
    }
  }

  /** Says that the reports so far, which have no contents, name all leases that the program has from its earlier streams. */
  complete(): void {
    this.#isComplete = true;
    this.#sendSoon();
  }

  /** Each remaining report gets one more attempt. */
  close(): void {
    this.#isClosed = true;
  }

  #sendSoon(): void {
    if (this.#isSending) return;
    this.#isSending = true;
    queueMicrotask(() => void this.#sendAll());
  }

  async #sendAll(): Promise<void> {
    for (;;) {
      const [batch, isComplete] = [this.#takeBatch(), this.#isComplete];
      this.#isComplete = false;
      if (batch.size === 0 && !isComplete) break;
      const areValid = await this.#send([...batch.values()], isComplete);
      [...batch].forEach(([lease, report], i) => {
        if (areValid !== undefined) this.#listener.answered(lease, report, areValid[i]!);
        this.#listener.counted(-bytesOf(report));
      });
    }
    this.#isSending = false;
  }

  #takeBatch(): Batch {
    const [batch, later]: [Batch, Batch] = [new Map(), new Map()];
    const isWaiting = this.#hasTimer && !this.#isProgressDue;
    this.#isProgressDue = false;
    let bytes = 0;
    for (const [lease, report] of this.#waiting) {
      const isThrottled = isWaiting && report.progress !== undefined && !report.end;
      const isLater = isThrottled || bytes >= BATCH_BYTES;
      (isLater ? later : batch).set(lease, report);
      if (!isLater) bytes += bytesOf(report);
    }
    this.#waiting = later;
    return batch;
  }

  /** Returns undefined if the stream has ended before the partition has answered. */
  async #send(reports: LeaseReport[], isComplete: boolean): Promise<boolean[] | undefined> {
    const { partitions, scheduler } = this.#ports;
    const { queue, program, stream } = this.#offer;
    const query = { queue, program, stream, reports, isComplete, partition: this.#partition };
    const send = (allowsStale: boolean): Promise<boolean[]> =>
      partitions.query({ kind: "task-reports", ...query, allowsStale });
    // A former owner can't log an end, so it need not confirm its ownership for that. It could refuse or renew a lease wrongly.
    const mayBeStale = !isComplete && reports.every(({ end }) => end !== undefined);
    for (;;) {
      try {
        const first = await send(mayBeStale);
        if (!mayBeStale || !first.includes(false)) return first;
        return (await send(false)).map((isValid, i) => isValid || first[i]!);
      } catch {
        if (this.#isClosed) return undefined;
        await pause(scheduler, RETRY_MS);
      }
    }
  }
}

function bytesOf({ progress, end }: Change): number {
  const endBytes = end && ("content" in end ? end.content : "error" in end ? end.error : "").length;
  return (progress?.content.length ?? 0) + (endBytes ?? 0);
}
