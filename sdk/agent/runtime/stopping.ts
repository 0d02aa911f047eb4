/**
 * Tracks a cancelled handler until it ends, and distinguishes compensation failures from errors caused by the cancellation.
 * Packages wrap the cancellation in their own errors, so an error is classified by the code that receives it first.
 */
import type { Cancellation } from "./ask-error.ts";

const CUT_OFF =
  "the compensation has awaited work that was cancelled. If that is a job of a limiter or a queue, call ctx.shield inside the job";
/** Bounds for the timeouts that count as pauses between the retries of a package. An endless loop must not keep the handler open. */
const PAUSE_MS_MAX = 10_000;
const PAUSES_PER_ASK = 5;
/** Below the default grace period. */
const PAUSES_TOTAL_MS_MAX = 50_000;

/** The facts about one run of shielded code. */
export interface ShieldedRun {
  /** Value of `Stopping.stops` when the code started, or last resumed without an error. */
  stops?: number;
  /** Whether its last `await` was rejected because the cancellation has stopped other code. */
  isCutOff?: boolean;
}

export class Stopping {
  readonly error: Cancellation;
  /** The handler's asks at the cancellation, and its pauses since then. A compensation may begin when one of them ends. */
  readonly waits: Set<object>;
  /** The errors that have left the outermost shielded code, and that no `catch` has caught. */
  readonly failures = new Set<unknown>();
  /** Counts the asks that the cancellation has ended or refused. */
  stops = 0;
  /** True when shielded code has run, or its ask has failed. */
  hasCompensated = false;
  /** The last rejection before the compensation began: `error`, or a package's wrapper of it. */
  #stoppedBy: unknown;
  /** The other errors that unshielded code has received. Shielded code that rethrows one has not failed. */
  readonly #rejections: Set<unknown>;
  /** The errors that shielded code has received or thrown. They don't count as rejections when they reach other code. */
  readonly #ofShields = new Set<unknown>();
  #pausesLeft: number;
  #pausedMs = 0;
  #stopsAtPause = 0;

  constructor(error: Cancellation, asks: Iterable<object>) {
    this.error = this.#stoppedBy = error;
    this.#rejections = new Set([error]);
    this.waits = new Set(asks);
    this.#pausesLeft = PAUSES_PER_ASK * Math.max(1, this.waits.size);
  }

  /** Called when unshielded code sets a timeout. */
  paused(timer: object, delayMs: number): void {
    const isRetry = this.stops > this.#stopsAtPause && delayMs <= PAUSE_MS_MAX;
    if (!isRetry || this.#pausesLeft === 0 || this.#pausedMs + delayMs > PAUSES_TOTAL_MS_MAX)
      return;
    this.#pausesLeft--;
    this.#pausedMs += delayMs;
    this.#stopsAtPause = this.stops;
    this.waits.add(timer);
  }

  /** Called when shielded code starts, or resumes from an `await` or `yield` that has not thrown. */
  continued(run: ShieldedRun): void {
    this.hasCompensated = true;
    run.stops = this.stops;
    run.isCutOff = false;
  }

  /** Called when code receives a rejection. `run` is undefined if the code is not shielded. */
  rejected(run: ShieldedRun | undefined, error: unknown): void {
    if (run !== undefined) {
      this.hasCompensated = true;
      this.#ofShields.add(error);
      run.isCutOff = this.#rejections.has(error) && this.stops > (run.stops ?? 0);
      return;
    }
    if (!this.#ofShields.has(error)) this.#rejections.add(error);
    if (!this.hasCompensated) this.#stoppedBy = error;
  }

  /** Called when the outermost shielded code throws. */
  threw(run: ShieldedRun, error: unknown): void {
    this.#ofShields.add(error);
    if (!this.#rejections.has(error)) this.failures.add(error);
    else if (run.isCutOff === true) this.failures.add(new Error(CUT_OFF));
  }

  /** Whether the error that the handler has thrown may come from its compensation. */
  isFailure(error: unknown): boolean {
    return this.hasCompensated && error !== this.error && error !== this.#stoppedBy;
  }
}
