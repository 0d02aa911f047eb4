/**
 * Keeps log frames for some time after recovery no longer needs them. Traces, histories and resumed subscriptions read
 * these frames.
 *
 * Partitions request that their log is trimmed up to a floor, which is the lowest frame that the partition still needs.
 * This class owns the requested floors up to which the log is not trimmed yet.
 * 1. A log is trimmed only up to a floor that its partition has requested, and never beyond the frame that `keptFrom`
 *    returns.
 * 2. The log is trimmed up to the oldest floor when this floor is old enough, when enough bytes were appended since its
 *    request, when the log is nearly full, or when `release` is called. After a restart, all floors count as new.
 * 3. If `keptFrom` does not allow trimming up to a floor yet, the log is trimmed as far as possible, and the rest is
 *    tried again later.
 */
import type { Clock } from "../../base/clock.ts";
import type { RetentionConfig } from "../../base/config/config-schema.ts";
import { Queue } from "../../base/collections/queue.ts";
import type { Scheduler } from "../../base/scheduler.ts";
import type { Log } from "../../storage/index.ts";

/** Used share of the log's space above which frames are deleted as soon as recovery does not need them. */
const FULL_SHARE = 0.75;
const TIMER_MS_MAX = 60_000;
const HELD_RETRY_MS = 1000;

export interface LogRetentionPorts {
  readonly log: Pick<Log, "usage" | "trim">;
  /** Returns the current settings, which can change when the configuration is reloaded. */
  readonly config: () => RetentionConfig;
  /** Returns the lowest frame that must be kept, even if the partition has requested a higher floor. */
  readonly keptFrom: (partition: number) => Promise<number>;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
}

interface Floor {
  readonly partition: number;
  readonly below: number;
  readonly atMs: number;
  /** Total number of bytes that had been appended to the log when the floor was requested. */
  readonly atBytes: number;
}

export class LogRetention {
  private readonly ports: LogRetentionPorts;
  private readonly floors = new Queue<Floor>();
  /** For each partition, the floor up to which its log should be trimmed now, but can't be trimmed yet. */
  private readonly held = new Map<number, number>();
  private cancelTimer: () => void = () => undefined;
  private stopped = false;

  constructor(ports: LogRetentionPorts) {
    this.ports = ports;
  }

  /**
   * Requests a floor for a partition: the frames below `below` are no longer needed. Resolves when the log is trimmed
   * as far as possible for now.
   */
  async add(partition: number, below: number): Promise<void> {
    const { log, clock } = this.ports;
    const { bytesAppended: atBytes } = log.usage();
    this.floors.push({ partition, below, atMs: clock.monotonicMs(), atBytes });
    await this.apply();
  }

  /**
   * Trims the log up to all requested floors at once. Called when a frame has found no space, even if the log does not
   * seem to be full.
   */
  async release(): Promise<void> {
    await this.apply(() => true);
  }

  stop(): void {
    this.stopped = true;
    this.cancelTimer();
  }

  private async apply(
    isDue: (floor: Floor) => boolean = (floor) => this.isDue(floor),
  ): Promise<void> {
    for (const [partition, below] of [...this.held]) await this.trim(partition, below);
    for (;;) {
      const floor = this.floors.peek();
      if (this.stopped) return;
      if (floor === undefined || !isDue(floor)) break;
      this.floors.shift();
      await this.trim(floor.partition, floor.below);
    }
    this.applyLater();
  }

  private async trim(partition: number, below: number): Promise<void> {
    const { log, keptFrom } = this.ports;
    const from = await keptFrom(partition);
    const held = Math.max(below, this.held.get(partition) ?? 0);
    if (from < held) this.held.set(partition, held);
    else this.held.delete(partition);
    await log.trim(partition, Math.min(held, from));
  }

  private isDue({ atMs, atBytes }: Floor): boolean {
    const { log, config, clock } = this.ports;
    const { logMs, logBytesMax } = config();
    const { fullShare, bytesAppended } = log.usage();
    return (
      clock.monotonicMs() - atMs >= logMs ||
      bytesAppended - atBytes > logBytesMax ||
      fullShare > FULL_SHARE
    );
  }

  private applyLater(): void {
    this.cancelTimer();
    const { config, clock, scheduler } = this.ports;
    const next = this.floors.peek();
    const dueMs = next === undefined ? Infinity : next.atMs + config().logMs - clock.monotonicMs();
    const waitMs = Math.min(dueMs, this.held.size > 0 ? HELD_RETRY_MS : Infinity);
    if (waitMs === Infinity) return;
    this.cancelTimer = scheduler.after(Math.min(TIMER_MS_MAX, Math.max(1, waitMs)), () => {
      // Ignores the error, because the log reports its failures itself.
      this.apply().catch(() => undefined);
    });
  }
}
