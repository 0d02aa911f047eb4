/**
 * Tracks a cancelled handler until it ends, and distinguishes compensation failures from errors caused by the cancellation.
 * Packages wrap the cancellation in their own errors, so an error is classified by the code that receives it first.
 */
import { CANCELLED_CODE, type Cancellation } from "./ask-error.ts";
import { wrapsCode } from "./interrupted.ts";

const CUT_OFF =
  "the compensation has awaited work that was cancelled, so the rest of it did not run. Don't pass ctx.signal to a compensation, and call ctx.shield inside " +
  "a job of a limiter or around the request for a cached token. If the error is expected there, catch it. Begin a fallback with ctx.signal.throwIfAborted()";
/** Bound for the errors that are remembered, because a worker may outlive its handler for good. */
const ERRORS_MAX = 1000;
/** Bounds for the timeouts that count as pauses between the retries of a package. An endless loop must not keep the handler open. */
const PAUSE_MS_MAX = 10_000;
const PAUSES_PER_ASK = 5;
/** Below the default grace period. */
const PAUSES_TOTAL_MS_MAX = 50_000;

/** The facts about one run of shielded code. */
export interface ShieldedRun {
  /**
   * The last event since the cancellation. A `throw` of the author rejects the promises of the functions around it, so those
   * rejections leave the state `threw`.
   */
  last?: "continued" | "threw" | "rejected";
  /** Whether `last` has ever been `rejected`. The code may have stored that error, as a loop of retries does. */
  hasSeenRejection?: boolean | undefined;
  /** Has the failure of a compensation that the code has caught. */
  caughtFailure?: readonly [unknown];
  /** Whether the code began before the cancellation. */
  readonly isEarlier: boolean;
}

export class Stopping {
  readonly error: Cancellation;
  /** The handler's asks at the cancellation, and its pauses since then. A compensation may begin when one of them ends. */
  readonly waits: Set<object>;
  /** The errors that have left the outermost shielded code, and that no `catch` of the author has caught. */
  readonly failures = new Set<unknown>();
  /** True if shielded code has ended because it awaited cancelled work. Its caller sees only the cancellation, so no `catch` handles this. */
  #isCutOff = false;
  /** True until the end of the turn in which `ctx.signal` has aborted. */
  isInFirstTurn = true;
  /** Counts the waits that the cancellation has ended or refused. */
  stops = 0;
  /** True when shielded code has run, or its ask has failed. */
  hasCompensated = false;
  /** The newest error that unshielded code has received. */
  #lastRejection: unknown;
  /** The last rejection before the compensation began: `error`, or a package's wrapper of it. */
  #stoppedBy: unknown;
  /** The other errors that unshielded code has received. Shielded code that rethrows one has not failed. */
  readonly #rejections = new Set<unknown>();
  /** The errors that shielded code has received or thrown. They don't count as rejections when they reach other code. */
  readonly #ofShields = new Set<unknown>();
  #pausesLeft: number;
  #pausedMs = 0;
  #stopsAtPause = 0;

  constructor(error: Cancellation, asks: Iterable<object>) {
    this.error = this.#stoppedBy = this.#lastRejection = error;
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
    run.last = "continued";
  }

  /** Called when an `await` or `yield` of shielded code throws an error that the cancellation may have caused. */
  waitFailed(run: ShieldedRun): void {
    this.hasCompensated = true;
    if (run.last === "threw") return;
    run.last = "rejected";
    run.hasSeenRejection = true;
  }

  /** Called when code receives a rejection. `run` is undefined if the code is not shielded. */
  rejected(run: ShieldedRun | undefined, error: unknown): void {
    if (run !== undefined) {
      if (this.#isKnown(error)) this.waitFailed(run);
      this.hasCompensated = true;
      remember(this.#ofShields, error);
      return;
    }
    if (!this.#ofShields.has(error)) remember(this.#rejections, error);
    // A loop that a wrapper has stopped gets `error` too, when it closes a cancelled stream.
    if (!this.hasCompensated && error !== this.error) this.#stoppedBy = error;
    this.#lastRejection = error;
  }

  /** Called when the outermost shielded code throws. */
  threw(run: ShieldedRun, error: unknown): void {
    remember(this.#ofShields, error);
    const isKnown = this.#isKnown(error);
    // The code has not handled that failure, but replaced it by the cancellation.
    if (isKnown && run.caughtFailure !== undefined) this.failures.add(run.caughtFailure[0]);
    if (isKnown && run.last !== "rejected") return;
    if (!isKnown || !wrapsCode(error, CANCELLED_CODE)) this.failures.add(error);
    else if (!this.#isStoppedBySignal(run)) this.#isCutOff = true;
  }

  /** If the cancellation has stopped no other code, only the author's own use of `ctx.signal` can have stopped this one. */
  #isStoppedBySignal({ isEarlier }: ShieldedRun): boolean {
    return isEarlier && this.isInFirstTurn && this.stops === 0;
  }

  #isKnown(error: unknown): boolean {
    return error === this.error || this.#rejections.has(error);
  }

  /** The error that has led to a framework's error page. */
  get caughtByFramework(): unknown {
    return wrapsCode(this.#lastRejection, CANCELLED_CODE) ? this.error : this.#lastRejection;
  }

  /** Returns the failures that have not been reported yet, and forgets them. */
  takeFailures(): unknown[] {
    const failures = [...this.failures, ...(this.#isCutOff ? [new Error(CUT_OFF)] : [])];
    this.failures.clear();
    this.#isCutOff = false;
    return failures;
  }

  /** Whether the error that the handler has thrown may come from its compensation. */
  isFailure(error: unknown): boolean {
    // `Promise.any` rejects when its last branch has compensated.
    if (
      error instanceof AggregateError &&
      error.errors.length > 0 &&
      error.errors.every((one) => this.#isKnown(one))
    )
      return false;
    return this.hasCompensated && error !== this.error && error !== this.#stoppedBy;
  }
}

function remember(errors: Set<unknown>, error: unknown): void {
  if (errors.add(error).size > ERRORS_MAX) errors.delete(errors.values().next().value);
}
