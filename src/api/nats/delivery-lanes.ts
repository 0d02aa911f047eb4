/**
 * Delivers messages to the kernel in parallel. Messages with the same subject are delivered in order.
 *
 * Owns the messages that are not settled yet, in a queue for each subject. A message is settled when it is durably
 * accepted, or durably stored as a dead letter.
 * 1. A queue has at most one batch in flight. Later messages wait for that batch.
 * 2. A message that the kernel can't accept now stays at the head of its queue and is retried with growing delays.
 * 3. In a batch, no message is smaller than the message before it. So if the kernel has no space for one message, it
 *    has none for the later messages of the batch either, and their order is preserved. After such a refusal, the queue
 *    delivers single messages until the kernel accepts one.
 */
import { backoff } from "../../base/backoff.ts";
import type { Scheduler } from "../../base/scheduler.ts";

/**
 * Outcome of a delivery. "settled": the message is durably accepted, or durably stored as a dead letter. "retry": the
 * kernel can't accept the message now.
 */
export type DeliveryOutcome = "settled" | "retry";

const BATCH_MESSAGES_MAX = 64;
const BATCH_BYTES_MAX = 128 * 1024;
const BACKOFF_MS_MIN = 10;
const BACKOFF_MS_MAX = 2000;

interface WaitingMessage<M> {
  readonly message: M;
  readonly bytes: number;
  readonly settled: () => void;
}

interface SubjectLane<M> {
  waiting: WaitingMessage<M>[];
  isBusy: boolean;
  retries: number;
  cancelRetry: () => void;
}

export class DeliveryLanes<M> {
  private readonly scheduler: Scheduler;
  private readonly deliver: (message: M) => Promise<DeliveryOutcome>;
  private readonly lanes = new Map<string, SubjectLane<M>>();
  private readonly batches = new Set<Promise<void>>();
  private stopped = false;

  constructor(scheduler: Scheduler, deliver: (message: M) => Promise<DeliveryOutcome>) {
    this.scheduler = scheduler;
    this.deliver = deliver;
  }

  /**
   * Adds a message to the queue of its subject. Calls `settled` when the message is durably accepted, or durably stored
   * as a dead letter.
   */
  add(subject: string, message: M, bytes: number, settled: () => void): void {
    let lane = this.lanes.get(subject);
    if (lane === undefined) {
      lane = { waiting: [], isBusy: false, retries: 0, cancelRetry: () => undefined };
      this.lanes.set(subject, lane);
    }
    lane.waiting.push({ message, bytes, settled });
    this.advance(subject, lane);
  }

  /** Starts no more deliveries. Resolves when no batch is in flight. */
  async stop(): Promise<void> {
    this.stopped = true;
    for (const lane of this.lanes.values()) lane.cancelRetry();
    await Promise.all(this.batches);
  }

  private advance(subject: string, lane: SubjectLane<M>): void {
    if (lane.isBusy || this.stopped) return;
    if (lane.waiting.length === 0) {
      this.lanes.delete(subject);
      return;
    }
    lane.isBusy = true;
    const batch = this.runBatch(subject, lane, takeBatch(lane));
    this.batches.add(batch);
    void batch.then(() => this.batches.delete(batch));
  }

  private async runBatch(
    subject: string,
    lane: SubjectLane<M>,
    batch: WaitingMessage<M>[],
  ): Promise<void> {
    // Delivers all messages at the same time, so that they reach the kernel in one batch.
    const outcomes = await Promise.all(batch.map(({ message }) => this.deliver(message)));
    const left: WaitingMessage<M>[] = [];
    outcomes.forEach((outcome, i) => {
      if (outcome === "settled") batch[i]!.settled();
      else left.push(batch[i]!);
    });
    lane.waiting = left.length === 0 ? lane.waiting : [...left, ...lane.waiting];
    if (left.length < batch.length) lane.retries = 0;
    if (left.length > 0) {
      this.retryLater(subject, lane);
      return;
    }
    this.unblock(subject, lane);
  }

  private retryLater(subject: string, lane: SubjectLane<M>): void {
    if (this.stopped) return;
    const delayMs = backoff(lane.retries++, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
    lane.cancelRetry = this.scheduler.after(delayMs, () => this.unblock(subject, lane));
  }

  private unblock(subject: string, lane: SubjectLane<M>): void {
    lane.isBusy = false;
    this.advance(subject, lane);
  }
}

function takeBatch<M>(lane: SubjectLane<M>): WaitingMessage<M>[] {
  const { waiting } = lane;
  const countMax = lane.retries > 0 ? 1 : BATCH_MESSAGES_MAX;
  let count = 0;
  let bytes = 0;
  for (const next of waiting) {
    if (count === countMax || (count > 0 && bytes + next.bytes > BATCH_BYTES_MAX)) break;
    if (count > 0 && next.bytes < waiting[count - 1]!.bytes) break;
    bytes += next.bytes;
    count++;
  }
  return waiting.splice(0, count);
}
