/**
 * Passes the reports of one stream of a program to one partition.
 *
 * Owns the reports that the partition has not answered.
 * 1. One batch is in flight. The reports of a lease that come meanwhile are merged, so only its newest progress is logged.
 * 2. A batch is repeated until it is answered, or the stream has ended. The program then sends its final reports again.
 */
import type { ProgramOffer } from "../../actors/contract/index.ts";
import type { LeaseReport } from "../../actors/partition/index.ts";
import { pause } from "../../base/scheduler.ts";
import type { Lease } from "./lease.ts";
import { type QueuePorts, RETRY_MS } from "./queue-ports.ts";

/** Size of the results at which a batch takes no further report. */
const BATCH_BYTES = 1024 * 1024;
/** Time for which progress waits for newer progress. */
const PROGRESS_MS = 100;

export type Change = Pick<LeaseReport, "leftMs" | "progress" | "end">;

type Batch = Map<string, LeaseReport>;

export class LeaseReports {
  readonly #ports: QueuePorts;
  readonly #offer: ProgramOffer;
  readonly #partition: number;
  readonly #answered: (lease: string, report: LeaseReport, isValid: boolean) => void;
  #waiting: Batch = new Map();
  #isSending = false;
  #hasTimer = false;
  #isComplete = false;
  #isClosed = false;

  constructor(
    ports: QueuePorts,
    offer: ProgramOffer,
    partition: number,
    answered: (lease: string, report: LeaseReport, isValid: boolean) => void,
  ) {
    this.#ports = ports;
    this.#offer = offer;
    this.#partition = partition;
    this.#answered = answered;
  }

  add(text: string, { ask, stream, claim }: Lease, change: Change): void {
    const earlier = this.#waiting.get(text);
    if (earlier?.end !== undefined) return;
    this.#waiting.set(text, { ...earlier, ask, stream, claim, ...change });
    if (change.progress === undefined) this.#sendSoon();
    else if (!this.#hasTimer) {
      this.#hasTimer = true;
      this.#ports.scheduler.after(PROGRESS_MS, () => {
        this.#hasTimer = false;
        this.#sendSoon();
      });
    }
  }

  /** Says that the reports so far name all leases that the program has from its earlier streams. */
  complete(): void {
    this.#isComplete = true;
    this.#sendSoon();
  }

  /** Each report that is left gets one more attempt. */
  close(): void {
    this.#isClosed = true;
  }

  #sendSoon(): void {
    if (this.#isSending) return;
    this.#isSending = true;
    queueMicrotask(() => void this.#sendAll());
  }

  async #sendAll(): Promise<void> {
    do {
      const isComplete = this.#isComplete;
      this.#isComplete = false;
      await this.#send(this.#takeBatch(isComplete), isComplete);
    } while (this.#hasDue());
    this.#isSending = false;
  }

  #hasDue(): boolean {
    return this.#isComplete || this.#waiting.values().some((each) => this.#isDue(each));
  }

  #isDue(report: LeaseReport): boolean {
    return (
      !this.#hasTimer ||
      report.progress === undefined ||
      (report.end ?? report.leftMs) !== undefined
    );
  }

  #takeBatch(takesAll: boolean): Batch {
    const [batch, later]: [Batch, Batch] = [new Map(), new Map()];
    let bytes = 0;
    for (const [lease, report] of this.#waiting) {
      const { end } = report;
      const isFull = bytes >= BATCH_BYTES && end?.kind === "succeeded" && !takesAll;
      (isFull ? later : batch).set(lease, report);
      if (end?.kind === "succeeded") bytes += end.content.length;
    }
    this.#waiting = later;
    return batch;
  }

  async #send(batch: Batch, isComplete: boolean): Promise<void> {
    const { partitions, scheduler } = this.#ports;
    const { queue, program, stream } = this.#offer;
    const reports = [...batch.values()];
    if (reports.length === 0 && !isComplete) return;
    const query = { queue, program, stream, reports, isComplete, partition: this.#partition };
    const send = (allowsStale: boolean): Promise<boolean[]> =>
      partitions.query({ kind: "task-reports", ...query, allowsStale });
    for (;;) {
      try {
        // A former owner can't log an end, so it need not confirm its ownership for that. It could refuse or renew a lease wrongly.
        const mayBeStale = reports.every(({ end }) => end !== undefined);
        const first = await send(mayBeStale);
        const second = mayBeStale && first.includes(false) ? await send(false) : first;
        [...batch].forEach(([lease, report], i) =>
          this.#answered(lease, report, first[i]! || second[i]!),
        );
        return;
      } catch {
        if (this.#isClosed) return;
        await pause(scheduler, RETRY_MS);
      }
    }
  }
}
