/**
 * Terminates worker threads that hang because of a bug in the server. Guest code can't make a thread hang, because
 * each turn has limited fuel.
 *
 * 1. A thread is terminated if one step of its work uses too much CPU time. Elapsed time does not count, because
 *    the machine may be busy or paused.
 * 2. A thread that does not report its CPU time is terminated after UNANSWERED_MAX checks.
 */
import { STEP, IS_BUSY } from "../../worker/step-report.ts";
import type { Worker } from "node:worker_threads";
import { ensureError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/log.ts";
import type { Tasks } from "../../../base/tasks.ts";

export interface WatchedSlot {
  readonly index: number;
  /** Shared memory in which the worker reports its progress (see StepReport). */
  readonly shared: SharedArrayBuffer;
  thread: Pick<Worker, "cpuUsage" | "terminate"> | undefined;
}

const CHECK_MS = 1000;
/** CPU time that one step of a worker may take (see StepReport), besides that of its longest turn. */
const STEP_CPU_MS = 60_000;
/** Fuel for a millisecond on a slow machine: a fifth of the usual amount. */
const SLOW_FUEL_PER_MS = 1_000_000;
const UNANSWERED_MAX = 60;

interface Watched {
  readonly slot: WatchedSlot;
  step: number;
  /** CPU time that the thread had used when the watchdog first saw the thread's current step. */
  cpuMs: number | undefined;
  isAsked: boolean;
  unanswered: number;
}

export class HangWatchdog {
  private readonly watched: Watched[];
  private readonly log: Logger;
  private readonly stepCpuMsMax: number;

  /** `fuelMax` is the most fuel that a turn may use. A replay runs even the longest turns on the worker's thread. */
  constructor(slots: readonly WatchedSlot[], fuelMax: number, log: Logger) {
    this.stepCpuMsMax = STEP_CPU_MS + fuelMax / SLOW_FUEL_PER_MS;
    this.watched = slots.map((slot) => ({
      slot,
      step: 0,
      cpuMs: undefined,
      isAsked: false,
      unanswered: 0,
    }));
    this.log = log;
  }

  start(tasks: Tasks): void {
    // Does not await the check, because a hanging thread may never answer. Later checks must still run, to count the missing answers.
    tasks.every("watching the workers", CHECK_MS, () => void this.check());
  }

  async check(): Promise<void> {
    await Promise.all(this.watched.map((each) => this.checkThread(each)));
  }

  private async checkThread(each: Watched): Promise<void> {
    const { thread, shared } = each.slot;
    const words = new Int32Array(shared);
    const step = Atomics.load(words, STEP);
    if (thread === undefined || Atomics.load(words, IS_BUSY) === 0 || step !== each.step) {
      Object.assign(each, { step, cpuMs: undefined, unanswered: 0 });
      return;
    }
    if (each.isAsked) {
      each.unanswered++;
      if (each.unanswered >= UNANSWERED_MAX) this.end(each, "it does not answer");
      return;
    }
    each.isAsked = true;
    // `cpuUsage` rejects if the thread has ended.
    const usage = await thread.cpuUsage().catch((thrown: unknown) => ensureError(thrown));
    each.isAsked = false;
    if (usage instanceof Error || thread !== each.slot.thread) return;
    const cpuMs = (usage.user + usage.system) / 1000;
    each.cpuMs ??= cpuMs;
    const usedMs = cpuMs - each.cpuMs;
    if (usedMs > this.stepCpuMsMax) this.end(each, `one step took ${usedMs.toFixed(0)} ms`);
  }

  private end(each: Watched, reason: string): void {
    const { index, thread } = each.slot;
    Object.assign(each, { cpuMs: undefined, unanswered: 0 });
    this.log.error({ worker: index, reason }, "worker stuck, terminating it");
    void thread?.terminate();
  }
}
