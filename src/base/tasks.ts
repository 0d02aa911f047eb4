/**
 * Runs background tasks. They don't keep the process alive.
 *
 * 1. Two runs of a task never overlap.
 * 2. A failed run ends nothing: the next run tries again. A task that keeps failing, or whose run does not end, becomes a warning.
 *    An unexpected error does so at once.
 * 3. No run begins after `stop`.
 * 4. A run may come early, so that tasks share their wake-ups (shared-timers.ts).
 *
 * The name of a task is what it does, such as "checking rollouts". Warnings begin with it.
 */
import { type Clock, systemClock } from "./clock.ts";
import { CaxtonError, ensureError, shorten } from "./errors.ts";
import type { Logger } from "./log/log.ts";
import type { Scheduler } from "./scheduler.ts";
import { afterShared } from "./shared-timers.ts";
import { withTimeout } from "./with-timeout.ts";

/** Time for which a task may fail without a warning. Takeovers and elections are shorter. */
const FAILING_MS_MAX = 30_000;
/** Time after which a failure is forgotten if the task has not run again when due, for example because its partition has moved. */
const FORGET_MS = 120_000;
const REASON_LENGTH_MAX = 300;
const RUN_MS_MAX = 600_000;
const WARN_EVERY_MS = 600_000;
/** Time for which `stop` waits for the runs in flight. They may wait for a storage that is unreachable. */
const STOP_MS_MAX = 1000;

export interface TaskPolicy {
  /** Runs on one node of a cluster. After a takeover, two nodes may both run it for a moment. */
  readonly singleton?: boolean;
}

export type TaskLog = Pick<Logger, "debug" | "info" | "warn">;

export interface TaskTime {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly scheduler: Pick<Scheduler, "after">;
}

const BACKGROUND: TaskTime = { clock: systemClock, scheduler: { after: afterShared } };

interface Failure {
  readonly sinceMs: number;
  readonly lastMs: number;
  readonly reason: string;
  readonly warnedMs: number;
}

/** The instances that have not stopped, by logger. All parts of a node share a logger, and each node of a process has its own. */
const instances = new WeakMap<TaskLog, Set<Tasks>>();

/** Returns the warnings of all tasks of the node with this logger. */
export function taskWarnings(log: TaskLog): string[] {
  return [...(instances.get(log) ?? [])].flatMap(({ warnings }) => warnings);
}

export class Tasks {
  /** Whether this node runs the singletons now. */
  runsSingletons = (): boolean => true;
  readonly #log: TaskLog;
  readonly #time: TaskTime;
  readonly #running = new Map<string, { readonly sinceMs: number; readonly end: Promise<void> }>();
  readonly #failures = new Map<string, Failure>();
  /** Cancels the next run of each periodic task. */
  readonly #timers = new Set<{ cancel?: () => void }>();
  /** Intervals of the periodic tasks, by name. */
  readonly #intervalsMs = new Map<string, number>();
  #isStopped = false;

  /** `log` must be the node's logger, not a child of it, or the node's status lacks the warnings. */
  constructor(log: TaskLog, time: TaskTime = BACKGROUND) {
    this.#log = log;
    this.#time = time;
    instances.set(log, (instances.get(log) ?? new Set<Tasks>()).add(this));
  }

  /**
   * Runs `work` again and again, with `intervalMs` before each run. If that is a function, it is called before each wait. Returns a
   * function that ends the runs, and awaits one in flight.
   */
  every(
    name: string,
    intervalMs: number | (() => number),
    work: () => Promise<void> | void,
    { singleton = false }: TaskPolicy = {},
  ): () => Promise<void> {
    const timer: { cancel?: () => void } = {};
    const wait = (): void => {
      if (this.#isStopped || !this.#timers.has(timer)) return;
      const delayMs = typeof intervalMs === "number" ? intervalMs : intervalMs();
      this.#intervalsMs.set(name, delayMs);
      timer.cancel = this.#time.scheduler.after(delayMs, () => {
        if (singleton && !this.runsSingletons()) wait();
        else void this.run(name, work).then(wait);
      });
    };
    this.#timers.add(timer);
    wait();
    return async () => {
      this.#timers.delete(timer);
      timer.cancel?.();
      await this.#running.get(name)?.end;
    };
  }

  /** Runs `work` now, unless a run with this name is in flight. Resolves when that run has ended. Never rejects. */
  run(name: string, work: () => Promise<void> | void): Promise<void> {
    const running = this.#running.get(name);
    if (running !== undefined) return running.end;
    const sinceMs = this.#time.clock.monotonicMs();
    this.#forget(sinceMs);
    const end = this.attempt(name, work).then(() => void this.#running.delete(name));
    this.#running.set(name, { sinceMs, end });
    return end;
  }

  /** Reports only the failure of work that keeps its own runs apart. Resolves with its result, or with undefined if it has failed. */
  async attempt<T>(name: string, work: () => Promise<T> | T): Promise<T | undefined> {
    if (this.#isStopped) return undefined;
    try {
      const result = await work();
      this.#succeeded(name);
      return result;
    } catch (thrown) {
      this.#failed(name, ensureError(thrown));
      return undefined;
    }
  }

  get warnings(): string[] {
    const nowMs = this.#time.clock.monotonicMs();
    const seconds = (sinceMs: number): number => Math.round((nowMs - sinceMs) / 1000);
    this.#forget(nowMs);
    const failing = [...this.#failures].filter(([, { warnedMs }]) => warnedMs > -Infinity);
    const stuck = [...this.#running].filter(([, { sinceMs }]) => nowMs - sinceMs >= RUN_MS_MAX);
    return [
      ...failing.map(([name, { sinceMs, reason }]) => {
        return `${name} has failed for ${seconds(sinceMs)} s: ${reason}`;
      }),
      ...stuck.map(([name, { sinceMs }]) => `${name} has not ended for ${seconds(sinceMs)} s`),
    ];
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    instances.get(this.#log)!.delete(this);
    for (const { cancel } of this.#timers) cancel?.();
    if (this.#running.size === 0) return;
    const ends = Array.from(this.#running.values(), ({ end }) => end);
    await withTimeout(STOP_MS_MAX, Promise.all(ends));
  }

  #succeeded(task: string): void {
    const { warnedMs = -Infinity } = this.#failures.get(task) ?? {};
    if (warnedMs > -Infinity) this.#log.info({ task }, "resumed a background task");
    this.#failures.delete(task);
  }

  #failed(task: string, err: Error): void {
    if (this.#isStopped) return;
    const nowMs = this.#time.clock.monotonicMs();
    this.#forget(nowMs);
    const { sinceMs = nowMs, warnedMs = -Infinity } = this.#failures.get(task) ?? {};
    const isBug = !(err instanceof CaxtonError) || err.code === "INTERNAL";
    const isLasting = nowMs - sinceMs >= FAILING_MS_MAX;
    const mustWarn = (isBug || isLasting) && nowMs - warnedMs >= WARN_EVERY_MS;
    this.#log[mustWarn ? "warn" : "debug"]({ task, err }, "delayed a background task");
    const failure = { sinceMs, lastMs: nowMs, reason: shorten(err.message, REASON_LENGTH_MAX) };
    this.#failures.set(task, { ...failure, warnedMs: mustWarn ? nowMs : warnedMs });
  }

  /** A task whose run is in flight keeps its failure, because each attempt may take long to fail. */
  #forget(nowMs: number): void {
    for (const [name, { lastMs }] of this.#failures) {
      const dueMs = lastMs + (this.#intervalsMs.get(name) ?? 0);
      if (nowMs - dueMs > FORGET_MS && !this.#running.has(name)) this.#failures.delete(name);
    }
  }
}
