/**
 * Sends lines in rounds. A round saves its lines in the progress file, sends them at once and waits for all answers.
 *
 * 1. A round has one line for each receiver at most, unless any order is allowed. Otherwise a line could overtake one that
 *    the server has refused.
 * 2. Lines that an earlier run left in flight are the first round. They keep their ids, so the server recognises repeats.
 * 3. A refusal for now ends the command only if the server has accepted no line for a whole round.
 */
import { setTimeout as delay } from "node:timers/promises";
import { backoff } from "../../src/base/backoff.ts";
import {
  type CaxtonClient,
  CaxtonError as CallError,
  IdSeries,
} from "../../sdk/client-ts/index.ts";
import {
  CaxtonError,
  effectOf,
  ensureError,
  isInvalidRequest,
  shorten,
} from "../../src/base/errors.ts";
import type { OutgoingMessage } from "../../src/gen/caxton/v1/message.ts";
import { note } from "../output.ts";
import { CALL_TIMEOUT_MS } from "../session.ts";
import { type Defaults, messageOf, requireEnd } from "./line-message.ts";
import type { ProgressFile } from "./progress-file.ts";
import { ReadAhead } from "./read-ahead.ts";
import type { Line } from "./read-lines.ts";

const ROUND_LINES_MAX = 1000;
/** Distance from the first unsettled line up to which later lines are sent. Limits the size of the progress file. */
const WINDOW_LINES = 4000;
const WINDOW_BYTES = 16 * 1024 * 1024;
const LISTED_LENGTH_MAX = 2000;
const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 1000;
/** Share of its time after which a round that has made progress leaves its refused lines to the next one. */
const ROUND_SHARE = 0.25;

export interface SenderOptions {
  readonly defaults: Defaults;
  readonly anyOrder: boolean;
  readonly keepGoing: boolean;
  readonly uncertain: "send" | "skip" | undefined;
  /** Time for which the server remembers an id. */
  readonly dedupWindowMs: number;
  /** Ends the work after the current round. */
  readonly signal: AbortSignal;
  /** Whether a later run may find more at the end of the input. */
  readonly mayGrow: boolean;
  readonly progressed: () => void;
  /** Called before each wait for a repeat. */
  readonly waiting: (reason: string) => void;
}

interface Pending extends Line {
  message?: OutgoingMessage;
  isSettled?: boolean;
}

interface Round {
  readonly endMs: number;
  readonly isRepeat: boolean;
  /** Whether a line that the server has refused for now waits for the next round, in which it has all the time again. */
  readonly postpones: (isOutOfTime: boolean) => boolean;
}

interface Failure {
  readonly error: Error;
  /** True if the server certainly does not have the line, from any attempt or run. */
  readonly isRefused: boolean;
  readonly isPostponed?: boolean;
}

export class LineSender {
  readonly #client: CaxtonClient;
  readonly #progress: ProgressFile;
  readonly #options: SenderOptions;
  readonly #ids = new IdSeries();
  /** The lines that were read and are not settled, in their order. */
  #pending: Pending[] = [];

  constructor(client: CaxtonClient, progress: ProgressFile, options: SenderOptions) {
    this.#client = client;
    this.#progress = progress;
    this.#options = options;
  }

  /** Resolves with true when all lines are settled, or with false after the signal. The progress is saved in any case. */
  async send(input: AsyncIterator<Line[]>): Promise<boolean> {
    const { signal } = this.#options;
    const reader = new ReadAhead(input, signal);
    let isSaved = true;
    try {
      while (!signal.aborted) {
        const lines = this.#isWindowFull ? undefined : await reader.available();
        if (lines !== undefined) this.#pending = this.#pending.concat(lines);
        else if (this.#pending.length > 0) {
          isSaved = false;
          await this.#round();
          this.#options.progressed();
        } else if (reader.hasEnded) return true;
        else {
          // A pipe can be silent for longer than the server remembers ids.
          if (!isSaved) this.#save();
          isSaved = true;
          await reader.wait();
        }
      }
      return false;
    } finally {
      if (!isSaved) this.#save();
    }
  }

  get #isWindowFull(): boolean {
    if (this.#pending.length >= WINDOW_LINES) return true;
    return this.#pending.reduce((sum, { bytes }) => sum + bytes.length, 0) >= WINDOW_BYTES;
  }

  #save(): void {
    this.#progress.save(this.#pending.find(({ isSettled }) => isSettled !== true)?.number);
  }

  async #round(): Promise<void> {
    const progress = this.#progress;
    const isRepeat = progress.inFlight.size > 0;
    const timeoutMs = isRepeat
      ? this.#timeForRepeats()
      : Math.min(CALL_TIMEOUT_MS, this.#options.dedupWindowMs);
    const lines = isRepeat ? this.#repeats(timeoutMs) : this.#nextLines();
    const calls = lines.map((line) => {
      const message = this.#messageOf(line);
      const earlierId = progress.inFlight.get(line.number) ?? message.id;
      const series = earlierId === "" ? this.#ids.take(message.receiver) : undefined;
      const id = series === undefined ? earlierId : series.prefix + series.last;
      progress.sending(line, id);
      return { line, series, message: { ...message, id } };
    });
    this.#save();
    const [startMs, acceptedBefore] = [Date.now(), progress.accepted];
    const postpones = (isOutOfTime: boolean): boolean =>
      progress.accepted > acceptedBefore &&
      (isOutOfTime || Date.now() > startMs + timeoutMs * ROUND_SHARE);
    const round = { endMs: startMs + timeoutMs, isRepeat, postpones };
    const failures = await Promise.all(
      calls.map(async ({ line, series, message }) => {
        const failed = await this.#deliver(message, round);
        if (failed !== undefined) return this.#failed(line, failed);
        if (series !== undefined) this.#ids.putBack(series);
        this.#settle(line, "accepted");
        return undefined;
      }),
    );
    this.#pending = this.#pending.filter(({ isSettled }) => isSettled !== true);
    const first = failures.findIndex((error) => error !== undefined);
    if (first < 0) return;
    // Only here, because the calls of a lost connection share one error.
    const failure = failures[first]!;
    failure.message = `Line ${calls[first]!.line.number}: ${failure.message}`;
    throw failure;
  }

  /** Repeats the message until `endMs` while that may help. Resolves with undefined when the server has accepted it. */
  async #deliver(
    { receiver, content, ...fields }: OutgoingMessage,
    { endMs, isRepeat, postpones }: Round,
  ): Promise<Failure | undefined> {
    let isRefused = !isRepeat;
    for (let attempt = 0; ; attempt++) {
      try {
        const timeoutMs = Math.max(1, endMs - Date.now());
        await this.#client.send(receiver, content, { ...fields, timeoutMs });
        return undefined;
      } catch (error) {
        if (!(error instanceof CallError)) return { error: ensureError(error), isRefused: false };
        isRefused = (isRefused && error.noEffect) || effectOf(error.code) === "never";
        const failed = { error, isRefused };
        if (!error.retryable) return failed;
        const delayMs = Math.max(backoff(attempt, RETRY_MS_MIN, RETRY_MS_MAX), error.retryAfterMs);
        const isOutOfTime = Date.now() + 2 * delayMs > endMs;
        if (isRefused && postpones(isOutOfTime)) return { ...failed, isPostponed: true };
        if (isOutOfTime) return failed;
        this.#options.waiting(error.message);
        if (!(await delay(delayMs, true, { signal: this.#options.signal }).catch(() => false)))
          return failed;
      }
    }
  }

  /** Returns the time in which the server still recognises the lines in flight. */
  #timeForRepeats(): number {
    const { dedupWindowMs, uncertain } = this.#options;
    const leftMs = this.#progress.inFlightSinceMs + dedupWindowMs - Date.now();
    return uncertain === "send" ? CALL_TIMEOUT_MS : Math.min(leftMs, CALL_TIMEOUT_MS);
  }

  #repeats(timeoutMs: number): Pending[] {
    const { inFlight } = this.#progress;
    const lines = this.#pending.filter(({ number }) => inFlight.has(number));
    if (timeoutMs > 0) return lines;
    const listed = shorten(lines.map(({ number }) => number).join(", "), LISTED_LENGTH_MAX);
    if (this.#options.uncertain !== "skip") {
      const text = `The server may have accepted these lines, and no longer remembers their ids: ${listed}.`;
      throw new CaxtonError("SEND_OUTCOME_UNKNOWN", text);
    }
    note(`skipped lines that the server may have accepted: ${listed}`);
    for (const line of lines) this.#settle(line, "skipped");
    return [];
  }

  /** Ends before an invalid line. Throws its error when all lines before it are settled. */
  #nextLines(): Pending[] {
    const { anyOrder, keepGoing, mayGrow, defaults } = this.#options;
    const first = this.#pending[0]!;
    const receivers = new Set<string>();
    const lines: Pending[] = [];
    const linesMax = anyOrder || defaults.receiver === "" ? ROUND_LINES_MAX : 1;
    for (const line of this.#pending) {
      if (lines.length === linesMax || line.number >= first.number + WINDOW_LINES) break;
      let receiver: string;
      // The writer of a growing file may not have finished its last line.
      const mayChange = mayGrow && line.isOpen === true;
      try {
        receiver = actorOf(this.#messageOf(line).receiver);
        if (mayChange) requireEnd(line);
      } catch (error) {
        if (keepGoing && !mayChange) this.#skip(line, ensureError(error).message);
        else if (line === first) throw error;
        else break;
        continue;
      }
      if (anyOrder || !receivers.has(receiver)) lines.push(line);
      receivers.add(receiver);
    }
    return lines;
  }

  #messageOf(line: Pending): OutgoingMessage {
    return (line.message ??= messageOf(line, this.#options.defaults));
  }

  /** Returns the error if it ends the command. The line stays in flight unless the server certainly does not have it. */
  #failed(line: Pending, { error, isRefused, isPostponed }: Failure): Error | undefined {
    // Every attempt of a wrong line fails in the same way.
    const isWrong = error instanceof CallError && error.isAnswer && isInvalidRequest(error.status);
    if (isWrong && this.#options.keepGoing) {
      this.#skip(line, `Line ${line.number}: ${error.message}`);
      return undefined;
    }
    if (isWrong || isRefused) this.#progress.refused(line);
    return isPostponed === true ? undefined : error;
  }

  #skip(line: Pending, message: string): void {
    note(`skipped: ${message}`);
    this.#settle(line, "skipped");
  }

  #settle(line: Pending, outcome: "accepted" | "skipped"): void {
    line.isSettled = true;
    this.#progress.settle(line, outcome);
  }
}

/** An address without a key means the key "default". */
function actorOf(receiver: string): string {
  return receiver.indexOf("/") === receiver.lastIndexOf("/") ? `${receiver}/default` : receiver;
}
