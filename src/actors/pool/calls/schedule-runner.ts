/**
 * Runs the schedules of the partitions that are open on this node.
 *
 * Owns only timers. The log of a partition has the progress of its schedules, so whichever node opens the partition
 * continues with the first run that has no message yet. A partition ignores a run that is already done.
 */
import type { Clock } from "../../../base/clock.ts";
import { minOf } from "../../../base/collections/long-lists.ts";
import type { Scheduler } from "../../../base/scheduler.ts";
import { coalesce } from "../../../base/coalesce.ts";
import type { Tasks } from "../../../base/tasks.ts";
import { Calendar } from "../../agent/calendar.ts";
import type { Schedule } from "../../agent/schedules.ts";
import type { ScheduleShare } from "../../partition/query-protocol.ts";
import type { PartitionCalls } from "../cluster-port.ts";

/** Time until schedules are checked again, after a failure or while a run waits for the previous run to finish. */
const RETRY_MS = 1000;
/** Maximum time between two checks of the wall clock, because timers and the wall clock drift apart. */
const SLEEP_MS_MAX = 600_000;
/** A run counts as missed only if it is late by more than this, because a takeover by another node may take this long. */
const LATE_MS_MAX = 60_000;
/** If a schedule's last run is more than this far in the future, the clock was wrong at that run, and the schedule restarts from the current time. */
const AHEAD_MS_MAX = 86_400_000;

export interface ScheduleRunnerPorts {
  /** Calls the partitions of this node. */
  readonly own: Pick<PartitionCalls, "query" | "control">;
  readonly clock: Pick<Clock, "wallMs">;
  readonly scheduler: Scheduler;
  readonly tasks: Tasks;
}

export class ScheduleRunner {
  private readonly ports: ScheduleRunnerPorts;
  private readonly partitions = new Map<number, PartitionSchedules>();

  constructor(ports: ScheduleRunnerPorts) {
    this.ports = ports;
  }

  /** Called with the partitions that are open on this node, after each change. */
  follow(open: ReadonlySet<number>): void {
    for (const [partition, schedules] of this.partitions) {
      if (open.has(partition)) continue;
      schedules.stop();
      this.partitions.delete(partition);
    }
    for (const partition of open) {
      if (this.partitions.has(partition)) continue;
      const schedules = new PartitionSchedules(partition, this.ports);
      this.partitions.set(partition, schedules);
      void schedules.check();
    }
  }

  /** Looks for runs that are due. Called when agents or schedules of a partition were changed. */
  check(partition: number): void {
    void this.partitions.get(partition)?.check();
  }

  /** Called when the wall clock was set. */
  checkAll(): void {
    for (const schedules of this.partitions.values()) void schedules.check();
  }

  /** Sends the messages that are due, and resolves with the wall-clock time of the next one. */
  async nextMs(): Promise<number> {
    const all = [...this.partitions.values()];
    await Promise.all(all.map((schedules) => schedules.check()));
    return minOf(all.map(({ nextMs }) => nextMs));
  }

  stop(): void {
    this.follow(new Set());
  }
}

class PartitionSchedules {
  /** Wall-clock time of the next run that waits for no earlier one, as of the last check. */
  nextMs = Infinity;
  private readonly partition: number;
  private readonly ports: ScheduleRunnerPorts;
  private cancelTimer = (): void => undefined;
  private isStopped = false;

  constructor(partition: number, ports: ScheduleRunnerPorts) {
    this.partition = partition;
    this.ports = ports;
  }

  /** Sends the messages that are due, and sets a timer for the next check. */
  readonly check = coalesce(async () => {
    this.cancelTimer();
    if (this.isStopped) return;
    const task = `running the schedules of partition ${this.partition}`;
    const sleepMs = (await this.ports.tasks.attempt(task, () => this.run())) ?? RETRY_MS;
    if (sleepMs !== Infinity) this.wakeAfter(sleepMs);
  });

  private wakeAfter(delayMs: number): void {
    if (this.isStopped) return;
    this.cancelTimer = this.ports.scheduler.after(delayMs, () => void this.check());
  }

  stop(): void {
    this.isStopped = true;
    this.cancelTimer();
  }

  /** Returns the time until the next run, or until the next check of the clock. Infinity if nothing is scheduled. */
  private async run(): Promise<number> {
    const { own, clock } = this.ports;
    const { partition } = this;
    // A stale answer does no harm: a run takes effect only through a log entry, and a node that has lost the partition can't append one.
    const query = { kind: "schedules", partition, allowsStale: true } as const;
    const shares = await own.query(query);
    const active = shares.filter((share) => !share.isPaused && !share.isAgentSuspended);
    const times = await Promise.all(active.map((share) => this.advance(share)));
    const waitsForEarlierRun = ({ isBusy, schedule }: ScheduleShare): boolean =>
      isBusy && schedule.overlap === "wait";
    this.nextMs = minOf(times.filter((_, i) => !waitsForEarlierRun(active[i]!)));
    const nextMs = minOf(times);
    if (nextMs === Infinity) return Infinity;
    return Math.min(Math.max(nextMs - clock.wallMs(), 0), SLEEP_MS_MAX);
  }

  /** Sends the due messages of one schedule. Returns the wall-clock time at which to check this schedule again. */
  private async advance({ agent, schedule, doneMs, isBusy }: ScheduleShare): Promise<number> {
    const nowMs = this.ports.clock.wallMs();
    const calendar = new Calendar(schedule.cron, schedule.timezone);
    let sinceMs = doneMs;
    const run = async (atMs: number, isSkipped: boolean): Promise<void> => {
      const { name } = schedule;
      const { own } = this.ports;
      const control = { kind: "schedule-run", agent, name, sinceMs, atMs, isSkipped } as const;
      await own.control(this.partition, control);
      sinceMs = atMs;
    };
    if (doneMs > nowMs + AHEAD_MS_MAX) await run(nowMs, true);
    const nextMs = calendar.next(sinceMs);
    if (nextMs > nowMs) return nextMs;
    const waits = schedule.overlap === "wait";
    if (waits && isBusy) return nowMs + RETRY_MS;
    for (const { atMs, isSkipped } of dueRuns(calendar, schedule, sinceMs, nowMs)) {
      await run(atMs, isSkipped || isBusy);
      if (waits) return nowMs + RETRY_MS;
    }
    return calendar.next(nowMs);
  }
}

interface DueRun {
  readonly atMs: number;
  readonly isSkipped: boolean;
}

/** Returns the runs in (`sinceMs`, `nowMs`] to send or skip according to the schedule's `missed` policy, oldest first. */
function dueRuns(
  calendar: Calendar,
  { missed, missedRunsMax }: Pick<Schedule, "missed" | "missedRunsMax">,
  sinceMs: number,
  nowMs: number,
): DueRun[] {
  const runs = calendar.newest(missed === "all" ? missedRunsMax : 1, sinceMs, nowMs);
  const isSkipped = (atMs: number): boolean => missed === "skip" && nowMs - atMs > LATE_MS_MAX;
  return runs.map((atMs) => ({ atMs, isSkipped: isSkipped(atMs) }));
}
