import { systemClock } from "../../base/clock.ts";
import type { Past } from "../rebuild/past.ts";

const SLICE_MS = 20;
const PROGRESS_MS = 500;

/** Keeps a long loop of a job from blocking other jobs, from outliving its caller, and from being silent. */
export class Pace {
  readonly #past: Past;
  #pausedMs = systemClock.monotonicMs();
  #reportedMs = this.#pausedMs;

  constructor(past: Past) {
    this.#past = past;
  }

  /** Called after each piece of work. Returns true if the job should report its progress. */
  async isDue(): Promise<boolean> {
    const nowMs = systemClock.monotonicMs();
    if (nowMs - this.#pausedMs < SLICE_MS) return false;
    await this.#past.pause();
    this.#pausedMs = systemClock.monotonicMs();
    if (nowMs - this.#reportedMs < PROGRESS_MS) return false;
    this.#reportedMs = nowMs;
    return true;
  }
}
