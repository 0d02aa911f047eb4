/**
 * Keeps calls to a partition in order while the partition moves to another node.
 *
 * Owns the calls that wait. A call that fails because of a move waits for a short time, and later calls to the same
 * partition wait behind it. Then all of them are sent in the order in which they arrived. Otherwise a message could
 * overtake an earlier message of the same client. For the same reason, the calls wait for the messages that are still in
 * flight when one fails or when the owner changes: these are likely to fail too.
 */
import { backoff } from "../base/backoff.ts";
import type { Scheduler } from "../base/scheduler.ts";

const WAIT_MS_MIN = 5;
const WAIT_MS_MAX = 100;
/** Longest wait for the messages in flight. An ask among them may be accepted, and wait for a later message. */
const IN_FLIGHT_MS_MAX = 2000;

/** Messages to a partition that were sent to the same owner, with no wait between them. */
interface Flight {
  readonly owner: string | undefined;
  messages: number;
}

interface WaitingCall {
  readonly number: number;
  readonly signal: AbortSignal | undefined;
  readonly goOn: () => void;
}

export class CallOrder {
  private readonly scheduler: Scheduler;
  private readonly waiting = new Map<number, WaitingCall[]>();
  /** Number of waits in a row, for partitions that are moving. */
  private readonly waits = new Map<number, number>();
  private readonly flights = new Map<number, Flight>();
  private lastNumber = 0;

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler;
  }

  /** Returns the number of a new call. */
  next(): number {
    return ++this.lastNumber;
  }

  /** Whether a new call must wait before it is sent to this owner. */
  mustWait(partition: number, owner: string | undefined): boolean {
    const flight = this.flights.get(partition);
    const isElsewhere = flight !== undefined && flight.owner !== owner && flight.messages > 0;
    return isElsewhere || this.waiting.has(partition);
  }

  /** Counts a message as in flight. The caller lowers `messages` when the attempt has ended. */
  sent(partition: number, owner: string | undefined): Flight {
    let flight = this.flights.get(partition);
    if (flight === undefined || flight.owner !== owner) {
      flight = { owner, messages: 0 };
      this.flights.set(partition, flight);
    }
    flight.messages++;
    return flight;
  }

  /** Resolves when the call may be sent, or when `releaseAborted` is called with `signal`. Aborting `signal` does not end the wait. */
  wait(partition: number, number: number, signal?: AbortSignal): Promise<void> {
    let calls = this.waiting.get(partition);
    if (calls === undefined) {
      calls = [];
      this.waiting.set(partition, calls);
      const waits = this.waits.get(partition) ?? 0;
      this.waits.set(partition, waits + 1);
      this.releaseAfter(partition, backoff(waits, WAIT_MS_MIN, WAIT_MS_MAX), 0);
    }
    const own = calls;
    return new Promise((goOn) => own.push({ number, signal, goOn }));
  }

  /** Lets all calls continue at once. */
  releaseAll(): void {
    for (const partition of [...this.waiting.keys()]) this.release(partition);
  }

  /** Lets the calls with this signal continue at once, so that they fail together. */
  releaseAborted(aborted: AbortSignal): void {
    for (const [partition, calls] of this.waiting) {
      for (const { signal, goOn } of calls) if (signal === aborted) goOn();
      this.waiting.set(
        partition,
        calls.filter(({ signal }) => signal !== aborted),
      );
    }
  }

  /** Called when a call has reached the partition. */
  succeeded(partition: number): void {
    this.waits.delete(partition);
  }

  private releaseAfter(partition: number, waitMs: number, waitedMs: number): void {
    this.scheduler.after(waitMs, () => {
      const isInFlight = (this.flights.get(partition)?.messages ?? 0) > 0;
      if (isInFlight && waitedMs < IN_FLIGHT_MS_MAX)
        this.releaseAfter(partition, WAIT_MS_MIN, waitedMs + waitMs);
      else this.release(partition);
    });
  }

  private release(partition: number): void {
    this.flights.delete(partition);
    const calls = this.waiting.get(partition) ?? [];
    this.waiting.delete(partition);
    for (const { goOn } of calls.sort((a, b) => a.number - b.number)) goOn();
  }
}
